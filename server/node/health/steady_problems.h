// SteadyProblems keeps the problems that compare a value with a threshold from flapping. Alerts need
// that, because they fire only if a problem lasts.
//
// A problem normally ends with its cause. If it returns within kMemoryMs, it stays until its cause
// has been absent for kHoldMs.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_STEADY_PROBLEMS_H_
#define LOCKD_SERVER_NODE_HEALTH_STEADY_PROBLEMS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string>

#include "protocol/base/time.h"
#include "server/node/health/problems.h"

namespace lockd::node {

class SteadyProblems {
 public:
  static constexpr int64_t kMemoryMs = 30'000;
  static constexpr int64_t kHoldMs = 10'000;

  // Call several times a second.
  void Sample(LocalTime now, const Problems& problems) {
    for (size_t i = 0; i < histories_.size(); ++i) {
      History& history = histories_[i];
      const std::string& message = problems.Get(kIds[i]);
      if (!message.empty()) {
        if (!history.is_present) {
          history.has_returned =
              !history.message.empty() && now < AddMs(history.seen_at, kMemoryMs);
        }
        history.message = message;
        history.seen_at = now;
      }
      history.is_present = !message.empty();
    }
  }

  // Adds the problems that stay although their cause is absent.
  void Hold(LocalTime now, Problems* problems) const {
    for (size_t i = 0; i < histories_.size(); ++i) {
      const History& history = histories_[i];
      const bool stays = history.has_returned && now < AddMs(history.seen_at, kHoldMs);
      if (stays && problems->Get(kIds[i]).empty()) problems->Set(kIds[i], history.message);
    }
  }

 private:
  // None of these makes a node unusable, so holding them keeps no client away.
  static constexpr ProblemId kIds[] = {
      "member_lagging",       "member_stalled", "address_unreachable",
      "failover_slow",        "disk_stalled",   "disk_slow",
      "limit_reached",        "limit_near",     "connection_limit_reached",
      "connection_limit_near"};

  struct History {
    std::string message;  // the last one
    LocalTime seen_at;
    bool is_present = false;
    bool has_returned = false;
  };

  std::array<History, std::size(kIds)> histories_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_STEADY_PROBLEMS_H_
