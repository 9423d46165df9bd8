#include "server/node/clients/requests/command_requests.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/reach.h"
#include "protocol/view/jobs.h"
#include "server/node/clients/requests/lock_wire.h"
#include "server/state/command.h"

namespace lockd::node {
namespace {

// What each further name of an acquire adds to its request in the log: mode, permits.
constexpr size_t kClaimOverheadBytes = 16;
// What each outcome in the reply to an attach counts as in an entry, and all of them at most.
constexpr size_t kOutcomeBytes = 32;
constexpr size_t kAttachBytesMax = kApplyBytesPerTurn / 4;
// These approximate LockTable::BulkOf for an acquire that is not applied yet.
constexpr size_t kLargeAcquireBytes = 512;
constexpr size_t kBytesPerUnit = 256;
// An estimate for the TurnBudget.
constexpr uint64_t kWeighingInstructions = 150;  // for each unit of clean-up

// Returns how long the session lives without a renewal, as of the last applied entry. A session
// that renews again within a pause is not idle: its caller awaits the reply. It counts as having
// little time left, so that it waits only briefly.
int64_t TimeLeftMs(const state::LockDatabase& database, SessionId session) {
  const state::SessionSlot slot = database.sessions().Find(session);
  if (slot == state::kNoRecord) return 0;
  constexpr int64_t kBriefPauseMs = 10;
  const auto& record = database.sessions()[slot];
  const int64_t left_ms = record.deadline - database.time();
  const bool is_busy =
      ServerDurationMs(record.renewal_ms()) - left_ms < KeepAliveCollector::kPauseMs;
  return is_busy ? std::min(left_ms, kBriefPauseMs * KeepAliveCollector::kTimeLeftPerPause)
                 : left_ms;
}

// Keeps the pings of waiters at 2,000 a second, for up to 10,000 sessions.
uint32_t WaiterIntervalMs(uint64_t sessions) {
  return sessions <= 1'000 ? 0 : static_cast<uint32_t>(std::min<uint64_t>(sessions / 2, 5'000));
}

// Under a quota of locks, the failure marker of a scheduled job only borrows the room of that
// period's success marker. Returns the command that removes it, if `command` writes the success
// marker, or probes it and may find the quota full. A client cannot end a delay itself.
std::optional<state::Unlock> DisplacedFailureMarker(const state::LockDatabase& database,
                                                    const state::Command& command,
                                                    const ClientLinks& links,
                                                    ConnectionId connection) {
  const auto* const both = std::get_if<state::OpenAndAcquire>(&command);
  const auto* const acquire =
      both != nullptr ? &both->acquire : std::get_if<state::Acquire>(&command);
  if (acquire == nullptr) return std::nullopt;
  const bool is_probe = acquire->spec.mode == LockMode::kShared;
  if (!is_probe && acquire->spec.more->at_least_ms == 0) return std::nullopt;
  const std::optional<MarkerName> done = ParseMarkerName(acquire->name);
  if (!done || done->is_failure) return std::nullopt;

  const state::LockTable& locks = database.locks();
  std::string name = absl::StrCat(done->job, "/failed/", done->key);
  const state::LockSlot failed = locks.Find(name);
  if (failed == state::kNoRecord || locks.HoldsOf(failed) != 1 ||
      locks.Find(done->job) == state::kNoRecord)
    return std::nullopt;
  const state::HoldRecord& marker = locks.hold(locks[failed].first_hold);
  const state::HoldExtras& delay = *marker.spec.more;
  const std::string& principal = links.CallerOf(connection).principal();
  const bool is_own = *delay.delayed_by == (principal.empty() ? kAnonymous : principal);
  // `once` sets no lock-delay on a marker. Such a delay would protect other work.
  if (!is_own || delay.lock_delay_ms > 0) return std::nullopt;

  const uint64_t quota = database.QuotaOf(principal).locks;
  const state::Usage usage = database.UsageOf(principal);
  // Each session may have an acquire in flight, as when several jobs are retried together.
  if (quota == kNoQuota || (is_probe && usage.locks() + usage.sessions <= quota))
    return std::nullopt;
  return state::Unlock{
      .name = std::move(name),
      .token = marker.token,
      .by = "lockd",
      .reason = "a later run of the job takes the room of this marker in quota.locks"};
}

}  // namespace

void CommandRequests::On(const RequestRef& request, const pb::OpenSessionRequest& wire,
                         size_t bytes) {
  if (!MayBindOneMore(request)) return;
  state::OpenSession command = CommandOf(wire);
  command.principal = links_.CallerOf(request.connection).principal();
  bytes += command.principal->size();
  if (!wire.has_acquire()) return Submit(request, std::move(command), bytes, Admission::kNewWork);
  if (wire.acquire().has_mutation()) {
    return links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT,
                             "the acquire of an open must not have a mutation");
  }
  state::OpenAndAcquire both{
      .open = std::move(command), .open_index = wire.open_index(), .acquire = {}};
  ReadCommand(wire.acquire(), ConnectionEpoch{0}, &both.acquire);
  const size_t clean_up_bytes = WeighAcquire(request.connection, wire.acquire(), &bytes);
  Submit(request, std::move(both), bytes + kCommandOverheadBytes, Admission::kNewWork,
         clean_up_bytes);
}

void CommandRequests::On(const RequestRef& request, const pb::AttachSessionRequest& wire,
                         size_t bytes) {
  if (!MayBindOneMore(request)) return;
  if (context_.is_serving && answers_.IsOverFor(request.connection, SessionId{wire.session_id()})) {
    answers_.Refuse(request, state::Refusal::kSessionEnded);
    return;
  }
  // Not new work: the session's locks depend on it.
  const SessionId session{wire.session_id()};
  const size_t reply_bytes =
      std::min(kOutcomeBytes * context_.database->OutcomeCount(session), kAttachBytesMax) +
      context_.database->MarkCount(session);
  Submit(request, CommandOf(wire), bytes, Admission::kWindDown, reply_bytes);
}

void CommandRequests::On(RequestRef request, const pb::KeepAliveRequest& wire, size_t /*bytes*/) {
  request.session = SessionId{wire.session_id()};
  const std::optional<ConnectionEpoch> epoch = BoundEpoch(request, request.session);
  if (!epoch) return;
  if (answers_.IsOverFor(request.connection, request.session)) {
    answers_.Refuse(request, state::Refusal::kSessionEnded);
    return;
  }
  if (wire.is_polling()) links_.OnPolling(request.session);
  state::Command& command = commands_.For<state::KeepAlives>();
  std::get<state::KeepAlives>(command).sessions.clear();
  state::KeepAlives::One& keep_alive =
      std::get<state::KeepAlives>(command).sessions.emplace_back(CommandOf(wire, *epoch));
  const absl::Status valid = state::ValidateCommand(command, context_.database->settings(),
                                                    context_.database->feature_level());
  if (!valid.ok()) {
    links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT, std::string(valid.message()));
    return;
  }
  const size_t marks = context_.database->MarkCount(request.session);
  const int64_t time_left_ms = TimeLeftMs(*context_.database, request.session);
  if (!keep_alives_.Add(std::move(keep_alive), {request, wire.transmission(), marks},
                        time_left_ms)) {
    links_.ReplyError(request, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
                      "too many keep-alives or acknowledgements of this session at once",
                      context_.options.retry_after_ms);
  }
}

void CommandRequests::On(const RequestRef& request, const pb::CloseSessionRequest& wire,
                         size_t bytes) {
  const SessionId session{wire.session_id()};
  if (!ServesSessions(request)) return;
  const std::optional<ConnectionEpoch> epoch =
      wire.nonce().empty() ? BoundEpoch(request, session) : ConnectionEpoch{0};
  if (!epoch) return;
  Submit(request, CommandOf(wire, *epoch), bytes, Admission::kWindDown, CleanUpBytesOf(session));
}

void CommandRequests::On(const RequestRef& request, const pb::AbandonSessionRequest& wire,
                         size_t bytes) {
  const SessionId session{wire.session_id()};
  Submit(request, state::AbandonSession{session, wire.nonce(), wire.grace_ms(), wire.is_lost()},
         bytes, Admission::kWindDown, wire.is_lost() ? CleanUpBytesOf(session) : 0);
}

size_t CommandRequests::CleanUpBytesOf(SessionId session) const {
  const uint64_t units = context_.database->UnitsOfEnding(session);
  context_.budget.Spend(kWeighingInstructions * units);
  return kCleanUpBytes * units;
}

size_t CommandRequests::CleanUpBytesOf(ConnectionId connection, SessionId session,
                                       Sequence acquire) const {
  const uint64_t units = context_.database->UnitsOfEnding(session, acquire);
  context_.budget.Spend(kWeighingInstructions * units);
  // An unknown acquire may still be in flight. It then came on this connection, because an attach
  // is applied after the session's earlier commands.
  return kCleanUpBytes * (units > 0 ? units : links_.LargestAcquireOf(connection));
}

void CommandRequests::On(const RequestRef& request, const pb::PingRequest& wire, size_t /*bytes*/) {
  // A ping needs no commit, even if this leader is deposed. While the client uses this connection,
  // only its close can start the grace; see ClientLinks.
  const SessionId session{wire.session_id()};
  const std::optional<ConnectionEpoch> epoch = BoundEpoch(request, session);
  if (!epoch) return;
  if (*epoch != ConnectionEpoch{wire.epoch()}) {
    answers_.Refuse(request, state::Refusal::kStaleEpoch);
    return;
  }
  links_.OnPinged(session);
  pb::PingReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_epoch(wire.epoch());
  reply.set_transmission(wire.transmission());
  reply.set_waiter_interval_ms(WaiterIntervalMs(context_.database->session_count()));
  links_.Reply(request, reply);
}

void CommandRequests::On(const RequestRef& request, const pb::ReconcileRequest& wire,
                         size_t bytes) {
  SubmitMutation<state::Reconcile>(request, wire, bytes, Admission::kWindDown,
                                   CleanUpBytesOf(SessionId{wire.mutation().session_id()}));
}

void CommandRequests::On(RequestRef request, const pb::AcquireRequest& wire, size_t bytes) {
  request.session = SessionId{wire.mutation().session_id()};
  request.target = Sequence{wire.mutation().sequence()};
  const size_t clean_up_bytes = WeighAcquire(request.connection, wire, &bytes);
  SubmitMutation<state::Acquire>(request, wire, bytes, Admission::kNewWork, clean_up_bytes);
}

// Names and value are in `bytes`. Each name is as much work as an acquire of its own.
size_t CommandRequests::WeighAcquire(ConnectionId connection, const pb::AcquireRequest& wire,
                                     size_t* bytes) {
  const auto further_names = static_cast<size_t>(wire.also_size());
  if (further_names > 0 || *bytes >= kLargeAcquireBytes) [[unlikely]] {
    has_seen_large_acquire_ = true;
    links_.OnLargeAcquire(connection,
                          1 + std::min(further_names, kNamesMax) + *bytes / kBytesPerUnit);
  }
  *bytes += further_names * kClaimOverheadBytes;
  return further_names * kCleanUpBytes;
}

void CommandRequests::On(const RequestRef& request, const pb::ReleaseRequest& wire, size_t bytes) {
  const state::LockDatabase& database = *context_.database;
  size_t clean_up_bytes = 0;
  // One small lock is no work beside the command itself.
  if (has_seen_large_acquire_ || database.has_large_records()) {
    const Sequence acquire = wire.acquire_id() != 0
                                 ? Sequence{wire.acquire_id()}
                                 : database.AcquireOf(wire.name(), FencingToken{wire.token()});
    clean_up_bytes =
        CleanUpBytesOf(request.connection, SessionId{wire.mutation().session_id()}, acquire);
  }
  SubmitMutation<state::Release>(request, wire, bytes, Admission::kWindDown, clean_up_bytes);
}

void CommandRequests::On(RequestRef request, const pb::SetValueRequest& wire, size_t bytes) {
  request.session = SessionId{wire.mutation().session_id()};
  SubmitMutation<state::SetValue>(
      request, wire, bytes, Admission::kNewWork,
      CleanUpBytesOf(request.connection, request.session, Sequence{wire.acquire_id()}));
}

void CommandRequests::On(RequestRef request, const pb::CancelRequest& wire, size_t bytes) {
  request.session = SessionId{wire.mutation().session_id()};
  request.target = Sequence{wire.acquire_id()};
  SubmitMutation<state::Cancel>(
      request, wire, bytes, Admission::kWindDown,
      CleanUpBytesOf(request.connection, request.session, request.target));
}

void CommandRequests::On(const RequestRef& request, const pb::UnlockRequest& wire, size_t bytes) {
  // How many names the hold has is not worth a look: such requests are rare.
  const size_t names = context_.database->has_large_records() ? 2 * kNamesMax : 1;
  Submit(request, CommandOf(wire), bytes, Admission::kWindDown, names * kCleanUpBytes);
}

void CommandRequests::On(const RequestRef& request, const pb::EndSessionRequest& wire,
                         size_t bytes) {
  Submit(request, CommandOf(wire), bytes, Admission::kWindDown,
         CleanUpBytesOf(SessionId{wire.session_id()}));
}

void CommandRequests::On(const RequestRef& request, const pb::RaiseTokenFloorRequest& wire,
                         size_t bytes) {
  Submit(request, state::RaiseTokenFloor{wire.token()}, bytes, Admission::kWindDown);
}

bool CommandRequests::ServesSessions(const RequestRef& request) {
  if (peers_.sole_voter_refusal().empty() || !context_.is_serving) return true;
  links_.ReplyError(request, pb::ERROR_CODE_UNAVAILABLE, peers_.sole_voter_refusal(),
                    context_.options.retry_after_ms);
  return false;
}

bool CommandRequests::MayBindOneMore(const RequestRef& request) {
  if (!ServesSessions(request)) return false;
  if (links_.SessionCount(request.connection) <= context_.options.sessions_per_connection_max) {
    return true;
  }
  links_.ReplyError(request, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
                    absl::StrCat("more than ", context_.options.sessions_per_connection_max,
                                 " sessions on this connection"),
                    context_.options.retry_after_ms);
  return false;
}

std::optional<ConnectionEpoch> CommandRequests::BoundEpoch(const RequestRef& request,
                                                           SessionId session) {
  if (!context_.is_serving) {
    links_.ReplyNotServing(request);
    return std::nullopt;
  }
  if (!ServesSessions(request)) return std::nullopt;
  const std::optional<ConnectionEpoch> epoch = links_.EpochOn(request.connection, session);
  if (epoch) return epoch;
  // A serving leader has applied every open and attach that was ever answered, and what has ended
  // never comes back: this needs no entry.
  if (context_.database->SessionHasEnded(session)) {
    answers_.Refuse(request, state::Refusal::kSessionEnded);
  } else if (links_.IsSuperseded(request.connection, session)) {
    // Of two clients that share a session by mistake, this ends the game of taking it away from
    // each other.
    answers_.Refuse(request, state::Refusal::kStaleEpoch);
  } else {
    links_.ReplyError(
        request, pb::ERROR_CODE_NOT_ATTACHED,
        absl::StrCat("session ", session, " is not opened or attached on this connection"));
  }
  return std::nullopt;
}

template <typename Kind, typename Request>
void CommandRequests::SubmitMutation(const RequestRef& request, const Request& wire, size_t bytes,
                                     Admission admission, size_t clean_up_bytes) {
  const SessionId session{wire.mutation().session_id()};
  // Nothing is attached to an ended session any more, but what became of the request can be found
  // out: apply answers a repeated one, and executes nothing.
  const bool has_ended = context_.is_serving && context_.database->SessionHasEnded(session);
  const std::optional<ConnectionEpoch> epoch =
      has_ended ? ConnectionEpoch{0} : BoundEpoch(request, session);
  if (!epoch) return;
  state::Command& command = commands_.For<Kind>();
  ReadCommand(wire, *epoch, &std::get<Kind>(command));
  state::Mutation& mutation = std::get<Kind>(command).mutation;
  // A simple client acknowledges every answer in the same way.
  if (!has_ended && mutation.acknowledged_acquires.empty() && links_.IsSimple(request.connection)) {
    mutation.acknowledged_acquires =
        context_.database->OutcomesThrough(session, mutation.acknowledged_through);
    bytes += mutation.acknowledged_acquires.size() * sizeof(Sequence);
  }
  Submit(request, command, bytes, admission, clean_up_bytes, &wire.mutation());
}

void CommandRequests::Submit(const RequestRef& request, const state::Command& command, size_t bytes,
                             Admission admission, size_t clean_up_bytes,
                             const pb::Mutation* mutation) {
  if (!context_.is_serving) {
    links_.ReplyNotServing(request);
    return;
  }
  const absl::Status valid = state::ValidateCommand(command, context_.database->settings(),
                                                    context_.database->feature_level());
  if (!valid.ok()) {
    if (mutation != nullptr) SubmitAcknowledgements(request.connection, *mutation);
    links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT, std::string(valid.message()));
    return;
  }
  // What comes during a hand-over waits for the next leader, whose disk may have space.
  const bool is_refused = disk_space_.is_low() && !context_.is_handing_over;
  if (admission == Admission::kNewWork && is_refused) {
    LOCKD_REACH(kRefusedForDiskSpace);
    links_.ReplyError(request, pb::ERROR_CODE_RESOURCE_EXHAUSTED, disk_space_.Refusal(),
                      std::max(context_.options.retry_after_ms, DiskSpace::kRetryAfterMs));
    return;
  }
  bytes += kCommandOverheadBytes;
  if (!group_commit_.Admits(admission, bytes, context_.raft->uncommitted_bytes())) {
    links_.ReplyError(request, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
                      "this node has too many commands in flight; retry later",
                      context_.options.retry_after_ms);
    return;
  }
  if (admission == Admission::kNewWork && context_.database->has_policy()) {
    if (const auto unlock =
            DisplacedFailureMarker(*context_.database, command, links_, request.connection)) {
      group_commit_.Add(*unlock,
                        kCommandOverheadBytes + unlock->name.size() + unlock->reason.size(),
                        Nobody{}, kCleanUpBytes);
    }
  }
  group_commit_.Add(command, bytes, request, clean_up_bytes);
}

void CommandRequests::SubmitAcknowledgements(ConnectionId connection,
                                             const pb::Mutation& mutation) {
  const SessionId session{mutation.session_id()};
  const std::optional<ConnectionEpoch> epoch = links_.EpochOn(connection, session);
  if (mutation.acknowledged_acquire_ids().empty() || !epoch ||
      answers_.IsOverFor(connection, session)) {
    return;
  }
  pb::KeepAliveRequest keep_alive;
  keep_alive.set_session_id(session.value());
  *keep_alive.mutable_acknowledged_acquire_ids() = mutation.acknowledged_acquire_ids();
  const state::Command command = state::KeepAlives{{CommandOf(keep_alive, *epoch)}};
  const size_t bytes =
      kCommandOverheadBytes +
      static_cast<size_t>(mutation.acknowledged_acquire_ids_size()) * sizeof(Sequence);
  const state::LockDatabase& database = *context_.database;
  if (state::ValidateCommand(command, database.settings(), database.feature_level()).ok() &&
      group_commit_.Admits(Admission::kNewWork, bytes, context_.raft->uncommitted_bytes())) {
    group_commit_.Add(command, bytes, Nobody{});
  }
}

}  // namespace lockd::node
