#include "server/net/inner_client.h"

#include <utility>

#include "protocol/base/check.h"
#include "protocol/frame_decoder.h"
#include "protocol/lock.pb.h"
#include "server/net/connection_errors.h"

namespace lockd::net {
namespace {

// Converts the payload of an Error or Reason frame to a status.
template <typename Refusal>
absl::Status StatusOf(absl::string_view payload) {
  Refusal refusal;
  LOCKD_CHECK(refusal.ParseFromArray(payload.data(), static_cast<int>(payload.size())),
              "the node's own error is malformed");
  switch (refusal.code()) {
    case pb::ERROR_CODE_INVALID_ARGUMENT:
      return absl::InvalidArgumentError(refusal.message());
    case pb::ERROR_CODE_PERMISSION_DENIED:
      return absl::PermissionDeniedError(refusal.message());
    case pb::ERROR_CODE_RESOURCE_EXHAUSTED:
      return absl::ResourceExhaustedError(refusal.message());
    default:
      return absl::UnavailableError(refusal.message());
  }
}

absl::StatusOr<std::string> ReplyIn(const FrameView& frame) {
  if (frame.header.opcode == Opcode::kReason) return StatusOf<pb::Reason>(frame.payload);
  if ((frame.header.flags & kFlagError) != 0) return StatusOf<pb::Error>(frame.payload);
  return std::string(frame.payload);
}

}  // namespace

node::ConnectionId InnerClient::Greet(node::Credentials credentials, uint64_t features) {
  const node::ConnectionId connection = ++next_;
  node_->OnClientConnected(connection, std::move(credentials));
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_features(features);
  Send(connection, {.header = {.opcode = Opcode::kHello}, .payload = hello.SerializeAsString()});
  return connection;
}

void InnerClient::Ask(node::Credentials asker, Opcode opcode, absl::string_view request,
                      OnReply on_reply) {
  asker.is_in_process = true;
  const node::ConnectionId connection = Greet(std::move(asker), kClientFeatureDenials);
  waiting_.emplace(connection, std::move(on_reply));
  Send(connection, {.header = {.opcode = opcode, .request_id = 1}, .payload = request});
}

node::ConnectionId InnerClient::Connect(node::Credentials credentials, uint64_t features,
                                        OnOutput on_output) {
  const node::ConnectionId connection = Greet(std::move(credentials), features);
  lasting_.emplace(connection, std::move(on_output));
  return connection;
}

void InnerClient::Send(node::ConnectionId connection, const FrameView& frame) {
  if (!TryForConnection([&] { node_->OnClientFrame(connection, frame); })) {
    node_->OnClientGarbage(connection, absl::InternalError("internal error; see the node's log"));
  }
  on_input_();
}

void InnerClient::Close(node::ConnectionId connection) {
  lasting_.erase(connection);
  node_->OnClientClosed(connection);
  on_input_();
}

void InnerClient::Carry(const node::ClientOutput& output) {
  if (const auto lasting = lasting_.find(output.connection); lasting != lasting_.end()) {
    has_batch_ = true;
    lasting->second(output);
    if (output.close) lasting_.erase(lasting);
    return;
  }
  FrameDecoder decoder(kClientFrameBytesMax);
  decoder.Feed(output.bytes);
  FrameView frame;
  while (decoder.Next(&frame) == FrameDecoder::Result::kFrame) {
    const auto waiting = waiting_.find(output.connection);
    if (waiting == waiting_.end() || frame.header.opcode == Opcode::kHello) continue;
    const OnReply on_reply = std::move(waiting->second);
    waiting_.erase(waiting);
    node_->OnClientClosed(output.connection);
    on_reply(ReplyIn(frame));
  }
  LOCKD_CHECK(decoder.status().ok(), decoder.status().message());
}

}  // namespace lockd::net
