#ifndef LOCKD_TESTS_SUPPORT_SEARCH_SEED_H_
#define LOCKD_TESTS_SUPPORT_SEARCH_SEED_H_

#include <cstdint>
#include <cstdlib>

namespace lockd {

inline uint64_t NumberFromEnvironment(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

// Returns the first seed of a slow random search: `base` plus the variable SEARCH_SEED, which the
// release check sets to a new value for each round.
inline uint64_t FirstSeed(uint64_t base) {
  return base + NumberFromEnvironment("SEARCH_SEED", 0);
}

}  // namespace lockd

#endif  // LOCKD_TESTS_SUPPORT_SEARCH_SEED_H_
