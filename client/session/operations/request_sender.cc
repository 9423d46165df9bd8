#include "client/session/operations/request_sender.h"

#include <algorithm>
#include <string>
#include <variant>

#include "client/session/request_encoder.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"

namespace lockd::client {
namespace {

// The room in the window that acquires leave for urgent requests, and that urgent requests leave
// for reconciles.
constexpr uint64_t kRoomKeptByAcquires = 64;
constexpr uint64_t kRoomKeptByUrgent = 16;

void Encode(RequestKind kind, const Operation& operation, const MutationHead& head,
            RequestEncoder& encoder, std::string& to) {
  switch (kind) {
    case RequestKind::kAcquire: {
      const AcquireProgress* const progress = operation.progress();
      LOCKD_CHECK(progress != nullptr, "acquire ", head.sequence, " is sent after its outcome");
      const auto* const conversion = operation.as<Converting>();
      encoder.Acquire(to, head, operation.spec, progress->server_wait,
                      conversion != nullptr ? conversion->target : Sequence(0));
      return;
    }
    case RequestKind::kRelease: {
      const auto& release = std::get<Releasing>(operation.state);
      // A release by name shows the name in the node's trace of requests. Only a release by id is
      // marked as unused, which preserves the record of a crash.
      const bool keeps_crash =
          release.is_unused && release.hold.grant.previous != HoldEnd::kReleased;
      if (operation.spec.is_plain() && !release.needs_id && !keeps_crash) {
        encoder.Release(to, head, operation.spec.name, release.hold.grant.token);
      } else {
        encoder.Release(to, head, release.target, release.is_unused);
      }
      return;
    }
    case RequestKind::kSetValue: {
      const auto& change = std::get<SettingValue>(operation.state);
      encoder.SetValue(to, head, change.target, change.value);
      return;
    }
    case RequestKind::kCancel:
      encoder.Cancel(to, head, operation.acquire_id);
      return;
    case RequestKind::kReconcile:
      break;
  }
  LOCKD_UNREACHABLE("request kind");
}

}  // namespace

void RequestSender::OnNewLink(size_t in_flight_max) {
  window_.LinkLost();
  in_flight_max_ = in_flight_max;
  acquires_paused_until_ = others_paused_until_ = LocalTime(0);
}

void RequestSender::OnOverloaded(LocalTime now, Request& request, int64_t pause_ms) {
  window_.SetInFlight(request, false);
  LocalTime& until =
      request.kind == RequestKind::kAcquire ? acquires_paused_until_ : others_paused_until_;
  until = std::max(until, AddMs(now, pause_ms));
}

void RequestSender::Resend(LocalTime now) {
  resume_at_ = kNeverLocal;
  window_.ForEachToSend([this, now](Request& request) {
    if (IsObsolete(request)) {
      window_.Answered(request);
      return true;
    }
    if (window_.in_flight() >= in_flight_max_) return false;
    const bool is_acquire = request.kind == RequestKind::kAcquire;
    if (!MaySend(now, is_acquire ? acquires_paused_until_ : others_paused_until_)) return false;
    LOCKD_REACH(kClientSendsRequestAgain);
    Send(now, request);
    return true;
  });
}

// A cancel can outlive its acquire: the acquire ends in another way, and the link breaks before the
// cancel is answered. It then makes no difference whether the cancel was executed. While the
// session closes, any other request whose operation has ended is obsolete too, except a reconcile.
bool RequestSender::IsObsolete(const Request& request) const {
  const bool may_outlive = request.kind == RequestKind::kCancel || context_.life != Life::kLive;
  return may_outlive && request.kind != RequestKind::kReconcile &&
         table_.Find(request.operation) == nullptr;
}

void RequestSender::SendUrgent(LocalTime now) {
  while (!urgent_.empty() && window_.room() > kRoomKeptByUrgent &&
         window_.in_flight() < in_flight_max_ && MaySend(now, others_paused_until_)) {
    const auto [kind, id] = urgent_.front();
    urgent_.pop_front();
    const Operation* const operation = table_.Find(id);
    if (operation == nullptr) continue;
    const bool is_needed = kind != RequestKind::kCancel || operation->awaits_outcome();
    if (is_needed) Send(now, window_.Add(kind, id));
  }
}

bool RequestSender::HasRoomForAcquire() const {
  return window_.room() > kRoomKeptByAcquires &&
         window_.in_flight() < in_flight_max_ - in_flight_max_ / 8;
}

bool RequestSender::MaySend(LocalTime now, LocalTime paused_until) {
  if (now >= paused_until) return true;
  resume_at_ = std::min(resume_at_, paused_until);
  return false;
}

void RequestSender::Send(LocalTime now, Request& request) {
  const bool is_reconcile = request.kind == RequestKind::kReconcile;
  const MutationHead head{.session = context_.session_id,
                          .sequence = request.sequence,
                          .acknowledged_through = window_.acknowledged_through(),
                          .acknowledgements = is_reconcile ? nullptr : &context_.acknowledgements};
  request.sent_at = now;
  window_.SetInFlight(request, true);
  if (is_reconcile) {
    const Reconciler::Batch& batch = reconciler_.BatchOf(request.sequence);
    context_.encoder->Reconcile(context_.actions.send, head, batch.after, batch.watermark,
                                batch.live);
    return;
  }
  // Apart from obsolete requests, an operation stays in the table until its request is answered.
  const Operation* const operation = table_.Find(request.operation);
  LOCKD_CHECK(operation != nullptr, "request ", request.sequence, " belongs to no operation");
  Encode(request.kind, *operation, head, *context_.encoder, context_.actions.send);
}

void RequestSender::Clear() {
  urgent_.clear();
  resume_at_ = kNeverLocal;
}

}  // namespace lockd::client
