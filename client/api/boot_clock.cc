#include <lockd/boot_clock.h>

#include "client/net/environment.h"
#include "protocol/base/local_clock.h"

namespace lockd {

LocalTime BootClock::Read() noexcept {
  const LocalTime of_a_test = client::Environment::Now();
  return of_a_test.is_zero() ? LocalClock::Now() : of_a_test;
}

}  // namespace lockd
