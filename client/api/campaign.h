// What the blocking and the asynchronous election share.
//
// Threading: any.
#ifndef LOCKD_CLIENT_API_CAMPAIGN_H_
#define LOCKD_CLIENT_API_CAMPAIGN_H_

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "client/calls/lock_wait.h"

namespace lockd::internal {

// A campaign ends at its first setback, so that the election can report it and pause.
inline WaitTerms CampaignTerms() {
  return {.on_setback = [](const absl::Status&) { return false; }};
}

inline void WarnIfUnconfirmed(const Session& session, const absl::Status& closed) {
  if (!absl::IsDeadlineExceeded(closed)) return;
  Internals::OwnerOf(session)->core()->loop().warnings->WarnUnlessQuiet(
      absl::StrCat("cannot leave the election: ", closed.message()));
}

inline absl::Status LeadershipLost() {
  return absl::AbortedError("the leadership was lost");
}

// Returns the result of an election that can never succeed.
inline absl::Status FinalError(const WaitResult& campaign) {
  absl::Status why = campaign.ToStatus();
  const bool looks_transient = absl::IsUnavailable(why) || absl::IsAborted(why);
  return looks_transient ? absl::FailedPreconditionError(why.message()) : why;
}

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_API_CAMPAIGN_H_
