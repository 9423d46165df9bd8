#include "client/session/link/search_plan.h"

#include <algorithm>

#include "client/session/link/timers.h"
#include "protocol/base/check.h"

namespace lockd::client {

SearchPlan::SearchPlan(const FinderOptions& options, const PoolTimes& times, AddressBook& book,
                       const PooledConnections& connections, Random& random)
    : options_(options), times_(times), book_(book), connections_(connections), random_(random) {
  LOCKD_CHECK(0 < options_.backoff_ms_min && options_.backoff_ms_min <= options_.backoff_ms_max,
              options_.backoff_ms_min, "..", options_.backoff_ms_max);
}

LocalTime SearchPlan::Start(LocalTime now) {
  began_at_ = now;
  return Begin(now, /*is_first=*/true);
}

LocalTime SearchPlan::Resume(LocalTime now) {
  const bool is_first = backoff_ms_ == 0;
  if (is_first) began_at_ = now;
  const LocalTime later = BackOff(now);
  return Begin(is_first && !book_.leader().address.empty() ? paused_until_ : later, is_first);
}

// The addresses start one step apart, so that a prompt node costs only one handshake.
LocalTime SearchPlan::Begin(LocalTime at, bool is_first) {
  const std::string& leader = book_.leader().address;
  int64_t endpoint_turn = leader.empty() ? 0 : 1;
  int64_t learned_turn = is_first ? 1 : endpoint_turn;
  for (Address& address : book_.addresses()) {
    address.is_tried = std::ranges::any_of(connections_, [&](const PooledConnection& each) {
      return each.has_answered() && each.hello.node == address.node;
    });
    int64_t turn = 0;
    if (address.is_tried) {
      // An own address also waits until its spare is overdue.
      turn = address.is_own ? 1 : book_.PeersOf(address);
    } else if (address.name != leader) {
      turn = address.is_endpoint ? endpoint_turn++ : learned_turn++;
    }
    address.dial_at = AddMs(at, turn * kStepMs);
    // A spare will probably hear of the leader by then.
    if (book_.IsBalancer(address) &&
        std::ranges::any_of(connections_, &PooledConnection::has_answered)) {
      address.dial_at = std::max(address.dial_at, began_at_ + times_.spare_patience_ns);
      address.is_tried = true;
    }
  }
  return at;
}

void SearchPlan::Postpone(int64_t ns) {
  for (Address& address : book_.addresses()) {
    if (address.dial_at != kNeverLocal) address.dial_at += ns;
  }
}

bool SearchPlan::IsWanted(LocalTime now, const Address& address) const {
  const bool is_leaders =
      book_.IsLeaders(address.name, address.may_have_spare() ? book_.NodeAt(address) : NodeId());
  const bool has_one_node = address.is_own || (is_leaders && address.node == book_.leader().node);
  for (const PooledConnection& each : connections_) {
    if (each.state == PooledConnection::State::kQueued) return false;
    if (each.IsDialTo(address.name) && (each.is_awaited || each.is_short)) return false;
    const bool is_present = each.has_answered() && now < each.overdue_at;
    if (is_present && each.hello.node == address.node && has_one_node) return false;
  }
  return is_leaders || !HasMajority(now);
}

int64_t SearchPlan::LimitMs(LocalTime now, bool is_short) const {
  if (!is_short) return options_.silence_ms.value_or(times_.connect_timeout_ms);
  const int64_t searched_ms = (now - began_at_) / kNanosPerMilli;
  return std::min(times_.connect_timeout_ms, std::clamp(searched_ms / 4, kStepMs, kShortDialMsMax));
}

void SearchPlan::OnLeaderNamed(LocalTime now, const AddressBook::Member& leader) {
  if (book_.Learn(now, leader.address) == nullptr) return;
  Address& named = *book_.SetLeader(now, leader);
  if (named.node.is_zero()) named.node = leader.node;
  now = std::max(now, paused_until_);
  const auto is_stuck = [&](const PooledConnection& each) {
    return each.address == named.name && each.state == PooledConnection::State::kDialling &&
           now >= AddMs(each.since, kStepMs) + times_.round_trip_ns;
  };
  if (!named.is_tried) {
    for (Address& address : book_.addresses()) {
      if (!address.is_tried) address.dial_at = std::max(address.dial_at, AddMs(now, kStepMs));
    }
    named.dial_at = now;
  } else if (std::ranges::any_of(connections_, is_stuck)) {
    // The network may just have returned, and a new dial is quicker than TCP's retransmission.
    named.dial_at = now;
  }
}

// Behind a balancer, the next dial may reach another node, but each costs a handshake.
void SearchPlan::OnKept(LocalTime now, const PooledConnection& connection) {
  Address* const address = book_.Find(connection.address);
  if (connection.hello.is_repeated || address == nullptr || address->is_own) return;
  const int64_t searched_ms = (now - began_at_) / kNanosPerMilli;
  address->dial_at = AddMs(now, std::clamp(searched_ms / 2, kStepMs, kRestMsMax));
}

// An untried address takes the next turn, because a near node that fails at once must not hide a
// distant one.
LocalTime SearchPlan::OnFailure(LocalTime now, const PooledConnection& failed) {
  const LocalTime at = BackOff(now);
  Address* next = nullptr;
  for (Address& address : book_.addresses()) {
    if (!address.is_tried && (next == nullptr || address.dial_at < next->dial_at)) next = &address;
  }
  if (next != nullptr) next->dial_at = std::min(next->dial_at, at);
  if (Address* const address = book_.Find(failed.address)) {
    address->dial_at =
        AddMs(at, next != nullptr && next != address && next->is_endpoint ? kStepMs : 0);
  }
  return at;
}

LocalTime SearchPlan::BackOff(LocalTime now) {
  backoff_ms_ = std::clamp(2 * backoff_ms_, options_.backoff_ms_min, options_.backoff_ms_max);
  return std::max(now + JitteredNs(random_, backoff_ms_), paused_until_);
}

// One node of a majority hears of any leader. The list may be outdated, so it is trusted only for a
// while.
bool SearchPlan::HasMajority(LocalTime now) const {
  const auto is_present = [&](NodeId member) {
    return std::ranges::any_of(connections_, [&](const PooledConnection& each) {
      return each.hello.node == member && now < each.overdue_at;
    });
  };
  const int64_t size = std::max<int64_t>({std::ssize(book_.members()), book_.endpoint_count(), 3});
  return now < AddMs(began_at_, kMajorityTrustMs) &&
         2 * std::ranges::count_if(book_.members(), is_present) > size;
}

}  // namespace lockd::client
