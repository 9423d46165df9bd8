#include "tests/sim/single_faults.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "tests/sim/bounds.h"

namespace lockd::sim {
namespace {

constexpr int kFaultsPerSeed = 6;
constexpr std::array kSingleFaultNames = {
    "crash", "freeze", "silence", "restart", "cluster freeze", "cluster silence", "slow leaders"};
// Longer than the TTL, so a client cannot wait for the node to return.
constexpr Time kNodeOutage = 12 * kSeconds;
constexpr Time kClusterOutage = 3 * kSeconds;
// A follower must give up a stalled trunk within this time, even if it is distant.
constexpr Time kStallTime = 3 * kSeconds;
constexpr Time kFarLatency = 25 * kMillis;
constexpr Time kSlowLatency = 150 * kMillis;
constexpr Time kSettlingTime = 25 * kSeconds;
// A node that has been a slow leader ranks below a distant one for this long: after one departure,
// and at most after several.
constexpr Time kFirstSlownessMemory = 40 * kSeconds;
constexpr Time kSlownessMemory = 600 * kSeconds;

}  // namespace

Swarm SingleFaults::SwarmOf(uint64_t seed) {
  Swarm swarm;
  swarm.nodes = Random(seed).Chance(3, 4) ? 3 : 5;
  swarm.clients = 6;
  swarm.balanced_clients = 3;
  swarm.locks = 8;
  swarm.think_mean = 2 * kSeconds;
  swarm.hold_mean = kSeconds;
  // The defaults of the libraries, and the grace of lockctl.
  swarm.ttl_ms = 10'000;
  swarm.grace_ms = 10'000;
  swarm.rates[static_cast<size_t>(Fault::kConnectionStalled)] = 100;
  if (seed >= kFirstCountingSeed) {
    swarm.clients = 12;
    swarm.has_spare_connections = false;
    swarm.balanced_clients = seed % 2 == 0 ? 0 : swarm.clients;
    swarm.ttl_ms = swarm.grace_ms = 30'000;
  }
  return swarm;
}

SingleFaults::SingleFaults(Convergence::Run run, SimFlooder& flooder, uint64_t seed)
    : run_(std::move(run)),
      flooder_(flooder),
      is_counting_(seed >= kFirstCountingSeed),
      special_(is_counting_ ? Special::kNone
                            : static_cast<Special>((seed - kFirstSeed) %
                                                   static_cast<uint64_t>(Special::kCount))),
      special_node_(*run_.nodes[run_.random.Below(run_.nodes.size())]) {}

void SingleFaults::Demand() {
  run_.trace(absl::StrCat("single faults: node ", special_node_.node_id(), " is special in way ",
                          static_cast<int>(special_)));
  SetLatencies(nullptr);
  run_.network.SetFirewall(special_node_.host(), special_ == Special::kFirewalled);
  AwaitGoodLeader();
  run_.network.on_stream = [this](HostId from, HostId to, bool is_trunk) {
    run_.trace(absl::StrCat("host ", from, " dials ", is_trunk ? "a trunk to " : "", "host ", to));
    streams_.push_back({from, to, is_trunk});
  };
  if (is_counting_) {
    LimitHandshakes(Kind::kRestart, 4);
    LimitHandshakes(Kind::kCrash, 4);
    LimitHandshakes(Kind::kNoLeader, 6);
  } else {
    SurviveRandomFaults();
    SurviveTrunkFaults();
  }
  run_.network.on_stream = nullptr;
}

void SingleFaults::SurviveRandomFaults() {
  int slowdowns = 0;
  for (int i = 0; i < kFaultsPerSeed; ++i) {
    const auto kind = static_cast<Kind>(run_.random.Below(static_cast<uint64_t>(Kind::kCount)));
    if (kind == Kind::kSlowLeaders) ++slowdowns;
    const bool needs_near_successor = kind == Kind::kRestart && special_ == Special::kFar;
    if (needs_near_successor && slowdowns > 0)
      run_.Wait(slowdowns == 1 ? kFirstSlownessMemory : kSlownessMemory);
    Survive(kind);
  }
}

void SingleFaults::KeepSessions(const char* name, const std::function<void()>& fault) {
  std::vector<SessionId> sessions;
  for (const auto& client : run_.clients) sessions.push_back(client->session_id());
  streams_.clear();
  fault();
  int losses = 0;
  for (size_t i = 0; i < sessions.size(); ++i) {
    if (run_.clients[i]->session_id() != sessions[i] || !run_.clients[i]->BelievesInSession())
      ++losses;
  }
  LOCKD_CHECK(losses == 0, "NoNeedlessLoss: a ", name, " cost ", losses, " of ", sessions.size(),
              " clients their sessions");
}

void SingleFaults::Survive(Kind kind) {
  SimNode& leader = *run_.Leader();
  SimNode& victim =
      run_.random.Chance(1, 2) ? leader : *run_.nodes[run_.random.Below(run_.nodes.size())];
  const raft::Term term = run_.HighestTerm();
  const char* const name = kSingleFaultNames.at(static_cast<size_t>(kind));
  run_.trace(absl::StrCat("single fault: ", name, ", victim ", victim.node_id()));
  const bool needs_no_handshake = kind != Kind::kSilence && kind <= Kind::kClusterFreeze;
  KeepSessions(name, [&] {
    if (needs_no_handshake && special_ != Special::kFirewalled) {
      InjectWithoutHandshakes(kind, victim);
    } else {
      Inject(kind, victim);
    }
    AwaitGoodLeader();
  });
  CheckStreamsBetweenNodes(kind, victim);
  if (kind > Kind::kRestart) return;
  const uint64_t elections = run_.HighestTerm() - term;
  LOCKD_CHECK(&victim == &leader || elections == 0, "LeaderStays: the ", name,
              " of a follower caused ", elections, " elections");
  LOCKD_CHECK(kind != Kind::kRestart || elections <= 1,
              "SuccessorStays: the restart of the leader caused ", elections, " elections");
}

void SingleFaults::CheckStreamsBetweenNodes(Kind kind, const SimNode& victim) const {
  // The kernel ends the trunks whose packets are lost.
  if (kind == Kind::kClusterSilence || kind == Kind::kNoLeader) return;
  const bool loses_trunks =
      kind == Kind::kCrash || kind == Kind::kRestart || kind == Kind::kSilence;
  for (const Stream& stream : streams_) {
    if (!IsNode(stream.from)) continue;
    const bool is_of_victim = stream.from == victim.host() || stream.to == victim.host();
    LOCKD_CHECK(stream.is_trunk && is_of_victim && loses_trunks, "NoHandshakeBetweenNodes: a ",
                kSingleFaultNames.at(static_cast<size_t>(kind)), " with victim ", victim.node_id(),
                " made node ", stream.from, " dial a ", stream.is_trunk ? "trunk" : "relay",
                " to node ", stream.to);
  }
}

void SingleFaults::InjectWithoutHandshakes(Kind kind, SimNode& victim) {
  std::set<HostId> prepared;
  for (size_t i = run_.swarm.balanced_clients; i < run_.clients.size(); ++i) {
    if (run_.clients[i]->spares() == SimClient::Spares::kNone) continue;
    run_.clients[i]->StallHandshakes(true);
    prepared.insert(run_.clients[i]->host());
  }
  Inject(kind, victim);
  const auto dials = std::ranges::count_if(streams_, [&](const Stream& stream) {
    return prepared.contains(stream.from) && stream.to != victim.host();
  });
  // Clients cannot tell stopped nodes from dead connections, so they dial in vain.
  LOCKD_CHECK(dials == 0 || kind == Kind::kClusterFreeze, "NoHandshake: ", prepared.size(),
              " clients with spares have dialled healthy nodes ", dials, " times");
  if (kind == Kind::kClusterFreeze) run_.Wait(kNodeOutage);
  for (const auto& client : run_.clients) client->StallHandshakes(false);
}

void SingleFaults::LimitHandshakes(Kind kind, size_t per_client_max) {
  const auto has = [](const auto& processes, HostId host) {
    return std::any_of(processes.begin(), processes.end(),
                       [host](const auto& each) { return each->host() == host; });
  };
  SimNode& victim = *run_.Leader();
  streams_.clear();
  Inject(kind, victim);
  AwaitGoodLeader();
  CheckStreamsBetweenNodes(kind, victim);
  size_t handshakes = 0;
  for (const auto& [from, to, is_trunk] : streams_) {
    if (IsNode(from)) handshakes += 2;  // at both ends
    if (IsNode(to) && (has(run_.clients, from) || run_.network.IsBalancer(from))) ++handshakes;
  }
  const std::string report =
      absl::StrCat("fault ", static_cast<int>(kind), " cost ", run_.clients.size(), " clients ",
                   handshakes, " handshakes");
  run_.trace(report);
  LOCKD_CHECK(handshakes > 0 && handshakes <= per_client_max * run_.clients.size(),
              "FewHandshakes: ", report);
}

void SingleFaults::Inject(Kind kind, SimNode& victim) {
  Time duration = kNodeOutage;
  switch (kind) {
    case Kind::kCrash:
      victim.Crash();
      break;
    case Kind::kFreeze:
      victim.Pause(/*suspended=*/false);
      break;
    case Kind::kSilence:
      run_.network.Isolate(victim.host());
      break;
    case Kind::kRestart:
      victim.Stop();
      break;
    case Kind::kClusterFreeze:
      for (const auto& node : run_.nodes) node->Pause(/*suspended=*/false);
      duration = kClusterOutage;
      break;
    case Kind::kClusterSilence:
      for (const auto& node : run_.nodes) run_.network.Isolate(node->host());
      duration = kClusterOutage;
      break;
    case Kind::kSlowLeaders:
      SetLatencies(run_.Leader());
      run_.Wait(kNodeOutage);
      SetLatencies(nullptr);
      run_.Wait(kNodeOutage);
      SetLatencies(run_.Leader());
      break;
    case Kind::kNoLeader:
      for (const auto& from : run_.nodes) {
        for (const auto& to : run_.nodes) run_.network.Block(from->host(), to->host());
      }
      duration = 10 * kSeconds;
      break;
    case Kind::kCount:
      LOCKD_UNREACHABLE();
  }
  run_.Wait(duration);
  SetLatencies(nullptr);
  run_.network.UnblockAll();
  for (const auto& node : run_.nodes) node->Heal();
}

void SingleFaults::SetLatencies(const SimNode* slow) {
  const auto latency_of = [&](const SimNode& node) -> Time {
    if (&node == slow) return kSlowLatency;
    return special_ == Special::kFar && &node == &special_node_ ? kFarLatency : 0;
  };
  for (const auto& from : run_.nodes) {
    for (const auto& to : run_.nodes) {
      run_.network.SetLatency(from->host(), to->host(), latency_of(*from) + latency_of(*to));
    }
  }
}

void SingleFaults::AwaitGoodLeader() {
  const auto has_good_leader = [this] {
    const SimNode* const leader = run_.Leader();
    return leader != nullptr && (special_ == Special::kNone || leader != &special_node_);
  };
  // The end of an outage of the whole cluster can cause an election.
  run_.Wait(2 * kSeconds);
  run_.Await(special_ == Special::kFar ? 58 * kSeconds : 8 * kSeconds,
             "a near and reachable leader", has_good_leader);
  run_.Wait(kSettlingTime);
  LOCKD_CHECK(has_good_leader(), "LeaderStays: the leadership has left a good node");
}

// ---- Trunks

void SingleFaults::SurviveTrunkFaults() {
  const raft::Term term = run_.HighestTerm();
  KeepSessions("break of the trunks", [this] { BreakTrunks(); });
  KeepSessions("stall of the trunks", [this] { StallTrunks(); });
  KeepSessions("flood", [this] { FloodTrunk(); });
  LOCKD_CHECK(run_.HighestTerm() == term, "LeaderStays: a fault of the trunks caused an election");
}

void SingleFaults::BreakTrunks() {
  run_.trace("single fault: the trunks break");
  const HostId leader = run_.Leader()->host();
  for (const auto& node : run_.nodes) {
    const bool is_broken = run_.network.BreakTrunk(node->host(), leader);
    LOCKD_CHECK(is_broken || node->host() == leader, "TrunksStand: node ", node->node_id(),
                " has no trunk to the leader");
  }
  run_.Wait(kNodeOutage);
  DemandRelays("a break", /*floods=*/1, /*requests=*/1);
}

void SingleFaults::StallTrunks() {
  run_.trace("single fault: the trunks stall");
  const HostId leader = run_.Leader()->host();
  for (const auto& node : run_.nodes) {
    run_.network.StallTrunk(node->host(), leader, run_.scheduler.now() + 2 * kNodeOutage);
  }
  // Other clients would hide a stall, because they move to the leader. This one stays.
  flooder_.Flood(FollowerHost(), /*requests=*/1, /*replies=*/1);
  run_.Await(kStallTime, "a reply through a stalled trunk",
             [this] { return flooder_.floods_in_progress() == 0; });
  DemandRelays("a stall", /*floods=*/1, /*requests=*/1);
  run_.Wait(kNodeOutage);
  run_.network.EndTrunkStalls();
}

void SingleFaults::FloodTrunk() {
  run_.trace("single fault: clients flood a trunk");
  // These leave while their replies are in transit, which must not use up the trunk's window.
  for (int round = 0; round < 4; ++round) {
    for (int i = 0; i < 4; ++i) {
      flooder_.Flood(FollowerHost(), SimFlooder::kRequestsMax, run_.random.Between(2, 50));
    }
    run_.Wait(kSeconds);
  }
  DemandRelays("clients have left in a flood", /*floods=*/5, SimFlooder::kRequestsMax);
  run_.Wait(kNodeOutage);
}

void SingleFaults::DemandRelays(const char* after, uint64_t floods, uint64_t requests) {
  const uint64_t served = flooder_.floods_served() + floods;
  for (uint64_t i = 0; i < floods; ++i) flooder_.Flood(FollowerHost(), requests, requests);
  run_.Await(kAnswerTime, absl::StrCat("the reply to every relayed read after ", after).c_str(),
             [&] { return flooder_.floods_served() >= served; });
}

HostId SingleFaults::FollowerHost() const {
  for (const auto& node : run_.nodes) {
    const bool is_hidden = special_ == Special::kFirewalled && node.get() == &special_node_;
    if (node.get() != run_.Leader() && !is_hidden) return node->host();
  }
  LOCKD_UNREACHABLE();
}

}  // namespace lockd::sim
