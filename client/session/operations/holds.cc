#include "client/session/operations/holds.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <variant>

#include "client/session/lease.h"
#include "client/session/operations/ticket.h"
#include "client/session/request_encoder.h"
#include "protocol/base/reach.h"
#include "protocol/client_messages.h"
#include "protocol/enum_wire.h"
#include "protocol/limits.h"

namespace lockd::client {
namespace {

// If many holds are due together, the server needs several log entries to end them.
constexpr int64_t kExpiryBacklogMs = 1'000;

Holding HoldingOf(const pb::Grant& grant, Sequence acquire_id) {
  return {.grant = {.token = FencingToken(grant.token()),
                    .fence_floor = FencingToken(grant.fence_floor()),
                    .previous = FromWire(grant.previous()),
                    .acquire = acquire_id,
                    .leader_time = WallTime(grant.timestamp())},
          .granted_at = ToClusterTime(grant.granted_time_ms()),
          .ends_at = ToClusterTime(grant.hold_deadline_ms()),
          .is_wanted = grant.is_wanted()};
}

void WriteHold(const Operation& operation, const Holding& hold, pb::TicketHold* written) {
  FillAsked(operation.spec, written->mutable_request());
  written->mutable_request()->clear_value();  // the server has it
  written->mutable_request()->mutable_mutation()->set_sequence(operation.acquire_id.value());
  pb::Grant& grant = *written->mutable_grant();
  grant.set_token(hold.grant.token.value());
  grant.set_fence_floor(hold.grant.fence_floor.value());
  grant.set_granted_time_ms(hold.granted_at.value());
  grant.set_hold_deadline_ms(hold.ends_at.value());
  grant.set_previous(WireOf(hold.grant.previous));
  grant.set_is_wanted(hold.is_wanted);
}

}  // namespace

// ---- Grants

void Holds::Begin(LocalTime now, Operation& acquire, const pb::Grant& grant) {
  const auto& acquiring = std::get<Acquiring>(acquire.state);
  Holding hold = HoldingOf(grant, acquire.acquire_id);
  hold.is_wanted |= acquiring.is_wanted;
  if (!hold.ends_at.is_zero()) {
    const LocalTime sent_at = acquiring.progress.first_sent_at;
    hold.deadline = context_.lease.HoldDeadline(sent_at, hold.granted_at, hold.ends_at);
  }
  const std::chrono::milliseconds max_hold = acquire.spec.options.max_hold;
  if (max_hold.count() > 0) {
    // Whatever times the server reports, the grant happened before now.
    hold.deadline = std::min(hold.deadline, AddMs(now, max_hold.count()));
  }
  Deliver(acquire, table_.SetState(acquire, hold));
}

void Holds::Deliver(Operation& operation, const Holding& hold) {
  table_.SetTimer(operation, hold.deadline);
  AcquireDone& done = context_.actions.acquires.emplace_back();
  done.operation = operation.id;
  done.status = AcquireStatus::kGranted;
  done.grant = hold.grant;
  done.hold_deadline = hold.deadline;
  done.is_wanted = hold.is_wanted;
}

void Holds::ReleaseUndelivered(Operation& acquire, const pb::Grant& grant) {
  table_.SetTimer(acquire, kNeverLocal);
  StartRelease(acquire, {.hold = HoldingOf(grant, acquire.acquire_id),
                         .target = acquire.acquire_id,
                         .is_unused = true,
                         .needs_id = std::get<Acquiring>(acquire.state).is_revoked});
}

// ---- Calls

bool Holds::Release(LocalTime now, OperationId hold, bool is_unused) {
  Operation* const operation = table_.Find(hold);
  if (operation == nullptr || operation->as<Holding>() == nullptr) return false;
  table_.SetTimer(*operation, AddMs(now, context_.config.operation_timeout_ms));
  StartRelease(*operation, {.hold = *operation->as<Holding>(),
                            .target = operation->acquire_id,
                            .caller_waits = true,
                            .is_unused = is_unused,
                            .needs_id = operation->as<Holding>()->is_revoked});
  return true;
}

bool Holds::IsHeld(OperationId hold, LocalTime now) const {
  return now < SafeUntil(hold);
}

LocalTime Holds::SafeUntil(OperationId hold) const {
  const Operation* const operation = table_.Find(hold);
  const Holding* const holding = operation == nullptr ? nullptr : operation->as<Holding>();
  if (context_.life != Life::kLive || holding == nullptr || holding->is_revoked) {
    return LocalTime(0);
  }
  return std::min(context_.lease.deadline(), holding->deadline);
}

// ---- Releases and losses

void Holds::StartRelease(Operation& operation, const Releasing& release) {
  conversions_.OnHoldEnded(table_.SetState(operation, release).hold);
  sender_.QueueUrgent(RequestKind::kRelease, operation.id);
}

void Holds::ReleaseById(Sequence acquire_id) {
  Operation& operation = table_.Add();
  table_.SetAcquireId(operation, acquire_id);
  StartRelease(operation, {.target = acquire_id, .needs_id = true});
}

// The caller receives only the first result.
void Holds::ReportRelease(Operation& operation, ReleaseStatus status) {
  if (std::exchange(std::get<Releasing>(operation.state).caller_waits, false)) {
    context_.actions.releases.push_back({.hold = operation.id, .status = status});
  }
}

void Holds::OnReleaseReply(Operation& operation, ReleaseStatus status) {
  if (status == ReleaseStatus::kNotHeld &&
      conversions_.Retarget(operation, &std::get<Releasing>(operation.state).target)) {
    sender_.QueueUrgent(RequestKind::kRelease, operation.id);
    return;
  }
  ReportRelease(operation, status);
  table_.Remove(operation);
}

void Holds::OnTimeout(Operation& operation) {
  const auto* const hold = operation.as<Holding>();
  if (hold == nullptr) {
    ReportRelease(operation, ReleaseStatus::kUnavailable);  // the request continues
    return;
  }
  LOCKD_REACH(kClientMaxHoldOver);
  context_.actions.lost.push_back({operation.id});
  conversions_.OnHoldEnded(*hold);
  const int64_t hold_ms = ServerDurationMs(operation.spec.options.max_hold.count());
  const ClusterTime until = hold->granted_at + hold_ms + kExpiryBacklogMs;
  LeaveToEnd(operation.acquire_id, until);
  // A conversion in flight may have given the hold its own id.
  if (const Operation* const conversion = table_.Find(hold->conversion))
    LeaveToEnd(conversion->acquire_id, until);
  table_.Remove(operation);
}

void Holds::LeaveToEnd(Sequence acquire_id, ClusterTime until) {
  reconciler_.ForgetEnded(ClusterTime(context_.seen_cluster_time_ms));
  reconciler_.AddEnding(acquire_id, until);
  context_.lost_holds_end_at = std::max(context_.lost_holds_end_at, until);
}

void Holds::ReleaseAtClose(Operation& operation) {
  const auto* const hold = operation.as<Holding>();
  if (hold == nullptr) return;
  context_.actions.lost.push_back({operation.id});
  table_.SetTimer(operation, kNeverLocal);
  StartRelease(operation,
               {.hold = *hold, .target = operation.acquire_id, .needs_id = hold->is_revoked});
}

void Holds::OnSessionEnded(Operation& operation) {
  if (operation.as<Holding>() != nullptr) {
    context_.actions.lost.push_back({operation.id});
  } else {
    ReportRelease(operation, ReleaseStatus::kSessionLost);
  }
  table_.Remove(operation);
}

// ---- Marks

Operation* Holds::FindMarked(Sequence acquire_id) {
  Operation* const operation = table_.FindByAcquireId(acquire_id);
  const Converting* const conversion = operation == nullptr ? nullptr : operation->as<Converting>();
  return conversion == nullptr ? operation : table_.Find(conversion->hold);
}

// The server frees the lock when the owner confirms the loss, or one TTL after the revocation. The
// reply that carries the mark may also renew the session, so the hold must end right now.
void Holds::OnRevoked(Sequence acquire_id) {
  if (table_.FindByAcquireId(acquire_id) == nullptr) {
    // The hold has already ended here, but the server repeats the mark until it gets a release.
    if (sender_.urgent_count() < kMarkedHoldsMax) ReleaseById(acquire_id);
    return;
  }
  Operation* const operation = FindMarked(acquire_id);
  if (operation == nullptr) return;
  // A release in progress needs nothing more: either it or a later mark confirms the loss.
  if (auto* const acquiring = operation->as<Acquiring>()) {
    acquiring->is_revoked = true;
  } else if (auto* const hold = operation->as<Holding>()) {
    if (std::exchange(hold->is_revoked, true)) return;
    context_.actions.lost.push_back({.hold = operation->id, .is_revoked = true});
    table_.SetTimer(*operation, kNeverLocal);
  }
}

void Holds::OnWanted(Sequence acquire_id) {
  if (Operation* const operation = FindMarked(acquire_id)) MarkWanted(*operation, context_.actions);
}

// ---- Session tickets

bool Holds::WriteTo(pb::SessionTicket* ticket) const {
  for (const Operation& operation : table_.slots()) {
    if (const auto* const hold = operation.as<Holding>()) {
      if (!hold->conversion.is_zero()) return false;
      WriteHold(operation, *hold, ticket->add_holds());
    } else if (const auto* const release = operation.as<Releasing>()) {
      // An unused release needs no entry: the reconcile of the next process releases every hold
      // that the ticket does not list as unused.
      if (release->is_unused) continue;
      if (!release->hold.conversion.is_zero()) return false;
      ticket->add_released_acquire_ids(operation.acquire_id.value());
    }
  }
  for (const auto& [until, id] : reconciler_.ending()) {
    if (context_.seen_cluster_time_ms < until.value()) ticket->add_ending_acquire_ids(id.value());
  }
  return true;
}

void Holds::ReadFrom(const pb::SessionTicket& ticket) {
  for (const pb::TicketHold& written : ticket.holds()) {
    const Sequence acquire_id(written.request().mutation().sequence());
    Operation& operation = table_.Add();
    operation.spec = MakeAcquireSpec(written.request());
    table_.SetAcquireId(operation, acquire_id);
    table_.SetState(operation, HoldingOf(written.grant(), acquire_id));
  }
  for (const uint64_t id : ticket.released_acquire_ids()) ReleaseById(Sequence(id));
  for (const uint64_t id : ticket.ending_acquire_ids()) LeaveToEnd(Sequence(id), kNeverCluster);
}

void Holds::OnTakenOver() {
  for (Operation& operation : table_.slots()) {
    auto* const hold = operation.as<Holding>();
    if (hold == nullptr) continue;
    if (!hold->ends_at.is_zero()) {
      hold->deadline = context_.lease.HoldDeadline(kLongAgo, hold->granted_at, hold->ends_at);
    }
    Deliver(operation, *hold);
  }
}

}  // namespace lockd::client
