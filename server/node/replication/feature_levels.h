// FeatureLevels: raises the cluster's feature level when all members support the next one, and
// withholds the log from members that do not support the current one.
//
// The feature level determines which commands every member must understand (see "Versions" in
// docs/internals/architecture.md). It is part of the replicated state and never decreases. A
// cluster starts at the highest level that all initial members support. Later, the leader proposes
// the next level (SetFeatureLevel) when an operator requests it, if every member is reachable and
// advertises that level in its hello.
//
// Above NodeOptions::feature_level_min, the level never rises by itself. That would end the chance
// to roll an upgrade back. Proposer raises stored data that is below that minimum.
//
// If a member returns with an older version after the level was raised, the leader sends it no
// entries or snapshots, because the member would fail to apply them and exit. The leader reports
// this in its log and its status.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_REPLICATION_FEATURE_LEVELS_H_
#define LOCKD_SERVER_NODE_REPLICATION_FEATURE_LEVELS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/peers/formation.h"
#include "server/state/types.h"

namespace lockd::node {

class FeatureLevels {
 public:
  // All arguments must outlive this object.
  FeatureLevels(NodeContext& context, const Formation& formation, ClientLinks& links)
      : context_(context), formation_(formation), links_(links) {}

  // The maximum number of requests that may wait for the next level.
  static constexpr size_t kWaitingMax = 64;

  // Handles an operator's request to raise the level. The reply is sent when the next level has
  // been applied. If a member blocks that level, the reply gives the reason instead. If this build
  // has no higher level, it just reports the current one.
  void On(const RequestRef& request, const pb::RaiseFeatureLevelRequest& wire);
  // Call when a member has sent a hello. The next OnTime() checks the levels again.
  void OnHello() { next_look_ = LocalTime{}; }
  // Call regularly while this node takes part in the cluster.
  void OnTime(LocalTime now);
  // Call after applying entries.
  void OnApplied();
  // Returns the command that a serving leader must now propose, or nullopt if none is due. If the
  // level cannot be raised, also replies to the waiting requests.
  [[nodiscard]] std::optional<state::SetFeatureLevel> Next();
  // Fails the waiting requests. Call when this node stops being the leader.
  void FailAll();

  // Returns messages for operators: why the next level is not enabled yet, and which members are
  // too old for the current one. The result is empty unless this node is the serving leader.
  [[nodiscard]] std::vector<std::string> Notices() const;

 private:
  static constexpr int64_t kLookMs = 100;

  struct NextLevelStatus {
    uint32_t level = 0;        // 0 if this build supports no higher level
    std::string held_back_by;  // empty if no member blocks the level
  };

  // Returns the highest level that a member supports, or 0 if it has sent no hello.
  [[nodiscard]] uint32_t LevelOf(NodeId member) const;
  [[nodiscard]] NextLevelStatus CheckNextLevel() const;
  // Returns why `member` blocks `level`, or "" if it does not.
  [[nodiscard]] std::string Obstacle(NodeId member, uint32_t level) const;
  void WithholdFromOlder();
  void WarnOfOlder();
  [[nodiscard]] std::string TooOld(NodeId member) const;
  void AnswerWaiting(const std::string& held_back_by);

  NodeContext& context_;
  const Formation& formation_;
  ClientLinks& links_;
  LocalTime next_look_;
  uint32_t proposed_ = 0;       // in this term, but not applied yet
  uint32_t needed_ = 1;         // the level that a member needs to receive the log
  std::vector<NodeId> older_;   // members below that level, ascending
  std::vector<NodeId> warned_;  // those of them that were logged in this term
  std::vector<RequestRef> waiting_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_REPLICATION_FEATURE_LEVELS_H_
