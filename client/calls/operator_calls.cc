// The calls that administer the cluster: its leader, feature level, settings, policy and members.
#include <boost/asio/awaitable.hpp>
#include <vector>

#include <lockd/client.h>
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "client/calls/call.h"
#include "protocol/lock.pb.h"
#include "protocol/policy_wire.h"
#include "protocol/view/record_wire.h"

namespace lockd::internal {

namespace asio = boost::asio;
using client::NodeReader;

namespace {

// A node that predates kUpdate rejects it as an invalid action. The other actions are as old as the
// request itself.
bool IsUnknownAction(const MemberChange& change, const absl::Status& status) {
  return change.action == MemberAction::kUpdate && absl::IsInvalidArgument(status) &&
         absl::StartsWith(status.message(), "action ");
}

}  // namespace

struct TransferCall : ClusterCall {
  static Async<TransferRecord> Run(CallContext& call, NodeId to, ReadOptions options) {
    pb::TransferLeadershipRequest request;
    request.set_to_node_id(to.value());
    pb::TransferLeadershipReply reply;
    const absl::Status status =
        co_await call.Ask(options, Opcode::kTransferLeadership, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecord(reply);
  }
};
template struct CallStarter<TransferCall, absl::StatusOr<TransferRecord>, NodeId, ReadOptions>;

struct RaiseFeatureLevelCall : ClusterCall {
  static Async<FeatureLevelRecord> Run(CallContext& call, ReadOptions options) {
    const pb::RaiseFeatureLevelRequest request;
    pb::RaiseFeatureLevelReply reply;
    const absl::Status status =
        co_await call.Ask(options, Opcode::kRaiseFeatureLevel, request, &reply);
    if (!status.ok()) co_return status;
    FeatureLevelRecord record{reply.feature_level(), reply.held_back_by()};
    co_return record;
  }
};
template struct CallStarter<RaiseFeatureLevelCall, absl::StatusOr<FeatureLevelRecord>, ReadOptions>;

struct GetSettingsCall : ClusterCall {
  static Async<std::vector<Setting>> Run(CallContext& call, ReadOptions options) {
    const pb::GetSettingsRequest request;
    pb::GetSettingsReply reply;
    NodeReader& reader = call.NewReader(ReaderOptionsOf(call.shared(), options));
    const absl::Status status = co_await ReadMonotonic(call.shared(), reader, options,
                                                       Opcode::kGetSettings, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecords(reply.settings());
  }
};
template struct CallStarter<GetSettingsCall, absl::StatusOr<std::vector<Setting>>, ReadOptions>;

struct ChangeSettingsCall : ClusterCall {
  static Async<std::vector<Setting>> Run(CallContext& call, std::vector<Setting> changes,
                                         ReadOptions options) {
    const pb::ChangeSettingsRequest request = ToWire(changes);
    pb::ChangeSettingsReply reply;
    const absl::Status status =
        co_await call.Ask(options, Opcode::kChangeSettings, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecords(reply.settings());
  }
};
template struct CallStarter<ChangeSettingsCall, absl::StatusOr<std::vector<Setting>>,
                            std::vector<Setting>, ReadOptions>;

struct GetPolicyCall : ClusterCall {
  static Async<Policy> Run(CallContext& call, ReadOptions options) {
    const pb::GetPolicyRequest request;
    pb::GetPolicyReply reply;
    const absl::Status status = co_await call.Ask(options, Opcode::kGetPolicy, request, &reply);
    if (!status.ok()) co_return status;
    co_return PolicyOf(reply.policy());
  }
};
template struct CallStarter<GetPolicyCall, absl::StatusOr<Policy>, ReadOptions>;

struct SetPolicyCall : ClusterCall {
  static asio::awaitable<absl::Status> Run(CallContext& call, Policy policy, ReadOptions options) {
    absl::Status status = Validate(policy);  // an oversized policy would not fit into a frame
    if (!status.ok()) co_return status;
    pb::SetPolicyRequest request;
    FillPolicy(policy, request.mutable_policy());
    pb::SetPolicyReply reply;
    status = co_await call.Ask(options, Opcode::kSetPolicy, request, &reply);
    co_return status;
  }
};
template struct CallStarter<SetPolicyCall, absl::Status, Policy, ReadOptions>;

struct ChangeMembersCall : ClusterCall {
  static Async<ChangeMembersRecord> Run(CallContext& call, MemberChange change,
                                        ReadOptions options) {
    const pb::ChangeMembersRequest request = ToWire(change);
    pb::ChangeMembersReply reply;
    NodeReader& reader = call.NewReader(ReaderOptionsOf(call.shared(), options));
    const absl::Status status = co_await reader.Read(Opcode::kChangeMembers, request, &reply);
    if (IsUnknownAction(change, status)) co_return client::OlderVersion(reader.address());
    if (!status.ok()) co_return status;
    co_return ToRecord(reply);
  }
};
template struct CallStarter<ChangeMembersCall, absl::StatusOr<ChangeMembersRecord>, MemberChange,
                            ReadOptions>;

}  // namespace lockd::internal
