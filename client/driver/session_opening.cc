// The part of SessionCore that starts and completes an open or a resume.
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/driver/session_core.h"
#include "client/session/link/endpoint_errors.h"

namespace lockd::internal {

void SessionCore::Open(OpenCompletion done, BeforeOpen before_open) {
  open_done_ = std::move(done);
  before_open_ = std::move(before_open);
  ScheduleFlush();
}

void SessionCore::Resume(const client::pb::SessionTicket& ticket,
                         Completion<absl::StatusOr<ResumedSession>> done) {
  resume_done_ = std::move(done);
  hold_use_ = client::HoldUse::kUsed;
  NeverGiveBack();  // Only the process that has opened a session knows of all work under it.
  fsm_.TakeOver(BootClock::Read(), ticket);
  ScheduleFlush();
}

// An open that may have been sent goes on: only its answer names the session that is to be closed.
// That session has no owner, so CloseIfUnused closes it.
void SessionCore::CancelOpen() {
  if (!open_done_ && (!resume_done_ || links_.was_answered())) return;
  if (!links_.was_answered()) fsm_.Close(BootClock::Read());
  ScheduleFlush();
  const absl::Status cancelled = absl::CancelledError("the call was cancelled");
  if (open_done_) {
    std::exchange(open_done_, nullptr)(cancelled);
  } else {
    std::exchange(resume_done_, nullptr)(cancelled);
  }
}

void SessionCore::CompleteOpen(client::OpenDone& opened) {
  if (!open_done_) return;
  OpenCompletion done = std::exchange(open_done_, nullptr);
  switch (opened.status) {
    case client::OpenStatus::kOpened:
      // If no cluster was known at the start, a concurrent call may have selected another one. The
      // session then gets no owner, and is closed.
      if (const ClusterId known = loop_.cluster->IdForSession();
          fsm_.config().cluster_id.is_zero() && !known.is_zero() &&
          known != validity_->cluster_id) {
        done(absl::FailedPreconditionError(absl::StrCat(
            "the endpoints lead to cluster ", known, " and to cluster ", validity_->cluster_id,
            ", each of which would grant the same lock; give endpoints of one cluster only")));
        return;
      }
      done(Session(Owner()));
      return;
    case client::OpenStatus::kUnavailable:
      loop_.cluster->OnUnreachable();
      done(absl::UnavailableError(opened.message));
      return;
    case client::OpenStatus::kMisconfigured:
      loop_.cluster->OnUnreachable();
      done(client::MisconfiguredError(opened.message));
      return;
    case client::OpenStatus::kDenied:
      done(absl::PermissionDeniedError(opened.message));
      return;
    case client::OpenStatus::kDeclined:
      done(absl::AbortedError(opened.message));
      return;
    case client::OpenStatus::kTicketWasUsed:
    case client::OpenStatus::kHasEnded:
    case client::OpenStatus::kRefused:
      done(absl::InvalidArgumentError(
          absl::StrCat("the cluster refused to open the session: ", opened.message,
                       "; choose a TTL and grace that it allows, or change session_ttl_ms_min, "
                       "session_ttl_ms_max or grace_ms_min with lockctl settings set")));
      return;
  }
}

// The holds have completed before it.
void SessionCore::CompleteResume(const client::OpenDone& opened) {
  if (!resume_done_) return;
  auto done = std::exchange(resume_done_, nullptr);
  switch (opened.status) {
    case client::OpenStatus::kOpened:
      done(ResumedSession{.session = Session(Owner()), .locks = std::exchange(resumed_, {})});
      return;
    case client::OpenStatus::kUnavailable:
    case client::OpenStatus::kMisconfigured:
      done(absl::UnavailableError(opened.message));
      return;
    case client::OpenStatus::kDenied:
      done(absl::PermissionDeniedError(opened.message));
      return;
    case client::OpenStatus::kTicketWasUsed:
      done(absl::FailedPreconditionError("the session ticket was already used by another process"));
      return;
    case client::OpenStatus::kHasEnded:
      done(absl::NotFoundError(absl::StrCat("the session has ended: ", opened.message)));
      return;
    case client::OpenStatus::kDeclined:
    case client::OpenStatus::kRefused:
      done(absl::InvalidArgumentError(
          absl::StrCat("the cluster refused the session ticket: ", opened.message)));
      return;
  }
}

}  // namespace lockd::internal
