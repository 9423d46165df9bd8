// Published test vectors. The key is the bytes 0..15; a message of length n is the bytes 0..n-1.
#include "protocol/base/sip_hash.h"

#include <cstddef>
#include <cstdint>
#include <numeric>
#include <string>

#include "gtest/gtest.h"

namespace lockd {
namespace {

template <typename Hash>
typename Hash::Output HashOfVector(size_t length) {
  std::string message(length, '\0');
  std::iota(message.begin(), message.end(), '\0');
  Hash hash(0x07060504'03020100u, 0x0f0e0d0c'0b0a0908u);
  hash.AddMessage(message);
  return hash.Finish();
}

// From the reference implementation, github.com/veorq/SipHash.
TEST(SipHash, MatchesTheReferenceVectorsOfSipHash24) {
  struct Vector {
    size_t length;
    uint64_t narrow;
    SipHash<128>::Output wide;
  };
  const Vector vectors[] = {
      {0, 0x726fdb47dd0e0e31u, {0xe6a825ba047f81a3u, 0x930255c71472f66du}},
      {1, 0x74f839c593dc67fdu, {0x44af996bd8c187dau, 0x45fc229b11597634u}},
      {7, 0xab0200f58b01d137u, {0x53c1dbd8beebf1a1u, 0x3982f01fa64ab8c0u}},
      {8, 0x93f5f5799a932462u, {0x61f55862baa9623bu, 0xb49714f364e2830fu}},
      {15, 0xa129ca6149be45e5u, {0x11a8b03399e99354u, 0xd9c3cf970fec087eu}},
      {16, 0x3f2acc7f57c29bdbu, {0xbb54b067caa4e26eu, 0x77052385bf1533fdu}},
      {63, 0x958a324ceb064572u, {0x4a83502f77d15051u, 0x7cbd3f979a063e50u}},
  };
  for (const Vector& vector : vectors) {
    SCOPED_TRACE(vector.length);
    EXPECT_EQ((HashOfVector<SipHash<64, 2, 4>>(vector.length)[0]), vector.narrow);
    EXPECT_EQ((HashOfVector<SipHash<128, 2, 4>>(vector.length)), vector.wide);
  }
}

// From the tests of the Rust crate siphasher.
TEST(SipHash, IsSipHash13ByDefault) {
  EXPECT_EQ(HashOfVector<SipHash<128>>(0),
            (SipHash<128>::Output{0xbea58827b2bc7ee7u, 0x013030dd6adb62fdu}));
}

}  // namespace
}  // namespace lockd
