#include "server/node/clients/relays.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "protocol/base/reach.h"
#include "protocol/opcode.h"
#include "server/node/clients/connection_rank.h"
#include "server/state/command.h"

namespace lockd::node {
namespace {

// A relay is closed if its client sends more than this before the leader's hello arrives. A client
// needs little, because it has to open or attach its session first.
constexpr size_t kEarlyBytesMax = 2 * kClientFrameBytesMax;

template <typename Request>
bool IsStale(absl::string_view payload) {
  Request request;
  return request.ParseFromArray(payload.data(), static_cast<int>(payload.size())) &&
         request.stale();
}

}  // namespace

bool IsForLeader(const FrameView& frame) {
  switch (frame.header.opcode) {
    case Opcode::kStatus:
    case Opcode::kWatch:
    case Opcode::kTakeSnapshot:
    case Opcode::kReadSnapshot:
      return false;
    case Opcode::kGetLock:
      return !IsStale<pb::GetLockRequest>(frame.payload);
    case Opcode::kListLocks:
      return !IsStale<pb::ListLocksRequest>(frame.payload);
    case Opcode::kListSessions:
      return !IsStale<pb::ListSessionsRequest>(frame.payload);
    case Opcode::kWhoAmI:
      return !IsStale<pb::WhoAmIRequest>(frame.payload);
    case Opcode::kListUsage:
      return !IsStale<pb::ListUsageRequest>(frame.payload);
    default:
      return true;
  }
}

bool Relays::Take(ConnectionId client, const FrameView& frame) {
  if (!links_.MayBeRelayed(client) || context_.is_serving || context_.is_stopping) return false;
  pb::LeaderHint leader;
  links_.FillLeaderHint(&leader);
  if (leader.client_address().empty() || !IsForLeader(frame)) return false;

  const FrameHeader& header = frame.header;
  RequestRef request{.connection = client,
                     .request_id = header.request_id,
                     .opcode = header.opcode,
                     .is_counted = true,
                     .session = {},
                     .target = {}};
  if (!Begin(&request)) return false;  // the router refuses it too
  const Place place = PlaceOf(client, leader, frame);
  Relay& relay = place->second;
  if (!relay.requests.emplace(header.request_id, request).second) {
    links_.Refuse(client, pb::ERROR_CODE_PROTOCOL, "two open requests have the same id");
    return true;
  }
  if (!relay.is_greeted) relay.early_bytes += kFrameHeaderBytes + frame.payload.size();
  if (relay.early_bytes > kEarlyBytesMax) {
    End(place);
  } else {
    context_.outbox.SendToRelay(place->first, header, frame.payload);
  }
  LOCKD_REACH(kRelayPassedOn);
  return true;
}

bool Relays::Begin(RequestRef* request) {
  if (links_.Begin(*request)) return true;
  // As at the leader, there is always room for one keep-alive per session.
  const auto known = relay_of_.find(request->connection);
  if (request->opcode != Opcode::kKeepAlive || known == relay_of_.end()) return false;
  request->is_counted = false;
  return relays_.at(known->second).requests.size() <
         size_t{context_.options.requests_in_flight_max} +
             context_.options.sessions_per_connection_max;
}

Relays::Place Relays::PlaceOf(ConnectionId client, const pb::LeaderHint& leader,
                              const FrameView& request) {
  if (NodeId{leader.node_id()} != leader_) {
    EndAll();
    leader_ = NodeId{leader.node_id()};
  }
  if (const auto known = relay_of_.find(client); known != relay_of_.end()) {
    return relays_.find(known->second);
  }
  const RelayId id{++last_relay_};
  relay_of_.emplace(client, id);
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_features((links_.IsSimple(client) ? kClientFeatureSimple : 0) |
                     (links_.KnowsMarks(client) ? kClientFeatureMarks : 0) |
                     (links_.KnowsDenials(client) ? kClientFeatureDenials : 0));
  hello.set_cluster_id(formation_.cluster_id().value());
  hello.set_client_name(links_.NameOf(client));
  hello.set_relayed_by(context_.options.node_id.value());
  const Credentials& credentials = links_.CredentialsOf(client);
  // Keep one extra byte, so that truncation cannot turn an overlong name into a valid principal.
  hello.set_relayed_certificate_name(
      credentials.certificate_name.substr(0, kPrincipalBytesMax + 1));
  hello.set_relayed_modern_name(credentials.modern_name.substr(0, kPrincipalBytesMax + 1));
  hello.set_relayed_token_sha256(credentials.token_sha256);
  hello.set_relayed_address(credentials.address);
  hello.set_relayed_is_encrypted(credentials.is_encrypted);
  hello.set_trace_id(links_.TraceIdOf(client));
  context_.outbox.DialRelay(id, leader.client_address(), leader_,
                            peer_links_.LinkForRelaysTo(leader_),
                            RankOfRequest(request, *context_.database));
  context_.outbox.SendToRelay(id, {.opcode = Opcode::kHello}, hello.SerializeAsString());
  return relays_.emplace(id, Relay{.client = client, .requests = {}}).first;
}

void Relays::OnFrame(RelayId id, const FrameView& frame) {
  const Place place = relays_.find(id);
  if (place == relays_.end()) return;
  Relay& relay = place->second;
  if (frame.header.opcode == Opcode::kReason) {
    OnReason(place, frame);
  } else if (!relay.is_greeted) {
    relay.is_greeted = frame.header.opcode == Opcode::kHello;
    if (!relay.is_greeted) End(place);
  } else if ((frame.header.flags & kFlagReply) == 0) {
    links_.ForwardPush(relay.client, frame);
  } else if (const auto request = relay.requests.find(frame.header.request_id);
             request != relay.requests.end()) {
    links_.Forward(request->second, frame);
    relay.requests.erase(request);
    if (relay.is_leader_replaced && !relay.AwaitsTransfer()) End(place);
  }
}

// Passes on the reasons that concern the client. A simple client first gets a reply to each request.
void Relays::OnReason(Place place, const FrameView& frame) {
  pb::Reason reason;
  if (!reason.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size()))) {
    reason.Clear();
  }
  const ConnectionId client = place->second.client;
  const bool is_simple = links_.IsSimple(client);
  if (is_simple) End(place);
  if (reason.code() == pb::ERROR_CODE_PROTOCOL ||
      (!is_simple && reason.code() == pb::ERROR_CODE_RESOURCE_EXHAUSTED)) {
    if (links_.IsOpen(client))
      links_.Refuse(client, reason.code(), reason.message(), reason.cause());
  }
  if (!is_simple) End(place);
}

void Relays::OnClosed(RelayId id) {
  if (const Place place = relays_.find(id); place != relays_.end()) End(place);
}

void Relays::End(Place place) {
  context_.outbox.CloseRelay(place->first);
  const Relay relay = std::move(place->second);
  relay_of_.erase(relay.client);
  relays_.erase(place);
  for (const auto& [id, request] : relay.requests) {
    links_.ReplyError(
        request, pb::ERROR_CODE_NOT_LEADER,
        "this node has lost contact with the leader; the request may or may not have taken effect",
        context_.options.retry_after_ms);
  }
  if (!links_.HasSession(relay.client)) return;
  pb::NotLeader push;
  FillStamp(context_, push.mutable_stamp());
  links_.FillLeaderHint(push.mutable_leader());
  links_.Push(relay.client, Opcode::kNotLeader, push);
}

bool Relays::Relay::AwaitsTransfer() const {
  return std::any_of(requests.begin(), requests.end(), [](const auto& each) {
    return each.second.opcode == Opcode::kTransferLeadership;
  });
}

void Relays::EndAll() {
  for (Place place = relays_.begin(); place != relays_.end();) {
    const RelayId id = place->first;
    if (!place->second.requests.empty()) LOCKD_REACH(kRelayMeetsLeaderChange);
    place->second.is_leader_replaced = true;
    if (!place->second.AwaitsTransfer()) End(place);
    place = relays_.upper_bound(id);
  }
}

void Relays::OnClientClosed(ConnectionId client) {
  const auto known = relay_of_.find(client);
  if (known != relay_of_.end()) End(relays_.find(known->second));
}

void Relays::OnClientUntrusted(ConnectionId client) {
  const auto known = relay_of_.find(client);
  if (known == relay_of_.end()) return;
  pb::Reason reason;
  reason.set_code(pb::ERROR_CODE_PERMISSION_DENIED);
  context_.outbox.SendToRelay(known->second, {.opcode = Opcode::kReason},
                              reason.SerializeAsString());
}

void Relays::EndIfLeaderChanged() {
  if (context_.raft->leader_id() != leader_) EndAll();
}

}  // namespace lockd::node
