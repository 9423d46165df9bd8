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
        ReaderOptionsOf(call.shared(), {.timeout = options.timeout}, endpoint);
    to_node.timeout = client::Saturated(options.take_timeout);
    to_node.expects_slow_reply = true;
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

}  // namespace

class SnapshotDownload {
 public:
  SnapshotDownload(CallContext& call, const std::string& endpoint, SnapshotRecord snapshot,
                   const ReadOptions& options, bool confirms)
      : loop_(call.shared().loop), snapshot_(std::move(snapshot)), confirms_(confirms) {
    NodeReaderOptions to_node = ReaderOptionsOf(call.shared(), options, endpoint);
    *to_node.cluster_id = snapshot_.cluster_id;
    to_node.once = false;  // the requests are idempotent, so they can be retried
    reader_ = &call.NewReader(std::move(to_node));
  }

  asio::awaitable<absl::Status> ReadInto(Client::SnapshotSink& sink) {
    uint64_t offset = 0;
    uint32_t checksum = 0;
    while (offset < snapshot_.bytes) {
      pb::ReadSnapshotReply reply;
      absl::Status status = co_await Ask(offset, &reply);
      if (status.ok()) status = CheckChunk(reply, snapshot_.bytes - offset);
      if (status.ok()) status = co_await FeedSink(loop_, sink, reply.content());
      if (!status.ok()) co_return status;
      offset += reply.content().size();
      checksum = ExtendCrc32c(checksum, reply.content());
    }
    if (checksum == snapshot_.checksum) co_return absl::OkStatus();
    co_return absl::DataLossError("the downloaded snapshot has a wrong checksum; try again");
  }

  asio::awaitable<absl::Status> Confirm() {
    pb::ReadSnapshotReply reply;
    const absl::Status status = co_await Ask(snapshot_.bytes, &reply);
    co_return status;
  }

 private:
  // Reads the chunk at `offset`, or confirms the backup if that is the end.
  asio::awaitable<absl::Status> Ask(uint64_t offset, pb::ReadSnapshotReply* reply) {
    pb::ReadSnapshotRequest request = ToWire(snapshot_, offset);
    request.set_will_confirm(confirms_);
    request.set_is_saved(offset == snapshot_.bytes);
    for (;;) {
      reader_->RenewDeadline();
      const absl::Status status = co_await reader_->Read(Opcode::kReadSnapshot, request, reply);
      const bool is_missing = status.ok() && reply->result() == pb::READ_SNAPSHOT_RESULT_NO_SUCH;
      // A load balancer may have chosen another node than the one that took the snapshot.
      if (!is_missing || reader_->node_id() == snapshot_.node_id ||
          ++redials_ > kSnapshotRedialsMax) {
        co_return status;
      }
      reader_->Reject();
    }
  }

  const client::Loop& loop_;
  const SnapshotRecord snapshot_;
  NodeReader* reader_;
  const bool confirms_;
  int redials_ = 0;
};

struct ReadSnapshotCall : NodeCall {
  static asio::awaitable<absl::Status> Run(CallContext& call, std::string endpoint,
                                           SnapshotRecord snapshot, Client::SnapshotSink sink,
                                           ReadOptions options) {
    SnapshotDownload download(call, endpoint, std::move(snapshot), options, /*confirms=*/false);
    const absl::Status status = co_await download.ReadInto(sink);
    co_return status;
  }
};
template struct CallStarter<ReadSnapshotCall, absl::Status, std::string, SnapshotRecord,
                            Client::SnapshotSink, ReadOptions>;

struct SaveSnapshotCall : NodeCall {
  static asio::awaitable<absl::Status> Run(CallContext& call, std::string endpoint,
                                           SnapshotRecord snapshot, Client::SnapshotSink sink,
                                           Client::SnapshotCommit commit, ReadOptions options) {
    SnapshotDownload download(call, endpoint, std::move(snapshot), options, /*confirms=*/true);
    Client::SnapshotSink finish = [&commit](absl::string_view) { return commit(); };
    absl::Status status = co_await download.ReadInto(sink);
    if (status.ok()) status = co_await FeedSink(call.shared().loop, finish, "");
    if (status.ok()) status = co_await download.Confirm();
    co_return status;
  }
};
template struct CallStarter<SaveSnapshotCall, absl::Status, std::string, SnapshotRecord,
                            Client::SnapshotSink, Client::SnapshotCommit, ReadOptions>;

}  // namespace lockd::internal
