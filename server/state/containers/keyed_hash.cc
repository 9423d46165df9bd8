#include "server/state/containers/keyed_hash.h"

#include "protocol/base/random.h"
#include "protocol/base/sip_hash.h"

namespace lockd::state {

HashKey HashKey::FromSeed(uint64_t seed) {
  Random random(seed);
  const uint64_t low = random.Next();
  return {low, random.Next()};
}

uint64_t KeyedHash(const HashKey& key, absl::string_view bytes) {
  SipHash<64> hash(key.low, key.high);
  hash.AddMessage(bytes);
  return hash.Finish()[0];
}

}  // namespace lockd::state
