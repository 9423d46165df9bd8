// The part of Link that handles the frames from a node.
#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "client/session/link/link.h"
#include "client/session/replies.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"
#include "protocol/client_messages.h"
#include "protocol/limits.h"

namespace lockd::client {
namespace {

// An open that meets a quota or a limit of the cluster is repeated for this long. That is enough
// for a session or connection that is just closing, and it paces callers that open in a loop.
constexpr int64_t kLimitRetryMs = 500;
constexpr int64_t kShortSessionMs = 1'000;

// A text that is not a version number counts as supported.
bool IsUnsupported(absl::string_view version) {
  const std::pair<absl::string_view, absl::string_view> parts = absl::StrSplit(version, '.');
  uint32_t minor = 0;
  return parts.first == "0" && absl::SimpleAtoi(parts.second, &minor) && minor < 8;
}

}  // namespace

void Link::OnReason(const FrameView& frame) {
  pb::Reason reason;
  if (!Parse(frame, &reason)) return;
  // A full node refuses a connection in place of its first request, so the acquire was not executed.
  const bool is_first_refused = reason.code() == pb::ERROR_CODE_RESOURCE_EXHAUSTED &&
                                !controls_.empty() && controls_.front().has_acquire;
  if (is_first_refused) open_kind_ = OpenKind::kPlain;
  context_.endpoint_errors.Note(server_address_, reason.message(),
                                PermanenceOf(reason, /*is_before_hello=*/false));
}

bool Link::OnReply(LocalTime now, const FrameView& frame, pb::AttachSessionReply* update,
                   std::optional<pb::AcquireReply>* first) {
  if (frame.header.opcode == Opcode::kStatus) return OnMembers(now, frame);
  const auto found = std::find_if(controls_.begin(), controls_.end(), [&](const Control& control) {
    return control.request_id == frame.header.request_id;
  });
  if (found == controls_.end() || found->opcode != frame.header.opcode) return false;
  const Control control = *found;
  controls_.erase(found);
  MeasureRoundTrip(now, control.sent_at);
  if (control.opcode == Opcode::kPing && control.transmission == 0) return true;

  if ((frame.header.flags & kFlagError) != 0) {
    pb::Error error;
    return Parse(frame, &error) && OnError(now, control, error);
  }
  // The cluster has formed since the hello, and only another hello reveals its id. The repeated
  // request then finds the same session. The first one was sent because its error would have
  // explained what the cluster waits for.
  if (pool_.cluster_id().is_zero()) return false;
  switch (control.opcode) {
    case Opcode::kOpenSession: {
      pb::OpenSessionReply reply;
      if (!Parse(frame, &reply) || !context_.AcceptStamp(reply.stamp())) return false;
      if (!control.has_acquire) return OnOpenReply(now, control, reply);
      if (reply.has_acquire()) *first = reply.acquire();
      return reply.session_id() == 0 ? OnOpenWithoutSession(now, reply)
                                     : OnOpenReply(now, control, reply);
    }
    case Opcode::kAttachSession:
      return Parse(frame, update) && OnAttachReply(now, control, *update);
    case Opcode::kKeepAlive: {
      pb::KeepAliveReply reply;
      if (!Parse(frame, &reply) || !context_.AcceptStamp(reply.stamp())) return false;
      // The lease counts from the send time, so the reply must belong to exactly this request.
      if (reply.transmission() != control.transmission) return false;
      give_ups_ = 0;
      context_.lease.CreditPing(control.sent_at);
      context_.lease.CreditRenewal(control.sent_at, ClusterTime(reply.stamp().cluster_time_ms()));
      update->mutable_marks()->Swap(reply.mutable_marks());
      return true;
    }
    case Opcode::kPing: {
      pb::PingReply reply;
      if (!Parse(frame, &reply) || !context_.AcceptStamp(reply.stamp())) return false;
      if (reply.transmission() != control.transmission || reply.epoch() != epoch_.value()) {
        return false;
      }
      context_.lease.CreditPing(control.sent_at);
      waiter_ping_ns_ = int64_t{reply.waiter_interval_ms()} * kNanosPerMilli;
      return true;
    }
    case Opcode::kCloseSession: {
      pb::CloseSessionReply reply;
      if (!Parse(frame, &reply)) return false;
      context_.FinishClose(true);
      return true;
    }
    default:
      LOCKD_UNREACHABLE("a control request of kind ", static_cast<int>(control.opcode));
  }
}

bool Link::OnOpenReply(LocalTime now, const Control& control, const pb::OpenSessionReply& reply) {
  if (!IsId(reply.session_id()) || !IsId(reply.epoch())) return false;
  // If the reply took a whole TTL, the session may already have expired. The link reconnects and
  // repeats the open.
  if (now >= AddMs(control.sent_at, context_.config.ttl_ms)) return false;
  context_.session_id = SessionId(reply.session_id());
  OnOpened();
  context_.lease.CreditRenewal(control.sent_at, ClusterTime(reply.stamp().cluster_time_ms()));
  context_.lease.CreditPing(control.sent_at);
  if (reply.found() && open_kind_ == OpenKind::kAfterUnanswered && !control.has_acquire) {
    // The acquire may have been executed. Only an attach returns the outcomes and marks since then.
    epoch_ = ConnectionEpoch(reply.epoch());
    SendOpenOrAttach(now);
    return true;
  }
  OnAttached(now, control.sent_at, ConnectionEpoch(reply.epoch()));
  // With several endpoints, a short session need not ask at all. A node without spares may be too
  // old, and only its status shows that.
  if (context_.config.endpoints.size() == 1 || !offers_spare_) {
    AskForMembers(now);
  } else if (pool_.budget() > 0) {
    need_members_at_ = AddMs(now, kShortSessionMs);
  }
  return true;
}

bool Link::OnOpenWithoutSession(LocalTime now, const pb::OpenSessionReply& reply) {
  const pb::AcquireResult result = reply.acquire().result();
  const bool is_refused = result == pb::ACQUIRE_RESULT_BUSY || result == pb::ACQUIRE_RESULT_LIMIT ||
                          result == pb::ACQUIRE_RESULT_DEADLOCK;
  if (reply.has_acquire() && !is_refused) return false;
  open_kind_ = OpenKind::kPlain;
  if (is_refused) {
    context_.FailOpen(OpenStatus::kDeclined, "the request was refused, so no session was opened");
  } else {
    SendOpenOrAttach(now);  // The open index was outdated.
  }
  return true;
}

void Link::OnOpened() {
  nonce_before_.clear();
  context_.life = Life::kLive;
  context_.actions.opened = OpenDone{.status = OpenStatus::kOpened, .message = {}};
}

bool Link::OnAttachReply(LocalTime now, const Control& control,
                         const pb::AttachSessionReply& reply) {
  if (!IsId(reply.epoch()) || !context_.AcceptStamp(reply.stamp())) return false;
  if (reply.epoch() <= epoch_.value()) return false;  // every attach increases the epoch
  if (context_.life == Life::kOpening) {
    if (now >= AddMs(control.sent_at, context_.config.ttl_ms)) return false;
    OnOpened();
  }
  context_.lease.CreditRenewal(control.sent_at, ClusterTime(reply.stamp().cluster_time_ms()));
  context_.lease.CreditPing(control.sent_at);
  OnAttached(now, control.sent_at, ConnectionEpoch(reply.epoch()));
  // A membership change may have caused the reconnect. The link therefore asks for the member list.
  // If it has taken a spare, it asks only with the next keep-alive, because the leader is busy with
  // the other clients.
  if (was_spare_) {
    ask_for_members_at_ = now;
  } else {
    AskForMembers(now);
  }
  return true;
}

void Link::OnAttached(LocalTime now, LocalTime sent_at, ConnectionEpoch epoch) {
  state_ = State::kAttached;
  epoch_ = epoch;
  if (leader_ != silent_leader_) give_ups_ = 0;
  pool_.OnServed();
  context_.endpoint_errors.Clear();
  ScheduleKeepAlive(sent_at);
  pinged_at_ = sent_at;
  busy_until_ =
      was_spare_ && context_.config.has_standbys ? now + timeouts_.standby_busy_ns : LocalTime();
  // After the first epoch, a close starts no grace until the leader gets a ping.
  if (context_.config.grace_ms > 0 && epoch.value() > 1) SendPing(now);
}

bool Link::OnMembers(LocalTime now, const FrameView& frame) {
  if (members_request_id_ == 0 || frame.header.request_id != members_request_id_) return false;
  members_request_id_ = 0;
  if ((frame.header.flags & kFlagError) != 0) return true;
  pb::StatusReply status;
  if (!Parse(frame, &status)) return false;
  if (IsUnsupported(status.version())) {
    context_.actions.version_warning =
        absl::StrCat("node ", status.node_id(), " runs lockd ", EscapeName(status.version()),
                     ", but this client needs 0.8.0 or later; upgrade the nodes");
  }
  // The leader may have changed between the hello and the attach.
  const NodeId leader{status.leader_id()};
  const bool is_relayed = status.leader_id() != status.node_id();
  if (!is_relayed) relayed_to_.clear();
  std::vector<ConnectionPool::Member> members;
  context_.actions.members.clear();
  for (const pb::MemberRecord& member : status.members()) {
    members.push_back({NodeId{member.node_id()}, member.client_address()});
    context_.actions.members.push_back(member.client_address());
    if (is_relayed && members.back().node == leader) relayed_to_ = member.client_address();
  }
  pool_.OnMembers(now, members, {leader, relayed_to_});
  return true;
}

bool Link::OnError(LocalTime now, const Control& control, const pb::Error& error) {
  if (control.has_acquire && (error.code() == pb::ERROR_CODE_INVALID_ARGUMENT ||
                              error.code() == pb::ERROR_CODE_PERMISSION_DENIED ||
                              error.code() == pb::ERROR_CODE_RESOURCE_EXHAUSTED)) {
    // Nothing was executed. Separate requests show whether the open or the acquire is at fault.
    open_kind_ = OpenKind::kPlain;
    SendOpenOrAttach(now);
    return true;
  }
  context_.endpoint_errors.Note(server_address_, error.message());
  const bool is_open = control.opcode == Opcode::kOpenSession;
  if (error.code() == pb::ERROR_CODE_PERMISSION_DENIED && has_fallback_ && !is_attached()) {
    denial_ = error.message();
    Retry(now);
    return true;
  }
  if (is_open && OnOpenError(now, error)) return true;
  switch (error.code()) {
    case pb::ERROR_CODE_NOT_LEADER:
    case pb::ERROR_CODE_UNAVAILABLE:
      OnLeaderError(now, error);
      return true;
    case pb::ERROR_CODE_RESOURCE_EXHAUSTED: {
      const int64_t retry_after_ms = RetryAfterMs(error.retry_after_ms());
      if (control.opcode == Opcode::kKeepAlive) {
        keep_alive_at_ = std::min(keep_alive_at_, AddMs(now, retry_after_ms));
      } else if (control.opcode != Opcode::kPing) {  // the next ping is due soon anyway
        Retry(now, relayed_to_, retry_after_ms);
      }
      return true;
    }
    case pb::ERROR_CODE_SESSION_ENDED:
      if (is_open) return false;
      context_.OnEnded("the cluster reports that the session has ended");
      return true;
    case pb::ERROR_CODE_STALE_EPOCH:
      OnStaleEpoch(now);
      return true;
    case pb::ERROR_CODE_INVALID_ARGUMENT:
    case pb::ERROR_CODE_PERMISSION_DENIED:
    case pb::ERROR_CODE_WRONG_SECRET:
      if (!nonce_before_.empty() && error.code() == pb::ERROR_CODE_WRONG_SECRET) {
        context_.FailOpen(OpenStatus::kTicketWasUsed, error.message());
      } else if (context_.life == Life::kOpening) {
        const bool is_denied = error.code() == pb::ERROR_CODE_PERMISSION_DENIED;
        context_.FailOpen(is_denied ? OpenStatus::kDenied : OpenStatus::kRefused, error.message());
      } else {
        context_.Lose(error.message());
      }
      return true;
    default:
      return false;
  }
}

bool Link::OnOpenError(LocalTime now, const pb::Error& error) {
  if (context_.life != Life::kOpening) return false;
  const bool is_exhausted = error.code() == pb::ERROR_CODE_RESOURCE_EXHAUSTED;
  context_.open_refusal = is_exhausted ? error.message() : "";
  if (!is_exhausted || error.limit_name().empty()) return false;
  limit_retries_until_ = std::min(limit_retries_until_, AddMs(now, kLimitRetryMs));
  if (now < limit_retries_until_) return false;
  context_.FailOpen(OpenStatus::kUnavailable, error.message());
  return true;
}

// Each open and attach increments the epoch. One of this client's own attaches may take effect
// late, after its connection was abandoned. That is possible only if the known epoch is below the
// number of opens and attaches that were sent.
void Link::OnStaleEpoch(LocalTime now) {
  if (epoch_.value() < attaches_sent_) return OnLeaderLost(now, relayed_to_);
  context_.OnEnded("another client has attached this session; clients must not share a session");
}

void Link::OnLeaderError(LocalTime now, const pb::Error& error) {
  const std::string& leader = error.leader().client_address();
  if (!leader.empty()) context_.endpoint_errors.NoteLeaderElsewhere(server_address_, leader);
  const int64_t retry_after_ms = leader.empty() ? error.retry_after_ms() : 0;
  OnLeaderLost(now, leader, std::min(retry_after_ms, context_.config.backoff_ms_max));
}

}  // namespace lockd::client
