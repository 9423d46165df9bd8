// The rule for sending an acquire with the open of its session, which saves one commit.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_OPEN_WITH_ACQUIRE_H_
#define LOCKD_PROTOCOL_OPEN_WITH_ACQUIRE_H_

#include <cstdint>

namespace lockd {

// The longest time for which a hold that no caller has heard of may block its lock.
inline constexpr int64_t kUnheardHoldMsMax = 10'000;

// What keeps a lock blocked if its holder neither renews nor releases it.
struct UnheardHold {
  int64_t ttl_ms = 0;  // or `confirm_within_ms`, if the open has that
  int64_t at_least_ms = 0;
  int64_t lock_delay_ms = 0;
};

// An open without a reply may still take the lock, even after a retry at another node has been
// granted and released. No caller hears of that hold, so it must expire soon.
[[nodiscard]] constexpr bool MayOpenCarryAcquire(const UnheardHold& hold) {
  return hold.ttl_ms <= kUnheardHoldMsMax && hold.at_least_ms == 0 && hold.lock_delay_ms == 0;
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_OPEN_WITH_ACQUIRE_H_
