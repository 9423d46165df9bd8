#include "client/session/session_fsm.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/session/operations/request_window.h"
#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "protocol/base/text.h"
#include "protocol/client_messages.h"

namespace lockd::client {
namespace {

template <typename Buffer>
void RecycleBuffer(Buffer& done, Buffer& next) {
  const size_t bytes = done.capacity() * sizeof(typename Buffer::value_type);
  if (!next.empty() || done.capacity() <= next.capacity() || bytes > kRecycledBytesMax) return;
  done.clear();
  next.swap(done);
}

}  // namespace

SessionFsm::SessionFsm(SessionConfig config, std::string nonce, uint64_t seed, LocalTime now,
                       const UsedNumbers& used)
    : context_(std::move(config)),
      link_(context_, std::move(nonce), seed, now, used),
      operations_(context_, used.sequence),
      open_timeout_ms_(context_.config.operation_timeout_ms),
      open_deadline_(AddMs(now, open_timeout_ms_)) {
  LOCKD_CHECK(context_.config.ttl_ms > 0 && context_.config.operation_timeout_ms > 0,
              "a session without time");
}

// ---- Tickets

std::string SessionFsm::WriteTicket(LocalTime now, pb::SessionTicket* ticket) {
  Advance(now);
  if (context_.life != Life::kLive) {
    return context_.end_message.empty() ? "the session is not open" : context_.end_message;
  }
  if (!operations_.WriteTo(ticket)) return "a lock of the session is being converted";
  link_.WriteTo(ticket);
  ticket->set_session_id(context_.session_id.value());
  ticket->set_owner_id(context_.config.owner_id);
  ticket->set_ttl_ms(std::max(context_.config.ttl_ms, context_.config.confirmed_ttl_ms));
  ticket->set_grace_ms(context_.config.grace_ms);
  context_.Lose("the session was transferred to another process with a ticket");
  ClearAway();
  return "";
}

// As long as it takes: whoever gives up before the session has ended loses its locks for nothing.
void SessionFsm::TakeOver(LocalTime now, const pb::SessionTicket& ticket) {
  context_.session_id = SessionId(ticket.session_id());
  open_timeout_ms_ = context_.config.ttl_ms;
  open_deadline_ = AddMs(now, open_timeout_ms_);
  link_.TakeOver(ticket);
  operations_.ReadFrom(ticket);
}

// ---- Time and life

// First of all the deadline: nothing that is considered after it can bring the session back.
void SessionFsm::Advance(LocalTime now) {
  if (context_.is_over()) return;
  CheckDeadlines(now);
  if (context_.is_over()) {
    ClearAway();
    return;
  }
  operations_.OnTime(now);
  link_.OnTime(now, operations_.stake());
}

void SessionFsm::CheckDeadlines(LocalTime now) {
  if (context_.life == Life::kOpening) {
    if (now < open_deadline_) return;
    link_.NoteSilence();
    const EndpointErrors& errors = context_.endpoint_errors;
    if (config().insists_on_cluster &&
        errors.AreAllPermanent(config().endpoints, Permanence::kOtherCluster)) {
      context_.FailOpen(
          OpenStatus::kMisconfigured,
          errors.Because("all endpoints lead to another cluster, perhaps after a restore"));
      return;
    }
    context_.FailOpen(OpenStatus::kUnavailable, !context_.open_refusal.empty()
                                                    ? context_.open_refusal
                                                    : context_.endpoint_errors.Because(absl::StrCat(
                                                          "no leader was reached within ",
                                                          FormatDurationMs(open_timeout_ms_))));
  } else if (context_.life == Life::kClosing) {
    if (now >= std::min(context_.lease.deadline(), close_deadline_)) context_.FinishClose(false);
  } else if (now >= context_.lost_at()) {
    LOCKD_REACH(kClientLossByOwnDeadline);
    has_timed_out_ = true;
    context_.Lose("the session was not renewed in time: the cluster did not respond");
  }
}

void SessionFsm::OnLost(LocalTime now) {
  Advance(now);
  if (context_.life != Life::kLive) return;
  has_timed_out_ = true;
  context_.Lose("the session was not renewed in time: the cluster did not respond");
  ClearAway();
}

// A session that is over has neither operations nor a link.
void SessionFsm::ClearAway() {
  operations_.EndAll();
  link_.Drop();
}

void SessionFsm::Close(LocalTime now, HoldUse use) {
  Advance(now);
  if (context_.is_over() || context_.life == Life::kClosing) return;
  const bool was_opening = context_.life == Life::kOpening;
  context_.life = Life::kClosing;
  context_.close_use = use;
  if (was_opening) {
    operations_.EndAll();
    // If the open has taken effect without our knowing, the TTL ends the session.
    context_.actions.opened = OpenDone{.status = OpenStatus::kUnavailable,
                                       .message = "the session was closed while opening"};
    context_.FinishClose(false);
    link_.Drop();
    return;
  }
  close_deadline_ = AddMs(now, context_.config.operation_timeout_ms);
  has_closed_over_waits_ = operations_.HasOpenWaits();
  operations_.EndAllButGrantsOnTheWay();
  close_waits_ = true;
}

SessionState SessionFsm::state(LocalTime now) const {
  switch (context_.life) {
    case Life::kOpening:
      return SessionState::kOpening;
    case Life::kLive:
      if (now >= context_.lost_at()) return SessionState::kLost;
      return now >= context_.lease.jeopardy() ? SessionState::kJeopardy : SessionState::kHealthy;
    case Life::kClosing:
      return SessionState::kClosing;
    case Life::kClosed:
      return SessionState::kClosed;
    case Life::kLost:
      return SessionState::kLost;
    case Life::kOpenFailed:
      return SessionState::kOpenFailed;
  }
  LOCKD_UNREACHABLE("life");
}

SessionActions SessionFsm::TakeActions(LocalTime now) {
  Advance(now);
  if (link_.awaits_first_acquire()) link_.SendOpen(now, operations_.TakeFirstAcquire(now));
  if (link_.is_attached() && (context_.life == Life::kLive || close_waits_)) {
    operations_.SendDue(now);
    if (close_waits_ && operations_.IsEmpty()) {
      close_waits_ = false;
      if (context_.must_stay_open()) {
        context_.FinishClose(true);
        ClearAway();
      } else {
        link_.SendClose(now);
      }
    }
  }
  context_.actions.send_link = link_.id();
  context_.actions.next_wakeup = NextWakeup();
  return std::exchange(context_.actions, {});
}

void SessionFsm::Recycle(SessionActions& done) {
  RecycleBuffer(done.send, context_.actions.send);
  RecycleBuffer(done.acquires, context_.actions.acquires);
  RecycleBuffer(done.releases, context_.actions.releases);
}

LocalTime SessionFsm::NextWakeup() const {
  if (context_.is_over()) return kNeverLocal;
  const bool is_opening = context_.life == Life::kOpening;
  const LocalTime next =
      std::min({is_opening ? open_deadline_ : context_.lost_at(), close_deadline_,
                operations_.next_timer(), link_.NextWakeup(operations_.stake())});
  return link_.is_attached() ? std::min(next, operations_.resume_at()) : next;
}

// ---- What callers ask for

OperationId SessionFsm::Acquire(LocalTime now, const AcquireSpec& asked) {
  Advance(now);
  return operations_.Acquire(now, asked);
}

OperationId SessionFsm::SetValue(LocalTime now, OperationId hold, std::string value) {
  Advance(now);
  return operations_.SetValue(now, hold, std::move(value));
}

OperationId SessionFsm::Convert(LocalTime now, OperationId hold, LockMode mode,
                                ConvertOptions options) {
  Advance(now);
  return operations_.Convert(now, hold, mode, std::move(options));
}

void SessionFsm::Cancel(LocalTime now, OperationId acquire) {
  Advance(now);
  operations_.Cancel(acquire);
}

bool SessionFsm::Release(LocalTime now, OperationId hold, bool is_unused) {
  Advance(now);
  return operations_.Release(now, hold, is_unused);
}

// ---- The link

std::string SessionFsm::OnConnected(LocalTime now, LinkId link, const LinkIdentity& identity) {
  Advance(now);
  return link_.pool().OnConnected(now, link, identity);
}

void SessionFsm::OnDisconnected(LocalTime now, LinkId link, absl::string_view why,
                                Permanence permanence) {
  Advance(now);
  if (context_.is_over()) return;
  link_.OnDisconnected(now, link, why, permanence);
  if (context_.is_over()) ClearAway();
}

void SessionFsm::OnBytes(LocalTime now, LinkId link, absl::string_view bytes) {
  Advance(now);
  if (context_.is_over()) return;
  link_.OnBytes(now, link, bytes);
  if (context_.is_over()) ClearAway();
  FrameView frame;
  while (link_.NextFrame(now, &frame)) {
    if (!OnFrame(now, frame)) link_.Retry(now);
    if (context_.is_over()) ClearAway();
  }
}

// A frame is taken only in the state in which it makes sense.
bool SessionFsm::OnFrame(LocalTime now, const FrameView& frame) {
  const FrameHeader& header = frame.header;
  if (!header.group.is_zero()) return false;  // a session speaks with one group
  if (header.opcode == Opcode::kReason) {
    link_.OnReason(frame);
    return false;
  }
  if (header.opcode == Opcode::kHello) return true;  // It was sent while the link was a spare.
  if ((header.flags & kFlagReply) == 0) return OnPush(now, frame);
  return (header.request_id & RequestWindow::kRequestIdBit) != 0 ? OnOperationReply(now, frame)
                                                                 : OnLinkReply(now, frame);
}

bool SessionFsm::OnPush(LocalTime now, const FrameView& frame) {
  const SessionId session = context_.session_id;
  switch (frame.header.opcode) {
    case Opcode::kAcquireOutcome: {
      pb::AcquireOutcome outcome;
      // It may also overtake the reply to the attach of the same log entry.
      if (!Parse(frame, &outcome) || session.is_zero()) return false;
      if (outcome.session_id() != session.value() || !context_.AcceptStamp(outcome.stamp())) {
        return false;
      }
      const bool is_expected = context_.life == Life::kLive || close_waits_;
      return !is_expected || operations_.OnOutcome(now, outcome);
    }
    case Opcode::kSessionEnded: {
      pb::SessionEnded ended;
      if (!Parse(frame, &ended) || session.is_zero()) return false;
      if (ended.session_id() != session.value()) return false;
      context_.OnEnded(ended.reason() == pb::SESSION_END_REASON_REVOKED
                           ? kEndedByOperator
                           : "the cluster ended the session");
      return true;
    }
    case Opcode::kHoldMarked: {
      pb::HoldMarked marked;
      if (!Parse(frame, &marked) || session.is_zero()) return false;
      if (marked.session_id() != session.value() || !context_.AcceptStamp(marked.stamp())) {
        return false;
      }
      return context_.life != Life::kLive || operations_.OnMarks(marked.marks());
    }
    case Opcode::kNotLeader: {
      pb::NotLeader not_leader;
      if (!Parse(frame, &not_leader)) return false;
      link_.OnLeaderLost(now, not_leader.leader().client_address());
      return true;
    }
    default:
      return false;
  }
}

bool SessionFsm::OnLinkReply(LocalTime now, const FrameView& frame) {
  const bool was_attached = link_.is_attached();
  const bool was_opening = context_.life == Life::kOpening;
  pb::AttachSessionReply news;
  std::optional<pb::AcquireReply> first;
  if (!link_.OnReply(now, frame, &news, &first)) return false;
  if (first.has_value() && !operations_.OnFirstReply(now, *first)) return false;
  if (!link_.is_attached()) return true;
  if (was_attached) return context_.life != Life::kLive || operations_.OnMarks(news.marks());
  // A closing session must not reconcile: that would release its ended holds as unused.
  close_waits_ = context_.life == Life::kClosing;
  operations_.OnNewLink(link_.in_flight_max());
  const bool is_new = frame.header.opcode == Opcode::kOpenSession;
  if (is_new || context_.life != Life::kLive) return true;
  if (!operations_.OnAttachReply(now, news)) return false;
  if (was_opening) operations_.OnTakenOver();
  return true;
}

bool SessionFsm::OnOperationReply(LocalTime now, const FrameView& frame) {
  if (!link_.is_attached()) return false;
  Request* request = operations_.FindInFlight(frame.header.request_id);
  if (request == nullptr) return true;
  if ((frame.header.flags & kFlagError) == 0) return operations_.OnReply(now, *request, frame);
  pb::Error error;
  if (!Parse(frame, &error)) return false;
  if (error.code() == pb::ERROR_CODE_NOT_LEADER || error.code() == pb::ERROR_CODE_UNAVAILABLE) {
    link_.OnLeaderError(now, error);
    return true;
  }
  if (error.code() == pb::ERROR_CODE_STALE_EPOCH) {
    link_.OnStaleEpoch(now);
    return true;
  }
  return operations_.OnError(now, *request, error);
}

}  // namespace lockd::client
