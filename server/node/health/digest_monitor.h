// DigestMonitor: runs the comparison of state digests on one node. DigestWatch makes the decisions.
// This class feeds it, exchanges its reports and verdicts with the peers, logs its alarms, and
// makes the node exit if its state differs from that of the majority.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HEALTH_DIGEST_MONITOR_H_
#define LOCKD_SERVER_NODE_HEALTH_DIGEST_MONITOR_H_

#include "consensus/raft/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/node/context.h"
#include "server/node/health/digest_watch.h"
#include "server/node/peers/digest_wire.h"
#include "server/node/peers/peer_links.h"
#include "server/state/types.h"

namespace lockd::node {

class DigestMonitor {
 public:
  // Both arguments must outlive this object.
  DigestMonitor(NodeContext& context, PeerLinks& peer_links)
      : context_(context), peer_links_(peer_links), watch_(context.options.node_id) {}

  // Call after applying each entry, with `context.applied` up to date. `previous` identifies the
  // entry that was applied before this one.
  void OnApplied(const raft::LogBase& previous);
  void OnStateReplaced() { watch_.OnStateReplaced(); }
  void OnElected() { watch_.BeginOffice(); }
  void OnMessage(const DigestMessage& message);
  // Call after the entries of a loop iteration are applied. A follower reports its newest digest,
  // and a leader compares the reports.
  void OnTime(LocalTime now);

  [[nodiscard]] bool states_differ() const { return watch_.is_alarm_open(); }

 private:
  void ReportToLeader();
  void CompareReports(LocalTime now);
  void Send(NodeId to, DigestMessage::Kind kind, const DigestPoint& point);
  void ExitWithWrongState(const DigestPoint& majority, const state::Digest& own);

  NodeContext& context_;
  PeerLinks& peer_links_;
  DigestWatch watch_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HEALTH_DIGEST_MONITOR_H_
