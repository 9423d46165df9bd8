#include "client/calls/call.h"

#include <utility>
#include <vector>

#include "client/net/boot_timer.h"
#include "protocol/base/endpoints.h"
#include "protocol/client_messages.h"

namespace lockd::internal {

namespace asio = boost::asio;
using client::NodeReader;
using client::NodeReaderOptions;

void WhenProbed(ClientShared& shared, client::ClusterIdProbe::Done then) {
  if (shared.options.endpoints.size() < 2 || !shared.loop.cluster->needs_probe()) {
    then(absl::OkStatus());
    return;
  }
  std::shared_ptr<client::ClusterIdProbe> probe = shared.probe.lock();
  if (probe == nullptr || probe->is_over()) {
    probe = std::make_shared<client::ClusterIdProbe>(shared.loop);
    shared.probe = probe;
    probe->Start(shared.options.endpoints,
                 {.client_name = shared.options.client_name, .trace_id = shared.options.trace_id});
  }
  probe->Await(std::move(then));
}

NodeReaderOptions ReaderOptionsOf(ClientShared& shared, const ReadOptions& options,
                                  const std::string& endpoint) {
  NodeReaderOptions reader;
  shared.Fill(&reader);
  if (!endpoint.empty()) {
    const absl::StatusOr<HostPort> address = ParseEndpoint(endpoint);
    reader.endpoints = {address.ok() ? address->ToString() : endpoint};  // else the dial fails
    // A health check asks every node, so one that is down must not hold it up. A caller that has
    // chosen a timeout knows how slow its nodes are.
    if (!options.timeout && !shared.options.connect_timeout) reader.silence_ms = 2'000;
  }
  reader.timeout = client::Saturated(options.timeout.value_or(kDefaultTimeout));
  reader.any_node = options.stale || !endpoint.empty();
  if (reader.any_node) reader.first_endpoint.clear();
  reader.once = !endpoint.empty();
  if (endpoint.empty()) *reader.cluster_id = shared.loop.cluster->id();
  reader.seed = shared.random.Next();
  return reader;
}

NodeReader& CallContext::NewReader(NodeReaderOptions options) {
  if (is_read_) options.kept = shared_->kept;
  if (cluster_id_->is_zero()) *cluster_id_ = *options.cluster_id;
  options.cluster_id = cluster_id_;
  reader_ = std::make_shared<NodeReader>(shared_->loop, options);
  cancellation_->Attach(reader_);
  return *reader_;
}

asio::awaitable<absl::Status> CallContext::Ask(const ReadOptions& options, Opcode opcode,
                                               const google::protobuf::MessageLite& request,
                                               google::protobuf::MessageLite* reply) {
  return NewReader(ReaderOptionsOf(*shared_, options)).Read(opcode, request, reply);
}

void CallCancellation::Request() {
  is_requested_ = true;
  const std::shared_ptr<NodeReader> reader = reader_.lock();
  if (reader != nullptr) reader->Cancel();
  const std::shared_ptr<SessionCore> opening = opening_.lock();
  if (opening != nullptr) opening->CancelOpen();
}

void CallCancellation::Attach(const std::shared_ptr<NodeReader>& reader) {
  reader_ = reader;
  if (is_requested_) reader->Cancel();
}

void CallCancellation::Attach(const std::shared_ptr<SessionCore>& opening) {
  opening_ = opening;
  if (is_requested_) opening->CancelOpen();
}

std::shared_ptr<CallCancellation> CancellationBy(asio::cancellation_slot slot,
                                                 const client::Loop& loop) {
  struct OnStrand {
    client::Strand strand;
    CallCancellation cancellation;
  };
  const auto call = std::make_shared<OnStrand>(OnStrand{loop.strand, {}});
  if (slot.is_connected()) {
    // The slot may outlive the io_context, which a strand must not.
    slot.assign([weak = std::weak_ptr(call)](asio::cancellation_type) {
      const std::shared_ptr<OnStrand> still = weak.lock();
      if (still != nullptr) asio::post(still->strand, [still] { still->cancellation.Request(); });
    });
  }
  return {call, &call->cancellation};
}

// Only the stamp of the reply is needed, so this reads the settings, which needs no right.
Async<uint64_t> ReadCommittedIndex(ClientShared& shared, NodeReader& reader) {
  const pb::GetSettingsRequest request;
  pb::GetSettingsReply reply;
  const absl::Status status =
      co_await ReadMonotonic(shared, reader, {}, Opcode::kGetSettings, request, &reply);
  if (!status.ok()) co_return status;
  co_return reply.stamp().applied_index();
}

asio::awaitable<absl::Status> CheckMayRead(NodeReader& reader, std::string name) {
  pb::WhoAmIRequest request;
  request.set_name(std::move(name));
  pb::WhoAmIReply reply;
  const absl::Status status = co_await reader.Read(Opcode::kWhoAmI, request, &reply);
  if (!status.ok()) co_return status;
  if (!reply.may_read()) co_return absl::PermissionDeniedError("this client may not read the lock");
  if (!reply.limit_message().empty()) co_return absl::ResourceExhaustedError(reply.limit_message());
  co_return absl::OkStatus();
}

bool Accept(ClientShared& shared, const NodeReader& reader, const ReadOptions& options,
            const pb::Stamp& stamp) {
  if (options.stale) return true;
  // Positions in the logs of two clusters cannot be compared.
  if (std::exchange(shared.seen_cluster_id, reader.cluster_id()) != reader.cluster_id()) {
    shared.seen_term = shared.seen_applied_index = 0;
  }
  if (stamp.term() < shared.seen_term || stamp.applied_index() < shared.seen_applied_index) {
    return false;
  }
  shared.seen_term = stamp.term();
  shared.seen_applied_index = stamp.applied_index();
  return true;
}

}  // namespace lockd::internal
