// The calls that take a snapshot on a node and download it.
#include <boost/asio/async_result.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <exception>
#include <string>
#include <utility>

#include <lockd/client.h>
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/calls/call.h"
#include "protocol/base/crc32c.h"
#include "protocol/client_messages.h"
#include "protocol/view/record_wire.h"

namespace lockd::internal {

namespace asio = boost::asio;
using client::NodeReader;
using client::NodeReaderOptions;

namespace {

constexpr int kSnapshotRedialsMax = 64;

// Validates a chunk of a snapshot of which `rest` bytes remain to be read.
absl::Status CheckChunk(const pb::ReadSnapshotReply& reply, uint64_t rest) {
  if (absl::Status status = ToStatus(reply); !status.ok()) return status;
  if (reply.content().empty() || reply.content().size() > rest) {
    return absl::DataLossError(absl::StrCat("the node sent a snapshot chunk of ",
                                            reply.content().size(), " bytes, but ", rest,
                                            " bytes remain"));
  }
  return absl::OkStatus();
}

}  // namespace

struct TakeSnapshotCall : NodeCall {
  static Async<SnapshotRecord> Run(CallContext& call, std::string endpoint,
                                   SnapshotOptions options) {
    pb::TakeSnapshotRequest request;
    if (!options.stale) {
      // Read the commit index from this node's leader. The snapshot must include that entry.
      NodeReaderOptions to_leader =
          ReaderOptionsOf(call.shared(), {.timeout = options.timeout}, endpoint);
      to_leader.any_node = false;
      to_leader.once = false;
      NodeReader& leader = call.NewReader(std::move(to_leader));
      const absl::StatusOr<uint64_t> committed = co_await ReadCommittedIndex(call.shared(), leader);
      if (!committed.ok()) co_return committed.status();
      request.set_index(*committed);
    }
    NodeReaderOptions to_node =
        ReaderOptionsOf(call.shared(), {.timeout = options.take_timeout}, endpoint);
    to_node.connect_timeout_ms = to_node.timeout.count();  // the reply may take the whole timeout
    NodeReader& reader = call.NewReader(std::move(to_node));
    pb::TakeSnapshotReply reply;
    const absl::Status status = co_await reader.Read(Opcode::kTakeSnapshot, request, &reply);
    if (!status.ok()) co_return status;
    co_return ToRecord(reply);
  }
};
template struct CallStarter<TakeSnapshotCall, absl::StatusOr<SnapshotRecord>, std::string,
                            SnapshotOptions>;

namespace {

absl::Status CallSink(Client::SnapshotSink& sink, absl::string_view content) {
  try {
    return sink(content);
  } catch (const std::exception& error) {
    return absl::UnknownError(absl::StrCat("the sink threw an exception: ", error.what()));
  } catch (...) {
    return absl::UnknownError("the sink threw an exception");
  }
}

// The sink runs outside the strand, so that a slow disk delays no keep-alive.
// NOLINTBEGIN(clang-analyzer-core.NullDereference): clang 14 treats Asio's promise as uninitialized
asio::awaitable<absl::Status> FeedSink(const client::Loop& loop, Client::SnapshotSink& sink,
                                       absl::string_view content) {
  const auto start = [&](auto resume) {
    loop.PostCallback(
        [loop, anchor = loop.anchor.lock(), &sink, content, resume = std::move(resume)]() mutable {
          loop.Post([status = CallSink(sink, content), resume = std::move(resume)]() mutable {
            resume(std::move(status));
          });
        });
  };
  absl::Status status =
      co_await asio::async_initiate<const asio::use_awaitable_t<>&, void(absl::Status)>(
          start, asio::use_awaitable);
  co_return status;
}
// NOLINTEND(clang-analyzer-core.NullDereference)

}  // namespace

struct ReadSnapshotCall : NodeCall {
  static asio::awaitable<absl::Status> Run(CallContext& call, std::string endpoint,
                                           SnapshotRecord snapshot, Client::SnapshotSink sink,
                                           ReadOptions options) {
    NodeReaderOptions to_node = ReaderOptionsOf(call.shared(), options, endpoint);
    *to_node.cluster_id = snapshot.cluster_id;
    to_node.once = false;  // reading a chunk is idempotent, so it can be retried
    NodeReader& reader = call.NewReader(std::move(to_node));
    uint64_t offset = 0;
    uint32_t checksum = 0;
    int redials = 0;
    while (offset < snapshot.bytes) {
      const pb::ReadSnapshotRequest request = ToWire(snapshot, offset);
      pb::ReadSnapshotReply reply;
      reader.RenewDeadline();
      absl::Status status = co_await reader.Read(Opcode::kReadSnapshot, request, &reply);
      // A load balancer may have chosen another node than the one that took the snapshot.
      if (status.ok() && reply.result() == pb::READ_SNAPSHOT_RESULT_NO_SUCH &&
          reader.node_id() != snapshot.node_id && ++redials <= kSnapshotRedialsMax) {
        reader.Reject();
        continue;
      }
      if (status.ok()) status = CheckChunk(reply, snapshot.bytes - offset);
      if (status.ok()) status = co_await FeedSink(call.shared().loop, sink, reply.content());
      if (!status.ok()) co_return status;
      offset += reply.content().size();
      checksum = ExtendCrc32c(checksum, reply.content());
    }
    if (checksum == snapshot.checksum) co_return absl::OkStatus();
    co_return absl::DataLossError("the downloaded snapshot has a wrong checksum; try again");
  }
};
template struct CallStarter<ReadSnapshotCall, absl::Status, std::string, SnapshotRecord,
                            Client::SnapshotSink, ReadOptions>;

}  // namespace lockd::internal
