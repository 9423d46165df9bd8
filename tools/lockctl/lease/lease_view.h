// What `lockctl acquire`, `renew` and `release` print about a lease. None of it is secret.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKCTL_LEASE_LEASE_VIEW_H_
#define LOCKD_TOOLS_LOCKCTL_LEASE_LEASE_VIEW_H_

#include <string>

#include <lockd/boot_clock.h>
#include "absl/status/status.h"
#include "client/calls/lease_calls.h"

namespace lockd::lockctl {

// Returns one line of JSON, without a newline. Its `valid_ms` is 0 if `valid_until` has passed.
[[nodiscard]] std::string LeaseJson(const LeaseRecord& lease, BootClock::time_point valid_until);
// Returns "deploy (token 17)".
[[nodiscard]] std::string ShownLease(const LeaseRecord& lease);
// Prints why a call of lease_calls.h has failed, and returns the exit status. `verb` is "renew" or
// "release".
int ReportLeaseFailure(const char* verb, const LeaseRecord& lease, const absl::Status& failure);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LEASE_LEASE_VIEW_H_
