// AcquireSpec: what an acquire asks for, from the call to the request on the wire and to the
// caller's lock. A plain one has everything in place: only requests with several names or a value
// allocate more than the name.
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

// From here on a cluster knows more than plain acquires. Before, its servers refuse them, and close
// the connection on a change of a value.
inline constexpr uint64_t kModesFeatureLevel = 2;

struct AcquireSpec {
  std::string name;           // the first one, in byte order
  AcquireOptions options{};   // `mode`, `permits` and `of` are those of `name`
  std::vector<Claim> also{};  // the others, ascending
  std::string value{};
  std::vector<HoldId> waited_for_by{};  // ascending
  bool may_deadlock = false;            // it is told of that, and waits
  std::string trace_id{};

  // Whether every released server understands it.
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

// What a hold is certainly held in while it is converted: the server may have changed it already,
// or not yet.
[[nodiscard]] LockMode ModeBetween(LockMode from, LockMode to);
// Why a hold that was asked for so cannot get this mode, for people; empty: it can.
[[nodiscard]] std::string WhyNotConvertible(const AcquireSpec& held, LockMode to);

// Why no server would ever grant it, for people; empty: one might.
[[nodiscard]] std::string WhyInvalid(const AcquireSpec& spec);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRE_SPEC_H_
