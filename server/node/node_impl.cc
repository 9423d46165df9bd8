#include "server/node/node_impl.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "server/node/members/configurations.h"
#include "server/node/requests/operator_notes.h"
#include "server/state/lock_database.h"

namespace lockd::node {
namespace {

// Disk jobs of the node itself, told from the core's by this bit.
constexpr uint64_t kOwnJobBit = uint64_t{1} << 63;

// How soon a leader looks again whether the clock on the wall lets it found its cluster.
constexpr int64_t kAskClockMs = 100;

}  // namespace

Node::Impl::Impl(NodeOptions options, raft::RecoveredLog recovered, LocalTime now,
                 RecoveredSnapshots snapshots)
    : context(std::move(options), recovered, std::move(snapshots.kept)),
      recovered_(std::move(recovered)),
      now_(now),
      ticked_(now) {
  saved_cluster_id_ = context.options.cluster_id;
  RecordChangesAfter(recovered_->applied_index);
  watches_.tally().set_known_through(recovered_->last_index);
  peer_links.SetAcknowledged([this](NodeId node) { return raft().MatchIndexOf(node); });
  if (!snapshots.to_load) founding_search_.Start(*recovered_);
  if (!founding_search_.is_done()) MakeIdleRaft();
  if (snapshots.to_load) {
    LOCKD_CHECK(snapshots.to_load->base.index == recovered_->applied_index,
                "the snapshot of entry ", snapshots.to_load->base.index, " to load, and ",
                recovered_->applied_index, " entries applied");
    context.is_loading = true;
    load_.emplace(context.snapshots, *snapshots.to_load, context.hash_key(),
                  /*is_backup=*/context.options.is_restored);
  } else {
    SearchFounding();
  }
  SayProgress();
}

// The backup that a directory was made from is no promise of its own.
void Node::Impl::SayProgress() {
  const std::optional<raft::SnapshotId>& backup = context.options.restored_from;
  const bool is_untouched = context.formation.IsUntouched(raft().last_index(), raft().term());
  peer_links.SetOwnProgress(raft().last_index() > (backup ? backup->base.index : raft::Index{0}),
                            is_untouched ? raft::Term{0} : raft().term(), raft().last_index());
  peer_links.SetHasDiskSpace(context.disk_space.is_known_to_suffice());
}

// For what the node says of itself while it recovers: all that is true of its log, with as little
// of it in memory as can be. (A copy of the rest would be made, and destroyed in a turn, for
// nothing.)
void Node::Impl::MakeIdleRaft() {
  raft::RecoveredLog idle{.hard_state = recovered_->hard_state,
                          .base_index = recovered_->base_index,
                          .base_term = recovered_->base_term,
                          .base_time = recovered_->base_time,
                          .last_index = recovered_->last_index,
                          .applied_index = recovered_->applied_index,
                          .tail = {},
                          .configurations = recovered_->configurations};
  const raft::Index needed_from = std::max(idle.hard_state.commit, idle.applied_index);
  for (const raft::Entry& entry : recovered_->tail) {
    if (entry.index >= needed_from) idle.tail.push_back(entry);
  }
  MakeRaft(std::move(idle));
}

void Node::Impl::SearchFounding() {
  if (!founding_search_.is_done()) {
    context.outbox.StartDisk(founding_search_.NextRead(kOwnJobBit | ++own_jobs_));
    return;
  }
  if (founding_search_.found()) context.formation.SetMembersOfLog(*founding_search_.found());
  FinishRecovery();
}

void Node::Impl::MakeRaft(raft::RecoveredLog recovered) {
  raft::Options options = timing_.RaftOptions(context.options);
  options.configuration = ConfigurationOf(context.formation.members());
  context.raft = std::make_unique<raft::Raft>(options, std::move(recovered));
}

void Node::Impl::FinishRecovery() {
  LookForMoves(*recovered_);
  MakeRaft(*std::move(recovered_));
  told_through_ = raft().last_index();
  recovered_.reset();
  FollowConfigurations();
  HearTerms();
  if (context.formation.participates()) Participate();
}

// Followers say nothing to each other, but their hellos name their terms.
void Node::Impl::HearTerms() {
  for (const state::Member& peer : context.formation.peers()) {
    const PeerClaim* claim = context.formation.ClaimOf(peer.node_id);
    if (claim != nullptr) raft().HeardTerm(peer.node_id, claim->term);
  }
}

// This node may vote from here on. One that is alone need not wait for anybody else to campaign.
void Node::Impl::Participate() {
  ticked_ = now_;
  const raft::Term floor = context.formation.term_floor();
  if (!floor.is_zero()) {
    // Told as news of a higher term, which every member follows (thesis 3.3).
    raft().Step(
        {.from = context.formation.peers().front().node_id,
         .to = context.options.node_id,
         .term = floor,
         .body = raft::VoteReply{.pre_vote = false, .campaign_term = floor, .granted = false}});
  }
  if (context.formation.peers().empty()) raft().Campaign();
}

// ---- Inputs

void Node::Impl::OnClientFrame(ConnectionId connection, const FrameView& frame) {
  chores_.OnFrame(frame.header.opcode);
  if (!connections.OnFrame(connection, frame)) return;
  if (!relays.Take(connection, frame)) router_.OnRequest(connection, frame);
}

void Node::Impl::OnPeerFrame(PeerLinkId link, const FrameView& frame) {
  chores_.OnFrame(frame.header.opcode);
  const bool took_part = context.formation.participates();
  std::optional<PeerMessage> received = peer_links.OnFrame(link, frame);
  if (frame.header.opcode == Opcode::kHello) feature_levels_.OnHello();
  if (!is_recovered()) return;
  if (frame.header.opcode == Opcode::kHello) HearTerms();
  if (!took_part && context.formation.participates()) Participate();
  if (!received) return;
  if (const auto* digest = std::get_if<DigestMessage>(&*received)) {
    OnDigestMessage(*digest);
    return;
  }
  if (const auto* offered = std::get_if<OverrideMessage>(&*received)) {
    policy_changes_.OnOverride(*offered);
    return;
  }
  auto& message = std::get<raft::Message>(*received);
  leader_watch_.OnHeard(message.from, now_);
  const Freshness::Sign sign = Freshness::SignOf(message);
  raft().Step(std::move(message));
  freshness_.OnStepped(sign, raft());
  CheckStillLeads();
}

void Node::Impl::OnPeerClosed(PeerLinkId link) {
  chores_.OnOtherInput();
  peer_links.OnClosed(link);
  CheckLeaderIsThere();
}

void Node::Impl::OnPeerRefused(NodeId peer) {
  peer_links.OnRefused(peer);
  CheckLeaderIsThere();
}

void Node::Impl::CheckLeaderIsThere() {
  if (peer_links.IsGone(raft().leader_id())) raft().SuspectLeader();
}

void Node::Impl::OnWriteDone(const storage::LogWriteDone& done) {
  LOCKD_CHECK(!writes_.empty() && writes_.front().id == done.id, "write ", done.id,
              " is done, but is not the one under way");
  chores_.OnUsualInput();
  is_write_done_ = true;
  const Write write = std::move(writes_.front());
  writes_.pop_front();
  context.latencies.Record(Latency::kSync, done.took_ns);
  if ((write.id & kOwnJobBit) != 0) return;
  for (const raft::Message& message : write.messages_once_durable) peer_links.Send(message);
  raft().WriteCompleted(write.id);
}

void Node::Impl::OnReadDone(storage::LogReadDone done) {
  if ((done.id & kOwnJobBit) == 0) {
    raft().ReadCompleted(done.id, std::move(done.entries));
    return;
  }
  founding_search_.Look(done.entries);
  SearchFounding();
}

void Node::Impl::OnStop() {
  if (std::exchange(stop_is_asked_, true)) return;
  // FinishStop follows at the end of the turn in which that is over.
  if (!hand_over_.Begin()) FinishStop();
}

void Node::Impl::FinishStop() {
  context.is_stopping = true;
  context.is_serving = false;
  TellClients();
  connections.RefuseAll(pb::ERROR_CODE_UNAVAILABLE, "this node is stopping");
}

// ---- A turn

void Node::Impl::OnTime(LocalTime now, WallTime wall_now) {
  LOCKD_CHECK(now >= now_, "the monotonic clock went back from ", now_.value(), " to ",
              now.value());
  now_ = now;
  context.now = now;
  wall_now_ = wall_now;
  is_write_done_ = false;
  chores_.BeginTurn(now);
  group_commit_.OnTime(now);
  keep_alives_.OnTime(now);
  LeaveIfRemoved();
  LeaveIfTooOld();
  if (leads()) clock_.Advance(now);
  if (takes_part()) {
    const Timing::Ticks ticks = timing_.TicksBetween(ticked_, now);
    ticked_ = ticks.until;
    if (ticks.count > 0) raft().Tick(ticks.count);
  }
  if (chores_.are_due()) DoChoresBeforePump();
  if (takes_part()) {
    Pump();
    RunSnapshots();
  }
  SayProgress();
  if (chores_.are_due()) DoChoresAfterPump();
  if (leads()) clock_.EndTurn(raft().last_index(), raft().commit_index());
  hand_over_.OnTime(now);
  if (owes_clients_ && !hand_over_.is_under_way()) TellClients();
  if (connections.has_parked_to_tell()) connections.TellParked();
  if (stop_is_asked_ && !context.is_stopping && !hand_over_.is_under_way()) FinishStop();
  freshness_.OnTime(now, raft(), std::max(raft().commit_index(), receiver_.known_committed()));
  reads_.EndTurn(freshness_.AgeMs(now));
  watch_requests_.OnTime(now);
}

void Node::Impl::DoChoresBeforePump() {
  connections.OnTime(now_);
  for (const ConnectionId closed : connections.TakeClosed()) {
    relays.OnClientClosed(closed);
    watches_.OnClientClosed(closed);
  }
  relays.OnTime(now_);
  if (!takes_part()) return;
  looks_at_members_ = true;
  receiver_.OnTime(now_);
  InstallReceived();
  hand_over_.LookAtDisks(now_);
  feature_levels_.OnTime(now_);
}

void Node::Impl::DoChoresAfterPump() {
  if (takes_part()) {
    WatchDigests();
    leader_watch_.OnTime(now_);
  }
  peer_links.OnTime(now_);
  NoteWaiting();
  chores_.OnDone(NextChore());
}

Insight Node::Impl::insight(const Credentials& asker) const {
  Insight insight{.latencies = context.latencies, .followers = {}, .last_lost = {}};
  const Caller caller = connections.CallerWith(asker);
  for (const pb::LockEvent& event : watches_.tally().last_lost()) {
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

void Node::Impl::TakeActions(NodeActions* actions) {
  context.outbox.Take(NextWakeup(), actions);
  actions->has_stopped = context.is_stopping;
}

void Node::Impl::Pump() {
  applied_bytes_ = 0;
  is_cut_short_ = false;
  while (!is_cut_short_) {
    CheckLeadership();
    ApplyCommitted();
    FollowConfigurations();
    CheckLeadership();  // what was applied may have made it serve
    commands_.ReportDisconnects();
    if (chores_.are_due()) {
      policy_changes_.OnTime(now_);
      sender_.OnTime(now_);
    }
    Propose();
    const auto take_write = writes_.empty() ? raft::TakeWrite::kYes : raft::TakeWrite::kNo;
    if (!raft().HasReady(take_write)) break;
    CarryOut(raft().TakeReady(take_write));
    is_cut_short_ = context.outbox.peer_bytes() >= kSendBytesPerTurn || SendsBeforeApplying();
  }
  if (is_cut_short_) chores_.OnUsualInput();  // the next turn is the rest of this one
  SaveClusterId();
}

void Node::Impl::CarryOut(raft::Ready ready) {
  for (const raft::Message& message : ready.messages) peer_links.Send(message);
  if (ready.write) StartWrite(*std::move(ready.write));
  for (const raft::ReadRequest& read : ready.reads) {
    context.outbox.StartDisk(storage::LogRead{
        .id = read.id, .first = read.first, .last = read.last, .bytes_max = read.bytes_max});
  }
  for (raft::Entry& entry : ready.committed) to_apply_.push_back(std::move(entry));
  CarryOutSnapshots(ready);
  for (const raft::Objection& objection : ready.objections) peer_links.OnObjection(objection);
  for (const raft::ReleasedRead& read : ready.released_reads) reads_.OnReleased(read);
}

void Node::Impl::StartWrite(raft::WriteRequest write) {
  storage::LogWrite job{.id = write.id,
                        .hard_state = write.hard_state,
                        .entries = std::move(write.entries),
                        .cluster_id = {},
                        .base = write.base};
  if (saved_cluster_id_ != context.formation.cluster_id()) {
    saved_cluster_id_ = context.formation.cluster_id();
    job.cluster_id = saved_cluster_id_;
  }
  writes_.push_back({write.id, std::move(write.messages_once_durable)});
  context.outbox.StartDisk(std::move(job));
}

// The directory learns its cluster with the next write, or with one of its own when none is due.
void Node::Impl::SaveClusterId() {
  if (saved_cluster_id_ == context.formation.cluster_id() || !writes_.empty()) return;
  StartWrite({.id = kOwnJobBit | ++own_jobs_,
              .hard_state = {},
              .entries = {},
              .messages_once_durable = {}});
}

// The next turn follows at once, and begins with applying.
bool Node::Impl::SendsBeforeApplying() const {
  if (!context.outbox.has_work_for_others()) return false;
  size_t bytes = 0;
  for (const raft::Entry& entry : to_apply_) {
    bytes += entry.size_bytes();
    if (bytes > kApplyBytesBeforeSending) return true;
  }
  return false;
}

void Node::Impl::ApplyCommitted() {
  if (to_apply_.empty()) return;
  while (!to_apply_.empty() && HasTimeToApply(to_apply_.front())) {
    const raft::Entry entry = std::move(to_apply_.front());
    to_apply_.pop_front();
    applied_bytes_ += entry.size_bytes();
    Apply(entry);
  }
  AdoptMembership();
  feature_levels_.OnApplied();
  reads_.OnApplied();
}

// A node that catches up still hears its sockets. One entry is always applied, whatever its size.
bool Node::Impl::HasTimeToApply(const raft::Entry& next) const {
  return applied_bytes_ == 0 || applied_bytes_ + next.size_bytes() <= kApplyBytesPerTurn;
}

void Node::Impl::Apply(const raft::Entry& entry) {
  const absl::string_view payload = StatePayload(entry);
  std::vector<Waiter> superseded;
  std::optional<PendingRequests::Proposed> taken =
      pending_.Take(entry.term, entry.index, &superseded);
  if (taken) context.latencies.Record(Latency::kCommit, now_ - taken->at);
  const PendingRequests::Proposed own = std::move(taken).value_or(PendingRequests::Proposed{});
  state::ApplyResult result = context.database->Apply(entry.time, payload);
  applied_bytes_ += result.cleaned_up * kCleanUpBytes;
  const bool changes_members = entry.kind == raft::EntryKind::kConfiguration && !payload.empty();
  LOCKD_CHECK(!changes_members || result.results.front().refusal == state::Refusal::kNone,
              "the state refuses the change of members of entry ", entry.index);
  const raft::LogBase before = std::exchange(
      context.applied, {.index = entry.index, .term = entry.term, .time = entry.time});
  if (DigestWatch::IsPoint(before, context.applied)) {
    digest_watch_.OnApplied(before, context.applied, context.database->digest());
  }
  raft().Applied(entry.index);
  taker_.OnApplied(entry.size_bytes());
  answers_.FailAll(superseded);
  answers_.OnApplied(own.waiters, result);
  // Also what the last leader has proposed, and this one commits.
  if (leads() && entry.index > told_through_) {
    NoteOperators(payload, result, *context.database, &context.outbox);
    connections.journal().OnApplied(entry.index, result.changes);
  }
  watches_.OnApplied(entry.index, std::move(result.changes));
}

// ---- Waking up

LocalTime Node::Impl::NextWakeup() const {
  if (!to_apply_.empty() || leaving_ || is_cut_short_ || connections.has_parked_to_tell())
    return now_;
  if (reads_.has_deferred_lists()) return now_;
  if (is_write_done_ && (raft().HasReady() || saved_cluster_id_ != context.formation.cluster_id()))
    return now_;
  LocalTime next =
      std::min({chores_.NextWakeup(), hand_over_.NextDeadline(), watches_.NextWakeup()});
  if (takes_part()) {
    next = std::min({next, timing_.TickAfter(ticked_, raft().TicksUntilDue()), taker_.NextWakeup(),
                     backup_.NextWakeup()});
  }
  if (context.is_serving) next = std::min(next, NextLeaderWakeup());
  if (!founding_waits_for_.empty()) next = std::min(next, now_ + kAskClockMs * kNanosPerMilli);
  return next;
}

LocalTime Node::Impl::NextChore() const {
  const LocalTime next =
      std::min({connections.NextDeadline(), relays.NextDeadline(), peer_links.NextDeadline()});
  return takes_part() ? std::min(next, sender_.NextWakeup()) : next;
}

void Node::Impl::NoteWaiting() {
  std::string waits_for = context.formation.WaitsFor();
  if (waits_for.empty()) waits_for = founding_waits_for_;
  if (waits_for == noted_) return;
  noted_ = std::move(waits_for);
  if (!noted_.empty()) {
    context.outbox.Note(noted_);
  } else {
    context.outbox.Note("now an active member of the cluster");
  }
}

}  // namespace lockd::node
