#include "server/node/replication/feature_levels.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/reach.h"

namespace lockd::node {

void FeatureLevels::On(const RequestRef& request, const pb::RaiseFeatureLevelRequest& /*wire*/) {
  if (!context_.is_serving) {
    links_.ReplyNotServing(request);
  } else if (waiting_.size() >= kWaitingMax) {
    links_.ReplyError(
        request, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
        absl::StrCat(kWaitingMax,
                     " requests are already waiting for the next feature level; retry later"),
        context_.options.retry_after_ms);
  } else {
    waiting_.push_back(request);
  }
}

void FeatureLevels::OnTime(LocalTime now) {
  if (now < next_look_) return;
  next_look_ = now + kLookMs * kNanosPerMilli;
  WithholdFromOlder();
  WarnOfOlder();
}

// If the level has risen, the log must be withheld from older members now. OnTime() would be too
// late, because Raft's messages are sent in the current loop iteration.
void FeatureLevels::OnApplied() {
  const uint32_t level = context_.database->feature_level();
  if (level > needed_) WithholdFromOlder();
  if (proposed_ == 0 || proposed_ > level) return;
  // The waiting requests asked for this level, so they must not trigger the next one.
  proposed_ = 0;
  AnswerWaiting("");
}

uint32_t FeatureLevels::LevelOf(NodeId member) const {
  if (member == context_.options.node_id) return context_.options.feature_level_max;
  const PeerClaim* const claim = formation_.ClaimOf(member);
  return claim == nullptr ? 0 : claim->feature_level_max;
}

// ---- The next level

FeatureLevels::NextLevelStatus FeatureLevels::CheckNextLevel() const {
  NextLevelStatus next_status;
  const uint32_t next = context_.database->feature_level() + 1;
  if (next > state::kFeatureLevelMax) return next_status;
  next_status.level = next;
  std::vector<std::string> obstacles;
  for (const state::Member& member : context_.database->members()) {
    std::string obstacle = Obstacle(member.node_id, next);
    if (!obstacle.empty()) obstacles.push_back(std::move(obstacle));
  }
  next_status.held_back_by = absl::StrJoin(obstacles, "; ");
  return next_status;
}

std::string FeatureLevels::Obstacle(NodeId member, uint32_t level) const {
  if (!context_.raft->HasHeardOf(member)) return absl::StrCat("node ", member, " is unreachable");
  const uint32_t known = LevelOf(member);
  if (known >= level) return "";
  return absl::StrCat("node ", member, " is at level ", known,
                      ", because it runs an older version or was started with --feature-level-max");
}

std::optional<state::SetFeatureLevel> FeatureLevels::Next() {
  if (waiting_.empty()) return std::nullopt;
  if (proposed_ > context_.database->feature_level()) return std::nullopt;  // in flight
  // The log may add a member that is not in the applied state yet.
  const raft::Raft& raft = *context_.raft;
  if (raft.applied_index() < raft.configuration_index()) return std::nullopt;
  const NextLevelStatus next_status = CheckNextLevel();
  if (next_status.level == 0 || !next_status.held_back_by.empty()) {
    AnswerWaiting(next_status.held_back_by);
    return std::nullopt;
  }
  LOCKD_REACH(kFeatureLevelRaised);
  proposed_ = next_status.level;
  context_.outbox.Note(absl::StrCat("raising the cluster's feature level to ", proposed_,
                                    ": older versions of lockd can no longer take part"));
  return state::SetFeatureLevel{proposed_};
}

void FeatureLevels::AnswerWaiting(const std::string& held_back_by) {
  pb::RaiseFeatureLevelReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_feature_level(context_.database->feature_level());
  reply.set_held_back_by(held_back_by);
  for (const RequestRef& request : std::exchange(waiting_, {})) links_.Reply(request, reply);
}

void FeatureLevels::FailAll() {
  for (const RequestRef& request : std::exchange(waiting_, {})) links_.ReplyOutcomeUnknown(request);
  proposed_ = 0;
}

// ---- Members that are too old

void FeatureLevels::WithholdFromOlder() {
  needed_ = std::max(context_.database->feature_level(), proposed_);
  std::vector<NodeId> older;
  for (const state::Member& member : context_.database->members()) {
    const uint32_t known = LevelOf(member.node_id);
    if (known != 0 && known < needed_) older.push_back(member.node_id);
  }
  if (older == older_) return;
  older_ = std::move(older);
  context_.raft->Withhold(older_);
}

void FeatureLevels::WarnOfOlder() {
  if (!context_.is_serving) {
    warned_.clear();
    return;
  }
  if (warned_ == older_) return;
  for (const NodeId member : older_) {
    const bool is_new = std::find(warned_.begin(), warned_.end(), member) == warned_.end();
    if (is_new) context_.outbox.Warn(TooOld(member));
  }
  warned_ = older_;
}

std::string FeatureLevels::TooOld(NodeId member) const {
  return absl::StrCat(
      "node ", member, " receives no log entries or snapshots: it is at feature level ",
      LevelOf(member), ", but the cluster is at ", context_.database->feature_level(),
      "; start it with a newer version of lockd, and without --feature-level-max");
}

std::vector<std::string> FeatureLevels::Notices() const {
  std::vector<std::string> notices;
  if (!context_.is_serving) return notices;
  for (const NodeId member : older_) notices.push_back(TooOld(member));
  const NextLevelStatus next_status = CheckNextLevel();
  if (next_status.level == 0) return notices;
  if (next_status.held_back_by.empty()) {
    notices.push_back(absl::StrCat("a raise to feature level ", next_status.level,
                                   " is due: upgrade lockctl on the machines that take backups, "
                                   "and then run `lockctl raise-feature-level`"));
  } else {
    notices.push_back(absl::StrCat("feature level ", next_status.level,
                                   " is blocked: ", next_status.held_back_by));
  }
  return notices;
}

}  // namespace lockd::node
