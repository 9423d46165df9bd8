// The calls that administer the cluster: its leader, feature level, settings, policy and members.
#include <algorithm>
#include <boost/asio/awaitable.hpp>
#include <cstdint>
#include <random>
#include <vector>

#include <lockd/client.h>
#include "absl/status/statusor.h"
#include "client/calls/call.h"
#include "client/calls/token_floor_call.h"
#include "protocol/base/policy_chunks.h"
#include "protocol/client_messages.h"
#include "protocol/policy_wire.h"
#include "protocol/view/record_wire.h"

namespace lockd::internal {

namespace asio = boost::asio;
using client::NodeReader;

namespace {

asio::awaitable<absl::StatusOr<Policy>> ReadPolicyChunks(NodeReader& reader) {
  Policy policy;
  uint64_t version = 0;
  pb::GetPolicyChunkRequest request;
  pb::GetPolicyChunkReply reply;
  bool has_restarted = false;
  for (;;) {
    // Only the first pass extends the timeout, so that constant changes cannot prolong the call.
    if (!has_restarted) reader.RenewDeadline();
    const absl::Status status = co_await reader.Read(Opcode::kGetPolicyChunk, request, &reply);
    if (!status.ok()) co_return status;
    if (request.number() != 0 && reply.version() != version) {
      has_restarted = true;
      policy = Policy();
      request.set_number(0);
      continue;
    }
    version = reply.version();
    AppendChunk(PolicyOf(reply.chunk()), &policy);
    request.set_number(request.number() + 1);
    if (request.number() >= std::min<uint64_t>(reply.chunk_count(), kPolicyChunksMax)) {
      co_return policy;
    }
  }
}

NodeReader& NewDirectReader(CallContext& call, const ReadOptions& options) {
  client::NodeReaderOptions reader = ReaderOptionsOf(call.shared(), options);
  // A request that replaces the leader or removes the relay can lose its reply there.
  reader.relay_after_ms = std::min<int64_t>(reader.connect_timeout_ms, reader.timeout.count() / 2);
  return call.NewReader(std::move(reader));
}

uint64_t DrawUploadId() {
  std::random_device device;
  return uint64_t{device()} << 32 | device() | 1;  // never zero
}

// Stages `policy`, and makes `commit` the request that puts it into force.
asio::awaitable<absl::Status> StagePolicyChunks(NodeReader& reader, const Policy& policy,
                                                pb::SetPolicyRequest* commit) {
  const std::vector<Policy> chunks = SplitPolicy(policy);
  commit->set_upload_id(DrawUploadId());
  commit->set_chunk_count(chunks.size());
  for (size_t number = 0; number < chunks.size(); ++number) {
    pb::StagePolicyRequest request;
    request.set_upload_id(commit->upload_id());
    request.set_number(number);
    FillPolicy(chunks[number], request.mutable_chunk());
    pb::StagePolicyReply reply;
    const absl::Status status = co_await reader.Read(Opcode::kStagePolicy, request, &reply);
    if (!status.ok()) co_return status;
    reader.RenewDeadline();
  }
  co_return absl::OkStatus();
}

}  // namespace

struct TransferCall : ClusterCall {
  static Async<TransferRecord> Run(CallContext& call, NodeId to, ReadOptions options) {
    pb::TransferLeadershipRequest request;
    request.set_to_node_id(to.value());
    pb::TransferLeadershipReply reply;
    NodeReader& reader = NewDirectReader(call, options);
    const absl::Status status = co_await reader.Read(Opcode::kTransferLeadership, request, &reply);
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

struct RaiseTokenFloorCall : ClusterCall {
  static Async<FencingToken> Run(CallContext& call, FencingToken token, ReadOptions options) {
    pb::RaiseTokenFloorRequest request;
    request.set_token(token.value());
    pb::RaiseTokenFloorReply reply;
    const absl::Status status =
        co_await call.Ask(options, Opcode::kRaiseTokenFloor, request, &reply);
    if (!status.ok()) co_return status;
    co_return FencingToken(reply.token_floor());
  }
};
template struct CallStarter<RaiseTokenFloorCall, absl::StatusOr<FencingToken>, FencingToken,
                            ReadOptions>;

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
    return ReadPolicyChunks(call.NewReader(ReaderOptionsOf(call.shared(), options)));
  }
};
template struct CallStarter<GetPolicyCall, absl::StatusOr<Policy>, ReadOptions>;

struct SetPolicyCall : ClusterCall {
  static asio::awaitable<absl::Status> Run(CallContext& call, Policy policy, ReadOptions options) {
    absl::Status status = Validate(policy);
    if (!status.ok()) co_return status;
    pb::SetPolicyRequest request;
    NodeReader& reader = call.NewReader(ReaderOptionsOf(call.shared(), options));
    if (FitsLevel2(policy)) {
      FillPolicy(policy, request.mutable_policy());
    } else {
      status = co_await StagePolicyChunks(reader, policy, &request);
      if (!status.ok()) co_return status;
    }
    pb::SetPolicyReply reply;
    status = co_await reader.Read(Opcode::kSetPolicy, request, &reply);
    co_return status;
  }
};
template struct CallStarter<SetPolicyCall, absl::Status, Policy, ReadOptions>;

struct ChangeMembersCall : ClusterCall {
  static Async<ChangeMembersRecord> Run(CallContext& call, MemberChange change,
                                        ReadOptions options) {
    const pb::ChangeMembersRequest request = ToWire(change);
    pb::ChangeMembersReply reply;
    NodeReader& reader = NewDirectReader(call, options);
    const absl::Status status = co_await reader.Read(Opcode::kChangeMembers, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecord(reply);
  }
};
template struct CallStarter<ChangeMembersCall, absl::StatusOr<ChangeMembersRecord>, MemberChange,
                            ReadOptions>;

}  // namespace lockd::internal
