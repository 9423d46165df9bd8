// A library for LD_PRELOAD that makes each step of a TLS handshake take HANDSHAKE_SHIM_FACTOR times
// as long. It sleeps for the extra time, so that a small machine can model a large crowd.
#include <dlfcn.h>

#include <chrono>
#include <cstdlib>
#include <ctime>
#include <thread>

namespace {

std::chrono::nanoseconds ThreadCpuTime() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): OpenSSL's name
extern "C" int SSL_do_handshake(void* connection) {
  static const auto real = reinterpret_cast<int (*)(void*)>(dlsym(RTLD_NEXT, "SSL_do_handshake"));
  const char* const factor = std::getenv("HANDSHAKE_SHIM_FACTOR");
  const std::chrono::nanoseconds before = ThreadCpuTime();
  const int result = real(connection);
  if (factor != nullptr) {
    std::this_thread::sleep_for((ThreadCpuTime() - before) *
                                (std::strtol(factor, nullptr, 10) - 1));
  }
  return result;
}
