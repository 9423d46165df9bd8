// The part of ConnectionPool that follows one connection from its dial to its use or its end.
#include <algorithm>
#include <utility>

#include "client/session/link/connection_pool.h"
#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/client_messages.h"
#include "protocol/opcode.h"

namespace lockd::client {

// ---- The dial

ConnectionPool::Connection& ConnectionPool::Add(LocalTime now, const std::string& address) {
  Connection& dial = connections_.emplace_back();
  dial.link = ++last_link_;
  dial.address = address;
  StartClock(now, dial);
  return dial;
}

LinkId ConnectionPool::Adopt(LocalTime now, const std::string& address) {
  wakeup_ = LocalTime();
  return Add(now, address).link;
}

void ConnectionPool::Replace(LinkId link) {
  if (Connection* const spare = Touch(link)) spare->is_outdated = true;
}

// A short dial has less time to connect. It costs no handshake until then, and a new one notices the
// end of a silence sooner than TCP's retransmission.
void ConnectionPool::StartClock(LocalTime now, Connection& dial) const {
  dial.state = State::kDialling;
  dial.since = now;
  const int64_t limit_ns = LimitMs(dial) * kNanosPerMilli;
  dial.due =
      now + (dial.is_short ? std::max({kStepMs * kNanosPerMilli, limit_ns / 2, 2 * round_trip_ns_})
                           : limit_ns + 3 * round_trip_ns_);
  // Repeated dials must not keep a dead host present.
  const size_t dials = Count([&dial](const Connection& each) {
    return !each.has_answered() && each.address == dial.address;
  });
  dial.dial_overdue_at = AddMs(now, MayBePaused() && dials == 1 ? kStepMs : 0);
}

// A silent spare is dead, or its node is paused. In a pause, a crowd's dials take the CPU that its
// renewals need.
bool ConnectionPool::MayBePaused() const {
  return Count([](const Connection& each) { return each.is_unheard; }) > 0;
}

int64_t ConnectionPool::LimitMs(const Connection& dial) const {
  if (dial.is_awaited) return ConnectTimeoutMs();
  if (!dial.is_short) return options_.silence_ms.value_or(ConnectTimeoutMs());
  const int64_t searched_ms = (dial.since - search_began_at_) / kNanosPerMilli;
  return std::min(ConnectTimeoutMs(), std::clamp(searched_ms / 4, kStepMs, kShortDialMsMax));
}

int64_t ConnectionPool::ConnectTimeoutMs() const {
  return std::min(options_.connect_timeout_ms, kDurationMsMax);
}

void ConnectionPool::PutOff(LinkId link) {
  Connection* const dial = Touch(link);
  if (dial == nullptr) return;
  dial->state = State::kQueued;
  dial->due = kNeverLocal;
}

std::string ConnectionPool::Begin(LocalTime now, LinkId link, absl::string_view leader) {
  Connection* const dial = Touch(link);
  if (dial == nullptr) return {};
  const int64_t waited_ns = now - dial->since;
  StartClock(now, *dial);
  if (!is_searching()) return dial->address;
  if (!leader.empty() && leader != dial->address) {
    dial->address = std::string(leader);
    dial->hello.node = NodeId();
  }
  if (Count([](const Connection& each) { return each.state == State::kQueued; }) == 0) {
    for (Address& address : addresses_) address.dial_at += waited_ns;
  }
  return dial->address;
}

std::string ConnectionPool::OnConnected(LocalTime now, LinkId link, const LinkIdentity& identity) {
  Connection* const dial = Touch(link);
  if (dial == nullptr || dial->state >= State::kConnected) return {};
  dial->state = State::kConnected;
  dial->connected_at = now;
  dial->identity = identity;
  // A new client has measured no round trip yet, so the connect serves as one.
  const int64_t connect_ns = std::min(now - dial->since, kRoundTripNsMax);
  dial->due = AddMs(dial->since, LimitMs(*dial)) + 3 * std::max(connect_ns, round_trip_ns_);
  if (Address* const address = FindAddress(dial->address)) {
    // A member that has accepted a connection is busy or frozen, unless a proxy has done so in vain.
    const int64_t pause_ns =
        std::clamp(address->is_own ? 2 * leader_patience_ns_ : 0, kStepMs * kNanosPerMilli,
                   kLeaderPatienceMsMax * kNanosPerMilli);
    address->dial_at = std::max(address->dial_at, dial->since + pause_ns + 3 * round_trip_ns_);
    const int64_t patience_ns = MayBePaused() ? pause_ns : kOverdueMs * kNanosPerMilli;
    dial->dial_overdue_at = dial->since + patience_ns + 3 * round_trip_ns_;
  }
  std::string hello;
  RequestEncoder().Hello(hello, options_.greeting, cluster_id_.value(), identity.access_token,
                         /*wants_relay=*/!options_.any_node);
  return hello;
}

// Behind a balancer, a holder must get past a node that freezes in the middle of a handshake.
void ConnectionPool::OnHandshake(LocalTime now, LinkId link, bool has_holds) {
  Connection* const dial = Touch(link);
  if (dial == nullptr || dial->has_answered()) return;
  const Address* const address = FindAddress(dial->address);
  if (has_holds && !dial->is_awaited && (address == nullptr || !address->is_own)) return;
  dial->is_awaited = true;
  dial->due = std::max(dial->due, AddMs(now, ConnectTimeoutMs()));
}

bool ConnectionPool::IsAwaitingNode() const {
  return Count([](const Connection& each) { return each.is_awaited && !each.has_answered(); }) > 0;
}

// ---- Hellos

void ConnectionPool::Poll(LocalTime now, Connection& connection) {
  connection.state = State::kPolled;
  connection.since = now;
  connection.due = AddMs(now, kPollTimeoutMs) + round_trip_ns_;
  actions_.poll.push_back({connection.link, RequestEncoder::LeaderPoll()});
}

LocalTime ConnectionPool::OverdueAt(const Connection& connection) const {
  if (!connection.has_answered()) return connection.dial_overdue_at;
  if (connection.state != State::kPolled) return kNeverLocal;
  const int64_t usual_ns = kOverdueMs * kNanosPerMilli;
  // A spare may be dead without a sign.
  return connection.since + round_trip_ns_ +
         (connection.is_unheard ? std::min(usual_ns, spare_patience_ns_) : usual_ns);
}

std::optional<ConnectionPool::Found> ConnectionPool::OnBytes(LocalTime now, LinkId link,
                                                             absl::string_view bytes) {
  Connection* connection = Touch(link);
  if (connection == nullptr || connection->state < State::kConnected) return std::nullopt;
  connection->decoder.Feed(bytes);
  for (FrameView frame; connection != nullptr; connection = Touch(link)) {
    const FrameDecoder::Result result = connection->decoder.Next(&frame);
    if (result == FrameDecoder::Result::kNeedMore) break;
    if (result == FrameDecoder::Result::kError) {
      Fail(now, *connection, kNotLockd, Permanence::kPermanent);
      break;
    }
    // A connection that was taken back may still carry replies and pushes.
    const Opcode opcode = frame.header.opcode;
    if (connection->has_answered() && opcode != Opcode::kHello && opcode != Opcode::kReason)
      continue;
    std::optional<NodeHello> hello = ReadHello(now, *connection, frame);
    if (!hello) continue;
    if (std::optional<Found> found = OnHello(now, *connection, *std::move(hello))) return found;
  }
  return std::nullopt;
}

std::optional<NodeHello> ConnectionPool::ReadHello(LocalTime now, Connection& connection,
                                                   const FrameView& frame) {
  pb::Reason reason;
  std::optional<NodeHello> hello = ParseHello(frame);
  if (frame.header.opcode == Opcode::kReason && Parse(frame, &reason)) {
    Fail(now, connection, reason.message(), PermanenceOf(reason, /*is_before_hello=*/true),
         /*is_refused=*/reason.code() == pb::ERROR_CODE_RESOURCE_EXHAUSTED);
  } else if (!hello) {
    Fail(now, connection, kNotLockd, Permanence::kPermanent);
  } else if (hello->version < kProtocolVersionMin || hello->version > kProtocolVersionMax) {
    Fail(now, connection, OtherVersion(hello->version));
  } else if (!hello->has_feature_level) {
    Fail(now, connection, kUnsupportedNode, Permanence::kPermanent);
  } else {
    if (cluster_id_.is_zero()) cluster_id_ = hello->cluster_id;
    if (hello->cluster_id.is_zero() || hello->cluster_id == cluster_id_) return hello;
    Fail(now, connection, WrongCluster(hello->cluster_id, cluster_id_), Permanence::kOtherCluster);
  }
  return std::nullopt;
}

std::optional<ConnectionPool::Found> ConnectionPool::OnHello(LocalTime now, Connection& connection,
                                                             NodeHello hello) {
  hello.is_repeated = connection.has_answered();
  if (!hello.is_repeated) {
    connection.handshake_ns = now - connection.since;
    connection.hello_ns = now - connection.connected_at;
    if (Address* const address = FindAddress(connection.address)) address->node = hello.node;
  }
  if (!hello.leader.is_zero() && std::exchange(named_leader_, hello.leader) != hello.leader)
    named_at_ = now;
  connection.hello = std::move(hello);
  connection.state = State::kIdle;
  connection.is_unheard = false;
  if (IsUsable(now, connection)) return Take(now, connection);

  const NodeHello& said = connection.hello;
  const Member leader{said.leader, said.leader_address};
  if (is_searching()) {
    if (!leader.address.empty()) {
      errors_.NoteLeaderElsewhere(connection.address, leader.address);
    } else if (said.offers_poll) {
      errors_.Note(connection.address, kNoLeader);
    } else {
      errors_.NoteSilence(connection.address, kNoLeader);  // An error of this node explains more.
    }
  }
  const bool names_other = !leader.address.empty() && leader.address != connection.address;
  if (said.is_spare || (said.offers_poll && is_searching())) {
    Keep(now, connection);
  } else {
    Fail(now, connection, {}, Permanence::kTransient, /*is_refused=*/!said.is_repeated);
  }
  if (is_searching() && names_other) OnLeaderNamed(now, leader);
  return std::nullopt;
}

// Decides when to poll the connection, and closes the others to its node.
void ConnectionPool::Keep(LocalTime now, Connection& connection) {
  const NodeHello& hello = connection.hello;
  connection.is_short = false;
  if (!is_searching()) {
    const bool ends_relay = hello.leads() && !leader_.address.empty();
    connection.due = ends_relay ? now : kNeverLocal;
  } else if (hello.leader_address.empty()) {
    connection.due = now;  // The node holds a poll until it knows a leader.
  } else {
    // A node that counts the connection as a spare announces the next leader by itself.
    connection.due = AddMs(now, hello.is_spare ? kLeaderPollMs : kStepMs);
    if (const LocalTime at = RelayAt(connection); at > now)
      connection.due = std::min(connection.due, at);
  }
  Address* const address = FindAddress(connection.address);
  if (is_searching() && !hello.is_repeated && address != nullptr && !address->is_own) {
    const int64_t searched_ms = (now - search_began_at_) / kNanosPerMilli;
    address->dial_at = AddMs(now, std::clamp(searched_ms / 2, kStepMs, kRestMsMax));
  }
  CloseIf([&connection](const Connection& other) {
    return &other != &connection && other.hello.node == connection.hello.node;
  });
}

// ---- Its use, and its end

ConnectionPool::Found ConnectionPool::Take(LocalTime now, Connection& connection) {
  Found found = std::move(static_cast<Found&>(connection));
  std::erase_if(actions_.poll, [&found](const auto& poll) { return poll.link == found.link; });
  connections_.remove_if([&connection](const Connection& each) { return &each == &connection; });
  found.decoder.set_frame_bytes_max(kClientFrameBytesMax);
  used_ = found.hello;
  is_direct_ = found.hello.own_address == found.address;
  const auto endpoints_end = std::ranges::find(addresses_, false, &Address::is_endpoint);
  const auto endpoint =
      std::ranges::find(addresses_.begin(), endpoints_end, found.address, &Address::name);
  if (endpoint != endpoints_end) {
    found_endpoint_ = found.address;
    // The next search starts at any other endpoint, so that a crowd spreads over the nodes.
    std::iter_swap(endpoint, endpoints_end - 1);
    const auto others = static_cast<uint64_t>(endpoints_end - addresses_.begin() - 1);
    if (others > 1) {
      const auto first = addresses_.begin() + static_cast<ptrdiff_t>(random_.Below(others));
      std::rotate(addresses_.begin(), first, endpoints_end - 1);
    }
  }
  Settle(now);
  return found;
}

// A node that names a leader and still cannot attach the session would win every further search.
void ConnectionPool::TakeBack(LocalTime now, Found used, bool has_served) {
  Connection& connection = connections_.emplace_back();
  static_cast<Found&>(connection) = std::move(used);
  connection.hello = used_;
  connection.state = State::kIdle;
  connection.due = std::max(now, polls_start_at_);
  if (!has_served) connection.relay_at = AddMs(now, kStepMs + backoff_ms_);
  if (Address* const address = FindAddress(connection.address))
    address->dial_at = std::max(address->dial_at, AddMs(now, kStepMs));
}

void ConnectionPool::OnClosed(LocalTime now, LinkId link, absl::string_view why,
                              Permanence permanence) {
  const Connection* const connection = Touch(link);
  if (connection == nullptr) return;
  Fail(now, *connection, why, permanence);
  std::erase(actions_.close, link);
}

void ConnectionPool::Fail(LocalTime now, const Connection& connection, absl::string_view why,
                          Permanence permanence, bool is_refused) {
  if (is_searching() && !why.empty()) errors_.Note(connection.address, why, permanence);
  OnFailed(now, connection, is_refused || permanence != Permanence::kTransient);
  CloseIf([&connection](const Connection& each) { return &each == &connection; });
}

// ---- All connections

void ConnectionPool::NoteSilence() {
  for (const Connection& connection : connections_) NoteSilence(connection);
}

void ConnectionPool::NoteSilence(const Connection& dial) {
  if (!is_searching() || dial.has_answered() || dial.state == State::kQueued) return;
  errors_.NoteSilence(dial.address, dial.state == State::kConnected ? kSilentProcess : kNoAnswer);
}

ConnectionPool::Connection* ConnectionPool::Touch(LinkId link) {
  const auto found = std::ranges::find(connections_, link, &Connection::link);
  if (found == connections_.end()) return nullptr;
  wakeup_ = LocalTime();
  return &*found;
}

size_t ConnectionPool::Count(absl::FunctionRef<bool(const Connection&)> matches) const {
  return static_cast<size_t>(std::ranges::count_if(connections_, matches));
}

void ConnectionPool::CloseIf(absl::FunctionRef<bool(const Connection&)> is_unwanted) {
  connections_.remove_if([&](const Connection& connection) {
    if (!is_unwanted(connection)) return false;
    actions_.Close(connection.link);
    return true;
  });
}

}  // namespace lockd::client
