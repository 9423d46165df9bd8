#include "server/node/clients/connection_rank.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"

namespace lockd::node {
namespace {

template <typename Request>
std::string NonceInPayload(absl::string_view payload) {
  constexpr size_t kParsedBytesMax = 8 * 1'024;  // A larger payload can be expensive to parse.
  Request request;
  const bool is_parsed = payload.size() <= kParsedBytesMax &&
                         request.ParseFromArray(payload.data(), static_cast<int>(payload.size()));
  return is_parsed ? request.nonce() : "";
}

std::string NonceOfRequest(const FrameView& frame) {
  switch (frame.header.opcode) {
    case Opcode::kOpenSession:  // Its first attempt may have taken a lock.
      return NonceInPayload<pb::OpenSessionRequest>(frame.payload);
    case Opcode::kAttachSession:
      return NonceInPayload<pb::AttachSessionRequest>(frame.payload);
    case Opcode::kCloseSession:
      return NonceInPayload<pb::CloseSessionRequest>(frame.payload);
    case Opcode::kAbandonSession:
      return NonceInPayload<pb::AbandonSessionRequest>(frame.payload);
    default:
      return "";
  }
}

}  // namespace

ConnectionRank RankOfRequest(const FrameView& frame, const state::LockDatabase& database) {
  if (frame.header.opcode >= Opcode::kTransferLeadership) return ConnectionRank::kHolder;
  const std::string nonce = NonceOfRequest(frame);
  if (nonce.size() != kNonceBytes) return ConnectionRank::kNew;
  const state::SessionSlot slot = database.sessions().FindByNonce(nonce);
  if (slot == state::kNoRecord) return ConnectionRank::kNew;
  return database.sessions()[slot].holds > 0 ? ConnectionRank::kHolder : ConnectionRank::kSession;
}

std::string FullNodeReason(size_t connections_max) {
  pb::Reason reason;
  reason.set_code(pb::ERROR_CODE_RESOURCE_EXHAUSTED);
  reason.set_message(absl::StrCat("this node serves at most ", connections_max,
                                  " client connections; try another node, or retry later"));
  std::string frame;
  AppendFrame(frame, {.opcode = Opcode::kReason}, reason);
  return frame;
}

}  // namespace lockd::node
