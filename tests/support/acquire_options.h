// AcquireOptions from plain numbers, as tests draw and print them.
#ifndef LOCKD_TESTS_SUPPORT_ACQUIRE_OPTIONS_H_
#define LOCKD_TESTS_SUPPORT_ACQUIRE_OPTIONS_H_

#include <chrono>
#include <cstdint>

#include <lockd/options.h>

namespace lockd::client {

inline constexpr int64_t kWaitForever = -1;

inline AcquireOptions OptionsOfMs(int64_t wait_ms, int64_t max_hold_ms) {
  return {.wait = wait_ms == kWaitForever ? kWaitWithoutLimit : std::chrono::milliseconds(wait_ms),
          .max_hold = std::chrono::milliseconds(max_hold_ms)};
}

}  // namespace lockd::client

#endif  // LOCKD_TESTS_SUPPORT_ACQUIRE_OPTIONS_H_
