// Accounts: what the sessions of each principal have together, for the quotas of the policy.
//
// All of it follows from the sessions, so it is in no snapshot and no digest. It is counted without
// a policy, too: the first one finds the numbers there.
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
  uint64_t records = 0;   // sessions, ended ones too
  uint64_t sessions = 0;  // that have not ended
  uint64_t holds = 0;     // names, held or reserved
  uint64_t waiting_names = 0;
  friend bool operator==(const Usage&, const Usage&) = default;
};

class Account {
 public:
  // `principal` is that of this account. The limits are looked up once for each policy.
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

// By principal; one for each that has a session. Sessions point to them.
using Accounts = std::map<std::string, Account>;

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TABLES_ACCOUNTS_H_
