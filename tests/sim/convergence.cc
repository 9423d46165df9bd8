#include "tests/sim/convergence.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "protocol/base/check.h"
#include "tests/sim/bounds.h"

namespace lockd::sim {

void Convergence::Run::Await(Time time, const char* what, const std::function<bool()>& done) const {
  await(scheduler.now() + time, what, done);
}

void Convergence::Run::Wait(Time time) const {
  const Time end = scheduler.now() + time;
  Await(time, "the end of a wait", [&] { return scheduler.now() >= end; });
}

SimNode* Convergence::Run::Leader() const {
  for (const auto& node : nodes) {
    if (node->is_up() && node->node().is_serving() && node->node().raft().term() == HighestTerm()) {
      return node.get();
    }
  }
  return nullptr;
}

raft::Term Convergence::Run::HighestTerm() const {
  raft::Term term;
  for (const auto& node : nodes) {
    if (node->is_up()) term = std::max(term, node->node().raft().term());
  }
  return term;
}

// Heals all clients and a majority of the nodes with intact disks. The other nodes keep their
// faults and are isolated.
void Convergence::HealCore() {
  std::vector<SimNode*> candidates;
  for (auto& node : run_.nodes) {
    if (node->is_wiped() || node->is_spare() || node->is_removed()) continue;
    // Only a restart shows whether a damaged disk is still usable.
    if (node->was_damaged()) node->Heal();
    if (!node->is_lost()) candidates.push_back(node.get());
  }
  // If membership changes, the current majority is unknown from outside, so heal all candidates.
  uint64_t size = candidates.size();
  if (!run_.swarm.changes_members()) {
    const size_t majority = run_.swarm.nodes / 2 + 1;
    LOCKD_CHECK(size >= majority, "the fault budget was exceeded");
    size = run_.random.Between(majority, size);
  }
  while (candidates.size() > size) {
    candidates.erase(candidates.begin() +
                     static_cast<std::ptrdiff_t>(run_.random.Below(candidates.size())));
  }
  run_.network.Heal();
  for (const SimNode* node : candidates) core_.insert(node->host());
  for (const auto& frozen : run_.nodes) {
    if (core_.contains(frozen->host())) continue;
    for (const auto& node : run_.nodes) run_.network.BlockBothWays(frozen->host(), node->host());
    for (const auto* client : run_.all_clients)
      run_.network.BlockBothWays(frozen->host(), client->host());
  }
  for (SimNode* node : candidates) {
    run_.put_up_to_date(*node);
    node->Heal();
  }
  for (auto& client : run_.clients) {
    client->Resume();
    if (!client->is_up()) client->Start();
  }
  for (auto& client : run_.simple_clients) {
    if (!client->is_up()) client->Start();
  }
}

void Convergence::HealRest() {
  run_.network.Heal();
  for (auto& node : run_.nodes) {
    if (node->is_lost() || node->is_spare() || node->is_removed()) continue;
    core_.insert(node->host());
    run_.put_up_to_date(*node);
    node->Heal();
  }
}

bool Convergence::NeedsSnapshot() const {
  raft::Index base;
  raft::Index last{UINT64_MAX};
  for (const auto& node : run_.nodes) {
    if (!core_.contains(node->host()) || !node->is_up()) continue;
    base = std::max(base, node->node().raft().log().base_index());
    last = std::min(last, node->node().raft().last_index());
  }
  return last < base;
}

const SimNode* Convergence::Leader() const {
  for (const auto& node : run_.nodes) {
    if (core_.contains(node->host()) && node->is_up() && node->node().is_serving()) {
      return node.get();
    }
  }
  return nullptr;
}

// A node without a log knows only the address that it was given to join.
bool Convergence::HasNobodyToAsk(const SimNode& node) const {
  return node.node().raft().last_index().is_zero() &&
         std::none_of(run_.nodes.begin(), run_.nodes.end(), [&](const auto& other) {
           return other->peer_address() == node.contact_address() && other->is_up() &&
                  run_.log.IsMember(other->node_id());
         });
}

// Returns true if no membership change is in progress, every member that has started is a voter,
// and every removed node knows that it was removed. A learner that has lost its disk stays one.
bool Convergence::MembersAreSettled() const {
  const std::vector<state::Member>& members = run_.log.reference().members();
  const auto has_lost_disk = [this](NodeId id) {
    return std::ranges::any_of(run_.nodes, [id](const auto& node) {
      return node->node_id() == id && (node->is_lost() || node->is_wiped());
    });
  };
  const bool are_voters = std::all_of(members.begin(), members.end(), [&](const auto& member) {
    return member.role == state::MemberRole::kVoter || member.incarnation.is_zero() ||
           (member.role == state::MemberRole::kLearner && has_lost_disk(member.node_id));
  });
  return are_voters && std::all_of(run_.nodes.begin(), run_.nodes.end(), [this](const auto& node) {
           return !node->is_up() || node->is_wiped() || run_.log.IsMember(node->node_id()) ||
                  node->node().is_forming() || HasNobodyToAsk(*node);
         });
}

bool Convergence::NothingIsLeft() const {
  const state::LockDatabase& state = run_.log.reference();
  return state.session_count() == 0 && state.lock_count() == 0 && state.waiter_count() == 0;
}

bool Convergence::CoreHas(raft::Index commit) const {
  return std::all_of(run_.nodes.begin(), run_.nodes.end(), [&](const auto& node) {
    return !core_.contains(node->host()) || node->is_lost() ||
           !run_.log.IsMember(node->node_id()) ||
           (node->is_up() && node->node().raft().commit_index() >= commit);
  });
}

bool Convergence::AllReplicasAlike() const {
  const SimNode* const leader = Leader();
  if (leader == nullptr) return false;
  return std::all_of(run_.nodes.begin(), run_.nodes.end(), [&](const auto& node) {
    // Their digests were compared with the reference at that index.
    return node->is_lost() || node->is_wiped() || node->is_spare() ||
           !run_.log.IsMember(node->node_id()) ||
           (node->is_up() &&
            node->node().raft().applied_index() == leader->node().raft().applied_index());
  });
}

void Convergence::Demand() {
  run_.trace("healed: a core, from here on");
  HealCore();
  const Time healed_at = run_.scheduler.now() + (NeedsSnapshot() ? kSnapshotTime : 0);
  // A length field that was corrupted earlier is detected only when the frame times out.
  const Time stuck_links = run_.swarm.has(Fault::kBytesCorrupted) ? kPeerFrameTimeout : 0;
  const Time silent_links =
      run_.swarm.has_silent_links() ? LinkTime(run_.swarm.election_ms_max) : 0;
  const Time led_by =
      healed_at + stuck_links + silent_links + 3 * run_.swarm.election_ms_max * kMillis;
  run_.await(led_by, "a serving leader", [this] { return Leader() != nullptr; });
  if (run_.swarm.has_silent_links()) {
    const raft::Index commit = Leader()->node().raft().commit_index();
    run_.await(led_by + kSeconds, "replication to all healed nodes",
               [this, commit] { return CoreHas(commit); });
  }
  const Time led_at = run_.scheduler.now();
  for (ClientProcess* const client : run_.all_clients) client->Finish();
  // A queue drains one hold after another; a dead session's lock takes its TTL first.
  const Time ttl = run_.swarm.LongestSession();
  const size_t tasks = run_.swarm.nests_locks ? 5 : 3;
  const Time drain = static_cast<Time>(run_.all_clients.size() * tasks) * 6 * run_.swarm.hold_mean;
  const Time done_by = led_at + kAnswerTime + ttl + kExpirySlack + drain;
  run_.await(done_by, "an answer to every operation, and the close of every session", [this] {
    return std::all_of(run_.all_clients.begin(), run_.all_clients.end(),
                       [](const ClientProcess* client) { return client->is_finished(); });
  });
  run_.await(std::max(done_by, run_.scheduler.now() + ttl + kExpirySlack),
             "the end of all dead sessions, of their holds and waiters",
             [this] { return NothingIsLeft(); });
  run_.trace("healed: everything");
  HealRest();
  run_.await(run_.scheduler.now() + kCatchUpTime + kSnapshotTime, "equality of all replicas",
             [this] { return MembersAreSettled() && AllReplicasAlike(); });
  run_.log.reference().CheckInvariants();
  DemandNoChannels();
}

// All clients have left by now, and strangers and floods leave within seconds.
void Convergence::DemandNoChannels() {
  // A corrupted length field can hide a trunk's last frames until the trunk is used again.
  if (run_.swarm.has(Fault::kBytesCorrupted)) {
    for (const auto& from : run_.nodes) {
      for (const auto& to : run_.nodes) run_.network.BreakTrunk(from->host(), to->host());
    }
  }
  run_.Await(kCatchUpTime, "the end of all channels", [this] {
    return std::ranges::none_of(
        run_.nodes, [](const auto& node) { return node->is_up() && node->node().channels() > 0; });
  });
}

}  // namespace lockd::sim
