// The calls that take a snapshot on a node, and read it.
#include <boost/asio/awaitable.hpp>
#include <memory>
#include <string>
#include <utility>

#include <lockd/client.h>
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/calls/call.h"
#include "protocol/base/crc32c.h"
#include "protocol/lock.pb.h"
#include "protocol/view/record_wire.h"

namespace lockd {

namespace asio = boost::asio;
using client::NodeReader;
using client::NodeReaderOptions;
using client::ToRecord;
using internal::Asks;
using internal::CallCancellation;
using internal::ClientShared;
using internal::Completion;
using internal::Spawn;

namespace {

// Asks the leader that this node knows.
std::shared_ptr<NodeReader> MakeLeaderReader(ClientShared& shared, const ReadOptions& options,
                                             const std::string& endpoint,
                                             std::shared_ptr<ClusterId> cluster_id) {
  NodeReaderOptions to_leader = internal::ReaderOptionsOf(shared, options, endpoint);
  to_leader.cluster_id = std::move(cluster_id);
  to_leader.any_node = false;
  to_leader.once = false;
  return std::make_shared<NodeReader>(shared.loop, std::move(to_leader));
}

asio::awaitable<void> TakeOneSnapshot(std::shared_ptr<ClientShared> shared, std::string endpoint,
                                      SnapshotOptions options,
                                      std::shared_ptr<CallCancellation> cancellation,
                                      Completion<absl::StatusOr<SnapshotRecord>> done) {
  const auto cluster_id = std::make_shared<ClusterId>();
  pb::TakeSnapshotRequest request;
  if (!options.stale) {
    const std::shared_ptr<NodeReader> to_leader =
        MakeLeaderReader(*shared, {.timeout = options.timeout}, endpoint, cluster_id);
    cancellation->Attach(to_leader);
    const absl::StatusOr<uint64_t> committed =
        co_await internal::ReadCommittedIndex(shared, to_leader);
    if (!committed.ok()) {
      done(committed.status());
      co_return;
    }
    request.set_index(*committed);
  }
  NodeReaderOptions to_node =
      internal::ReaderOptionsOf(*shared, {.timeout = options.take_timeout}, endpoint);
  to_node.cluster_id = cluster_id;
  to_node.attempt_timeout = options.take_timeout;  // one answer may take all of it
  const auto reader = std::make_shared<NodeReader>(shared->loop, std::move(to_node));
  cancellation->Attach(reader);
  pb::TakeSnapshotReply reply;
  const absl::Status status = co_await reader->Read(Opcode::kTakeSnapshot, request, &reply);
  if (status.ok()) {
    done(ToRecord(reply));
  } else {
    done(status);
  }
}

// What is wrong with a piece, from which the rest of the content is so long.
absl::Status CheckPiece(const pb::ReadSnapshotReply& reply, uint64_t rest) {
  if (absl::Status status = client::ToStatus(reply); !status.ok()) return status;
  if (reply.content().empty() || reply.content().size() > rest) {
    return absl::DataLossError(absl::StrCat("the node gave ", reply.content().size(), " of the ",
                                            rest, " bytes that are left of its snapshot"));
  }
  return absl::OkStatus();
}

asio::awaitable<void> ReadTheSnapshot(std::shared_ptr<ClientShared> shared, std::string endpoint,
                                      SnapshotRecord snapshot, Client::SnapshotSink sink,
                                      ReadOptions options,
                                      std::shared_ptr<CallCancellation> cancellation,
                                      Completion<absl::Status> done) {
  NodeReaderOptions to_node = internal::ReaderOptionsOf(*shared, options, endpoint);
  *to_node.cluster_id = snapshot.cluster_id;
  to_node.once = false;  // it may be begun at any place, again and again
  const auto reader = std::make_shared<NodeReader>(shared->loop, std::move(to_node));
  cancellation->Attach(reader);
  uint64_t offset = 0;
  uint32_t checksum = 0;
  while (offset < snapshot.bytes) {
    const pb::ReadSnapshotRequest request = client::ToWire(snapshot, offset);
    pb::ReadSnapshotReply reply;
    reader->RenewDeadline();
    absl::Status status = co_await reader->Read(Opcode::kReadSnapshot, request, &reply);
    if (status.ok()) status = CheckPiece(reply, snapshot.bytes - offset);
    if (status.ok()) status = sink(reply.content());
    if (!status.ok()) {
      done(status);
      co_return;
    }
    offset += reply.content().size();
    checksum = ExtendCrc32c(checksum, reply.content());
  }
  done(checksum == snapshot.checksum
           ? absl::OkStatus()
           : absl::DataLossError("what the node gave is not the snapshot that it had taken"));
}

}  // namespace

void Client::StartTakeSnapshot(std::shared_ptr<Shared> shared, std::string endpoint,
                               SnapshotOptions options, asio::cancellation_slot slot,
                               Completion<absl::StatusOr<SnapshotRecord>> done) {
  Spawn<Asks::kNode>(std::move(shared), slot, std::move(done), TakeOneSnapshot, std::move(endpoint),
                     options);
}

void Client::StartReadSnapshot(std::shared_ptr<Shared> shared, std::string endpoint,
                               SnapshotRecord snapshot, SnapshotSink sink, ReadOptions options,
                               asio::cancellation_slot slot, Completion<absl::Status> done) {
  Spawn<Asks::kNode>(std::move(shared), slot, std::move(done), ReadTheSnapshot, std::move(endpoint),
                     std::move(snapshot), std::move(sink), options);
}

}  // namespace lockd
