#include "client/session/link/spare_plan.h"

#include <algorithm>
#include <cstdint>

#include "client/session/link/timers.h"

namespace lockd::client {

size_t SparePlan::spares_wanted() const {
  if (!is_supported_) return 0;
  const size_t members = book_.members().size();
  return (members > 0 ? members : static_cast<size_t>(book_.endpoint_count())) - 1;
}

void SparePlan::Begin(LocalTime now, const NodeHello& used) {
  used_node_ = used.node;
  is_supported_ = used.is_spare;
  misses_ = 0;
  for (Address& address : book_.addresses()) {
    address.lost_at = now;
    address.dial_at = NextDialAt(now, address);
  }
}

LocalTime SparePlan::NextDialAt(LocalTime now, const Address& address) {
  const int64_t lacked_ms = (now - address.lost_at) / kNanosPerMilli;
  const int64_t least_ms = book_.IsBalancer(address) ? kBalancerPauseMsMin : kSparePauseMsMin;
  return now + JitteredNs(random_, std::clamp(lacked_ms, least_ms, kSparePauseMsMax));
}

bool SparePlan::IsWanted(LocalTime now, const Address& address) const {
  const bool is_leaders = book_.IsLeaders(address.name, book_.NodeAt(address));
  const NodeId node = is_leaders ? book_.leader().node : book_.NodeAt(address);
  // Dials to hidden members must not keep a balancer from being dialled.
  const bool is_balancer = book_.IsBalancer(address);
  size_t spares = 0;
  for (const PooledConnection& each : connections_) {
    const bool is_present = !each.has_answered() || (!each.is_outdated && now < each.overdue_at);
    const bool is_same =
        (!node.is_zero() && each.hello.node == node) || each.IsDialTo(address.name);
    if (is_present && is_same) return false;
    if (!each.is_outdated && (each.has_answered() || !is_balancer)) ++spares;
  }
  const bool has_room = spares < (is_balancer ? 1 : budget_);
  return is_leaders || (has_room && address.may_have_spare() && Needs(node));
}

bool SparePlan::OnHello(const NodeHello& hello) {
  misses_ = hello.node == used_node_ ? misses_ + 1 : 0;
  return hello.is_spare && misses_ == 0;
}

// Connections that have answered are kept first.
std::vector<LinkId> SparePlan::Surplus() const {
  size_t kept = 0;
  const auto oldest_spare = std::ranges::find_if(connections_, [](const PooledConnection& each) {
    return each.has_answered() && !each.is_outdated;
  });
  const auto is_surplus = [&](const PooledConnection& each) {
    if (each.is_successor) return false;
    if (each.has_answered() && !each.hello.is_spare) return true;
    if (book_.IsLeaders(each.has_answered() ? "" : each.address, each.hello.node)) return false;
    const Address* const address = book_.Find(each.address);
    if (address == nullptr || !address->may_have_spare() || !Needs(each.hello.node)) return true;
    if (book_.IsBalancer(*address)) {
      if (oldest_spare != connections_.end() && &each != &*oldest_spare) return true;
      if (!each.has_answered()) return false;
    }
    return !each.is_outdated && ++kept > budget_;
  };
  std::vector<LinkId> surplus;
  for (const bool has_answered : {true, false}) {
    for (const PooledConnection& each : connections_) {
      if (each.has_answered() == has_answered && is_surplus(each)) surplus.push_back(each.link);
    }
  }
  return surplus;
}

void SparePlan::OnFailure(LocalTime now, const PooledConnection& failed, bool is_refused) {
  for (PooledConnection& each : connections_) {
    if (each.address == failed.address && failed.hello.node != used_node_)
      each.is_outdated = false;  // Its replacement has failed.
  }
  // A node that closes each spare at once is dialled less and less often.
  const bool has_lasted =
      failed.has_answered() && now >= AddMs(failed.connected_at, kSpareLastedMs);
  is_refused |= failed.has_answered() && misses_ >= kBalancerTries;
  for (Address& address : book_.addresses()) {
    const bool may_reach_it = address.node == failed.hello.node || book_.IsBalancer(address);
    if (address.name != failed.address && !(failed.has_answered() && may_reach_it)) continue;
    if (has_lasted) address.lost_at = now;
    address.dial_at = is_refused && !book_.IsLeaders(address.name, book_.NodeAt(address))
                          ? now + JitteredNs(random_, kRefusedSparePauseMs)
                          : NextDialAt(now, address);
  }
}

void SparePlan::EndRefusals(LocalTime now) {
  for (Address& address : book_.addresses())
    address.dial_at = std::min(address.dial_at, NextDialAt(now, address));
}

bool SparePlan::Needs(NodeId node) const {
  const std::vector<NodeId>& members = book_.members();
  const bool is_member = members.empty() || std::ranges::count(members, node) > 0;
  return is_supported_ && budget_ > 0 && (node.is_zero() || (node != used_node_ && is_member));
}

}  // namespace lockd::client
