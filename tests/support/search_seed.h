#ifndef LOCKD_TESTS_SUPPORT_SEARCH_SEED_H_
#define LOCKD_TESTS_SUPPORT_SEARCH_SEED_H_

#include <cstdint>
#include <cstdlib>

namespace lockd {

// Returns the first seed of a slow random search: `base` plus the variable SEARCH_SEED, which the
// release check sets to a new value for each round.
inline uint64_t FirstSeed(uint64_t base) {
  const char* const offset = std::getenv("SEARCH_SEED");
  return base + (offset == nullptr ? 0 : std::strtoull(offset, nullptr, 10));
}

}  // namespace lockd

#endif  // LOCKD_TESTS_SUPPORT_SEARCH_SEED_H_
