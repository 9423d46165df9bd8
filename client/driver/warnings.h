// The warnings that a client prints on stderr.
//
// Threading: any.
#ifndef LOCKD_CLIENT_DRIVER_WARNINGS_H_
#define LOCKD_CLIENT_DRIVER_WARNINGS_H_

#include <chrono>

#include "absl/strings/string_view.h"
#include "client/driver/validity.h"

namespace lockd::internal {

// How long a call waits for a hold of its own client before it warns or reports a deadlock.
inline constexpr std::chrono::milliseconds kLongWait{10'000};

// Prints one line. Drops it if stderr is full or closed, because keep-alives must not wait for it.
void PrintWarning(absl::string_view text);
void WarnOfLongWait(absl::string_view name);
// Reports each hold at most once. Of a session that has ended, it reports only the first few.
void WarnOfLoss(HoldState& hold);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_WARNINGS_H_
