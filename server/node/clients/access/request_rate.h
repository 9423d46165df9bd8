// RequestRate: limits and measures the request rate of one principal.
//
// The limit is a token bucket that holds the requests of one second. It is stored as the time at
// which the bucket will be full again (the generic cell rate algorithm).
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_REQUEST_RATE_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_REQUEST_RATE_H_

#include <algorithm>
#include <cstdint>

#include "protocol/base/time.h"

namespace lockd::node {

class RequestRate {
 public:
  // Counts a request. Returns 0 if `limit_per_s` allows it, and otherwise the milliseconds until a
  // request will be allowed.
  [[nodiscard]] int64_t Take(LocalTime now, uint64_t limit_per_s) {
    Count(now);
    if (limit_per_s == 0) return kSecondNs / kNanosPerMilli;
    if (limit_per_s > uint64_t{kSecondNs}) return 0;
    const LocalTime full_at =
        std::max(full_at_, now) + kSecondNs / static_cast<int64_t>(limit_per_s);
    const int64_t early_ns = (full_at - now) - kSecondNs;
    if (early_ns > 0) return (early_ns + kNanosPerMilli - 1) / kNanosPerMilli;
    full_at_ = full_at;
    return 0;
  }
  [[nodiscard]] LocalTime full_at() const { return full_at_; }

  // Returns the requests of the previous second of the clock, or of the current one if it already
  // has more. Refused requests are included.
  [[nodiscard]] uint64_t PerSecond(LocalTime now) const {
    const int64_t age = now.value() / kSecondNs - second_;
    return age == 0 ? std::max(current_, previous_) : age == 1 ? current_ : 0;
  }

 private:
  static constexpr int64_t kSecondNs = 1'000 * kNanosPerMilli;

  void Count(LocalTime now) {
    const int64_t second = now.value() / kSecondNs;
    if (second != second_) {
      previous_ = second == second_ + 1 ? current_ : 0;
      current_ = 0;
      second_ = second;
    }
    ++current_;
  }

  LocalTime full_at_;
  int64_t second_ = 0;  // in which `current_` was counted
  uint64_t current_ = 0;
  uint64_t previous_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_REQUEST_RATE_H_
