// A library for LD_PRELOAD that shifts the wall clock of one process, and no other clock.
//
// The file CLOCK_SHIM_OFFSET holds the offset in seconds, as a native 64-bit integer. A change
// takes effect at once. libfaketime 0.9.10 cannot replace this library, because it makes Python's
// time.sleep fail if it leaves the monotonic clock alone.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace {

const std::atomic<int64_t>* MapOffset() {
  const char* const path = std::getenv("CLOCK_SHIM_OFFSET");
  const int file = open(path == nullptr ? "" : path, O_RDONLY | O_CLOEXEC);
  const void* const offset = mmap(nullptr, sizeof(int64_t), PROT_READ, MAP_SHARED, file, 0);
  if (offset == MAP_FAILED) {
    std::perror("cannot map the file CLOCK_SHIM_OFFSET");
    std::abort();
  }
  close(file);
  return static_cast<const std::atomic<int64_t>*>(offset);
}

}  // namespace

extern "C" {

int clock_gettime(clockid_t clock, timespec* now) noexcept {
  static const auto real =
      reinterpret_cast<int (*)(clockid_t, timespec*)>(dlsym(RTLD_NEXT, "clock_gettime"));
  static const std::atomic<int64_t>* const offset = MapOffset();
  const int result = real(clock, now);
  if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) now->tv_sec += *offset;
  return result;
}

int gettimeofday(timeval* result, void* /*zone*/) noexcept {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  *result = {.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
  return 0;
}

time_t time(time_t* result) noexcept {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  if (result != nullptr) *result = now.tv_sec;
  return now.tv_sec;
}

}  // extern "C"
