// Counts the allocations of a program that links this file: it replaces operator new.
//
// Threading: any; each thread has its own count.
#ifndef LOCKD_TESTS_COSTS_ALLOCATIONS_H_
#define LOCKD_TESTS_COSTS_ALLOCATIONS_H_

#include <cstdint>

namespace lockd::costs {

[[nodiscard]] uint64_t AllocationsSoFar();

}  // namespace lockd::costs

#endif  // LOCKD_TESTS_COSTS_ALLOCATIONS_H_
