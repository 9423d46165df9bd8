// The part of ConnectionPool that decides what to dial, poll, use and close.
#include "client/session/link/connection_pool.h"

#include <algorithm>
#include <utility>

#include "protocol/base/check.h"

namespace lockd::client {

ConnectionPool::ConnectionPool(const FinderOptions& options, uint64_t seed, LinkActions& actions,
                               EndpointErrors& errors)
    : options_(options),
      random_(seed),
      actions_(actions),
      errors_(errors),
      budget_(options.has_standbys ? SIZE_MAX : 0) {
  const std::vector<std::string>& all = options_.endpoints;
  LOCKD_CHECK(!all.empty(), "a client without endpoints");
  LOCKD_CHECK(0 < options_.backoff_ms_min && options_.backoff_ms_min <= options_.backoff_ms_max,
              options_.backoff_ms_min, "..", options_.backoff_ms_max);
  const auto named = std::ranges::find(all, options_.first_endpoint);
  const size_t first =
      named != all.end() ? static_cast<size_t>(named - all.begin()) : random_.Below(all.size());
  addresses_.reserve(all.size());
  for (size_t i = 0; i < all.size(); ++i) {
    const std::string& name = all[(first + i) % all.size()];
    if (FindAddress(name) == nullptr) addresses_.push_back({.name = name, .is_endpoint = true});
  }
}

void ConnectionPool::Advance(LocalTime now) {
  for (auto next = connections_.begin(); next != connections_.end();) {
    Connection& connection = *next++;
    if (connection.state == State::kIdle) {
      if (connection.due == kNeverLocal && IsLeaders({}, connection.hello.node))
        connection.due = AddMs(now, kLeaderSparePollMs);
      if (now >= connection.due) Poll(now, connection);
    } else if (now >= connection.due) {
      if (!connection.is_short) NoteSilence(connection);
      if (!is_searching()) OnFailed(now, connection, /*is_refused=*/false);
      CloseIf([&connection](const Connection& each) { return &each == &connection; });
    }
  }
  if (!is_searching()) CloseSurplus();

  const auto is_wanted = [&](const Address& address) {
    return is_searching() ? IsWantedInSearch(now, address) : IsWantedAsSpare(now, address);
  };
  // The earliest turn comes first, because the first dials may complete a majority.
  while (true) {
    Address* next = nullptr;
    for (Address& address : addresses_) {
      if ((next == nullptr || address.dial_at < next->dial_at) && is_wanted(address))
        next = &address;
    }
    wakeup_ = next != nullptr ? next->dial_at : kNeverLocal;
    if (next == nullptr || now < wakeup_) break;
    StartDial(now, *next);
  }

  const auto wake_at = [&](LocalTime at) { wakeup_ = at > now ? std::min(wakeup_, at) : wakeup_; };
  if (is_searching()) wake_at(AddMs(search_began_at_, kMajorityTrustMs));
  for (const Connection& connection : connections_) {
    wake_at(connection.due);
    wake_at(OverdueAt(connection));
  }
}

void ConnectionPool::StartDial(LocalTime now, Address& address) {
  const int64_t peers = PeersOf(address);
  const size_t dials = Count(
      [&](const Connection& each) { return !each.has_answered() && each.address == address.name; });
  Connection& dial = Add(now, address.name);
  if (address.is_own || !is_searching()) dial.hello.node = address.node;
  // Behind a balancer, the first dial may reach a frozen node, and the second a busy one.
  dial.is_short = dials >= (address.is_endpoint && peers == 1 ? 2 : 1);
  StartClock(now, dial);
  actions_.dial.push_back({.link = dial.link, .address = dial.address});
  address.is_tried = true;
  address.dial_at = is_searching() ? AddMs(now, peers * kStepMs) : NextSpareAt(now, address);
}

void ConnectionPool::Stop() {
  CloseIf([](const Connection&) { return true; });
  mode_ = Mode::kStopped;
  wakeup_ = kNeverLocal;
}

// ---- The search

void ConnectionPool::Start(LocalTime now) {
  search_began_at_ = now;
  BeginSearch(now, {}, /*is_first=*/true);
}

void ConnectionPool::Search(LocalTime now, const Failure& failure) {
  paused_until_ = AddMs(now, failure.at_least_ms);
  const Address* const hinted = Learn(now, failure.hint);
  if (is_searching()) {
    if (hinted != nullptr) OnLeaderNamed(now, {hinted->node, hinted->name});
    return;
  }
  const bool is_first = backoff_ms_ == 0;
  if (is_first) search_began_at_ = now;
  const LocalTime later = BackOff(now);
  const LocalTime at = is_first && hinted != nullptr ? paused_until_ : later;
  BeginSearch(at, hinted, is_first);
}

// The addresses start one step apart, so that a prompt node costs only one handshake.
void ConnectionPool::BeginSearch(LocalTime at, const Address* hinted, bool is_first) {
  mode_ = Mode::kSearching;
  polls_start_at_ = at;
  named_leader_ = NodeId();
  wakeup_ = LocalTime();
  leader_ = hinted != nullptr ? Member{hinted->node, hinted->name} : Member();
  CloseIf([](const Connection& each) { return each.state == State::kQueued; });
  for (Connection& connection : connections_) {
    if (connection.state == State::kIdle) connection.due = at;
    connection.is_unheard = connection.state == State::kIdle;
  }
  int64_t endpoints = hinted != nullptr ? 1 : 0;
  int64_t learned = hinted != nullptr || is_first ? 1 : 0;
  for (Address& address : addresses_) {
    address.is_tried = Count([&](const Connection& each) {
                         return each.has_answered() && each.hello.node == address.node;
                       }) > 0;
    // An own address also waits until its spare is overdue.
    const int64_t steps = address.is_tried      ? (address.is_own ? 1 : PeersOf(address))
                          : &address == hinted  ? 0
                          : address.is_endpoint ? endpoints++
                                                : learned++;
    address.dial_at = AddMs(at, steps * kStepMs);
  }
}

void ConnectionPool::OnLeaderNamed(LocalTime now, const Member& leader) {
  wakeup_ = LocalTime();
  Address* const named = Learn(now, leader.address);
  if (named == nullptr) return;
  leader_ = leader;
  if (named->node.is_zero()) named->node = leader.node;
  now = std::max(now, paused_until_);
  if (named->is_tried) {
    // The network may just have returned, and a new dial is quicker than TCP's retransmission.
    const auto is_stuck = [&](const Connection& each) {
      return each.address == named->name && each.state == State::kDialling &&
             now >= AddMs(each.since, kStepMs) + round_trip_ns_;
    };
    if (Count(is_stuck) > 0) named->dial_at = now;
    return;
  }
  for (Address& address : addresses_) {
    if (!address.is_tried) address.dial_at = std::max(address.dial_at, AddMs(now, kStepMs));
  }
  named->dial_at = now;
}

bool ConnectionPool::IsWantedInSearch(LocalTime now, const Address& address) const {
  // A balancer has led to its node only by chance.
  const bool is_leaders = IsLeaders(address.name, MayHaveSpare(address) ? address.node : NodeId());
  for (const Connection& each : connections_) {
    if (each.state == State::kQueued) return false;
    if (!each.has_answered()) {
      if (each.address == address.name && (each.is_awaited || each.is_short)) return false;
    } else if (each.hello.node == address.node && now < OverdueAt(each)) {
      if (address.is_own || (is_leaders && address.node == leader_.node)) return false;
    }
  }
  return is_leaders || !HasMajority(now);
}

// One node of a majority hears of any leader. The list may be outdated, so it is trusted only for a
// while.
bool ConnectionPool::HasMajority(LocalTime now) const {
  const auto answers = [&](NodeId member) {
    return Count([&](const Connection& each) {
             return each.hello.node == member && now < OverdueAt(each);
           }) > 0;
  };
  const int64_t endpoints = std::ranges::count(addresses_, true, &Address::is_endpoint);
  const int64_t size = std::max<int64_t>({std::ssize(members_), endpoints, 3});
  return now < AddMs(search_began_at_, kMajorityTrustMs) &&
         2 * std::ranges::count_if(members_, answers) > size;
}

bool ConnectionPool::IsLeaders(absl::string_view address, NodeId node) const {
  return !leader_.address.empty() &&
         (address == leader_.address || (!node.is_zero() && node == leader_.node));
}

bool ConnectionPool::IsUsable(LocalTime now, const Connection& connection) const {
  const NodeHello& hello = connection.hello;
  if (options_.any_node) return true;
  if (hello.leads()) return is_searching() || !leader_.address.empty();
  if (!is_searching() || now < AddMs(search_began_at_, options_.relay_after_ms)) return false;
  if (hello.leader_address.empty()) {
    return !hello.offers_poll && connections_.size() == 1;  // Its error will explain the outage.
  }
  return hello.offers_relay && (!hello.offers_poll || now >= RelayAt(connection));
}

// A relay and the later move to the leader cost two handshakes, and take as long as one dial.
LocalTime ConnectionPool::RelayAt(const Connection& connection) const {
  const NodeHello& hello = connection.hello;
  const bool is_new = !used_.leader.is_zero() && hello.leader != used_.leader;
  const size_t accepted = Count([&hello](const Connection& each) {
    return each.state >= State::kConnected &&
           (each.hello.node == hello.leader || each.address == hello.leader_address);
  });
  int64_t wait_ns = 0;
  if (hello.leader_address != connection.address && (accepted > 0 || is_direct_)) {
    // A new leader is busy with the other clients. The old one may be stuck behind a proxy, so it
    // gets only as long as the other nodes have needed.
    const int64_t busy_ns = is_new ? leader_patience_ns_ : named_at_ - search_began_at_;
    wait_ns = std::max(kStepMs * kNanosPerMilli + 3 * round_trip_ns_,
                       accepted > 0 ? std::min(busy_ns, leader_patience_ns_) : 0);
  }
  return std::max(named_at_ + wait_ns, is_new ? LocalTime() : connection.relay_at);
}

void ConnectionPool::OnFailed(LocalTime now, const Connection& failed, bool is_refused) {
  if (!is_searching()) {
    for (Connection& each : connections_) {
      if (each.hello.node == failed.hello.node) each.is_outdated = false;
    }
    // A node that closes each spare at once is dialled less and less often.
    const bool has_lasted =
        failed.has_answered() && now >= AddMs(failed.connected_at, kSpareLastedMs);
    for (Address& address : addresses_) {
      const bool is_same_node = failed.has_answered() && address.node == failed.hello.node;
      if (address.name != failed.address && !is_same_node) continue;
      if (has_lasted) address.lost_at = now;
      address.dial_at = is_refused && !IsLeaders(address.name, address.node)
                            ? now + JitteredNs(kRefusedSparePauseMs)
                            : NextSpareAt(now, address);
    }
    return;
  }
  const LocalTime at = BackOff(now);
  Address* next = nullptr;
  for (Address& address : addresses_) {
    if (!address.is_tried && (next == nullptr || address.dial_at < next->dial_at)) next = &address;
  }
  if (next != nullptr) next->dial_at = std::min(next->dial_at, at);
  if (Address* const address = FindAddress(failed.address)) {
    address->dial_at =
        AddMs(at, next != nullptr && next != address && next->is_endpoint ? kStepMs : 0);
  }
  // A node announces a new leader only on a connection that it counts as a spare.
  for (Connection& each : connections_) {
    if (each.state == State::kIdle && !each.hello.is_spare) each.due = std::min(each.due, at);
  }
}

LocalTime ConnectionPool::BackOff(LocalTime now) {
  backoff_ms_ = std::clamp(2 * backoff_ms_, options_.backoff_ms_min, options_.backoff_ms_max);
  return std::max(now + JitteredNs(backoff_ms_), paused_until_);
}

// ---- Spares

void ConnectionPool::Settle(LocalTime now) {
  mode_ = Mode::kSettled;
  wakeup_ = LocalTime();
  leader_ = {used_.leader, used_.leader_address};
  Learn(now, leader_.address);
  for (Connection& connection : connections_) connection.hello.leader = NodeId();
  for (Address& address : addresses_) {
    address.lost_at = now;
    address.dial_at = NextSpareAt(now, address);
  }
}

size_t ConnectionPool::spares_wanted() const {
  if (!used_.is_spare) return 0;
  return (members_.empty() ? options_.endpoints.size() : members_.size()) - 1;
}

void ConnectionPool::set_budget(size_t spares) {
  if (std::exchange(budget_, spares) != spares && mode_ == Mode::kSettled) wakeup_ = LocalTime();
}

void ConnectionPool::OnNewCredentials(LocalTime now) {
  wakeup_ = LocalTime();
  for (Address& address : addresses_)
    address.dial_at = std::min(address.dial_at, NextSpareAt(now, address));
}

bool ConnectionPool::AwaitsNotice() const {
  return Count([](const Connection& each) { return each.hello.is_spare; }) > 0 &&
         Count([](const Connection& each) { return each.hello.is_spare && each.hello.leads(); }) ==
             0;
}

bool ConnectionPool::IsWantedAsSpare(LocalTime now, const Address& address) const {
  const bool is_leaders = IsLeaders(address.name, address.node);
  const NodeId node = is_leaders ? leader_.node : address.node;
  size_t spares = 0;
  for (const Connection& each : connections_) {
    const bool is_present = !each.has_answered() || (!each.is_outdated && now < OverdueAt(each));
    const bool is_same = (!node.is_zero() && each.hello.node == node) ||
                         (!each.has_answered() && each.address == address.name);
    if (is_present && is_same) return false;
    if (!each.is_outdated) ++spares;
  }
  return is_leaders || (spares < budget_ && MayHaveSpare(address) && NeedsSpare(node));
}

// A single endpoint is probably a balancer, through which a client cannot choose a node.
bool ConnectionPool::MayHaveSpare(const Address& address) const {
  return (address.is_own && (used_.is_spare || address.is_endpoint)) ||
         (address.is_endpoint && options_.endpoints.size() > 1);
}

// If the node in use has not counted the connection as a spare, the principal is at its quota of
// spares, and probably at the other nodes too.
bool ConnectionPool::NeedsSpare(NodeId node) const {
  if (!used_.is_spare) return false;
  if (node.is_zero()) return true;
  return node != used_.node && (members_.empty() || std::ranges::count(members_, node) > 0);
}

// Connections that have answered come first.
void ConnectionPool::CloseSurplus() {
  size_t kept = 0;
  for (const bool has_answered : {true, false}) {
    CloseIf([&](const Connection& each) {
      if (each.has_answered() != has_answered) return false;
      if (has_answered && !each.hello.is_spare) return true;
      if (IsLeaders(has_answered ? "" : each.address, each.hello.node)) return false;
      const Address* const address = FindAddress(each.address);
      if (address == nullptr || !MayHaveSpare(*address)) return true;
      if (!NeedsSpare(each.hello.node) || budget_ == 0) return true;
      return !each.is_outdated && ++kept > budget_;
    });
  }
}

LocalTime ConnectionPool::NextSpareAt(LocalTime now, const Address& address) {
  const int64_t lacked_ms = (now - address.lost_at) / kNanosPerMilli;
  return now + JitteredNs(std::clamp(lacked_ms, kSparePauseMsMin, kSparePauseMsMax));
}

int64_t ConnectionPool::JitteredNs(int64_t ms) {
  const auto ns = static_cast<uint64_t>(ms * kNanosPerMilli);
  return static_cast<int64_t>(random_.Between(ns / 2, ns));
}

// ---- Addresses

void ConnectionPool::OnMembers(LocalTime now, const std::vector<Member>& members,
                               const Member& leader) {
  wakeup_ = LocalTime();
  used_.leader = leader.node;
  used_.leader_address = leader.address;
  leader_ = leader;
  const auto owners = [&members](const std::string& name) {
    return std::ranges::count(members, name, &Member::address);
  };
  std::erase_if(addresses_,
                [&](const Address& each) { return !each.is_endpoint && owners(each.name) == 0; });
  members_.clear();
  for (Address& address : addresses_) address.is_own = false;
  for (const Member& member : members) {
    if (members_.size() == kLearnedMax) break;
    members_.push_back(member.node);
    Address* const address = Learn(now, member.address);
    if (address == nullptr || owners(member.address) > 1) continue;
    address->is_own = true;
    address->node = member.node;
  }
  Learn(now, leader.address);
}

// Returns null if `name` is not an address.
ConnectionPool::Address* ConnectionPool::Learn(LocalTime now, absl::string_view name) {
  if (name.empty() || name.size() > kAddressBytesMax) return nullptr;
  if (Address* const known = FindAddress(name)) return known;
  const auto oldest = std::ranges::find(addresses_, false, &Address::is_endpoint);
  if (std::cmp_equal(addresses_.end() - oldest, kLearnedMax)) addresses_.erase(oldest);
  Address& address = addresses_.emplace_back(Address{.name = std::string(name), .lost_at = now});
  address.dial_at = is_searching() ? AddMs(now, kStepMs) : NextSpareAt(now, address);
  return &address;
}

int64_t ConnectionPool::PeersOf(const Address& address) const {
  return std::ranges::count(addresses_, address.is_endpoint, &Address::is_endpoint);
}

ConnectionPool::Address* ConnectionPool::FindAddress(absl::string_view name) {
  const auto found = std::ranges::find(addresses_, name, &Address::name);
  return found == addresses_.end() ? nullptr : &*found;
}

}  // namespace lockd::client
