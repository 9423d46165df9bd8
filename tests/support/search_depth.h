#ifndef LOCKD_TESTS_SUPPORT_SEARCH_DEPTH_H_
#define LOCKD_TESTS_SUPPORT_SEARCH_DEPTH_H_

#include <cstdint>
#include <cstdlib>

namespace lockd {

// Returns how many seeds a slow random search tries: `full` if FULL_SEARCH is set in the
// environment, as `.ci/run --full` does, and otherwise a quarter of that.
inline uint64_t SearchDepth(uint64_t full) {
  return std::getenv("FULL_SEARCH") != nullptr ? full : full / 4;
}

}  // namespace lockd

#endif  // LOCKD_TESTS_SUPPORT_SEARCH_DEPTH_H_
