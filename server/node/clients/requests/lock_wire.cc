#include "server/node/clients/requests/lock_wire.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/check.h"
#include "server/state/settings.h"

namespace lockd::node {
namespace {

template <typename Repeated>
std::vector<Sequence> SequencesOf(const Repeated& numbers) {
  std::vector<Sequence> sequences;
  sequences.reserve(static_cast<size_t>(numbers.size()));
  for (const uint64_t number : numbers) sequences.push_back(Sequence{number});
  return sequences;
}

void ReadMutation(const pb::Mutation& wire, ConnectionEpoch epoch, state::Mutation* mutation) {
  mutation->session = SessionId{wire.session_id()};
  mutation->epoch = epoch;
  mutation->sequence = Sequence{wire.sequence()};
  mutation->acknowledged_through = Sequence{wire.acknowledged_through()};
  mutation->acknowledged_acquires.clear();
  for (const uint64_t acquire : wire.acknowledged_acquire_ids()) {
    mutation->acknowledged_acquires.emplace_back(acquire);
  }
}

// An unknown number becomes an invalid mode, which validation refuses.
LockMode ModeOf(pb::LockMode wire) {
  const bool is_known = wire >= pb::LOCK_MODE_EXCLUSIVE && wire <= pb::LockMode_MAX;
  return DecodeLockMode(static_cast<uint8_t>(is_known ? wire : pb::LOCK_MODE_UNSPECIFIED));
}

pb::LockMode WireOf(LockMode mode) {
  return static_cast<pb::LockMode>(EncodeLockMode(mode));
}

pb::HoldEnd WireOf(HoldEnd end) {
  return static_cast<pb::HoldEnd>(end);
}

pb::AcquireResult WireOf(state::AcquireOutcomeKind kind) {
  switch (kind) {
    case state::AcquireOutcomeKind::kQueued:
      return pb::ACQUIRE_RESULT_QUEUED;
    case state::AcquireOutcomeKind::kGranted:
      return pb::ACQUIRE_RESULT_GRANTED;
    case state::AcquireOutcomeKind::kBusy:
      return pb::ACQUIRE_RESULT_BUSY;
    case state::AcquireOutcomeKind::kTimedOut:
      return pb::ACQUIRE_RESULT_TIMED_OUT;
    case state::AcquireOutcomeKind::kCancelled:
      return pb::ACQUIRE_RESULT_CANCELLED;
    case state::AcquireOutcomeKind::kLimit:
      return pb::ACQUIRE_RESULT_LIMIT;
    case state::AcquireOutcomeKind::kDeadlock:
      return pb::ACQUIRE_RESULT_DEADLOCK;
    case state::AcquireOutcomeKind::kNoHold:
      return pb::ACQUIRE_RESULT_NO_HOLD;
  }
  return pb::ACQUIRE_RESULT_UNSPECIFIED;
}

pb::LockEventKind WireOf(state::LockChangeKind kind) {
  switch (kind) {
    case state::LockChangeKind::kQueued:
      return pb::LOCK_EVENT_KIND_QUEUED;
    case state::LockChangeKind::kGranted:
      return pb::LOCK_EVENT_KIND_GRANTED;
    case state::LockChangeKind::kConverted:
      return pb::LOCK_EVENT_KIND_CONVERTED;
    case state::LockChangeKind::kValue:
      return pb::LOCK_EVENT_KIND_VALUE;
    case state::LockChangeKind::kReleased:
      return pb::LOCK_EVENT_KIND_RELEASED;
    case state::LockChangeKind::kEnded:
      return pb::LOCK_EVENT_KIND_ENDED;
    case state::LockChangeKind::kLeft:
      return pb::LOCK_EVENT_KIND_LEFT;
  }
  return pb::LOCK_EVENT_KIND_UNSPECIFIED;
}

void FillGrant(const state::Grant& grant, WallTime now, pb::Grant* wire) {
  wire->set_token(grant.token.value());
  wire->set_mode(WireOf(grant.mode));
  wire->set_fence_floor(grant.fence_floor.value());
  wire->set_granted_time_ms(grant.granted_at.value());
  wire->set_hold_deadline_ms(grant.hold_deadline.value());
  wire->set_previous(WireOf(grant.previous));
  wire->set_is_wanted(grant.is_wanted);
  wire->set_timestamp(now.value());
}

// Of a reply or an outcome, whatever it had before.
template <typename Wire>
void FillResult(const state::AcquireResult& result, WallTime now, Wire* wire) {
  wire->set_result(WireOf(result.kind));
  wire->clear_limit_name();
  if (result.limit != state::LimitKind::kNone) wire->set_limit_name(state::LimitName(result.limit));
  if (result.kind == state::AcquireOutcomeKind::kGranted) {
    FillGrant(result.grant, now, wire->mutable_grant());
  } else {
    wire->clear_grant();
  }
}

// An acquire has the fields of a claim, too: those of one of its names.
template <typename Wire>
state::Claim ClaimOf(const Wire& wire) {
  return {
      .name = wire.name(), .mode = ModeOf(wire.mode()), .permits = wire.permits(), .of = wire.of()};
}

// Of a request for several.
void ReadNames(const pb::AcquireRequest& request, state::Acquire* command,
               state::HoldExtras* more) {
  state::Claim first = ClaimOf(request);
  more->also.reserve(static_cast<size_t>(request.also_size()));
  for (const pb::Claim& claim : request.also()) {
    more->also.push_back(ClaimOf(claim));
    if (more->also.back().name < first.name) std::swap(more->also.back(), first);
  }
  // A name that stands there twice stays: validation refuses it.
  std::sort(more->also.begin(), more->also.end(),
            [](const state::Claim& a, const state::Claim& b) { return a.name < b.name; });
  command->name = std::move(first.name);
  command->spec.mode = first.mode;
  more->permits = first.permits;
  more->of = first.of;
}

void FillHold(const state::HoldView& view, pb::HoldRecord* record) {
  record->set_session_id(view.session.value());
  record->set_owner_id(view.owner_id);
  record->set_token(view.token.value());
  record->set_mode(WireOf(view.mode));
  record->set_permits(view.permits);
  record->set_of(view.of);
  record->set_timestamp(view.granted_wall.value());
  record->set_expiration_time(view.expiration_wall.value());
  record->set_is_closed(view.state == state::HoldState::kClosed);
  record->set_is_revoked(view.is_revoked || view.is_restored);
  record->set_is_restored(view.is_restored);
  record->set_is_lock_delay(view.is_lock_delay);
}

// All but the records of its holds.
void FillSummary(const state::LockView& view, pb::LockRecord* record) {
  record->set_lock_id(view.name);
  record->set_waiters(view.waiters);
  record->set_previous(WireOf(view.previous));
  record->set_restore_delay_until(view.restore_delay_until.value());
  if (!view.held) {
    record->set_status(pb::LOCK_STATUS_FREE);
    return;
  }
  record->set_status(pb::LOCK_STATUS_HELD);
  record->set_owner_id(view.owner_id);
  record->set_timestamp(view.granted_wall.value());
  record->set_expiration_time(view.expiration_wall.value());
  record->set_token(view.token.value());
  record->set_mode(pb::LOCK_MODE_EXCLUSIVE);
  record->set_session_id(view.session.value());
  record->set_hold_count(view.holds);
  record->set_is_delayed(view.is_delayed);
}

// Adds the record of this hold if it fits into `*bytes_left`.
bool AddHold(const state::HoldView& view, size_t* bytes_left, pb::LockRecord* record) {
  constexpr size_t kTagAndLengthBytes = 4;
  pb::HoldRecord hold;
  FillHold(view, &hold);
  hold.set_value(view.value);
  const size_t bytes = hold.ByteSizeLong() + kTagAndLengthBytes;
  if (bytes > *bytes_left) return false;
  *bytes_left -= bytes;
  *record->add_holds() = std::move(hold);
  return true;
}

}  // namespace

state::OpenSession CommandOf(const pb::OpenSessionRequest& request) {
  return {.nonce = request.nonce(),
          .ttl_ms = request.ttl_ms(),
          .grace_ms = request.grace_ms(),
          .owner_id = request.owner_id(),
          .confirm_within_ms = request.confirm_within_ms(),
          .follows_unanswered = request.follows_unanswered()};
}

state::Command CommandOf(const pb::AttachSessionRequest& request) {
  const SessionId session{request.session_id()};
  if (request.new_nonce().empty()) {
    return state::AttachSession{.session = session,
                                .nonce = request.nonce(),
                                .skips_confirmation = request.skips_confirmation()};
  }
  return state::TakeOverSession{
      .session = session, .nonce = request.nonce(), .new_nonce = request.new_nonce()};
}

state::KeepAlives::One CommandOf(const pb::KeepAliveRequest& request, ConnectionEpoch epoch) {
  return {.session = SessionId{request.session_id()},
          .epoch = epoch,
          .acknowledged_acquires = SequencesOf(request.acknowledged_acquire_ids())};
}

state::CloseSession CommandOf(const pb::CloseSessionRequest& request, ConnectionEpoch epoch) {
  return {.session = SessionId{request.session_id()},
          .epoch = epoch,
          .nonce = request.nonce(),
          .is_unused = request.is_unused(),
          .is_cut_off = request.is_cut_off()};
}

void ReadCommand(const pb::AcquireRequest& request, ConnectionEpoch epoch,
                 state::Acquire* command) {
  ReadMutation(request.mutation(), epoch, &command->mutation);
  command->name = request.name();
  command->wait_ms = request.wait_ms();
  command->spec.max_hold_ms = request.max_hold_ms();
  command->spec.mode = ModeOf(request.mode());
  state::HoldExtras more;
  more.at_least_ms = request.at_least_ms();
  more.lock_delay_ms = request.lock_delay_ms();
  more.value = request.value();
  more.wants_notice = request.wants_notice();
  more.converts = Sequence{request.converts_acquire_id()};
  more.waited_for_by.reserve(static_cast<size_t>(request.waited_for_by_size()));
  for (const pb::AcquireName& hold : request.waited_for_by()) {
    more.waited_for_by.push_back({SessionId{hold.session_id()}, Sequence{hold.acquire_id()}});
  }
  more.is_inherited = request.is_inherited();
  more.permits = request.permits();
  more.of = request.of();
  if (request.also_size() > 0) ReadNames(request, command, &more);
  command->spec.more.Set(std::move(more));
}

void ReadCommand(const pb::ReleaseRequest& request, ConnectionEpoch epoch,
                 state::Release* command) {
  ReadMutation(request.mutation(), epoch, &command->mutation);
  command->name = request.name();
  command->token = FencingToken{request.token()};
  command->acquire = Sequence{request.acquire_id()};
  command->is_unused = request.is_unused();
}

void ReadCommand(const pb::SetValueRequest& request, ConnectionEpoch epoch,
                 state::SetValue* command) {
  ReadMutation(request.mutation(), epoch, &command->mutation);
  command->acquire = Sequence{request.acquire_id()};
  command->value = request.value();
}

void ReadCommand(const pb::CancelRequest& request, ConnectionEpoch epoch, state::Cancel* command) {
  ReadMutation(request.mutation(), epoch, &command->mutation);
  command->acquire = Sequence{request.acquire_id()};
}

void ReadCommand(const pb::ReconcileRequest& request, ConnectionEpoch epoch,
                 state::Reconcile* command) {
  ReadMutation(request.mutation(), epoch, &command->mutation);
  command->after = Sequence{request.after()};
  command->watermark = Sequence{request.watermark()};
  command->live_acquires = SequencesOf(request.live_acquire_ids());
}

state::Unlock CommandOf(const pb::UnlockRequest& request) {
  return {.name = request.name(),
          .token = FencingToken{request.token()},
          .is_now = request.is_now(),
          .by = request.by(),
          .reason = request.reason()};
}

state::EndSession CommandOf(const pb::EndSessionRequest& request) {
  return {.session = SessionId{request.session_id()},
          .is_now = request.is_now(),
          .by = request.by(),
          .reason = request.reason()};
}

pb::ErrorCode ErrorCodeOf(state::Refusal refusal) {
  switch (refusal) {
    case state::Refusal::kNone:
      break;
    case state::Refusal::kSessionEnded:
      return pb::ERROR_CODE_SESSION_ENDED;
    case state::Refusal::kStaleEpoch:
      return pb::ERROR_CODE_STALE_EPOCH;
    case state::Refusal::kBadSequence:
      return pb::ERROR_CODE_BAD_SEQUENCE;
    case state::Refusal::kWrongSecret:
      return pb::ERROR_CODE_WRONG_SECRET;
    case state::Refusal::kLimit:
      return pb::ERROR_CODE_RESOURCE_EXHAUSTED;
    case state::Refusal::kInvalid:
      return pb::ERROR_CODE_INVALID_ARGUMENT;
  }
  LOCKD_UNREACHABLE("refusal ", static_cast<int>(refusal));
}

const char* MessageOf(state::Refusal refusal) {
  switch (refusal) {
    case state::Refusal::kNone:
      break;
    case state::Refusal::kSessionEnded:
      return "the session is unknown or has ended";
    case state::Refusal::kStaleEpoch:
      return "the session is now attached to another connection";
    case state::Refusal::kBadSequence:
      return "the sequence number is already acknowledged, is too far ahead, or was used for "
             "another kind of request";
    case state::Refusal::kWrongSecret:
      return "the session was opened with another nonce";
    case state::Refusal::kLimit:
      return "a limit of the cluster is reached";
    case state::Refusal::kInvalid:
      return "a field is out of range";
  }
  return "";
}

void FillAcquireReply(const state::AcquireResult& result, WallTime now, pb::AcquireReply* reply) {
  FillResult(result, now, reply);
  reply->set_queue_position(result.waiters_before);
}

void FillOutcome(SessionId session, Sequence acquire, const state::AcquireResult& result,
                 WallTime now, pb::AcquireOutcome* outcome) {
  outcome->set_session_id(session.value());
  outcome->set_acquire_id(acquire.value());
  FillResult(result, now, outcome);
}

void FillCycle(const std::vector<state::CycleStep>& cycle,
               google::protobuf::RepeatedPtrField<pb::CycleStep>* wire) {
  constexpr size_t kStepsMax = 16;
  for (size_t i = 0; i < std::min(cycle.size(), kStepsMax); ++i) {
    pb::CycleStep& step = *wire->Add();
    step.set_session_id(cycle[i].session.value());
    step.set_owner_id(cycle[i].owner_id);
    step.set_lock_id(cycle[i].name);
  }
}

pb::ReleaseResult WireOf(state::ReleaseOutcome outcome) {
  switch (outcome) {
    case state::ReleaseOutcome::kReleased:
      return pb::RELEASE_RESULT_RELEASED;
    case state::ReleaseOutcome::kStale:
      return pb::RELEASE_RESULT_STALE;
  }
  return pb::RELEASE_RESULT_UNSPECIFIED;
}

pb::SetValueResult WireOf(state::SetValueOutcome outcome) {
  switch (outcome) {
    case state::SetValueOutcome::kDone:
      return pb::SET_VALUE_RESULT_DONE;
    case state::SetValueOutcome::kStale:
      return pb::SET_VALUE_RESULT_STALE;
    case state::SetValueOutcome::kLimit:
    case state::SetValueOutcome::kQuota:
      return pb::SET_VALUE_RESULT_LIMIT;
  }
  return pb::SET_VALUE_RESULT_UNSPECIFIED;
}

pb::CancelResult WireOf(state::CancelOutcome outcome) {
  switch (outcome) {
    case state::CancelOutcome::kCancelled:
      return pb::CANCEL_RESULT_CANCELLED;
    case state::CancelOutcome::kTooLate:
      return pb::CANCEL_RESULT_TOO_LATE;
    case state::CancelOutcome::kEnded:
      return pb::CANCEL_RESULT_ENDED;
  }
  return pb::CANCEL_RESULT_UNSPECIFIED;
}

pb::SessionEndReason WireOf(state::SessionEndReason reason, bool knows_marks) {
  switch (reason) {
    case state::SessionEndReason::kClosed:
    case state::SessionEndReason::kGivenBack:
    case state::SessionEndReason::kCutOff:
      return pb::SESSION_END_REASON_CLOSED;
    case state::SessionEndReason::kExpired:
      return pb::SESSION_END_REASON_EXPIRED;
    case state::SessionEndReason::kDisconnected:
      return pb::SESSION_END_REASON_DISCONNECTED;
    case state::SessionEndReason::kRevoked:
      return knows_marks ? pb::SESSION_END_REASON_REVOKED : pb::SESSION_END_REASON_EXPIRED;
    case state::SessionEndReason::kRefounded:
      break;  // no event tells of it
  }
  return pb::SESSION_END_REASON_UNSPECIFIED;
}

pb::UnlockResult WireOf(state::UnlockResult::Kind kind) {
  switch (kind) {
    case state::UnlockResult::Kind::kNotHeld:
      return pb::UNLOCK_RESULT_NOT_HELD;
    case state::UnlockResult::Kind::kSeveral:
      return pb::UNLOCK_RESULT_SEVERAL;
    case state::UnlockResult::Kind::kRevoked:
      return pb::UNLOCK_RESULT_REVOKED;
    case state::UnlockResult::Kind::kFreed:
      return pb::UNLOCK_RESULT_FREED;
    case state::UnlockResult::Kind::kTooMany:
      return pb::UNLOCK_RESULT_TOO_MANY;
  }
  return pb::UNLOCK_RESULT_UNSPECIFIED;
}

pb::EndSessionResult WireOf(state::EndSessionResult::Kind kind) {
  switch (kind) {
    case state::EndSessionResult::Kind::kNoSuchSession:
      return pb::END_SESSION_RESULT_NO_SUCH_SESSION;
    case state::EndSessionResult::Kind::kRevoked:
      return pb::END_SESSION_RESULT_REVOKED;
    case state::EndSessionResult::Kind::kEnded:
      return pb::END_SESSION_RESULT_ENDED;
  }
  return pb::END_SESSION_RESULT_UNSPECIFIED;
}

void FillLock(const state::LockView& view, size_t holds_bytes_max, pb::LockRecord* record) {
  FillSummary(view, record);
  if (!view.held || !AddHold(view, &holds_bytes_max, record)) return;
  for (const state::HoldView& other : view.others) {
    if (!AddHold(other, &holds_bytes_max, record)) return;
  }
}

void FillListedLock(const state::LockView& view, pb::LockRecord* record) {
  FillSummary(view, record);
  if (view.held) FillHold(view, record->add_holds());
}

void FillWaiter(const state::WaiterView& view, pb::WaiterRecord* record) {
  record->set_session_id(view.session.value());
  record->set_owner_id(view.owner_id);
  record->set_acquire_id(view.acquire.value());
  record->set_mode(WireOf(view.mode));
  record->set_permits(view.permits);
  record->set_of(view.of);
  record->set_waiting_ms(view.waiting_ms);
  record->set_is_convert(view.is_convert);
  record->set_is_absent(view.is_absent);
}

void FillSession(const state::SessionView& view, pb::SessionRecord* record) {
  record->set_session_id(view.session.value());
  record->set_owner_id(view.owner_id);
  record->set_ttl_ms(view.ttl_ms);
  record->set_grace_ms(view.grace_ms);
  record->set_remaining_ms(view.remaining_ms);
  record->set_holds(view.holds);
  record->set_waiters(view.waiters);
  record->set_epoch(view.epoch.value());
}

void FillEvent(raft::Index index, const state::LockChange& change, pb::LockEvent* event) {
  event->set_index(index.value());
  event->set_kind(WireOf(change.kind));
  event->set_lock_id(std::string(change.name));
  event->set_session_id(change.session.value());
  event->set_acquire_id(change.acquire.value());
  event->set_token(change.token.value());
  event->set_mode(WireOf(change.mode));
  event->set_permits(change.permits);
  event->set_owner_id(std::string(change.owner_id));
  event->set_value(std::string(change.value));
  event->set_reason(WireOf(change.end));
  event->set_converts_acquire_id(change.converts.value());
}

void FillSettings(const state::Settings& settings,
                  google::protobuf::RepeatedPtrField<pb::Setting>* wire) {
  for (const state::NamedSetting& setting : state::ListSettings(settings)) {
    pb::Setting* const added = wire->Add();
    added->set_name(setting.name);
    added->set_value(setting.value);
  }
}

}  // namespace lockd::node
