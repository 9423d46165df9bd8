#include "server/node/peers/dial_policy.h"

#include <algorithm>
#include <utility>

#include "protocol/base/reach.h"

namespace lockd::node {

LinkTimeouts LinkTimeoutsFor(int64_t election_ms_max) {
  return {.dial_ms = std::clamp<int64_t>(election_ms_max / 6, 100, 1'000),
          .silence_ms = std::clamp<int64_t>(2 * election_ms_max, 1'000, 60'000)};
}

int DialRoundsFor(int64_t dial_ms) {
  constexpr int64_t kRoundTripMsMax = 1'200;
  return static_cast<int>((kRoundTripMsMax + dial_ms - 1) / dial_ms);
}

void DialPolicy::OnConnected(NodeId peer) {
  const auto found = targets_.find(peer);
  if (found != targets_.end()) found->second.state = State::kUp;
}

void DialPolicy::OnFailed(NodeId peer) {
  const auto found = targets_.find(peer);
  if (found == targets_.end() || found->second.state != State::kDialling) return;
  found->second.state = State::kResting;
  found->second.ended = Ended::kOfNoUse;
}

void DialPolicy::OnBroken(NodeId peer, bool was_greeted) {
  const auto found = targets_.find(peer);
  if (found == targets_.end() || found->second.state != State::kUp) return;
  found->second.state = State::kResting;
  found->second.ended = was_greeted ? Ended::kOfUse : Ended::kOfNoUse;
  found->second.elsewhere = !was_greeted;
}

void DialPolicy::OnPeerUpdate(NodeId peer) {
  const auto found = targets_.find(peer);
  if (found != targets_.end()) found->second.has_update = true;
}

std::vector<PeerDial> DialPolicy::TakeDue(const std::vector<state::Member>& peers, LocalTime now) {
  for (const state::Member& peer : peers) {
    Target& target = targets_[peer.node_id];
    if (target.address == peer.peer_address) continue;
    target = Target{.address = peer.peer_address, .due = now};
  }
  if (targets_.size() > peers.size()) {
    std::erase_if(targets_, [&peers](const auto& entry) {
      return std::none_of(peers.begin(), peers.end(), [&entry](const state::Member& peer) {
        return peer.node_id == entry.first;
      });
    });
  }
  std::vector<PeerDial> due;
  for (auto& [peer, target] : targets_) {
    SetRest(target, now);
    if (target.state == State::kUp || target.due > now) continue;
    if (target.state == State::kDialling) LOCKD_REACH(kDialledAgainAtNews);
    target.state = State::kDialling;
    target.tried_at = now;
    target.due = kNeverLocal;
    target.has_update = false;
    due.push_back({.peer = peer, .address = target.address, .elsewhere = target.elsewhere});
  }
  return due;
}

void DialPolicy::SetRest(Target& target, LocalTime now) {
  const Ended ended = std::exchange(target.ended, Ended::kNot);
  if (ended != Ended::kNot) {
    // A link that worked for a while resets the backoff.
    const bool lasted = now - target.tried_at >= kRestMsMax * kNanosPerMilli;
    if (ended == Ended::kOfUse && lasted) target.rest_ms = 0;
    target.rest_ms = std::clamp(2 * target.rest_ms, kRestMsMin, kRestMsMax);
    const auto jittered = static_cast<int64_t>(random_.Between(
        static_cast<uint64_t>(target.rest_ms / 2), static_cast<uint64_t>(target.rest_ms)));
    // The backoff counts from the start of the dial, so a dial that timed out is retried at once.
    target.due = target.tried_at + jittered * kNanosPerMilli;
  }
  if (target.state == State::kUp) target.has_update = false;
  if (!target.has_update) return;
  // Without a minimum delay, two nodes that drop each other's links would redial in a tight loop. A
  // pending dial may go to an old address, but it may also be about to finish its TLS handshake.
  target.due =
      std::min(target.due, target.state == State::kDialling ? AddMs(now, kAnswerMs)
                                                            : AddMs(target.tried_at, kRestMsMin));
}

LocalTime DialPolicy::NextWakeup() const {
  LocalTime next = kNeverLocal;
  for (const auto& [peer, target] : targets_) {
    if (target.state != State::kUp) next = std::min(next, target.due);
  }
  return next;
}

}  // namespace lockd::node
