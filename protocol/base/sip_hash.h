// SipHash (Aumasson and Bernstein), the keyed hash function behind the name index and the digest.
//
//   SipHash<64> hash(key_low, key_high);
//   hash.AddMessage(name);
//   const uint64_t result = hash.Finish()[0];
//
// lockd uses SipHash-1-3. The numbers of rounds are parameters so that a test can check this code
// against the authors' test vectors, which are for SipHash-2-4.
//
// Every function is inlined so that the four words of state stay in registers between rounds.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_SIP_HASH_H_
#define LOCKD_PROTOCOL_BASE_SIP_HASH_H_

#include <array>
#include <bit>
#include <cstdint>
#include <cstring>

#include "absl/strings/string_view.h"
#include "protocol/base/bytes.h"

namespace lockd {

template <int kOutputBits, int kCompressionRounds = 1, int kFinalizationRounds = 3>
class SipHash {
  static_assert(kOutputBits == 64 || kOutputBits == 128);
  static constexpr bool kIsWide = kOutputBits == 128;

 public:
  using Output = std::array<uint64_t, kIsWide ? 2 : 1>;  // the low word first

  [[gnu::always_inline]] SipHash(uint64_t key_low, uint64_t key_high)
      : v0_(0x736f6d65'70736575u ^ key_low),
        v1_(0x646f7261'6e646f6du ^ key_high ^ (kIsWide ? 0xeeu : 0u)),
        v2_(0x6c796765'6e657261u ^ key_low),
        v3_(0x74656462'79746573u ^ key_high) {}

  // Adds a complete message with the standard padding. Only Finish may follow.
  [[gnu::always_inline]] void AddMessage(absl::string_view bytes) {
    AddWord(AddWholeWords(bytes) | uint64_t{bytes.size()} << 56);
  }

  // AddWord and AddWholeWords add no padding. The caller must keep its encoding unambiguous.
  [[gnu::always_inline]] void AddWord(uint64_t word) {
    v3_ ^= word;
    Rounds<kCompressionRounds>();
    v0_ ^= word;
  }
  // Adds all complete 8-byte words of `bytes`. Returns the remaining 0 to 7 bytes as a
  // little-endian word, without adding them.
  [[nodiscard, gnu::always_inline]] uint64_t AddWholeWords(absl::string_view bytes) {
    for (; bytes.size() >= sizeof(uint64_t); bytes.remove_prefix(sizeof(uint64_t))) {
      AddWord(LoadLittle<uint64_t>(bytes.data()));
    }
    uint64_t rest = 0;
    if (!bytes.empty()) std::memcpy(&rest, bytes.data(), bytes.size());
    return rest;
  }

  // Returns the hash. The object must not be used afterwards.
  [[nodiscard, gnu::always_inline]] Output Finish() {
    Output output{};
    v2_ ^= kIsWide ? 0xeeu : 0xffu;
    output[0] = Squeeze();
    if constexpr (kIsWide) {
      v1_ ^= 0xddu;
      output[1] = Squeeze();
    }
    return output;
  }

 private:
  [[gnu::always_inline]] uint64_t Squeeze() {
    Rounds<kFinalizationRounds>();
    return v0_ ^ v1_ ^ v2_ ^ v3_;
  }

  // Recursive, because g++ -O2 would not unroll a loop.
  template <int kCount>
  [[gnu::always_inline]] void Rounds() {
    v0_ += v1_;
    v1_ = std::rotl(v1_, 13) ^ v0_;
    v0_ = std::rotl(v0_, 32);
    v2_ += v3_;
    v3_ = std::rotl(v3_, 16) ^ v2_;
    v0_ += v3_;
    v3_ = std::rotl(v3_, 21) ^ v0_;
    v2_ += v1_;
    v1_ = std::rotl(v1_, 17) ^ v2_;
    v2_ = std::rotl(v2_, 32);
    if constexpr (kCount > 1) Rounds<kCount - 1>();
  }

  uint64_t v0_;
  uint64_t v1_;
  uint64_t v2_;
  uint64_t v3_;
};

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_SIP_HASH_H_
