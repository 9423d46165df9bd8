#include "tests/costs/allocations.h"

#include <algorithm>
#include <cstdlib>
#include <new>

namespace lockd::costs {
namespace {

thread_local uint64_t allocations = 0;

}  // namespace

uint64_t AllocationsSoFar() {
  return allocations;
}

}  // namespace lockd::costs

// The forms for arrays call these.
[[gnu::noinline]] void* operator new(size_t bytes, const std::nothrow_t& /*tag*/) noexcept {
  ++lockd::costs::allocations;
  return std::malloc(std::max<size_t>(bytes, 1));
}
void* operator new(size_t bytes) {
  void* const memory = operator new(bytes, std::nothrow);
  if (memory == nullptr) std::abort();
  return memory;
}
[[gnu::noinline]] void operator delete(void* memory) noexcept {
  std::free(memory);
}
void operator delete(void* memory, size_t /*bytes*/) noexcept {
  operator delete(memory);
}
