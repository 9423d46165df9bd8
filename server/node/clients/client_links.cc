#include "server/node/clients/client_links.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/reach.h"
#include "protocol/opcode.h"
#include "protocol/tls/token.h"

namespace lockd::node {
namespace {

constexpr size_t kSupersededMax = 1'024;  // sessions of one connection
constexpr size_t kToldPerTurnMax = 256;
constexpr uint64_t kUnbindInstructions = 150;  // an estimate for the TurnBudget
constexpr uint64_t kFeatures =
    kClientFeatureSimple | kClientFeatureMarks | kClientFeatureDenials | kClientFeatureRelay;
constexpr char kOnlyAHello[] = "a parked connection accepts only an ordinary hello";

bool BindsSession(Opcode opcode) {
  return opcode == Opcode::kOpenSession || opcode == Opcode::kAttachSession;
}

}  // namespace

// A request asks for its connection at every step.
const ClientLinks::Connection* ClientLinks::Find(ConnectionId id) const {
  if (found_ == nullptr || id != found_id_) {
    const auto place = connections_.find(id);
    found_ = place == connections_.end() ? nullptr : &place->second;
    found_id_ = id;
  }
  return found_;
}

void ClientLinks::OnConnected(ConnectionId id, Credentials credentials) {
  Connection& connection = connections_[id];
  connection.is_plain = !credentials.is_encrypted && !credentials.is_in_process;
  if (connection.is_plain) context_.metrics.Set("plain_connections", ++plain_count_);
  connection.identity->credentials = std::move(credentials);
  found_ = nullptr;
  hello_deadlines_.push_back({id, std::nullopt});
  if (context_.is_stopping) Refuse(id, pb::ERROR_CODE_UNAVAILABLE, "this node is stopping");
}

bool ClientLinks::OnFrame(ConnectionId id, const FrameView& frame,
                          absl::FunctionRef<bool()> has_room_for_spare) {
  Connection* const found = Find(id);
  if (found == nullptr) return false;
  Connection& connection = *found;
  frame_deadlines_.OnWhole(id);
  const FrameHeader& header = frame.header;
  const bool is_hello = header.opcode == Opcode::kHello;
  const auto make_spare = [&] {
    if ((connection.features & kClientFeatureSpare) == 0) return;
    connection.is_spare = connection.is_spare || has_room_for_spare();
    connection.is_declined_spare = !connection.is_spare;
  };
  if (connection.is_relay && header.opcode == Opcode::kReason) {
    Distrust(id, "the relaying node no longer trusts this client");
  } else if (!IsClientRequest(header.opcode)) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL,
           absl::StrCat("opcode ", static_cast<int>(header.opcode),
                        " is not a request of the client port"),
           pb::ERROR_CAUSE_UNKNOWN_OPCODE);
  } else if (header.flags != 0 || !header.group.is_zero()) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL, "flags and group of a request must be 0");
  } else if (connection.is_parked && !is_hello) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL, kOnlyAHello);
  } else if (is_hello && (connection.features & kClientFeatureLeaderPoll) != 0) {
    if (OnPoll(id, connection)) make_spare();
  } else if (is_hello == connection.is_greeted) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL,
           is_hello ? "received a second hello" : "the first frame must be a hello");
  } else if (is_hello) {
    if (!OnHello(id, connection, frame)) return false;
    make_spare();
    SendHello(id, header.request_id, connection);
  } else if (header.request_id == 0) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL, "request id 0 is reserved for pushes");
  } else {
    connection.is_spare = false;
    return true;
  }
  return false;
}

bool ClientLinks::OnHello(ConnectionId id, Connection& connection, const FrameView& frame) {
  pb::ClientHello hello;
  if (!hello.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size())) ||
      hello.magic() != kClientMagic) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL,
           "this is lockd's client port, but the other side is not a client");
    return false;
  }
  if (hello.version_min() > kProtocolVersionMax || hello.version_max() < kProtocolVersionMin) {
    Refuse(id, pb::ERROR_CODE_PROTOCOL,
           absl::StrCat("no common protocol version: the client speaks ", hello.version_min(), "..",
                        hello.version_max(), ", this node ", kProtocolVersionMin, "..",
                        kProtocolVersionMax));
    return false;
  }
  const ClusterId cluster_id = peers_.announced_cluster_id();
  if (hello.cluster_id() != 0 && cluster_id.is_zero()) {
    // It may yet become a node of another cluster, and would then call the client's session ended.
    Refuse(id, pb::ERROR_CODE_UNAVAILABLE,
           context_.is_stray
               ? peers_.sole_voter_refusal()
               : absl::StrCat("this node belongs to no cluster yet, but the client expects ",
                              hello.cluster_id()));
    return false;
  }
  if (hello.cluster_id() != 0 && ClusterId{hello.cluster_id()} != cluster_id) {
    Refuse(id, pb::ERROR_CODE_WRONG_CLUSTER,
           absl::StrCat("this node belongs to cluster ", cluster_id, ", but the client expects ",
                        hello.cluster_id()));
    return false;
  }
  connection.version = std::min(hello.version_max(), kProtocolVersionMax);
  if ((hello.features() & kClientFeatureStandby) != 0) {
    // Checked like any hello. Who the client is follows from the ordinary one alone.
    Identity unused{.credentials = connection.identity->credentials, .trace_id = {}, .caller = {}};
    if (std::exchange(connection.is_parked, true)) {
      Refuse(id, pb::ERROR_CODE_PROTOCOL, kOnlyAHello);
    } else if (Identify(id, hello, &unused)) {
      SendHello(id, frame.header.request_id, connection);
    }
    return false;
  }
  if (!Identify(id, hello, connection.identity.get())) return false;
  connection.is_greeted = true;
  connection.is_parked = false;
  connection.is_simple = (hello.features() & kClientFeatureSimple) != 0;
  connection.wants_relay = connection.is_simple || (hello.features() & kClientFeatureRelay) != 0;
  connection.is_relay = hello.relayed_by() != 0;
  connection.knows_marks = (hello.features() & kClientFeatureMarks) != 0;
  connection.knows_denials = (hello.features() & kClientFeatureDenials) != 0;
  if (connection.wants_relay) connection.name = hello.client_name().substr(0, kClientNameBytesMax);
  // Until the cluster has formed, a client should send its request, whose error explains the wait.
  connection.features =
      hello.features() &
      (kFeatures | (cluster_id.is_zero() ? 0 : kClientFeatureLeaderPoll | kClientFeatureSpare));
  return true;
}

// The client will use the connection like a new one, so nothing may remain of its earlier use.
bool ClientLinks::OnPoll(ConnectionId id, Connection& connection) {
  if (std::exchange(connection.is_polling, true) || connection.in_flight > 0 ||
      !connection.sessions.empty()) {
    Refuse(id, pb::ERROR_CODE_UNAVAILABLE, "a hello was repeated on a connection that is in use");
    return false;
  }
  connection.has_relayed_session = false;
  polls_.push_back({id, AddMs(context_.now, kLeaderPollMs)});
  return true;
}

LocalTime ClientLinks::NextPollDue() const {
  pb::LeaderHint leader;
  FillLeaderHint(&leader);
  return leader.client_address().empty() ? polls_.front().until : context_.now;
}

void ClientLinks::AnswerPolls() {
  for (size_t i = 0; i < kToldPerTurnMax && has_polls() && NextPollDue() <= context_.now; ++i) {
    const ConnectionId id = polls_.front().connection;
    polls_.pop_front();
    if (Connection* const connection = Find(id)) {
      connection->is_polling = false;
      SendHello(id, 0, *connection);
    }
  }
}

void ClientLinks::SendHello(ConnectionId id, uint32_t request_id, const Connection& connection) {
  pb::ServerHello answer;
  answer.set_magic(kClientMagic);
  answer.set_version(connection.version);
  answer.set_features(connection.is_parked  ? kClientFeatureStandby
                      : connection.is_spare ? connection.features
                                            : connection.features & ~kClientFeatureSpare);
  answer.set_cluster_id(peers_.announced_cluster_id().value());
  answer.set_node_id(context_.options.node_id.value());
  answer.set_frame_bytes_max(kClientFrameBytesMax);
  answer.set_requests_in_flight_max(context_.options.requests_in_flight_max);
  FillLeaderHint(answer.mutable_leader());
  answer.set_open_index(context_.database->open_index());
  answer.set_feature_level(context_.database->feature_level());
  answer.set_principal(CallerOf(id).principal());
  context_.outbox.SendToClient(
      id, {.opcode = Opcode::kHello, .flags = kFlagReply, .group = {}, .request_id = request_id},
      answer);
}

void ClientLinks::TellParked() {
  const std::optional<ConnectionId> from = std::exchange(tell_from_, std::nullopt);
  pb::LeaderHint leader;
  FillLeaderHint(&leader);
  if (!from || leader.node_id() == 0) return;
  auto place = connections_.lower_bound(*from);
  for (size_t seen = 0; place != connections_.end() && seen < kToldPerTurnMax; ++place, ++seen) {
    const auto& [id, connection] = *place;
    if (connection.is_parked ? context_.is_serving : connection.is_spare && !connection.is_polling)
      SendHello(id, 0, connection);
  }
  if (place != connections_.end()) tell_from_ = place->first;
}

bool ClientLinks::Identify(ConnectionId id, const pb::ClientHello& hello, Identity* identity) {
  Credentials& credentials = identity->credentials;
  identity->trace_id = hello.trace_id().substr(0, kTraceIdBytesMax);
  if (!hello.token().empty()) {
    if (!credentials.is_encrypted) {
      Refuse(id, pb::ERROR_CODE_PROTOCOL,
             "an access token is accepted only over TLS; this one was sent unencrypted, so replace "
             "it");
      return false;
    }
    credentials.token_sha256 = tls::Sha256(hello.token());
  }
  const NodeId relay{hello.relayed_by()};
  if (credentials.is_channel) credentials.address = hello.relayed_address();
  if (relay.is_zero() || !credentials.is_node) return true;
  const std::vector<state::Member>& members = peers_.formation().members();
  const bool is_member = std::any_of(members.begin(), members.end(), [relay](const auto& member) {
    return member.node_id == relay;
  });
  if (!is_member || (!credentials.node_id.is_zero() && credentials.node_id != relay)) {
    Refuse(id, pb::ERROR_CODE_UNAVAILABLE,
           absl::StrCat("this is not member ", relay, ", so it cannot relay requests of clients"));
    return false;
  }
  credentials = {.address = hello.relayed_address(),
                 .is_encrypted = hello.relayed_is_encrypted(),
                 .certificate_name = hello.relayed_certificate_name(),
                 .modern_name = hello.relayed_modern_name(),
                 .token_sha256 = hello.relayed_token_sha256()};
  return true;
}

const ClientLinks::Identity& ClientLinks::IdentityOf(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection == nullptr ? nobody_ : *connection->identity;
}

const Caller& ClientLinks::CallerOf(ConnectionId id) const {
  const Identity& identity = IdentityOf(id);
  if (&identity != &nobody_ && !identity.caller.IsUnder(context_.database->policy())) {
    identity.caller = CallerWith(identity.credentials);
  }
  return identity.caller;
}

bool ClientLinks::KnowsDenials(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->knows_denials;
}

size_t ClientLinks::FrameBytesMax(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->is_greeted ? kClientFrameBytesMax
                                                         : kHelloFrameBytesMax;
}

bool ClientLinks::IsParked(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->is_parked;
}

bool ClientLinks::IsSpare(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->is_spare;
}

bool ClientLinks::IsDeclinedSpare(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->is_declined_spare;
}

bool ClientLinks::IsPolling(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->is_polling;
}

bool ClientLinks::IsSimple(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->is_simple;
}

void ClientLinks::OnLargeAcquire(ConnectionId id, size_t units) {
  if (Connection* const connection = Find(id)) {
    connection->largest_acquire = std::max(connection->largest_acquire, units);
  }
}

size_t ClientLinks::LargestAcquireOf(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection == nullptr ? 0 : connection->largest_acquire;
}

bool ClientLinks::MayBeRelayed(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->wants_relay && !connection->is_relay;
}

bool ClientLinks::KnowsMarks(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->knows_marks;
}

std::string ClientLinks::NameOf(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection == nullptr ? std::string() : connection->name;
}

void ClientLinks::Refuse(ConnectionId id, pb::ErrorCode code, absl::string_view message,
                         pb::ErrorCause cause) {
  pb::Reason reason;
  reason.set_code(code);
  reason.set_cause(cause);
  reason.set_message(std::string(message));
  Push(id, Opcode::kReason, reason);
  context_.outbox.CloseClient(id);
  Forget(id);
}

void ClientLinks::Distrust(ConnectionId id, absl::string_view message) {
  if (!IsOpen(id)) return;
  for (const SessionId session : Find(id)->sessions) bound_.at(session).starts_grace = false;
  // UNAVAILABLE makes the client dial again, perhaps with a new certificate.
  Refuse(id, pb::ERROR_CODE_UNAVAILABLE, message);
}

void ClientLinks::RefuseAll(pb::ErrorCode code, absl::string_view message) {
  while (!connections_.empty()) Refuse(connections_.begin()->first, code, message);
}

void ClientLinks::Forget(ConnectionId id) {
  const auto place = connections_.find(id);
  if (place == connections_.end()) return;
  context_.budget.Spend(kUnbindInstructions * place->second.sessions.size());
  for (const SessionId session : place->second.sessions) {
    const auto bound = bound_.find(session);
    orphans_.push_back({.binding = {session, bound->second.epoch},
                        .starts_grace = bound->second.starts_grace,
                        .is_polling = bound->second.is_polling,
                        .had_requests = place->second.in_flight > 0});
    bound_.erase(bound);
  }
  frame_deadlines_.OnWhole(id);
  closed_.push_back(id);
  if (place->second.is_plain) context_.metrics.Set("plain_connections", --plain_count_);
  connections_.erase(place);
  found_ = nullptr;
}

void ClientLinks::OnTime(LocalTime now) {
  const LocalTime fresh = now + context_.options.hello_timeout_ms * kNanosPerMilli;
  for (auto it = hello_deadlines_.rbegin(); it != hello_deadlines_.rend() && !it->at; ++it) {
    it->at = fresh;
  }
  while (!hello_deadlines_.empty()) {
    const HelloDeadline front = hello_deadlines_.front();
    const Connection* const connection = Find(front.connection);
    const bool waits = connection != nullptr && !connection->is_greeted && !connection->is_parked;
    if (waits && *front.at > now) break;
    hello_deadlines_.pop_front();
    if (waits) Refuse(front.connection, pb::ERROR_CODE_TIMEOUT, "the hello timed out");
  }
  for (const ConnectionId id : frame_deadlines_.TakeLate(now)) {
    Refuse(id, pb::ERROR_CODE_TIMEOUT, "timed out waiting for the rest of a frame");
  }
}

LocalTime ClientLinks::NextWakeup() const {
  const LocalTime hello =
      hello_deadlines_.empty() ? kNeverLocal : hello_deadlines_.front().at.value_or(kNeverLocal);
  return std::min(hello, frame_deadlines_.NextWakeup());
}

bool ClientLinks::Begin(const RequestRef& request) {
  Connection* const connection = Find(request.connection);
  if (connection == nullptr) return false;
  if (!request.is_counted) return true;
  if (connection->in_flight >= context_.options.requests_in_flight_max) return false;
  ++connection->in_flight;
  if (BindsSession(request.opcode)) ++connection->binding;
  return true;
}

bool ClientLinks::End(const RequestRef& request) {
  Connection* const connection = Find(request.connection);
  if (connection == nullptr) return false;
  if (request.is_counted) {
    --connection->in_flight;
    if (BindsSession(request.opcode)) --connection->binding;
  }
  return true;
}

void ClientLinks::Reply(const RequestRef& request, const google::protobuf::Message& reply) {
  if (request.journal_line != 0) journal_.OnAnswer(request, reply);
  if (!End(request)) return;
  context_.outbox.SendToClient(request.connection,
                               {.opcode = request.opcode,
                                .flags = kFlagReply,
                                .group = {},
                                .request_id = request.request_id},
                               reply);
}

void ClientLinks::ReplyError(const RequestRef& request, pb::ErrorCode code,
                             absl::string_view message, uint32_t retry_after_ms,
                             absl::string_view limit_name, pb::ErrorCause cause) {
  if (request.journal_line != 0) journal_.OnError(request, code, message);
  if (!End(request)) return;
  pb::Error error;
  error.set_code(code);
  error.set_cause(cause);
  if (code == pb::ERROR_CODE_PERMISSION_DENIED &&
      CallerOf(request.connection).has_unknown_token()) {
    error.set_cause(pb::ERROR_CAUSE_UNKNOWN_TOKEN);
  }
  error.set_message(std::string(message));
  error.set_retry_after_ms(retry_after_ms);
  if (!limit_name.empty()) error.set_limit_name(std::string(limit_name));
  FillLeaderHint(error.mutable_leader());
  // With a hint, clients would come straight back, and report a redirect instead of the message.
  if (context_.is_serving && !peers_.sole_voter_refusal().empty()) error.clear_leader();
  FillStamp(context_, error.mutable_stamp());
  context_.outbox.SendToClient(request.connection,
                               {.opcode = request.opcode,
                                .flags = kFlagReply | kFlagError,
                                .group = {},
                                .request_id = request.request_id},
                               error);
}

void ClientLinks::FillLeaderHint(pb::LeaderHint* hint) const {
  const NodeId leader = context_.raft->leader_id();
  if (leader.is_zero() || context_.is_stray) return;
  if (leader == context_.options.node_id && !context_.is_serving) return;
  hint->set_node_id(leader.value());
  hint->set_client_address(peers_.formation().ClientAddressOf(leader));
}

void ClientLinks::ReplyNotServing(const RequestRef& request) {
  pb::LeaderHint hint;
  FillLeaderHint(&hint);
  const uint32_t retry_after_ms = context_.options.retry_after_ms;
  if (context_.is_stopping) {
    ReplyError(request, pb::ERROR_CODE_UNAVAILABLE, "this node is stopping", retry_after_ms);
  } else if (context_.is_stray) {
    ReplyError(request, pb::ERROR_CODE_UNAVAILABLE, peers_.sole_voter_refusal(), retry_after_ms);
  } else if (context_.is_loading) {
    ReplyError(request, pb::ERROR_CODE_UNAVAILABLE, "this node is loading its state",
               retry_after_ms);
  } else if (peers_.formation().is_forming()) {
    const std::string waits_for = peers_.formation().WaitsFor();
    ReplyError(
        request, pb::ERROR_CODE_UNAVAILABLE,
        absl::StrCat("the cluster has not formed yet", waits_for.empty() ? "" : ": ", waits_for),
        retry_after_ms);
  } else if (hint.node_id() != 0) {
    ReplyError(request, pb::ERROR_CODE_NOT_LEADER, absl::StrCat("node ", hint.node_id(), " leads"));
  } else {
    // An election takes milliseconds; whoever asks in vain backs off by himself.
    const auto soon_ms =
        static_cast<uint32_t>(std::max<int64_t>(context_.options.heartbeat_ms / 5, 1));
    ReplyError(request, pb::ERROR_CODE_UNAVAILABLE,
               context_.raft->is_leader() ? "this node is about to lead"
                                          : "no leader is known (a majority of the nodes must be "
                                            "up and reach each other)",
               std::min(retry_after_ms, soon_ms));
  }
}

void ClientLinks::ReplyOutcomeUnknown(const RequestRef& request) {
  ReplyError(request, pb::ERROR_CODE_NOT_LEADER,
             "this node is no longer the leader; the request may or may not have taken effect");
}

bool ClientLinks::EndIfGone(const RequestRef& request) {
  if (IsOpen(request.connection)) return false;
  ReplyError(request, pb::ERROR_CODE_UNAVAILABLE, "the client disconnected");  // for the journal
  return true;
}

void ClientLinks::Forward(const RequestRef& request, const FrameView& reply) {
  if (!End(request)) return;
  if (BindsSession(request.opcode) && (reply.header.flags & kFlagError) == 0) {
    Find(request.connection)->has_relayed_session = true;
  }
  context_.outbox.SendToClient(request.connection, reply.header, reply.payload);
}

void ClientLinks::ForwardPush(ConnectionId id, const FrameView& push) {
  if (IsOpen(id) && !IsSimple(id)) context_.outbox.SendToClient(id, push.header, push.payload);
}

void ClientLinks::Push(ConnectionId id, Opcode opcode,
                       const google::protobuf::MessageLite& message) {
  if (opcode != Opcode::kReason && IsSimple(id)) return;
  context_.outbox.SendToClient(id, {.opcode = opcode, .flags = 0, .group = {}, .request_id = 0},
                               message);
}

void ClientLinks::Bind(ConnectionId id, SessionBinding binding) {
  if (const auto bound = ConnectionOf(binding.session); bound && *bound != id) {
    LOCKD_REACH(kSessionMovesToAnotherConnection);
    absl::btree_set<SessionId>& superseded = connections_.at(*bound).superseded;
    // Whom this forgets is told NOT_ATTACHED.
    if (superseded.size() >= kSupersededMax) superseded.clear();
    superseded.insert(binding.session);
  }
  Unbind(binding.session);
  Connection* const connection = Find(id);
  if (connection == nullptr) {
    LOCKD_REACH(kConnectionClosedWhileOpening);
    // The open may have taken a lock, of which its client knows nothing.
    const bool has_acquired = context_.database->HasReply(binding.session, state::kFirstSequence);
    orphans_.push_back(
        {.binding = binding, .starts_grace = binding.epoch == ConnectionEpoch{1} && has_acquired});
    return;
  }
  connection->superseded.erase(binding.session);
  connection->sessions.insert(binding.session);
  bound_[binding.session] = {.connection = id,
                             .epoch = binding.epoch,
                             .starts_grace = binding.epoch == ConnectionEpoch{1}};
}

void ClientLinks::Unbind(SessionId session) {
  const auto bound = bound_.find(session);
  if (bound == bound_.end()) return;
  connections_.at(bound->second.connection).sessions.erase(session);
  bound_.erase(bound);
}

std::optional<ConnectionEpoch> ClientLinks::EpochOn(ConnectionId id, SessionId session) const {
  const auto bound = bound_.find(session);
  if (bound == bound_.end() || bound->second.connection != id) return std::nullopt;
  return bound->second.epoch;
}

bool ClientLinks::IsSuperseded(ConnectionId id, SessionId session) const {
  const Connection* const connection = Find(id);
  return connection != nullptr && connection->superseded.contains(session);
}

std::optional<ConnectionId> ClientLinks::ConnectionOf(SessionId session) const {
  const auto bound = bound_.find(session);
  if (bound == bound_.end()) return std::nullopt;
  return bound->second.connection;
}

bool ClientLinks::HasSession(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection != nullptr &&
         (!connection->sessions.empty() || connection->has_relayed_session);
}

size_t ClientLinks::SessionCount(ConnectionId id) const {
  const Connection* const connection = Find(id);
  return connection == nullptr ? 0 : connection->sessions.size() + connection->binding;
}

void ClientLinks::DescribeSession(const Caller& viewer, pb::SessionRecord* record) const {
  const SessionId session{record->session_id()};
  const absl::string_view principal = context_.database->PrincipalOf(session);
  record->set_principal(std::string(principal.empty() ? kAnonymous : principal));
  const std::optional<ConnectionId> connection = ConnectionOf(session);
  if (!connection) return;
  const Credentials& credentials = CredentialsOf(*connection);
  record->set_transport(credentials.is_encrypted ? pb::TRANSPORT_TLS : pb::TRANSPORT_PLAIN);
  const bool is_own = !principal.empty() && principal == viewer.principal();
  if (is_own || viewer.rights().Allow(Verb::kPolicy)) record->set_address(credentials.address);
}

void ClientLinks::UnbindAll() {
  pb::NotLeader push;
  FillStamp(context_, push.mutable_stamp());
  FillLeaderHint(push.mutable_leader());
  const std::string payload = push.SerializeAsString();
  for (auto& [id, connection] : connections_) {
    if (connection.sessions.empty()) continue;
    connection.sessions.clear();
    if (!connection.is_simple)
      context_.outbox.SendToClient(id, {.opcode = Opcode::kNotLeader}, payload);
  }
  bound_.clear();
  orphans_.clear();  // only a leader reports a disconnect
}

Orphan ClientLinks::TakeOrphan() {
  const Orphan orphan = orphans_.front();
  orphans_.pop_front();
  return orphan;
}

}  // namespace lockd::node
