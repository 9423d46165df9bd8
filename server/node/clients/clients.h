// Clients: the part of a node that serves the client port. It owns the connections, checks and
// queues their requests, and turns the results of applied entries into replies and events.
//
//   frame ─► Intake ─► ClientLinks ─► Relays, if another node leads
//                          └─► RequestRouter ─► QuotaGate, Gate ─► a handler of any part
//
//   CommandRequests ─► GroupCommit, KeepAliveCollector ─► (Replication) ─► Answers, Watches
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_CLIENTS_H_
#define LOCKD_SERVER_NODE_CLIENTS_CLIENTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/frame.h"
#include "protocol/metrics.h"
#include "server/node/clients/access/connection_quota.h"
#include "server/node/clients/access/gate.h"
#include "server/node/clients/access/policy_changes.h"
#include "server/node/clients/access/quota_gate.h"
#include "server/node/clients/access/tenants.h"
#include "server/node/clients/access/usage_requests.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/history/change_history.h"
#include "server/node/clients/history/hold_monitor.h"
#include "server/node/clients/history/last_ends.h"
#include "server/node/clients/history/watch_requests.h"
#include "server/node/clients/history/watches.h"
#include "server/node/clients/intake.h"
#include "server/node/clients/relays.h"
#include "server/node/clients/request_router.h"
#include "server/node/clients/requests/answers.h"
#include "server/node/clients/requests/command_requests.h"
#include "server/node/clients/requests/disconnects.h"
#include "server/node/clients/requests/freshness.h"
#include "server/node/clients/requests/group_commit.h"
#include "server/node/clients/requests/keep_alive_collector.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/clients/requests/reads.h"
#include "server/node/context.h"
#include "server/node/credentials.h"
#include "server/node/diagnostics.h"
#include "server/node/health/disk_space.h"
#include "server/node/peers/peers.h"
#include "server/state/types.h"

namespace lockd::node {

class Clients {
 public:
  // All arguments but `recovered` must outlive this object.
  Clients(NodeContext& context, Peers& peers, const DiskSpace& disk_space,
          const raft::RecoveredLog& recovered);

  [[nodiscard]] ClientLinks& links() { return links_; }
  [[nodiscard]] Intake& intake() { return intake_; }
  [[nodiscard]] Relays& relays() { return relays_; }
  [[nodiscard]] Gate& gate() { return gate_; }
  [[nodiscard]] Reads& reads() { return reads_; }
  [[nodiscard]] Freshness& freshness() { return freshness_; }
  [[nodiscard]] PolicyChanges& policy_changes() { return policy_changes_; }
  [[nodiscard]] GroupCommit& group_commit() { return group_commit_; }
  [[nodiscard]] KeepAliveCollector& keep_alives() { return keep_alives_; }

  // -- Inputs --
  // `others` are tuples of references to the request handlers of the other parts.
  template <typename... Handlers>
  void OnFrame(ConnectionId connection, const FrameView& frame, const Handlers&... others) {
    if (!AcceptFrame(connection, frame)) return;
    const auto own = std::tie(commands_, reads_, watch_requests_, policy_changes_, usage_);
    router_.OnRequest(connection, frame, std::tuple_cat(own, others...));
  }
  void OnPartial(ConnectionId connection);
  void OnClosed(ConnectionId connection);

  // -- For Replication --
  // Queues the disconnects and policy overrides that are due. Call before proposing an entry.
  void QueueOwnCommands(bool has_housekeeping);
  // Call these for each applied entry, in this order. `superseded` are the waiters of entries that
  // another leader overwrote. Only a leader audits, and not the entries that it replays.
  void Answer(const std::vector<Waiter>& waiters, std::vector<Waiter> superseded,
              const state::ApplyResult& result);
  void Audit(raft::Index index, absl::string_view payload, const state::ApplyResult& result);
  void RecordChanges(raft::Index index, state::ApplyResult* result);
  // A snapshot from the leader has replaced the state.
  void OnStateReplaced();
  // Fails the requests that wait for `proposed` entries, and all others that need the leader.
  void FailRequests(std::vector<Waiter> proposed);

  // -- The loop iteration --
  void BeginTurn();
  // Closes the connections whose time is up, and forgets the closed ones.
  void CheckConnections();
  void ScanHolds();
  void CheckSoleVoter();
  // Sends the replies that have waited for the end of the iteration. `receiving_index` is the last
  // entry of the snapshot that this node receives, or zero.
  void EndTurn(raft::Index receiving_index);
  [[nodiscard]] LocalTime NextWakeup(Timers timers) const;

  // -- Reports --
  void FillMetrics(MetricValues* metrics) const;
  // Adds the holds and jobs that `asker` may read.
  void FillDiagnostics(const Credentials& asker, Diagnostics* diagnostics) const;

 private:
  // What has happened to locks since this process started.
  struct Tally {
    uint64_t granted = 0;
    uint64_t released = 0;
    uint64_t lost = 0;
    uint64_t evicted = 0;  // records of lost holds
  };

  // Returns true if the frame is a request that this node has to handle itself.
  [[nodiscard]] bool AcceptFrame(ConnectionId connection, const FrameView& frame);

  NodeContext& context_;
  Peers& peers_;
  const raft::Index replayed_through_;  // was in the log at the start, and is not counted again

  ClientLinks links_{context_, peers_};
  Intake intake_{context_.budget};
  Relays relays_{context_, peers_.formation(), links_, peers_.links()};

  Gate gate_{context_, links_};
  Tenants tenants_{context_, links_.journal()};
  ConnectionQuota connection_quota_{context_.options.hello_timeout_ms, links_, tenants_};
  UsageRequests usage_{context_, links_, gate_, tenants_, connection_quota_};

  ChangeHistory history_;
  LastEnds last_ends_{history_};
  Watches watches_{history_};
  WatchRequests watch_requests_{context_, peers_.formation(), links_, gate_, watches_};
  std::optional<HoldMonitor> hold_monitor_;
  Tally tally_;

  Freshness freshness_;
  Reads reads_{context_, links_, gate_, last_ends_};
  KeepAliveCollector keep_alives_;
  GroupCommit group_commit_{context_.options};
  Answers answers_{context_, links_, tenants_};
  CommandRequests commands_;
  Disconnects disconnects_{context_, links_, group_commit_};
  QuotaGate quota_gate_{context_, links_, tenants_, connection_quota_, commands_};
  PolicyChanges policy_changes_{context_,       peers_.formation(), links_,
                                peers_.links(), commands_,          group_commit_};
  RequestRouter router_{context_, links_, quota_gate_, gate_, keep_alives_, commands_};

  std::string logged_sole_voter_refusal_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_CLIENTS_H_
