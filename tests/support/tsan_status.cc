// Shows ThreadSanitizer how absl::Status synchronizes. Every program of the preset `tsan` links
// this.
//
// Copies of a Status share a reference-counted message. The packaged Abseil decrements the count in
// uninstrumented code, so ThreadSanitizer reports a race between one thread's last read and
// another's delete. The linker redirects those calls here. This file is not instrumented either, so
// its lock hides no real race.
#include <sanitizer/tsan_interface.h>

#include <atomic>
#include <thread>

namespace lockd {

// A Status stores the address of its message plus one.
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
