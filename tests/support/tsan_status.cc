// Tells ThreadSanitizer how absl::Status orders threads. In every program of the preset `tsan`.
//
// Copies of a Status share a counted message. The packaged Abseil counts down in code that is not
// instrumented, so ThreadSanitizer takes one thread's last read and another's delete for a race.
// The linker sends those calls here. This file is not instrumented either: its lock orders nothing.
#include <sanitizer/tsan_interface.h>

#include <atomic>
#include <thread>

namespace lockd {

// The number that a Status holds is the address of its message, plus one.
void RealUnref(char* message) asm("__real_" LOCKD_STATUS_UNREF);
void OrderedUnref(char* message) asm("__wrap_" LOCKD_STATUS_UNREF);

void OrderedUnref(char* message) {
  static std::atomic_flag is_locked;
  while (is_locked.test_and_set(std::memory_order_acquire)) std::this_thread::yield();
  __tsan_acquire(message - 1);
  __tsan_release(message - 1);
  RealUnref(message);
  is_locked.clear(std::memory_order_release);
}

}  // namespace lockd
