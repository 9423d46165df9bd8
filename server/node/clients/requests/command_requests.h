// CommandRequests: from a client's request about sessions and locks to a command for the log.
//
// A request is checked and admitted here, or refused with a typed error; what is admitted waits in
// GroupCommit or, for keep-alives, in the KeepAliveCollector. The node proposes those, and Answers
// tells what applying them yielded.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_COMMAND_REQUESTS_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_COMMAND_REQUESTS_H_

#include <cstddef>
#include <optional>

#include "protocol/base/ids.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/answers.h"
#include "server/node/clients/requests/group_commit.h"
#include "server/node/clients/requests/keep_alive_collector.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/health/disk_space.h"
#include "server/node/peers/peers.h"
#include "server/state/command.h"
#include "server/state/types.h"

namespace lockd::node {

class CommandRequests {
 public:
  // All must outlive this.
  CommandRequests(const NodeContext& context, const Peers& peers, const DiskSpace& disk_space,
                  ClientLinks& links, Answers& answers, GroupCommit& group_commit,
                  KeepAliveCollector& keep_alives)
      : context_(context),
        peers_(peers),
        disk_space_(disk_space),
        links_(links),
        answers_(answers),
        group_commit_(group_commit),
        keep_alives_(keep_alives) {}

  // One for each kind of request, of so many bytes.
  void On(const RequestRef& request, const pb::OpenSessionRequest& wire, size_t bytes);
  void On(const RequestRef& request, const pb::AttachSessionRequest& wire, size_t bytes);
  void On(RequestRef request, const pb::KeepAliveRequest& wire, size_t bytes);
  void On(const RequestRef& request, const pb::CloseSessionRequest& wire, size_t bytes);
  void On(const RequestRef& request, const pb::AbandonSessionRequest& wire, size_t bytes);
  void On(const RequestRef& request, const pb::PingRequest& wire, size_t bytes);
  void On(const RequestRef& request, const pb::ReconcileRequest& wire, size_t bytes);
  void On(RequestRef request, const pb::AcquireRequest& wire, size_t bytes);
  void On(const RequestRef& request, const pb::ReleaseRequest& wire, size_t bytes);
  void On(RequestRef request, const pb::SetValueRequest& wire, size_t bytes);
  void On(RequestRef request, const pb::CancelRequest& wire, size_t bytes);
  void On(const RequestRef& request, const pb::UnlockRequest& wire, size_t bytes);
  void On(const RequestRef& request, const pb::EndSessionRequest& wire, size_t bytes);
  void On(const RequestRef& request, const pb::RaiseTokenFloorRequest& wire, size_t bytes);

  // Into the next entry, or refused. `clean_up_bytes`: see GroupCommit.
  void Submit(const RequestRef& request, const state::Command& command, size_t bytes,
              Admission admission, size_t clean_up_bytes = 0,
              const pb::Mutation* mutation = nullptr);

  // Logs only the acknowledgements of a mutation that is refused before it reaches the log. The
  // client does not send them again, and unacknowledged outcomes count against its limits.
  void SubmitAcknowledgements(ConnectionId connection, const pb::Mutation& mutation);

 private:
  // Return what ending a session, or one of its acquires, counts as in an entry.
  [[nodiscard]] size_t CleanUpBytesOf(SessionId session) const;
  [[nodiscard]] size_t CleanUpBytesOf(ConnectionId connection, SessionId session,
                                      Sequence acquire) const;
  // Adds to `bytes` what the acquire needs in the log beyond its request. Returns what its further
  // names count as in an entry.
  [[nodiscard]] size_t WeighAcquire(ConnectionId connection, const pb::AcquireRequest& wire,
                                    size_t* bytes);
  // Each of these answers the request when it returns false or nothing.
  [[nodiscard]] bool ServesSessions(const RequestRef& request);
  [[nodiscard]] bool MayBindOneMore(const RequestRef& request);
  [[nodiscard]] std::optional<ConnectionEpoch> BoundEpoch(const RequestRef& request,
                                                          SessionId session);
  template <typename Kind, typename Request>
  void SubmitMutation(const RequestRef& request, const Request& wire, size_t bytes,
                      Admission admission, size_t clean_up_bytes = 0);

  const NodeContext& context_;
  const Peers& peers_;
  const DiskSpace& disk_space_;
  ClientLinks& links_;
  Answers& answers_;
  GroupCommit& group_commit_;
  KeepAliveCollector& keep_alives_;
  state::CommandRoom commands_;
  bool has_seen_large_acquire_ = false;  // on any connection
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_COMMAND_REQUESTS_H_
