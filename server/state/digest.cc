#include "server/state/digest.h"

namespace lockd::state {

Hasher& Hasher::Bytes(absl::string_view bytes) {
  Word(uint64_t{bytes.size()});
  const uint64_t rest = hash_.AddWholeWords(bytes);
  if (bytes.size() % sizeof(uint64_t) != 0) Word(rest);
  return *this;
}

Digest Hasher::Finish() {
  const auto [low, high] = hash_.Finish();
  return {.high = high, .low = low};
}

}  // namespace lockd::state
