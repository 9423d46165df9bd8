// LineLimit keeps a client in a loop from filling the disk with one kind of audit line. Each
// principal gets a burst of lines, and then one in each interval.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_ACCESS_LINE_LIMIT_H_
#define LOCKD_SERVER_NODE_CLIENTS_ACCESS_LINE_LIMIT_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "protocol/base/time.h"
#include "server/node/types.h"

namespace lockd::node {

class LineLimit {
 public:
  LineLimit(int64_t burst, int64_t interval_ms) : burst_(burst), interval_ms_(interval_ms) {}

  // Returns false if the line must be omitted. The principal's next line gets their number.
  [[nodiscard]] bool Admits(LocalTime now, absl::string_view principal, Fields* line) {
    if (accounts_.size() > kPrincipalsMax) accounts_.clear();
    Account& account = accounts_[std::string(principal)];
    if (account.refilled_at > AddMs(now, (burst_ - 1) * interval_ms_)) {
      ++account.omitted;
      return false;
    }
    account.refilled_at = AddMs(std::max(account.refilled_at, now), interval_ms_);
    if (account.omitted > 0)
      line->emplace_back("omitted", absl::StrCat(std::exchange(account.omitted, 0)));
    return true;
  }

 private:
  static constexpr size_t kPrincipalsMax = 10'000;

  struct Account {
    LocalTime refilled_at;  // when a whole burst is allowed again
    uint64_t omitted = 0;
  };

  const int64_t burst_;
  const int64_t interval_ms_;
  std::map<std::string, Account> accounts_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_ACCESS_LINE_LIMIT_H_
