#include "server/node/replication/replication.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "consensus/storage/wal_format.h"
#include "protocol/base/check.h"
#include "server/node/clients/requests/operator_notes.h"
#include "server/node/peers/configurations.h"
#include "server/state/lock_changes.h"
#include "server/state/lock_database.h"

namespace lockd::node {
namespace {

// Estimates for the TurnBudget, in instructions.
constexpr uint64_t kFrameInstructions = 2'500;
constexpr uint64_t kFrameByteInstructions = 40;
constexpr uint64_t kPartialFrameInstructions = 20'000;
constexpr uint64_t kWatchRemovalInstructions = 1'000;
constexpr uint64_t kEntryInstructions = 5'000;
constexpr uint64_t kEntryByteInstructions = 40;
constexpr uint64_t kChangeByteInstructions = 10;
constexpr uint64_t kEventInstructions = 2'500;  // also for each unit of clean-up
constexpr uint64_t kScannedHoldInstructions = 300;

}  // namespace

// ---- Joining and leaving the cluster

Node::Impl::Impl(NodeOptions options, raft::RecoveredLog recovered, LocalTime now,
                 RecoveredSnapshots snapshots)
    : context(std::move(options), recovered, std::move(snapshots.kept)),
      tally_(recovered.last_index),
      now_(now),
      ticked_until_(now) {
  history_.Restart(recovered.applied_index);
  if (context.options.monitors_holds) {
    hold_monitor_.emplace(context.options.metric_prefixes, context.options.metric_jobs,
                          recovered.last_index);
  }
  // Without this estimate, a node that restarts often would never reach snapshot_disk_bytes. It
  // assumes that each entry since the snapshot had a small write of its own.
  context.snapshots.log_disk_bytes =
      (recovered.last_index - recovered.applied_index) * 2 * storage::kDiskBlockBytes;
  peer_links.SetAcknowledged([this](NodeId node) { return raft().MatchIndexOf(node); });
  startup_.Begin(std::move(recovered), snapshots.to_load);
  if (startup_.is_done()) OnStartupDone();
  PublishProgress();
}

void Node::Impl::OnStartupDone() {
  audited_through_ = raft().last_index();
  membership_.set_replayed_through(raft().last_index());
  ReportPeerTerms();
  if (context.formation.participates()) BeginParticipating();
}

// Followers send each other no Raft messages, so Raft learns their terms from their hellos.
void Node::Impl::ReportPeerTerms() {
  for (const state::Member& peer : context.formation.peers()) {
    const PeerClaim* claim = context.formation.ClaimOf(peer.node_id);
    if (claim != nullptr) raft().HeardTerm(peer.node_id, claim->term);
  }
}

// From now on this node may vote. If it is the only member, it campaigns at once.
void Node::Impl::BeginParticipating() {
  ticked_until_ = now_;
  const raft::Term floor = context.formation.term_floor();
  if (!floor.is_zero()) {
    // Raft adopts the higher term of any message (thesis 3.3), so a refused vote raises the term.
    raft().Step(
        {.from = context.formation.peers().front().node_id,
         .to = context.options.node_id,
         .term = floor,
         .body = raft::VoteReply{.pre_vote = false, .campaign_term = floor, .granted = false}});
  }
  if (context.formation.peers().empty()) raft().Campaign();
}

void Node::Impl::OnStop() {
  if (std::exchange(is_stop_requested_, true)) return;
  // If a leadership transfer begins, OnTime() finishes the stop when the transfer is over.
  if (!hand_over_.Begin()) FinishStop();
}

void Node::Impl::FinishStop() {
  context.is_stopping = true;
  context.is_serving = false;
  FailClientRequests();
  connections.RefuseAll(pb::ERROR_CODE_UNAVAILABLE, "this node is stopping");
}

// ---- Inputs

void Node::Impl::OnClientFrame(ConnectionId connection, const FrameView& frame) {
  context.budget.Spend(kFrameInstructions + kFrameByteInstructions * frame.payload.size());
  chores_.OnFrame(frame.header.opcode);
  if (!connections.OnFrame(connection, frame)) {
    if (frame.header.opcode == Opcode::kHello) connection_quota_.OnHello(connection);
    return;
  }
  if (!relays.Take(connection, frame)) router_.OnRequest(connection, frame);
}

void Node::Impl::OnClientPartial(ConnectionId connection) {
  context.budget.Spend(kPartialFrameInstructions);
  connections.OnPartial(connection);
}

void Node::Impl::OnClientClosed(ConnectionId connection) {
  context.budget.Spend(kWatchRemovalInstructions * watches_.CountOf(connection));
  connections.OnClosed(connection);
}

void Node::Impl::OnPeerFrame(PeerLinkId link, const FrameView& frame) {
  chores_.OnFrame(frame.header.opcode);
  const bool participated = context.formation.participates();
  std::optional<PeerMessage> received = peer_links.OnFrame(link, frame);
  if (frame.header.opcode == Opcode::kHello) feature_levels_.OnHello();
  if (!startup_.is_done()) return;
  if (frame.header.opcode == Opcode::kHello) ReportPeerTerms();
  if (!participated && context.formation.participates()) BeginParticipating();
  if (!received) return;
  if (const auto* digest = std::get_if<DigestMessage>(&*received)) {
    digests_.OnMessage(*digest);
    return;
  }
  if (const auto* offered = std::get_if<OverrideMessage>(&*received)) {
    policy_changes_.OnOverride(*offered);
    return;
  }
  auto& message = std::get<raft::Message>(*received);
  leader_watch_.OnHeard(message.from, now_);
  health_.OnMessage(message);
  const Freshness::Sign sign = Freshness::SignOf(message);
  // An exception would only close the link, but half a step must end the process.
  [&]() noexcept { raft().Step(std::move(message)); }();
  freshness_.OnStepped(sign, raft());
  CheckStillLeads();
}

void Node::Impl::OnPeerClosed(PeerLinkId link) {
  chores_.OnOtherInput();
  peer_links.OnClosed(link);
  SuspectLeaderIfGone();
}

void Node::Impl::OnPeerRefused(NodeId peer) {
  peer_links.OnRefused(peer);
  SuspectLeaderIfGone();
}

void Node::Impl::SuspectLeaderIfGone() {
  if (peer_links.IsGone(raft().leader_id())) raft().SuspectLeader();
}

void Node::Impl::OnWriteDone(const storage::LogWriteDone& done) {
  chores_.OnUsualInput();
  is_write_done_ = true;
  log_writer_.OnDone(done);
}

void Node::Impl::OnReadDone(storage::LogReadDone done) {
  if (!OwnJobIds::IsOwn(done.id)) {
    raft().ReadCompleted(done.id, std::move(done.entries));
    return;
  }
  startup_.OnReadDone(done);
  if (startup_.is_done()) OnStartupDone();
}

void Node::Impl::OnSnapshotJobDone(const storage::SnapshotJobDone& done) {
  chores_.OnOtherInput();
  if (!context.is_loading) {
    snapshots_.OnJobDone(done);
    return;
  }
  startup_.OnSnapshotJobDone(done);
  if (startup_.is_done()) OnStartupDone();
}

// ---- One loop iteration

void Node::Impl::OnTime(LocalTime now, WallTime wall_now) {
  LOCKD_CHECK(now >= now_, "the monotonic clock went back from ", now_.value(), " to ",
              now.value());
  now_ = now;
  context.now = now;
  context.wall_now = wall_now;
  is_write_done_ = false;
  chores_.BeginTurn(now);
  group_commit_.OnTime(now);
  keep_alives_.OnTime(now);
  membership_.ExitIfExcluded();
  proposer_.BeginTurn(wall_now);
  if (participates()) {
    const Timing::Ticks ticks = timing_.TicksBetween(ticked_until_, now);
    ticked_until_ = ticks.until;
    if (ticks.count > 0) raft().Tick(ticks.count);
  }
  if (chores_.are_due()) DoChoresBeforePump();
  if (participates()) {
    Pump();
    snapshots_.ContinueTaking(now);
  }
  PublishProgress();
  if (chores_.are_due()) DoChoresAfterPump();
  proposer_.EndTurn();
  hand_over_.OnTime(now);
  if (must_fail_requests_ && !hand_over_.is_under_way()) FailClientRequests();
  if (connections.has_parked_to_tell()) connections.TellParked();
  if (is_stop_requested_ && !context.is_stopping && !hand_over_.is_under_way()) FinishStop();
  freshness_.OnTime(now, raft(), std::max(raft().commit_index(), snapshots_.receiving_index()));
  if (answers_.has_owed()) answers_.SendOwed();
  reads_.EndTurn(freshness_.AgeMs(now));
  last_ends_.EndTurn();
  watch_requests_.OnTime(now);
  context.metrics.Set("lock_events", history_.count());
  intake.EndTurn();
  context.budget.EndTurn();
}

void Node::Impl::DoChoresBeforePump() {
  connections.OnTime(now_);
  connection_quota_.OnTime(now_);
  for (const ConnectionId closed : connections.TakeClosed()) {
    connection_quota_.OnClosed(closed);
    relays.OnClientClosed(closed);
    watches_.OnClientClosed(closed);
  }
  relays.EndIfLeaderChanged();
  if (!participates()) return;
  proposer_.ScheduleMemberCheck();
  if (snapshots_.ContinueReceiving(now_)) OnStateReplaced();
  log_writer_.CheckDisk();
  MeasureDelays();
  hand_over_.FollowChoice(now_);
  feature_levels_.OnTime(now_);
}

// Exchanges probes with the peers, and passes the results to the timeouts and the choice of leader.
void Node::Impl::MeasureDelays() {
  PeerDelays& delays = peer_links.delays();
  const bool has_received = delays.OnTime(now_);
  const bool must_send = delays.TakeDue() || leader_choice_.TakeUrgentReport();
  if (!has_received && !must_send) return;
  const auto round_trip = [&delays](NodeId id) { return delays.RoundTripMs(id); };
  const auto sync = [&delays](NodeId id) { return delays.SyncMs(id); };
  context.round_trip_ms = MajorityDelayMs(raft().configuration(), round_trip).value_or(0);
  context.sync_ms = MajorityDelayMs(raft().configuration(), sync).value_or(0);
  raft().SetDelays({.round_trip_ticks = timing_.TicksIn(context.round_trip_ms),
                    .sync_ticks = timing_.TicksIn(context.sync_ms)});
  leader_choice_.OnMeasured();
  if (!must_send) return;
  for (const state::Member& peer : context.formation.peers()) {
    pb::PeerProbe probe = delays.ProbeFor(peer.node_id);
    leader_choice_.Report(peer.node_id, &probe);
    peer_links.Send(peer.node_id, probe);
  }
}

// Applies, proposes and carries out Raft's output until Raft has nothing more to do.
void Node::Impl::Pump() {
  apply_queue_.BeginTurn();
  is_cut_short_ = false;
  while (!is_cut_short_) {
    CheckLeadership();
    ApplyCommitted();
    membership_.FollowLog();
    CheckLeadership();  // The applied entries may let a new leader serve.
    commands_.ReportDisconnects();
    if (chores_.are_due()) {
      policy_changes_.OnTime(now_);
      snapshots_.ContinueSending(now_);
    }
    proposer_.Propose(/*has_housekeeping=*/chores_.are_due());
    const auto take_write = log_writer_.MayStart() ? raft::TakeWrite::kYes : raft::TakeWrite::kNo;
    if (!raft().HasReady(take_write)) break;
    CarryOut(raft().TakeReady(take_write));
    // Before a long apply, the iteration ends, so that the disk and the peers work in parallel.
    const bool sends_first = context.outbox.has_work_for_others() &&
                             apply_queue_.HasMoreBytesThan(kApplyBytesBeforeSending);
    is_cut_short_ = sends_first || context.outbox.peer_bytes() >= kSendBytesPerTurn;
  }
  if (is_cut_short_) chores_.OnUsualInput();  // The next iteration only continues this one.
  log_writer_.SaveClusterId();
}

void Node::Impl::CarryOut(raft::Ready ready) {
  for (raft::Message& message : ready.messages) peer_links.Send(std::move(message));
  if (ready.write) log_writer_.Start(*std::move(ready.write));
  for (const raft::ReadRequest& read : ready.reads) {
    context.outbox.StartDisk(storage::LogRead{
        .id = read.id, .first = read.first, .last = read.last, .bytes_max = read.bytes_max});
  }
  for (raft::Entry& entry : ready.committed) apply_queue_.Push(std::move(entry));
  snapshots_.OnReady(ready);
  for (const raft::Objection& objection : ready.objections) peer_links.OnObjection(objection);
  for (const raft::ReleasedRead& read : ready.released_reads) reads_.OnReleased(read);
}

void Node::Impl::ApplyCommitted() {
  if (apply_queue_.empty()) return;
  while (apply_queue_.CanPop() && context.budget.Allows(Work::kApply)) Apply(apply_queue_.Pop());
  membership_.OnStateChanged();
  feature_levels_.OnApplied();
  reads_.OnApplied();
}

void Node::Impl::Apply(const raft::Entry& entry) {
  const absl::string_view payload = StatePayload(entry);
  std::vector<Waiter> superseded;
  const std::vector<Waiter> waiters = proposer_.TakeWaiters(entry, &superseded);
  state::ApplyResult result = context.database->Apply(entry.time, payload);
  apply_queue_.ChargeCleanUp(result.cleaned_up);
  context.budget.Spend(kEntryInstructions + kEntryByteInstructions * payload.size() +
                       kChangeByteInstructions * result.changes.size() +
                       kEventInstructions * (result.cleaned_up + result.events.size()));
  const bool changes_members = entry.kind == raft::EntryKind::kConfiguration && !payload.empty();
  LOCKD_CHECK(!changes_members || result.results.front().refusal == state::Refusal::kNone,
              "the state refuses the change of members of entry ", entry.index);
  const raft::LogBase previous = std::exchange(
      context.applied, {.index = entry.index, .term = entry.term, .time = entry.time});
  if (changes_members) membership_.LogChanges();
  digests_.OnApplied(previous);
  raft().Applied(entry.index);
  snapshots_.OnApplied(entry.size_bytes());
  if (!superseded.empty()) answers_.FailAll(std::move(superseded));
  if (!result.queue_waits_ms.empty()) proposer_.OnLockHandedOver();
  answers_.OnApplied(waiters, result);
  // This includes entries that the previous leader proposed and this one commits.
  if (context.leads() && entry.index > audited_through_) {
    NoteOperators(payload, result, *context.database, &context.outbox);
    connections.journal().OnApplied(entry.index, result.changes);
  }
  tally_.OnEvicted(entry.index, result.hold_ends_evicted);
  RecordChanges(entry.index, std::move(result.changes));
}

// Decodes the lock changes of an entry once, for all parts that follow them.
void Node::Impl::RecordChanges(raft::Index index, std::string changes) {
  size_t count = 0;
  absl::string_view rest = changes;
  for (state::LockChange change; state::NextLockChange(&rest, &change); ++count) {
    tally_.OnChange(index, change);
    if (hold_monitor_) hold_monitor_->OnChange(index, change);
    last_ends_.OnChange(index, change, context.database->tables().wall_time);
  }
  history_.Add(index, count, std::move(changes), context.database->tables().wall_time);
}

// A snapshot from the leader has replaced the state.
void Node::Impl::OnStateReplaced() {
  apply_queue_.Clear();
  digests_.OnStateReplaced();
  watches_.OnStateReplaced();
  history_.Restart(context.applied.index);
  if (hold_monitor_) hold_monitor_->OnStateReplaced();
  membership_.OnStateChanged();
}

void Node::Impl::DoChoresAfterPump() {
  if (participates()) {
    digests_.OnTime(now_);
    leader_watch_.OnTime(now_);
    health_.OnTime(now_);
    if (hold_monitor_) {
      const size_t scanned = hold_monitor_->Scan(now_, context.database->tables());
      context.budget.Spend(kScannedHoldInstructions * scanned);
    }
  }
  peer_links.OnTime(now_);
  LogWaitingReason();
  CheckSoleVoter();
  chores_.OnDone(NextChore());
}

// Updates what this node reports about itself to its peers. The entries of a restored backup do not
// count as progress, because this node has never acknowledged them.
void Node::Impl::PublishProgress() {
  const std::optional<raft::SnapshotId>& backup = context.options.restored_from;
  const bool is_untouched = context.formation.IsUntouched(raft().last_index(), raft().term());
  peer_links.SetOwnProgress(raft().last_index() > (backup ? backup->base.index : raft::Index{0}),
                            is_untouched ? raft::Term{0} : raft().term(), raft().last_index());
  peer_links.SetHasDiskSpace(context.disk_space.is_known_to_suffice());
  peer_links.SetHasSlowDisk(!context.slow_disk.is_fast());
}

// Logs why this node is not an active member yet, whenever the reason changes.
void Node::Impl::LogWaitingReason() {
  std::string reason = context.formation.WaitsFor();
  if (reason.empty()) reason = proposer_.bootstrap_obstacle();
  if (reason == logged_waiting_reason_) return;
  logged_waiting_reason_ = reason;
  context.outbox.Note(reason.empty() ? "now an active member of the cluster" : std::move(reason));
}

// Waits until the node serves, because the replay of a log passes through earlier memberships.
void Node::Impl::CheckSoleVoter() {
  if (!context.is_serving || context.sole_voter_refusal == logged_sole_voter_refusal_) return;
  logged_sole_voter_refusal_ = context.sole_voter_refusal;
  if (context.sole_voter_refusal.empty()) {
    context.outbox.Note("this node grants locks again");
    return;
  }
  context.outbox.Warn(context.sole_voter_refusal);
  // If the cluster has just shrunk, waiters are still attached, and would receive their grants.
  answers_.FailQueued();
  connections.UnbindAll();
}

// ---- Leadership

// Inputs between iterations check only for a loss, because BeginLeading() needs the current time.
void Node::Impl::CheckStillLeads() {
  if (context.leads() && (!raft().is_leader() || raft().term() != context.led_term)) StopLeading();
}

void Node::Impl::CheckLeadership() {
  CheckStillLeads();
  if (!raft().is_leader()) return;
  if (!context.leads()) BeginLeading();
  if (context.is_serving || context.is_stopping) return;
  if (!serve_from_ && raft().has_committed_in_term()) serve_from_ = raft().commit_index();
  if (serve_from_ && raft().applied_index() >= *serve_from_ &&
      !context.database->cluster_id().is_zero()) {
    context.is_serving = true;
    connections.OnServing();
    context.outbox.Note(
        absl::StrCat("serving as leader of term ", context.led_term, " from entry ", *serve_from_));
  }
}

void Node::Impl::BeginLeading() {
  if (must_fail_requests_) FailClientRequests();
  context.led_term = raft().term();
  audited_through_ = std::max(audited_through_, raft().commit_index());
  proposer_.OnElected();
  digests_.OnElected();
  context.outbox.Note(absl::StrCat("elected leader of term ", context.led_term));
}

void Node::Impl::StopLeading() {
  proposer_.OnDeposed();
  context.outbox.Note(
      absl::StrCat("no longer leader of term ", context.led_term, ", now in term ", raft().term()));
  const bool is_replaced = raft().term() != context.led_term || hand_over_.is_under_way();
  if (!is_replaced) leader_watch_.OnOfficeLost(now_);
  context.led_term = raft::Term{0};
  serve_from_.reset();
  context.is_serving = false;
  // During a leadership transfer the requests wait, so that their errors can name the new leader.
  must_fail_requests_ = true;
  if (!hand_over_.is_under_way()) FailClientRequests();
}

// Fails every request that needs the leader. The error names the next leader if it is known.
void Node::Impl::FailClientRequests() {
  must_fail_requests_ = false;
  answers_.FailAll(proposer_.TakeAllWaiters());
  answers_.FailAll(group_commit_.TakeAllWaiters());
  std::vector<Waiter> keep_alives;
  keep_alives.emplace_back(keep_alives_.TakeAllWaiters());
  answers_.FailAll(std::move(keep_alives));
  answers_.FailQueued();
  reads_.FailAll();
  member_changes_.FailAll();
  feature_levels_.FailAll();
  setting_changes_.FailAll();
  connections.UnbindAll();
}

// ---- Outputs

void Node::Impl::TakeActions(NodeActions* actions) {
  context.outbox.Take(NextWakeup(), actions);
  actions->has_stopped = context.is_stopping;
}

LocalTime Node::Impl::NextWakeup() const {
  if (!apply_queue_.empty() || is_cut_short_ || membership_.is_removed() ||
      connections.has_parked_to_tell() || reads_.has_work() || answers_.has_owed() ||
      connections.has_orphans() || intake.has_paused() || context.budget.is_catching_up()) {
    return now_;
  }
  if (is_write_done_ && (raft().HasReady() || log_writer_.has_unsaved_cluster_id())) return now_;
  const LocalTime next = std::min({chores_.NextWakeup(), hand_over_.NextDeadline(),
                                   watches_.NextWakeup(), proposer_.NextWakeup()});
  if (!participates()) return next;
  return std::min({next, timing_.TickAfter(ticked_until_, raft().TicksUntilDue()),
                   snapshots_.NextTakingWakeup(),
                   raft().HasPendingWrite() ? log_writer_.NextOverlap() : kNeverLocal});
}

LocalTime Node::Impl::NextChore() const {
  const LocalTime next = std::min({connections.NextDeadline(), peer_links.NextDeadline(),
                                   connection_quota_.NextDeadline(), quota_gate_.NextWakeup()});
  if (!participates()) return next;
  return std::min({next, snapshots_.NextSendingWakeup(), peer_links.delays().next_due(),
                   hold_monitor_ ? hold_monitor_->NextWakeup() : kNeverLocal});
}

Diagnostics Node::Impl::insight(const Credentials& asker) const {
  Diagnostics insight{.latencies = context.latencies, .followers = {}, .last_lost = {}};
  const Caller caller = connections.CallerWith(asker);
  if (hold_monitor_) {
    hold_monitor_->Report(context.database->tables(), caller.rights(), &insight);
    insight.jobs = hold_monitor_->ReportJobs(caller.rights(), context.wall_now);
  }
  for (const pb::LockEvent& event : last_ends_.lost()) {
    if (caller.rights().Allow(Verb::kRead, event.lock_id())) insight.last_lost.push_back(event);
  }
  if (!raft().is_leader()) return insight;
  for (const state::Member& peer : context.formation.peers()) {
    const raft::Index matched = raft().MatchIndexOf(peer.node_id);
    insight.followers.push_back(
        {.node_id = peer.node_id,
         .entries = raft().last_index().value() - std::min(matched, raft().last_index()).value(),
         .is_connected = raft().HasHeardOf(peer.node_id)});
  }
  return insight;
}

}  // namespace lockd::node
