// FeatureLevels: raises the cluster's feature level when all members can follow, and keeps the log
// from those that cannot.
//
// The feature level says what every member has to understand of the log
// (docs/internals/architecture.md, "Versions"). It is part of the replicated state and only goes
// up. A cluster is founded at the highest level that all its founders understand. Afterwards the
// leader proposes the next level (SetFeatureLevel) when
//
//   - each member names this level in its hello, and is in touch now;
//   - each has named it for 24 hours, or an operator asks for the level.
//
// So a member that is older, or away, holds the level back. The 24 hours are for the operator:
// until then the older version can be put back. Each node measures by itself how long it has heard
// the member name the level without interruption. So a leader that was started an hour ago waits
// for 23 more.
//
// A member that comes back with an older version after the level was raised is sent neither entries
// nor snapshots: it could not apply them, and would end. The leader says so in its log and status.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_MEMBERS_FEATURE_LEVELS_H_
#define LOCKD_SERVER_NODE_MEMBERS_FEATURE_LEVELS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/context.h"
#include "server/node/requests/client_links.h"
#include "server/node/requests/pending_requests.h"
#include "server/state/types.h"

namespace lockd::node {

class FeatureLevels {
 public:
  // Both must outlive this.
  FeatureLevels(NodeContext& context, ClientLinks& links) : context_(context), links_(links) {}

  // Requests that wait for the next level.
  static constexpr size_t kWaitingMax = 64;

  // An operator wants the next level now; answered when it is there, or with what holds it back.
  void On(const RequestRef& request, const pb::RaiseFeatureLevelRequest& wire);
  // A member has said something new.
  void OnHello() { next_look_ = LocalTime{}; }
  // In each turn of a node that takes part.
  void OnTime(LocalTime now);
  // More of the log is in the state.
  void OnApplied();
  // What a serving leader is to propose next.
  [[nodiscard]] std::optional<state::SetFeatureLevel> Next();
  // This node leads no more.
  void FailAll();

  // What an operator should know, in sentences: why the next level is not there yet, and who is too
  // old for the present one. Only of a leader.
  [[nodiscard]] std::vector<std::string> Notices() const;

 private:
  static constexpr int64_t kLookMs = 100;

  // What a member understands at least, and since when it has said so.
  struct Named {
    uint32_t level = 0;
    LocalTime since;
  };
  // About the next level.
  struct NextLevelStatus {
    uint32_t level = 0;        // 0: this program knows none above the present one
    std::string held_back_by;  // empty: by nobody
    int64_t remaining_ns = 0;  // of the time that all must have been able to
  };

  // By its last hello, or this node's own; 0: none was heard.
  [[nodiscard]] uint32_t LevelOf(NodeId member) const;
  [[nodiscard]] NextLevelStatus CheckNextLevel() const;
  // Why this member holds back the next level; empty: it does not.
  [[nodiscard]] std::string Obstacle(NodeId member, uint32_t level) const;
  void Remember(LocalTime now);
  void WithholdFromOlder();
  void WarnOfOlder();
  [[nodiscard]] std::string TooOld(NodeId member) const;
  void AnswerWaiting(const std::string& held_back_by);

  NodeContext& context_;
  ClientLinks& links_;
  LocalTime now_;
  LocalTime next_look_;
  std::map<NodeId, Named> named_;
  bool is_due_ = false;         // as of the last look
  uint32_t proposed_ = 0;       // in this office, and not applied yet
  uint32_t needed_ = 1;         // what a member must know to be sent the log
  std::vector<NodeId> older_;   // members that are sent no log, ascending
  std::vector<NodeId> warned_;  // of these, in this office
  std::vector<RequestRef> waiting_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_MEMBERS_FEATURE_LEVELS_H_
