#include "client/session/link/connection_pool.h"

#include <algorithm>
#include <utility>

#include "client/session/link/timers.h"
#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/client_messages.h"
#include "protocol/limits.h"
#include "protocol/opcode.h"

namespace lockd::client {
namespace {

// A session belongs to its principal, if it has one.
bool MaySucceed(const NodeHello& hello, const NodeHello& used) {
  return !hello.leader.is_zero() && !hello.principal.empty() &&
         (hello.principal == used.principal || used.principal.empty());
}

}  // namespace

ConnectionPool::ConnectionPool(const FinderOptions& options, uint64_t seed, LinkActions& actions,
                               EndpointErrors& errors)
    : options_(options),
      actions_(actions),
      errors_(errors),
      random_(seed),
      times_{.connect_timeout_ms = std::min(options.connect_timeout_ms, kDurationMsMax)},
      book_(options, random_),
      search_(options, times_, book_, connections_, random_),
      spares_(book_, connections_, random_, options.has_standbys ? SIZE_MAX : 0),
      choice_(times_, connections_) {}

void ConnectionPool::Advance(LocalTime now) {
  for (auto next = connections_.begin(); next != connections_.end();) {
    Connection& connection = *next++;
    if (connection.state == State::kIdle) {
      if (connection.due == kNeverLocal && book_.IsLeaders({}, connection.hello.node))
        connection.due = AddMs(now, kLeaderSparePollMs);
      if (now < connection.due) continue;
      connection.OnPoll(now, times_);
      actions_.poll.push_back({connection.link, RequestEncoder::LeaderPoll()});
    } else if (now >= connection.due) {
      if (!connection.is_short) NoteSilence(connection);
      if (!is_searching()) spares_.OnFailure(now, connection, /*is_refused=*/false);
      Close(connection.link);
    }
  }
  if (!is_searching()) {
    for (const LinkId link : spares_.Surplus()) Close(link);
  }
  wakeup_ = StartDials(now);
  const auto wake_at = [&](LocalTime at) { wakeup_ = at > now ? std::min(wakeup_, at) : wakeup_; };
  if (is_searching()) wake_at(AddMs(search_.began_at(), kMajorityTrustMs));
  for (const Connection& connection : connections_) {
    wake_at(connection.due);
    wake_at(connection.overdue_at);
  }
}

// ---- Modes

void ConnectionPool::Start(LocalTime now) {
  book_.SetLeader(now, {});
  choice_.OnSearch(NodeId());
  BeginSearch(search_.Start(now));
}

void ConnectionPool::Search(LocalTime now, const Failure& failure) {
  search_.PauseUntil(AddMs(now, failure.at_least_ms));
  const Address* const hinted = book_.Learn(now, failure.hint);
  const Member leader = hinted != nullptr ? Member{hinted->node, hinted->name} : Member();
  if (is_searching()) {
    choice_.OnSilentLost();
    search_.OnLeaderNamed(now, leader);
    wakeup_ = LocalTime();
  } else {
    book_.SetLeader(now, leader);
    const bool has_lost_leader = mode_ == Mode::kSettled && has_served_ && used_.leads();
    choice_.OnSearch(failure.is_silent || has_lost_leader ? used_.leader : NodeId());
    BeginSearch(search_.Resume(now));
  }
}

void ConnectionPool::BeginSearch(LocalTime polls_start_at) {
  mode_ = Mode::kSearching;
  wakeup_ = LocalTime();
  polls_start_at_ = polls_start_at;
  CloseIf([](const Connection& each) { return each.state == State::kQueued; });
  for (Connection& connection : connections_) {
    connection.is_unheard = connection.state == State::kIdle;
    if (connection.is_unheard) connection.due = polls_start_at;
  }
}

// A node that names a leader and still cannot attach the session would win every further search.
void ConnectionPool::TakeBack(LocalTime now, Found used, bool has_served) {
  Connection& connection = connections_.emplace_back();
  static_cast<Found&>(connection) = std::move(used);
  connection.hello = used_;
  connection.state = State::kIdle;
  connection.due = std::max(now, polls_start_at_);
  if (!has_served) connection.relay_at = AddMs(now, kStepMs + search_.backoff_ms());
  if (Address* const address = book_.Find(connection.address))
    address->dial_at = std::max(address->dial_at, AddMs(now, kStepMs));
}

void ConnectionPool::Settle(LocalTime now) {
  mode_ = Mode::kSettled;
  wakeup_ = LocalTime();
  book_.SetLeader(now, {used_.leader, used_.leader_address});
  for (Connection& connection : connections_) {
    if (connection.hello.leads()) connection.hello.leader = NodeId();  // for AwaitsNotice
  }
  // The handshakes of a crowd would take the CPU that its first renewals need.
  CloseIf([&](const Connection& each) {
    const Address* const address = book_.Find(each.address);
    return !each.has_answered() && address != nullptr && book_.IsBalancer(*address);
  });
  spares_.Begin(now, used_);
}

void ConnectionPool::OnServed() {
  has_served_ = true;
  search_.OnServed();
}

void ConnectionPool::OnMembers(LocalTime now, const std::vector<Member>& members,
                               const Member& leader) {
  wakeup_ = LocalTime();
  used_.leader = leader.node;
  used_.leader_address = leader.address;
  book_.SetMembers(now, members);
  book_.SetLeader(now, leader);
}

void ConnectionPool::Stop() {
  CloseIf([](const Connection&) { return true; });
  mode_ = Mode::kStopped;
  wakeup_ = kNeverLocal;
}

// ---- Spares

void ConnectionPool::set_budget(size_t spares) {
  if (spares != spares_.budget() && mode_ == Mode::kSettled) wakeup_ = LocalTime();
  spares_.set_budget(spares);
}

LinkId ConnectionPool::Adopt(LocalTime now, const std::string& address) {
  wakeup_ = LocalTime();
  Connection& dial = connections_.emplace_back(Connection{{++last_link_, address}});
  StartClock(now, dial);
  return dial.link;
}

void ConnectionPool::Replace(LinkId link) {
  if (Connection* const spare = Touch(link)) spare->is_outdated = true;
}

void ConnectionPool::ReplaceUsed(LocalTime now, absl::string_view address) {
  Address* const used = book_.Find(address);
  if (mode_ != Mode::kSettled || used == nullptr) return;
  wakeup_ = LocalTime();
  StartDial(now, *used).is_successor = true;
}

void ConnectionPool::OnNewCredentials(LocalTime now) {
  wakeup_ = LocalTime();
  spares_.EndRefusals(now);
}

bool ConnectionPool::AwaitsNotice() const {
  const auto is_spare = [](const Connection& each) { return each.hello.is_spare; };
  const auto leads = [&](const Connection& each) { return is_spare(each) && each.hello.leads(); };
  return std::ranges::any_of(connections_, is_spare) && std::ranges::none_of(connections_, leads);
}

// ---- Dials

// The earliest turn comes first, because the first dials may complete a majority.
LocalTime ConnectionPool::StartDials(LocalTime now) {
  while (true) {
    Address* next = nullptr;
    for (Address& address : book_.addresses()) {
      if (address.dial_at == kNeverLocal)  // It is new.
        address.dial_at = is_searching() ? AddMs(now, kStepMs) : spares_.NextDialAt(now, address);
      if (next != nullptr && next->dial_at <= address.dial_at) continue;
      if (is_searching() ? search_.IsWanted(now, address) : spares_.IsWanted(now, address))
        next = &address;
    }
    if (next == nullptr) return kNeverLocal;
    if (now < next->dial_at) return next->dial_at;
    StartDial(now, *next);
  }
}

PooledConnection& ConnectionPool::StartDial(LocalTime now, Address& address) {
  const int64_t peers = book_.PeersOf(address);
  Connection& dial = connections_.emplace_back(Connection{{++last_link_, address.name}});
  if (address.is_own || !is_searching()) dial.hello.node = book_.NodeAt(address);
  // Behind a balancer, the first dial may reach a frozen node, and the second a busy one.
  dial.is_short = DialsTo(address.name) > (address.is_endpoint && peers == 1 ? 2 : 1);
  StartClock(now, dial);
  actions_.dial.push_back({.link = dial.link, .address = dial.address});
  address.is_tried = true;
  address.dial_at = is_searching() ? AddMs(now, peers * kStepMs) : spares_.NextDialAt(now, address);
  return dial;
}

void ConnectionPool::StartClock(LocalTime now, Connection& dial) const {
  dial.OnDial(now, search_.LimitMs(now, dial.is_short), times_);
  // Repeated dials must not keep a dead host present.
  dial.overdue_at = AddMs(now, MayBePaused() && DialsTo(dial.address) == 1 ? kStepMs : 0);
}

int64_t ConnectionPool::DialsTo(absl::string_view address) const {
  return std::ranges::count_if(
      connections_, [address](const Connection& each) { return each.IsDialTo(address); });
}

// A silent spare is dead, or its node is paused. In a pause, a crowd's dials take the CPU that its
// renewals need.
bool ConnectionPool::MayBePaused() const {
  return std::ranges::any_of(connections_, &Connection::is_unheard);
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
  if (std::ranges::count(connections_, State::kQueued, &Connection::state) == 0)
    search_.Postpone(waited_ns);
  return dial->address;
}

std::string ConnectionPool::OnConnected(LocalTime now, LinkId link, const LinkIdentity& identity) {
  Connection* const dial = Touch(link);
  if (dial == nullptr || dial->state >= State::kConnected) return {};
  dial->OnConnected(now, times_);
  dial->identity = identity;
  if (Address* const address = book_.Find(dial->address)) {
    // A member that has accepted a connection is busy or frozen, unless a proxy has done so in vain.
    const int64_t pause_ns = std::max(
        address->is_own || MayBePaused() ? times_.member_patience_ns : 0, kStepMs * kNanosPerMilli);
    const LocalTime hello_at = dial->since + 3 * times_.round_trip_ns;
    address->dial_at = std::max(address->dial_at, hello_at + pause_ns);
    dial->overdue_at = MayBePaused() ? hello_at + pause_ns : AddMs(hello_at, kOverdueMs);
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
  const Address* const address = book_.Find(dial->address);
  if (has_holds && !dial->is_awaited && (address == nullptr || !address->is_own)) return;
  dial->is_awaited = true;
  dial->due = std::max(dial->due, AddMs(now, times_.connect_timeout_ms));
}

bool ConnectionPool::IsAwaitingNode() const {
  return std::ranges::any_of(
      connections_, [](const Connection& each) { return each.is_awaited && !each.has_answered(); });
}

// ---- Hellos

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
    Address* const address = book_.Find(connection->address);
    if (address != nullptr && !connection->has_answered()) address->node = hello->node;
    connection->OnHello(now, *std::move(hello));
    choice_.OnHello(now, connection->hello);
    const bool is_successor = std::exchange(connection->is_successor, false) && !is_searching();
    if (is_successor ? MaySucceed(connection->hello, used_) : IsUsable(now, *connection))
      return Take(now, *connection);
    is_successor ? Close(link) : KeepOrClose(now, *connection);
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

bool ConnectionPool::IsUsable(LocalTime now, const Connection& connection) const {
  const NodeHello& hello = connection.hello;
  if (options_.any_node) return true;
  if (hello.leads()) return is_searching() || !book_.leader().address.empty();
  if (!is_searching() || now < AddMs(search_.began_at(), options_.relay_after_ms)) return false;
  if (hello.leader_address.empty()) {
    return !hello.offers_poll && connections_.size() == 1;  // Its error will explain the outage.
  }
  return hello.offers_relay && (!hello.offers_poll || now >= choice_.RelayAt(connection));
}

ConnectionPool::Found ConnectionPool::Take(LocalTime now, Connection& connection) {
  Found found = std::move(static_cast<Found&>(connection));
  std::erase_if(actions_.poll, [&found](const Poll& poll) { return poll.link == found.link; });
  connections_.remove_if([&connection](const Connection& each) { return &each == &connection; });
  found.decoder.set_frame_bytes_max(kClientFrameBytesMax);
  used_ = found.hello;
  has_served_ = false;
  if (book_.PutLast(found.address, random_)) found_endpoint_ = found.address;
  Settle(now);
  return found;
}

// A connection that is kept becomes the only one to its node.
void ConnectionPool::KeepOrClose(LocalTime now, Connection& connection) {
  const NodeHello& hello = connection.hello;
  const Member leader{hello.leader, hello.leader_address};
  const bool names_other = leader.address != connection.address;
  if (is_searching()) {
    if (!leader.address.empty()) {
      errors_.NoteLeaderElsewhere(connection.address, leader.address);
    } else if (hello.offers_poll) {
      errors_.Note(connection.address, kNoLeader);
    } else {
      errors_.NoteSilence(connection.address, kNoLeader);  // An error of this node explains more.
    }
  }
  if (is_searching() ? hello.is_spare || hello.offers_poll : spares_.OnHello(hello)) {
    connection.due = PollAt(now, connection);
    if (is_searching()) search_.OnKept(now, connection);
    CloseIf([&](const Connection& each) {
      return &each != &connection && each.hello.node == hello.node;
    });
  } else {
    Fail(now, connection, {}, Permanence::kTransient,
         /*is_refused=*/!hello.is_spare && !hello.is_repeated);
  }
  if (is_searching() && names_other) search_.OnLeaderNamed(now, leader);
}

LocalTime ConnectionPool::PollAt(LocalTime now, const Connection& spare) const {
  const NodeHello& hello = spare.hello;
  if (!is_searching()) return kNeverLocal;
  if (hello.leader_address.empty()) return now;  // The node holds a poll until it knows a leader.
  // A node that counts the connection as a spare announces the next leader by itself.
  const LocalTime poll_at = AddMs(now, hello.is_spare ? kLeaderPollMs : kStepMs);
  const LocalTime relay_at = choice_.RelayAt(spare);
  return relay_at > now ? std::min(poll_at, relay_at) : poll_at;
}

// ---- Failures

void ConnectionPool::OnClosed(LocalTime now, LinkId link, absl::string_view why,
                              Permanence permanence) {
  const Connection* const connection = Touch(link);
  if (connection == nullptr) return;
  Fail(now, *connection, why, permanence);
  std::erase(actions_.close, link);
}

void ConnectionPool::Fail(LocalTime now, const Connection& connection, absl::string_view why,
                          Permanence permanence, bool is_refused) {
  if (is_searching()) {
    if (!why.empty()) errors_.Note(connection.address, why, permanence);
    const LocalTime retry_at = search_.OnFailure(now, connection);
    // A node announces a new leader only on a connection that it counts as a spare.
    for (Connection& each : connections_) {
      if (each.state == State::kIdle && !each.hello.is_spare)
        each.due = std::min(each.due, retry_at);
    }
  } else {
    spares_.OnFailure(now, connection, is_refused || permanence != Permanence::kTransient);
  }
  Close(connection.link);
}

void ConnectionPool::NoteSilence() {
  for (const Connection& connection : connections_) NoteSilence(connection);
}

void ConnectionPool::NoteSilence(const Connection& dial) {
  if (!is_searching() || dial.has_answered() || dial.state == State::kQueued) return;
  errors_.NoteSilence(dial.address, dial.state == State::kConnected ? kSilentProcess : kNoAnswer);
}

PooledConnection* ConnectionPool::Touch(LinkId link) {
  const auto found = std::ranges::find(connections_, link, &Connection::link);
  if (found == connections_.end()) return nullptr;
  wakeup_ = LocalTime();
  return &*found;
}

void ConnectionPool::Close(LinkId link) {
  CloseIf([link](const Connection& each) { return each.link == link; });
}

void ConnectionPool::CloseIf(absl::FunctionRef<bool(const Connection&)> is_unwanted) {
  connections_.remove_if([&](const Connection& connection) {
    if (!is_unwanted(connection)) return false;
    actions_.Close(connection.link);
    return true;
  });
}

}  // namespace lockd::client
