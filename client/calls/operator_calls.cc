// The calls about the cluster itself: its leader, feature level, settings, policy and members.
#include <boost/asio/awaitable.hpp>
#include <memory>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "client/calls/call.h"
#include "protocol/lock.pb.h"
#include "protocol/policy_wire.h"
#include "protocol/view/record_wire.h"

namespace lockd {

namespace asio = boost::asio;
using client::NodeReader;
using client::ToRecord;
using internal::Accept;
using internal::CallCancellation;
using internal::ClientShared;
using internal::Completion;
using internal::MakeReader;
using internal::Spawn;

namespace {

asio::awaitable<void> MoveLeadership(std::shared_ptr<ClientShared> shared, NodeId to,
                                     ReadOptions options,
                                     std::shared_ptr<CallCancellation> cancellation,
                                     Completion<absl::StatusOr<TransferRecord>> done) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
  cancellation->Attach(reader);
  pb::TransferLeadershipRequest request;
  request.set_to_node_id(to.value());
  pb::TransferLeadershipReply reply;
  const absl::Status status = co_await reader->Read(Opcode::kTransferLeadership, request, &reply);
  if (!status.ok()) {
    done(status);
    co_return;
  }
  done(ToRecord(reply));
}

asio::awaitable<void> RaiseTheFeatureLevel(std::shared_ptr<ClientShared> shared,
                                           ReadOptions options,
                                           std::shared_ptr<CallCancellation> cancellation,
                                           Completion<absl::StatusOr<FeatureLevelRecord>> done) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
  cancellation->Attach(reader);
  const pb::RaiseFeatureLevelRequest request;
  pb::RaiseFeatureLevelReply reply;
  const absl::Status status = co_await reader->Read(Opcode::kRaiseFeatureLevel, request, &reply);
  if (!status.ok()) {
    done(status);
    co_return;
  }
  done(FeatureLevelRecord{reply.feature_level(), reply.held_back_by()});
}

asio::awaitable<void> ReadTheSettings(std::shared_ptr<ClientShared> shared, ReadOptions options,
                                      std::shared_ptr<CallCancellation> cancellation,
                                      Completion<absl::StatusOr<std::vector<Setting>>> done) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
  cancellation->Attach(reader);
  const pb::GetSettingsRequest request;
  pb::GetSettingsReply reply;
  for (;;) {
    const absl::Status status = co_await reader->Read(Opcode::kGetSettings, request, &reply);
    if (!status.ok()) {
      done(status);
      co_return;
    }
    if (Accept(*shared, options, reply.stamp())) break;
    reader->Reject();
  }
  done(client::ToRecords(reply.settings()));
}

asio::awaitable<void> ChangeTheSettings(std::shared_ptr<ClientShared> shared,
                                        std::vector<Setting> changes, ReadOptions options,
                                        std::shared_ptr<CallCancellation> cancellation,
                                        Completion<absl::StatusOr<std::vector<Setting>>> done) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
  cancellation->Attach(reader);
  const pb::ChangeSettingsRequest request = client::ToWire(changes);
  pb::ChangeSettingsReply reply;
  const absl::Status status = co_await reader->Read(Opcode::kChangeSettings, request, &reply);
  if (!status.ok()) {
    done(status);
    co_return;
  }
  done(client::ToRecords(reply.settings()));
}

asio::awaitable<void> ReadThePolicy(std::shared_ptr<ClientShared> shared, ReadOptions options,
                                    std::shared_ptr<CallCancellation> cancellation,
                                    Completion<absl::StatusOr<Policy>> done) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
  cancellation->Attach(reader);
  const pb::GetPolicyRequest request;
  pb::GetPolicyReply reply;
  const absl::Status status = co_await reader->Read(Opcode::kGetPolicy, request, &reply);
  done(status.ok() ? absl::StatusOr<Policy>(PolicyOf(reply.policy())) : status);
}

asio::awaitable<void> ReplaceThePolicy(std::shared_ptr<ClientShared> shared, Policy policy,
                                       ReadOptions options,
                                       std::shared_ptr<CallCancellation> cancellation,
                                       Completion<absl::Status> done) {
  absl::Status status = Validate(policy);  // one that is too long would not fit into a frame
  if (status.ok()) {
    const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
    cancellation->Attach(reader);
    pb::SetPolicyRequest request;
    FillPolicy(policy, request.mutable_policy());
    pb::SetPolicyReply reply;
    status = co_await reader->Read(Opcode::kSetPolicy, request, &reply);
  }
  done(status);
}

// A node of before kUpdate refuses it as no action at all; the others came with the request.
bool IsUnknownAction(const MemberChange& change, const absl::Status& status) {
  return change.action == MemberAction::kUpdate && absl::IsInvalidArgument(status) &&
         absl::StartsWith(status.message(), "action ");
}

asio::awaitable<void> ChangeTheMembers(std::shared_ptr<ClientShared> shared, MemberChange change,
                                       ReadOptions options,
                                       std::shared_ptr<CallCancellation> cancellation,
                                       Completion<absl::StatusOr<ChangeMembersRecord>> done) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
  cancellation->Attach(reader);
  const pb::ChangeMembersRequest request = client::ToWire(change);
  pb::ChangeMembersReply reply;
  const absl::Status status = co_await reader->Read(Opcode::kChangeMembers, request, &reply);
  if (!status.ok()) {
    done(IsUnknownAction(change, status) ? client::OlderVersion(reader->address()) : status);
    co_return;
  }
  done(ToRecord(reply));
}

}  // namespace

void Client::StartTransfer(std::shared_ptr<Shared> shared, NodeId to, ReadOptions options,
                           asio::cancellation_slot slot,
                           Completion<absl::StatusOr<TransferRecord>> done) {
  Spawn(std::move(shared), slot, std::move(done), MoveLeadership, to, options);
}

void Client::StartRaiseFeatureLevel(std::shared_ptr<Shared> shared, ReadOptions options,
                                    asio::cancellation_slot slot,
                                    Completion<absl::StatusOr<FeatureLevelRecord>> done) {
  Spawn(std::move(shared), slot, std::move(done), RaiseTheFeatureLevel, options);
}

void Client::StartGetSettings(std::shared_ptr<Shared> shared, ReadOptions options,
                              asio::cancellation_slot slot,
                              Completion<absl::StatusOr<std::vector<Setting>>> done) {
  Spawn(std::move(shared), slot, std::move(done), ReadTheSettings, options);
}

void Client::StartChangeSettings(std::shared_ptr<Shared> shared, std::vector<Setting> changes,
                                 ReadOptions options, asio::cancellation_slot slot,
                                 Completion<absl::StatusOr<std::vector<Setting>>> done) {
  Spawn(std::move(shared), slot, std::move(done), ChangeTheSettings, std::move(changes), options);
}

void Client::StartGetPolicy(std::shared_ptr<Shared> shared, ReadOptions options,
                            asio::cancellation_slot slot, Completion<absl::StatusOr<Policy>> done) {
  Spawn(std::move(shared), slot, std::move(done), ReadThePolicy, options);
}

void Client::StartSetPolicy(std::shared_ptr<Shared> shared, Policy policy, ReadOptions options,
                            asio::cancellation_slot slot, Completion<absl::Status> done) {
  Spawn(std::move(shared), slot, std::move(done), ReplaceThePolicy, std::move(policy), options);
}

void Client::StartChangeMembers(std::shared_ptr<Shared> shared, MemberChange change,
                                ReadOptions options, asio::cancellation_slot slot,
                                Completion<absl::StatusOr<ChangeMembersRecord>> done) {
  Spawn(std::move(shared), slot, std::move(done), ChangeTheMembers, std::move(change), options);
}

}  // namespace lockd
