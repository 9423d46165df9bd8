#include "protocol/base/crc32c.h"

#include <isa-l/crc.h>

#include <limits>

#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

namespace lockd {

#ifdef __x86_64__
namespace {

// ISA-L is made for long inputs. For a request's few bytes it takes several times as long as this.
constexpr size_t kShortBytesMax = 256;

[[gnu::target("sse4.2")]] uint32_t ExtendShort(uint32_t crc, absl::string_view bytes) {
  uint64_t wide = ~crc;
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) {
    wide = __builtin_ia32_crc32di(wide, LoadLittle<uint64_t>(bytes.data()));
  }
  auto narrow = static_cast<uint32_t>(wide);
  if (bytes.size() >= 4) {
    narrow = __builtin_ia32_crc32si(narrow, LoadLittle<uint32_t>(bytes.data()));
    bytes.remove_prefix(4);
  }
  for (const char byte : bytes) narrow = __builtin_ia32_crc32qi(narrow, static_cast<uint8_t>(byte));
  return ~narrow;
}

}  // namespace
#endif

uint32_t ExtendCrc32c(uint32_t crc, absl::string_view bytes) {
#ifdef __x86_64__
  if (bytes.size() <= kShortBytesMax && __builtin_cpu_supports("sse4.2"))
    return ExtendShort(crc, bytes);
#endif
  // ISA-L takes the length as int and the register without the final inversion; a mutable pointer
  // that it does not write through.
  LOCKD_CHECK(bytes.size() <= size_t{std::numeric_limits<int>::max()}, bytes.size(), " bytes");
  auto* data = reinterpret_cast<unsigned char*>(const_cast<char*>(bytes.data()));
  return ~crc32_iscsi(data, static_cast<int>(bytes.size()), ~crc);
}

uint32_t Crc32c(absl::string_view bytes) {
  return ExtendCrc32c(0, bytes);
}

}  // namespace lockd
