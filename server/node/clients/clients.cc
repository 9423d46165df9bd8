#include "server/node/clients/clients.h"

#include <algorithm>
#include <utility>

#include "server/node/clients/requests/operator_notes.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

// Estimates for the TurnBudget, in instructions.
constexpr uint64_t kFrameInstructions = 2'500;
constexpr uint64_t kFrameByteInstructions = 40;
constexpr uint64_t kPartialFrameInstructions = 20'000;
constexpr uint64_t kWatchRemovalInstructions = 1'000;
constexpr uint64_t kScannedHoldInstructions = 300;

}  // namespace

Clients::Clients(NodeContext& context, Peers& peers, const DiskSpace& disk_space,
                 const raft::RecoveredLog& recovered)
    : context_(context),
      peers_(peers),
      replayed_through_(recovered.last_index),
      commands_(context, peers, disk_space, links_, answers_, group_commit_, keep_alives_) {
  history_.Restart(recovered.applied_index);
  if (context.options.monitors_holds) {
    hold_monitor_.emplace(context.options.metric_prefixes, context.options.metric_jobs,
                          replayed_through_);
  }
}

// ---- Inputs

bool Clients::AcceptFrame(ConnectionId connection, const FrameView& frame) {
  context_.budget.Spend(kFrameInstructions + kFrameByteInstructions * frame.payload.size());
  const bool was_spare = links_.IsSpare(connection);
  const auto has_room_for_spare = [&] { return connection_quota_.HasRoomForSpare(connection); };
  if (links_.OnFrame(connection, frame, has_room_for_spare)) {
    if (was_spare) connection_quota_.OnHello(connection);
    return !relays_.Take(connection, frame);
  }
  if (frame.header.opcode == Opcode::kHello &&
      (!links_.IsPolling(connection) || links_.IsSpare(connection) != was_spare)) {
    connection_quota_.OnHello(connection);
  }
  return false;
}

void Clients::OnPartial(ConnectionId connection) {
  context_.budget.Spend(kPartialFrameInstructions);
  links_.OnPartial(connection);
}

void Clients::OnClosed(ConnectionId connection) {
  context_.budget.Spend(kWatchRemovalInstructions * watches_.CountOf(connection));
  links_.OnClosed(connection);
}

// ---- For Replication

void Clients::QueueOwnCommands(bool has_housekeeping) {
  if (has_housekeeping || links_.has_orphans()) disconnects_.Report();
  if (has_housekeeping) policy_changes_.OnTime(context_.now);
}

void Clients::Answer(const std::vector<Waiter>& waiters, std::vector<Waiter> superseded,
                     const state::ApplyResult& result) {
  if (!superseded.empty()) answers_.FailAll(std::move(superseded));
  answers_.OnApplied(waiters, result);
}

void Clients::Audit(raft::Index index, absl::string_view payload,
                    const state::ApplyResult& result) {
  NoteOperators(payload, result, *context_.database, &context_.outbox);
  links_.journal().OnApplied(index, result.changes);
}

// Decodes the lock changes of an entry once, for all units that follow them.
void Clients::RecordChanges(raft::Index index, state::ApplyResult* result) {
  const WallTime wall_time = context_.database->tables().wall_time;
  const bool is_counted = index > replayed_through_;
  if (is_counted) tally_.evicted += result->hold_ends_evicted;
  size_t count = 0;
  absl::string_view rest = result->changes;
  for (state::LockChange change; state::NextLockChange(&rest, &change); ++count) {
    if (is_counted) {
      tally_.granted += change.kind == state::LockChangeKind::kGranted ? 1 : 0;
      tally_.released += change.kind == state::LockChangeKind::kReleased ? 1 : 0;
      tally_.lost += change.kind == state::LockChangeKind::kEnded ? 1 : 0;
    }
    if (hold_monitor_) hold_monitor_->OnChange(index, change);
    last_ends_.OnChange(index, change, wall_time);
  }
  history_.Add(index, count, std::move(result->changes), wall_time);
}

void Clients::OnStateReplaced() {
  reads_.OnStateReplaced();
  watches_.OnStateReplaced();
  history_.Restart(context_.applied.index);
  if (hold_monitor_) hold_monitor_->OnStateReplaced();
}

void Clients::FailRequests(std::vector<Waiter> proposed) {
  answers_.FailAll(std::move(proposed));
  answers_.FailAll(group_commit_.TakeAllWaiters());
  std::vector<Waiter> keep_alives;
  keep_alives.emplace_back(keep_alives_.TakeAllWaiters());
  answers_.FailAll(std::move(keep_alives));
  answers_.FailQueued();
  reads_.FailAll();
}

// ---- The loop iteration

void Clients::BeginTurn() {
  group_commit_.OnTime(context_.now);
  keep_alives_.OnTime(context_.now);
}

void Clients::CheckConnections() {
  links_.OnTime(context_.now);
  connection_quota_.OnTime(context_.now);
  for (const ConnectionId closed : links_.TakeClosed()) {
    connection_quota_.OnClosed(closed);
    relays_.OnClientClosed(closed);
    watches_.OnClientClosed(closed);
  }
  relays_.EndIfLeaderChanged();
}

void Clients::ScanHolds() {
  if (!hold_monitor_) return;
  const size_t scanned = hold_monitor_->Scan(context_.now, context_.database->tables());
  context_.budget.Spend(kScannedHoldInstructions * scanned);
}

// Waits until the node serves, because the replay of a log passes through earlier memberships.
void Clients::CheckSoleVoter() {
  const std::string& refusal = peers_.sole_voter_refusal();
  if (!(context_.is_serving || context_.is_stray) || refusal == logged_sole_voter_refusal_) return;
  logged_sole_voter_refusal_ = refusal;
  if (refusal.empty()) {
    context_.outbox.Note("this node grants locks again");
    return;
  }
  context_.outbox.Warn(refusal);
  // If the cluster has just shrunk, waiters are still attached, and would receive their grants.
  answers_.FailQueued();
  links_.UnbindAll();
}

void Clients::EndTurn(raft::Index receiving_index) {
  const raft::Raft& raft = *context_.raft;
  freshness_.OnTime(context_.now, raft, std::max(raft.commit_index(), receiving_index));
  if (answers_.has_owed()) answers_.SendOwed();
  if (links_.has_polls()) links_.AnswerPolls();
  reads_.EndTurn(freshness_.AgeMs(context_.now));
  last_ends_.EndTurn();
  watch_requests_.OnTime(context_.now);
  context_.metrics.Set("lock_events", history_.count());
  intake_.EndTurn();
}

LocalTime Clients::NextWakeup(Timers timers) const {
  if (timers == Timers::kEveryTurn) {
    const bool has_work = links_.has_parked_to_tell() || links_.has_orphans() ||
                          reads_.has_work() || answers_.has_owed() || intake_.has_paused();
    if (has_work) return context_.now;
    return std::min(watches_.NextWakeup(), links_.has_polls() ? links_.NextPollDue() : kNeverLocal);
  }
  const bool scans = hold_monitor_ && peers_.participates();
  return std::min({links_.NextWakeup(), connection_quota_.NextWakeup(), quota_gate_.NextWakeup(),
                   disconnects_.NextWakeup(), scans ? hold_monitor_->NextWakeup() : kNeverLocal});
}

// ---- Reports

void Clients::FillMetrics(MetricValues* metrics) const {
  metrics->Set("locks_granted", tally_.granted);
  metrics->Set("locks_released", tally_.released);
  metrics->Set("locks_lost", tally_.lost);
  metrics->Set("hold_ends_evicted", tally_.evicted);
}

void Clients::FillDiagnostics(const Credentials& asker, Diagnostics* diagnostics) const {
  const Caller caller = links_.CallerWith(asker);
  if (hold_monitor_) {
    hold_monitor_->Report(context_.database->tables(), caller.rights(), diagnostics);
    diagnostics->jobs = hold_monitor_->ReportJobs(caller.rights(), context_.wall_now);
  }
  for (const pb::LockEvent& event : last_ends_.lost()) {
    if (caller.rights().Allow(Verb::kRead, event.lock_id()))
      diagnostics->last_lost.push_back(event);
  }
}

}  // namespace lockd::node
