// Accounts: the total usage of each principal's sessions, for the quotas of the policy.
//
// The usage follows from the sessions, so snapshots and digests omit it. It is also counted while
// there is no policy, so that the quotas of the first policy apply immediately.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TABLES_ACCOUNTS_H_
#define LOCKD_SERVER_STATE_TABLES_ACCOUNTS_H_

#include <cstdint>
#include <map>
#include <string>

#include "protocol/base/policy.h"
#include "server/state/types.h"

namespace lockd::state {

struct Usage {
  uint64_t records = 0;   // sessions, including ended ones
  uint64_t sessions = 0;  // sessions that have not ended
  uint64_t holds = 0;     // names, held or reserved
  uint64_t waiting_names = 0;
  friend bool operator==(const Usage&, const Usage&) = default;
};

class Account {
 public:
  // Returns the quotas of this account's `principal`, which are cached for each policy version.
  [[nodiscard]] const QuotaLimits& LimitsUnder(const PolicyRecord& record,
                                               const std::string& principal) const {
    if (policy_version_ != record.version) {
      limits_ = QuotaOf(record.policy, principal.empty() ? kAnonymous : principal);
      policy_version_ = record.version;
    }
    return limits_;
  }

  Usage usage;

 private:
  mutable uint64_t policy_version_ = 0;
  mutable QuotaLimits limits_;
};

// One account for each principal that has a session. Sessions point into this map.
using Accounts = std::map<std::string, Account>;

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_ACCOUNTS_H_
