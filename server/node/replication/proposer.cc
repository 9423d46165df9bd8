#include "server/node/replication/proposer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "server/node/replication/proposal_pace.h"
#include "server/state/command.h"
#include "server/state/refounding.h"
#include "server/state/tables/lock_table.h"

namespace lockd::node {
namespace {

// How often a leader checks whether the wall clock lets it start a restored cluster.
constexpr int64_t kWallClockPollMs = 100;

}  // namespace

void Proposer::OnElected() {
  clock_.Start(raft().last_time(), context_.now);
  proposed_at_ = context_.now;
}

void Proposer::BeginTurn(WallTime wall_now) {
  wall_now_ = wall_now;
  if (context_.leads()) clock_.Advance(context_.now);
}

void Proposer::EndTurn() {
  if (context_.leads()) clock_.EndTurn(raft().last_index(), raft().commit_index());
}

void Proposer::OnLockHandedOver() {
  expects_release_until_ = AddMs(context_.now, context_.options.expected_release_ms);
}

void Proposer::Propose(bool has_housekeeping) {
  if (!context_.leads() || context_.outbox.is_dying() || NextAllowedEntry() > context_.now) return;
  if (context_.database->cluster_id().is_zero()) {
    ProposeBootstrap();
    return;
  }
  if (context_.is_below_min_level()) {
    ProposeMinLevel();
    return;
  }
  if (!context_.is_serving || (is_member_check_due_ && ProposeMembers())) return;
  is_member_check_due_ = has_housekeeping;
  if (is_transferring()) return;  // ProposeMembers() may have started a transfer.
  if (!sources_.setting_changes.empty() && ProposeSettings()) return;
  const bool has_work = CommandsDueAt() <= context_.now ||
                        sources_.keep_alives.NextWakeup() <= context_.now || IsTimeEntryDue();
  if (!has_work) return;
  if (raft().uncommitted_bytes() > 2 * context_.options.uncommitted_bytes_max) return;
  ProposeEntry(sources_.commands.Take(sources_.keep_alives, wall_now_));
}

bool Proposer::HasAppliedWholeLog() const {
  return raft().has_committed_in_term() && raft().applied_index() == raft().last_index();
}

// This does not wait for members that are down, because a node that lacks this level cannot take
// part anyway: PeerLinks refuses it.
void Proposer::ProposeMinLevel() {
  if (!HasAppliedWholeLog()) return;
  LOCKD_REACH(kStoredLevelRaised);
  const uint32_t level = context_.options.feature_level_min;
  context_.outbox.Note(absl::StrCat("raising the feature level of the stored data from ",
                                    context_.database->feature_level(), " to ", level));
  ProposeCommand(state::SetFeatureLevel{level});
}

// The first leader bootstraps the cluster once it has heard from every initial member, so that the
// first command registers all incarnations. It also waits until its whole log is applied. If the
// state still has no cluster id then, the log contains no Bootstrap.
void Proposer::ProposeBootstrap() {
  if (!HasAppliedWholeLog()) return;
  std::optional<std::vector<state::Member>> members = formation_.Founders();
  if (!members) return;
  state::Bootstrap founding{.cluster_id = context_.options.cluster_id_draw,
                            .feature_level = formation_.CommonFeatureLevel(),
                            .settings = context_.options.bootstrap_settings,
                            .members = *std::move(members)};
  if (context_.options.restored_from) {
    ProposeRestore(std::move(founding));
    return;
  }
  // As part of the first command, the setting is in force before any client is served.
  founding.settings.modern_principals = 1;
  const std::optional<uint64_t> numbers_from =
      state::NumbersFrom(context_.database->last_number(), wall_now_);
  if (numbers_from) {
    ProposeCommand(state::Refound{.bootstrap = std::move(founding), .numbers_from = *numbers_from});
  } else {
    ProposeCommand(std::move(founding));
  }
}

void Proposer::ProposeRestore(state::Bootstrap founding) {
  const uint64_t last = context_.database->last_number();
  const std::optional<uint64_t> numbers_from = state::NumbersFrom(last, wall_now_);
  if (!numbers_from) {
    bootstrap_obstacle_ = absl::StrCat(
        "waiting to bootstrap the restored cluster: the backup has tokens up to ", last,
        ", which this node's clock dates to the current second or later. If the clock is right, "
        "this takes at most a second; otherwise set the clock");
    return;
  }
  bootstrap_obstacle_.clear();
  founding.settings = context_.database->settings();
  ProposeCommand(state::Refound{.bootstrap = std::move(founding), .numbers_from = *numbers_from});
}

bool Proposer::ProposeMembers() {
  if (raft().uncommitted_bytes() > context_.options.uncommitted_bytes_max) return false;
  if (const std::optional<raft::ConfigurationChange> change =
          sources_.member_changes.NextChange(wall_now_)) {
    const raft::ChangeOutcome outcome = raft().ProposeConfiguration(*change);
    LOCKD_CHECK(outcome == raft::ChangeOutcome::kAccepted,
                "a leader's own change of members was refused: ", static_cast<int>(outcome));
    return true;
  }
  // If this node is to be removed, NextChange() has started a leadership transfer.
  if (is_transferring()) return false;
  if (std::optional<state::RegisterMember> member = sources_.member_changes.NextRegistration()) {
    ProposeCommand(*std::move(member));
    sources_.member_changes.OnRegistering(raft().last_index());
    return true;
  }
  if (const std::optional<state::SetFeatureLevel> level = sources_.feature_levels.Next()) {
    ProposeCommand(*level);
    return true;
  }
  return false;
}

bool Proposer::ProposeSettings() {
  if (raft().uncommitted_bytes() > context_.options.uncommitted_bytes_max) return false;
  const std::optional<SettingChanges::Change> change = sources_.setting_changes.Next();
  if (!change) return false;
  ProposeCommand(change->command, change->request);
  sources_.setting_changes.OnProposed(raft().last_index());
  return true;
}

void Proposer::ProposeCommand(const state::Command& command, Waiter waiter) {
  state::BatchBuilder builder;
  builder.Add(command);
  ProposeEntry({.payload = builder.Take(wall_now_), .waiters = {std::move(waiter)}});
}

void Proposer::ProposeEntry(GroupCommit::Draft draft) {
  if (raft().durable_index() < raft().commit_index()) LOCKD_REACH(kProposedAheadOfOwnDisk);
  raft::Index index;
  const raft::ProposeOutcome outcome =
      raft().Propose(clock_.Now(), std::move(draft.payload), &index);
  LOCKD_CHECK(outcome == raft::ProposeOutcome::kAccepted,
              "a leader's own entry was refused: ", static_cast<int>(outcome),
              ", uncommitted bytes ", raft().uncommitted_bytes());
  pending_.Add({.term = context_.led_term,
                .index = index,
                .waiters = std::move(draft.waiters),
                .at = context_.now});
  proposed_at_ = context_.now;
}

std::vector<Waiter> Proposer::TakeWaiters(const raft::Entry& entry,
                                          std::vector<Waiter>* superseded) {
  std::optional<PendingRequests::Proposed> own = pending_.Take(entry.term, entry.index, superseded);
  if (!own) return {};
  context_.latencies.Record(Latency::kCommit, context_.now - own->at);
  return std::move(own->waiters);
}

LocalTime Proposer::NextAllowedEntry() const {
  if (is_transferring()) return kNeverLocal;
  const ProposalPace pace{.uncommitted_entries = raft().last_index() - raft().commit_index(),
                          .undurable_bytes = raft().log().undurable_bytes(),
                          .next_overlap = log_writer_.NextOverlap()};
  return pace.NextEntry(context_.now);
}

// When a lock passes quickly from one client to the next, the previous holder's new acquire arrives
// at about the same time as the new holder's release. The acquire can only join the queue, and a
// write of its own would delay that release or the next. So it waits for another command.
//
// Returns kNeverLocal if no command is pending, or if an entry has to be applied first.
LocalTime Proposer::CommandsDueAt() const {
  if (sources_.commands.empty()) return kNeverLocal;
  const std::string* const name = sources_.commands.lone_waiting_acquire();
  if (name == nullptr || proposed_at_ >= expects_release_until_) return context_.now;
  const state::LockTable& locks = context_.database->tables().locks;
  const state::LockSlot lock = locks.Find(*name);
  if (lock == state::kNoRecord) return context_.now;
  // The holder of a cached lock releases it only when it hears of a waiter.
  const state::HoldSlot hold = locks[lock].first_hold;
  if (hold == state::kNoRecord || locks.hold(hold).awaits_mark()) return context_.now;
  if (raft().applied_index() == raft().last_index()) return expects_release_until_;
  // The entry in flight is probably a release. If the queue is empty, that frees the lock.
  return locks[lock].waiter_count > 0 ? kNeverLocal : context_.now;
}

bool Proposer::IsTimeEntryDue() const {
  // Each entry works off a part of the cleanup backlog, so the next entry is due as soon as the
  // previous one is applied.
  if (context_.database->HasBacklog()) return raft().applied_index() == raft().last_index();
  return NextTimeEntry() <= context_.now;
}

// Returns when an empty entry must advance the cluster time if nothing else is proposed: soon after
// the next deadline, and often enough that a new leader knows how much time has passed. Deadlines
// that are close together share one entry. Returns kNeverLocal if the state has no deadline.
LocalTime Proposer::NextTimeEntry() const {
  const ClusterTime deadline = context_.database->NextDeadline();
  if (deadline == kNeverCluster) return kNeverLocal;
  const int64_t interval_ns = context_.options.time_entry_ms * kNanosPerMilli;
  const LocalTime regular = proposed_at_ + interval_ns;
  // NextDeadline() keeps returning a deadline until an entry with that time or a later one is
  // applied. If such an entry is already in the log, the deadline needs no second one.
  if (raft().last_time() >= deadline || clock_.is_suppressed()) return regular;
  const int64_t missing_ms = std::max<int64_t>(deadline - clock_.Now(), 0);
  if (missing_ms >= context_.options.time_entry_ms) return regular;
  const LocalTime at_deadline = context_.now + missing_ms * kNanosPerMilli;
  return std::min(regular, std::max(at_deadline, proposed_at_ + interval_ns / 10));
}

LocalTime Proposer::NextWakeup() const {
  const LocalTime next = context_.is_serving ? NextServingWakeup() : kNeverLocal;
  if (bootstrap_obstacle_.empty()) return next;
  return std::min(next, context_.now + kWallClockPollMs * kNanosPerMilli);
}

LocalTime Proposer::NextServingWakeup() const {
  LocalTime next = kNeverLocal;
  if (context_.database->NextDeadline() != kNeverCluster) {
    // One iteration adds a limited amount to the cluster time, so a longer sleep would lose time.
    const int64_t turn_ms =
        std::min(context_.options.turn_advance_ms_max, context_.options.suppress_ms) / 2;
    next = context_.now + turn_ms * kNanosPerMilli;
  }
  // A commit, the end of a write and the end of a leadership transfer cause an iteration anyway.
  const LocalTime allowed = NextAllowedEntry();
  if (allowed != kNeverLocal) {
    const LocalTime due = std::min(sources_.keep_alives.NextWakeup(), NextTimeEntry());
    const LocalTime commands_due = CommandsDueAt();
    const bool waits_for_pace = std::min(due, commands_due) <= allowed;
    if (allowed > context_.now && waits_for_pace) return std::min(next, allowed);
    next = std::min({next, due, commands_due > context_.now ? commands_due : kNeverLocal});
  }
  // If `next` has already passed, something kept this iteration from proposing the entry. Wait for
  // a millisecond, because an immediate retry would only spin.
  return std::max(next, context_.now + kNanosPerMilli);
}

}  // namespace lockd::node
