// What the two elections, and the members of a ShardSet, share.
//
// Threading: any.
#ifndef LOCKD_CLIENT_API_CAMPAIGN_H_
#define LOCKD_CLIENT_API_CAMPAIGN_H_

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "client/calls/lock_wait.h"
#include "protocol/base/text.h"

namespace lockd::internal {

// A campaign ends at its first setback, so that the election can report it and pause.
inline WaitTerms CampaignTerms() {
  return {.on_setback = [](const absl::Status&) { return false; }};
}

inline void WarnIfUnconfirmed(const ClientShared& shared, const std::string& name,
                              ReleaseStatus released) {
  if (released != ReleaseStatus::kUnavailable) return;
  shared.loop.warnings->WarnUnlessQuiet(
      absl::StrCat("cannot leave ", QuoteForLog(name),
                   ": the cluster did not confirm the release; the lock may stay held until the "
                   "session expires"));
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
