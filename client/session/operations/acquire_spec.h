// AcquireSpec is the normalised form of an acquire request. It is kept from the call until the hold
// ends. A plain request allocates memory only for its name.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRE_SPEC_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRE_SPEC_H_

#include <cstdint>
#include <string>
#include <vector>

#include <lockd/lock_request.h>
#include <lockd/options.h>
#include "protocol/base/lock_mode.h"

namespace lockd::client {

struct AcquireSpec {
  std::string name;           // the first name in byte order
  AcquireOptions options{};   // `mode`, `permits` and `of` are those of `name`
  std::vector<Claim> also{};  // the other names, ascending
  std::string value{};
  std::vector<HoldId> waited_for_by{};  // ascending
  bool may_deadlock = false;            // on a deadlock, report the cycle and keep waiting
  std::string trace_id{};

  // Returns true for an exclusive lock on one name without a value, a delay, a notice or deadlock
  // detection.
  [[nodiscard]] bool is_plain() const;
  [[nodiscard]] LockMode last_mode() const {
    return also.empty() ? options.mode : also.back().mode;
  }
};

[[nodiscard]] AcquireSpec MakeAcquireSpec(std::string name, const AcquireOptions& options);
[[nodiscard]] AcquireSpec MakeAcquireSpec(LockRequest request);
// Returns the holds in ascending order and without duplicates, as `waited_for_by` requires.
[[nodiscard]] std::vector<HoldId> SortedHolds(std::vector<HoldId> holds);
// Returns why a server would refuse this list, or an empty string if it is valid.
[[nodiscard]] std::string WhyInvalidHolds(const std::vector<HoldId>& waited_for_by);

// Returns the mode that a holder can rely on during a conversion, whether or not the server has
// already applied it.
[[nodiscard]] LockMode ModeBetween(LockMode from, LockMode to);
// Returns why the hold cannot be converted to the mode `to`, or an empty string if it can.
[[nodiscard]] std::string WhyNotConvertible(const AcquireSpec& held, LockMode to);

// Returns why every server would reject the request, or an empty string if it is valid.
[[nodiscard]] std::string WhyInvalid(const AcquireSpec& spec);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRE_SPEC_H_
