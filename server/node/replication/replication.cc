#include "server/node/replication/replication.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "server/node/peers/configurations.h"
#include "server/state/lock_database.h"

namespace lockd::node {
namespace {

// Estimates for the TurnBudget, in instructions.
constexpr uint64_t kEntryInstructions = 5'000;
constexpr uint64_t kEntryByteInstructions = 40;
constexpr uint64_t kChangeByteInstructions = 10;
constexpr uint64_t kEventInstructions = 2'500;  // also for each unit of clean-up

}  // namespace

// ---- Joining and leaving the cluster

void Replication::Start(raft::RecoveredLog log, const std::optional<raft::SnapshotId>& snapshot) {
  startup_.Begin(std::move(log), snapshot);
  if (startup_.is_done()) OnStartupDone();
}

void Replication::OnStartupDone() {
  context_.has_started = true;
  audited_through_ = raft().last_index();
  peers_.set_replayed_through(raft().last_index());
  ReportPeerTerms();
  if (formation_.participates()) BeginParticipating();
}

// Followers send each other no Raft messages, so Raft learns their terms from their hellos.
void Replication::ReportPeerTerms() {
  for (const state::Member& peer : formation_.peers()) {
    const PeerClaim* claim = formation_.ClaimOf(peer.node_id);
    if (claim != nullptr) raft().HeardTerm(peer.node_id, claim->term);
  }
}

// From now on this node may vote. If it is the only member, it campaigns at once.
void Replication::BeginParticipating() {
  ticked_until_ = context_.now;
  const raft::Term floor = formation_.term_floor();
  if (!floor.is_zero()) {
    // Raft adopts the higher term of any message (thesis 3.3), so a refused vote raises the term.
    raft().Step(
        {.from = formation_.peers().front().node_id,
         .to = context_.options.node_id,
         .term = floor,
         .body = raft::VoteReply{.pre_vote = false, .campaign_term = floor, .granted = false}});
  }
  if (formation_.peers().empty()) raft().Campaign();
}

void Replication::OnStop() {
  if (std::exchange(is_stop_requested_, true)) return;
  // If a leadership transfer begins, EndTurn() finishes the stop when the transfer is over.
  if (!hand_over_.Begin()) FinishStop();
}

void Replication::FinishStop() {
  context_.is_stopping = true;
  context_.is_serving = false;
  FailClientRequests();
  connections_.RefuseAll(pb::ERROR_CODE_UNAVAILABLE, "this node is stopping");
}

// ---- Inputs

void Replication::OnHello(bool participated) {
  feature_levels_.OnHello();
  if (!context_.has_started) return;
  ReportPeerTerms();
  if (!participated && formation_.participates()) BeginParticipating();
}

void Replication::OnMessage(raft::Message&& message) {
  health_.OnMessage(message);
  const Freshness::Sign sign = Freshness::SignOf(message);
  // An exception would only close the link, but half a step must end the process.
  [&]() noexcept { raft().Step(std::move(message)); }();
  clients_.freshness().OnStepped(sign, raft());
  CheckStillLeads();
}

void Replication::SuspectLeaderIfGone() {
  if (peer_links_.IsGone(raft().leader_id())) raft().SuspectLeader();
}

void Replication::OnWriteDone(const storage::LogWriteDone& done) {
  is_write_done_ = true;
  log_writer_.OnDone(done);
}

void Replication::OnReadDone(storage::LogReadDone done) {
  if (!LogWriter::IsOwnJob(done.id)) {
    raft().ReadCompleted(done.id, std::move(done.entries));
    return;
  }
  startup_.OnReadDone(done);
  if (startup_.is_done()) OnStartupDone();
}

void Replication::OnSnapshotRead(const storage::SnapshotJobDone& done) {
  startup_.OnSnapshotJobDone(done);
  if (startup_.is_done()) OnStartupDone();
}

// ---- One loop iteration

void Replication::FoundIfDue() {
  if (peers_.FoundIfDue()) BeginParticipating();
}

void Replication::BeginTurn() {
  is_write_done_ = false;
  proposer_.BeginTurn(context_.wall_now);
  if (!peers_.participates()) return;
  const Timing::Ticks ticks = timing_.TicksBetween(ticked_until_, context_.now);
  ticked_until_ = ticks.until;
  if (ticks.count > 0) raft().Tick(ticks.count);
}

void Replication::Housekeep() {
  proposer_.ScheduleMemberCheck();
  MeasureDelays();
  hand_over_.FollowChoice(context_.now);
  feature_levels_.OnTime(context_.now);
}

// Exchanges probes with the peers, and passes the results to the timeouts and the choice of leader.
void Replication::MeasureDelays() {
  PeerDelays& delays = peer_links_.delays();
  const bool has_received = delays.OnTime(context_.now);
  const bool must_send = delays.TakeDue() || leader_choice_.TakeUrgentReport();
  if (!has_received && !must_send) return;
  delays.MeasureMajority(raft().configuration());
  raft().SetDelays({.round_trip_ticks = timing_.TicksIn(delays.majority_round_trip_ms()),
                    .sync_ticks = timing_.TicksIn(delays.majority_sync_ms())});
  leader_choice_.OnMeasured();
  if (!must_send) return;
  for (const state::Member& peer : formation_.peers()) {
    pb::PeerProbe probe = delays.ProbeFor(peer.node_id);
    leader_choice_.Report(peer.node_id, &probe);
    peer_links_.Send(peer.node_id, probe);
  }
}

void Replication::Pump() {
  applied_bytes_ = 0;
  is_cut_short_ = false;
  while (!is_cut_short_) {
    CheckLeadership();
    ApplyCommitted();
    peers_.FollowLog();
    CheckLeadership();  // The applied entries may let a new leader serve.
    clients_.QueueOwnCommands(housekeeping_.are_due());
    if (housekeeping_.are_due()) snapshots_.ContinueSending(context_.now);
    proposer_.Propose(housekeeping_.are_due());
    const auto take_write = log_writer_.MayStart() ? raft::TakeWrite::kYes : raft::TakeWrite::kNo;
    if (!raft().HasReady(take_write)) break;
    CarryOut(raft().TakeReady(take_write));
    // Before a long apply, the iteration ends, so that the disk and the peers work in parallel.
    const bool sends_first =
        context_.outbox.has_work_for_others() && HasMoreToApplyThan(kApplyBytesBeforeSending);
    is_cut_short_ = sends_first || context_.outbox.peer_bytes() >= kSendBytesPerTurn;
  }
  if (is_cut_short_) housekeeping_.OnUsualInput();  // The next iteration only continues this one.
  log_writer_.SaveClusterId();
}

void Replication::CarryOut(raft::Ready ready) {
  for (raft::Message& message : ready.messages) peer_links_.Send(std::move(message));
  if (ready.write) log_writer_.Start(*std::move(ready.write));
  for (const raft::ReadRequest& read : ready.reads) {
    context_.outbox.StartDisk(storage::LogRead{
        .id = read.id, .first = read.first, .last = read.last, .bytes_max = read.bytes_max});
  }
  for (raft::Entry& entry : ready.committed) committed_.push_back(std::move(entry));
  snapshots_.OnReady(ready);
  for (const raft::Objection& objection : ready.objections) peer_links_.OnObjection(objection);
  for (const raft::ReleasedRead& read : ready.released_reads) clients_.reads().OnReleased(read);
}

bool Replication::HasMoreToApplyThan(size_t bytes_max) const {
  size_t bytes = 0;
  for (const raft::Entry& entry : committed_) {
    bytes += entry.size_bytes();
    if (bytes > bytes_max) return true;
  }
  return false;
}

void Replication::ApplyCommitted() {
  if (committed_.empty()) return;
  while (!committed_.empty()) {
    // The first entry of an iteration always fits, whatever its size.
    const size_t bytes = applied_bytes_ + committed_.front().size_bytes();
    const bool fits = applied_bytes_ == 0 || bytes <= kApplyBytesPerTurn;
    if (!fits || !context_.budget.Allows(Work::kApply)) break;
    applied_bytes_ = bytes;
    const raft::Entry entry = std::move(committed_.front());
    committed_.pop_front();
    Apply(entry);
  }
  peers_.OnStateChanged();
  feature_levels_.OnApplied();
  clients_.reads().OnApplied();
}

void Replication::Apply(const raft::Entry& entry) {
  const absl::string_view payload = StatePayload(entry);
  std::vector<Waiter> superseded;
  const std::vector<Waiter> waiters = proposer_.TakeWaiters(entry, &superseded);
  state::ApplyResult result = context_.database->Apply(entry.time, payload);
  applied_bytes_ += result.cleaned_up * kCleanUpBytes;
  context_.budget.Spend(kEntryInstructions + kEntryByteInstructions * payload.size() +
                        kChangeByteInstructions * result.changes.size() +
                        kEventInstructions * (result.cleaned_up + result.events.size()));
  const bool changes_members = entry.kind == raft::EntryKind::kConfiguration && !payload.empty();
  LOCKD_CHECK(!changes_members || result.results.front().refusal == state::Refusal::kNone,
              "the state refuses the change of members of entry ", entry.index);
  const raft::LogBase previous = std::exchange(
      context_.applied, {.index = entry.index, .term = entry.term, .time = entry.time});
  if (changes_members) peers_.LogChanges();
  health_.digests().OnApplied(previous);
  raft().Applied(entry.index);
  snapshots_.OnApplied(entry.size_bytes());
  if (!result.queue_waits_ms.empty()) proposer_.OnLockHandedOver();
  clients_.Answer(waiters, std::move(superseded), result);
  // This includes entries that the previous leader proposed and this one commits.
  if (context_.leads() && entry.index > audited_through_)
    clients_.Audit(entry.index, payload, result);
  clients_.RecordChanges(entry.index, &result);
}

void Replication::InstallReceivedSnapshot() {
  if (!snapshots_.ContinueReceiving(context_.now)) return;
  committed_.clear();
  health_.digests().OnStateReplaced();
  clients_.OnStateReplaced();
  peers_.OnStateChanged();
}

void Replication::EndTurn() {
  proposer_.EndTurn();
  hand_over_.OnTime(context_.now);
  if (must_fail_requests_ && !hand_over_.is_under_way()) FailClientRequests();
  connections_.OnLeader(context_.raft->leader_id());
  if (connections_.has_parked_to_tell()) connections_.TellParked();
  if (is_stop_requested_ && !context_.is_stopping && !hand_over_.is_under_way()) FinishStop();
}

LocalTime Replication::NextWakeup(Timers timers) const {
  if (timers == Timers::kHousekeeping) return kNeverLocal;
  if (!committed_.empty() || is_cut_short_) return context_.now;
  if (is_write_done_ && (raft().HasReady() || log_writer_.has_unsaved_cluster_id()))
    return context_.now;
  const LocalTime next = std::min(hand_over_.NextWakeup(), proposer_.NextWakeup());
  if (!peers_.participates()) return next;
  return std::min({next, timing_.TickAfter(ticked_until_, raft().TicksUntilDue()),
                   raft().HasPendingWrite() ? log_writer_.NextOverlap() : kNeverLocal});
}

// ---- Leadership

// Inputs between iterations check only for a loss, because BeginLeading() needs the current time.
void Replication::CheckStillLeads() {
  if (context_.leads() && (!raft().is_leader() || raft().term() != context_.led_term))
    StopLeading();
}

void Replication::CheckLeadership() {
  CheckStillLeads();
  if (!raft().is_leader()) return;
  if (!context_.leads()) BeginLeading();
  if (context_.is_serving || context_.is_stopping) return;
  if (!serve_from_ && raft().has_committed_in_term()) serve_from_ = raft().commit_index();
  if (serve_from_ && raft().applied_index() >= *serve_from_ &&
      !context_.database->cluster_id().is_zero() && !context_.is_below_min_level()) {
    context_.is_serving = true;
    peers_.CheckIfStray();
    connections_.OnServing();
    context_.outbox.Note(absl::StrCat("serving as leader of term ", context_.led_term,
                                      " from entry ", *serve_from_));
  }
}

void Replication::BeginLeading() {
  if (must_fail_requests_) FailClientRequests();
  context_.led_term = raft().term();
  audited_through_ = std::max(audited_through_, raft().commit_index());
  proposer_.OnElected();
  health_.digests().OnElected();
  context_.outbox.Note(absl::StrCat("elected leader of term ", context_.led_term));
}

void Replication::StopLeading() {
  proposer_.OnDeposed();
  context_.outbox.Note(absl::StrCat("no longer leader of term ", context_.led_term,
                                    ", now in term ", raft().term()));
  const bool is_replaced = raft().term() != context_.led_term || hand_over_.is_under_way();
  if (!is_replaced) health_.leader_watch().OnOfficeLost(context_.now);
  context_.led_term = raft::Term{0};
  serve_from_.reset();
  context_.is_serving = false;
  // During a leadership transfer the requests wait, so that their errors can name the new leader.
  must_fail_requests_ = true;
  if (!hand_over_.is_under_way()) FailClientRequests();
}

// Fails every request that needs the leader. The error names the next leader if it is known.
void Replication::FailClientRequests() {
  must_fail_requests_ = false;
  clients_.FailRequests(proposer_.TakeAllWaiters());
  member_changes_.FailAll();
  feature_levels_.FailAll();
  setting_changes_.FailAll();
  connections_.UnbindAll();
}

}  // namespace lockd::node
