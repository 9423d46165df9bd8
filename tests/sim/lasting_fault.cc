#include "tests/sim/lasting_fault.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "tests/sim/bounds.h"

namespace lockd::sim {
namespace {

// A starved node runs for a tenth of each period.
constexpr Time kStarvationPeriod = 100 * kMillis;
// Heartbeats and votes are shorter, and entries with commands are longer.
constexpr size_t kSmallFrameBytes = 64;
// The time within which the leadership must leave a slow node.
constexpr Time kLeadershipMoveTime = 30 * kSeconds;
// A third of the probes reach a starved node in time, so its median looks good now and then. It
// usually leaves after 10 s, but needs more than 30 s in about one of 400 runs.
constexpr Time kStarvedLeaderMoveTime = 60 * kSeconds;
constexpr Fault kPassingFaults[] = {
    Fault::kConnectionReset,    Fault::kPathClogged, Fault::kFirewall,
    Fault::kNodeCrash,          Fault::kLeaderCrash, Fault::kOrderlyRestart,
    Fault::kLeadershipTransfer, Fault::kSyncStall,   Fault::kReconnectCrowd,
};
constexpr Time kPassingFaultsTime = 30 * kSeconds;
constexpr Time kLongestPassingFault = 10 * kSeconds;

}  // namespace

LastingFault::Plan LastingFault::PlanOf(uint64_t seed) {
  constexpr auto kKinds = static_cast<uint64_t>(Kind::kCount);
  Random random(~seed);
  // Every third seed of a kind, starting with the first, has the longest supported delays.
  const bool is_extreme = (seed - kFirstSeed) / kKinds % 3 == 0;
  const auto draw = [&](uint64_t most_ms) {
    return static_cast<Time>(is_extreme ? most_ms : random.Between(100, most_ms)) * kMillis;
  };
  const auto kind = static_cast<Kind>((seed - kFirstSeed) % kKinds);
  switch (kind) {
    case Kind::kSlowDisks:
    case Kind::kUnevenDisks:
      return {.kind = kind, .sync = draw(2'000)};
    case Kind::kSlowLinks:
    case Kind::kUnevenLinks:
    case Kind::kFarLeader:
      return {.kind = kind, .round_trip = draw(1'000)};
    case Kind::kSlowDisksAndLinks:
      return {.kind = kind, .sync = draw(2'000), .round_trip = draw(1'000)};
    case Kind::kAllStarved:
    case Kind::kStarvedLeader:
      return {.kind = kind, .round_trip = 2 * kStarvationPeriod};
    default:
      return {.kind = kind};
  }
}

Swarm LastingFault::SwarmOf(uint64_t seed) {
  Swarm swarm;
  swarm.nodes = Random(seed).Chance(1, 2) ? 3 : 5;
  swarm.clients = 3;
  swarm.simple_clients = 1;
  swarm.simple_confirm_ms = 0;
  swarm.locks = 8;
  swarm.think_mean = 800 * kMillis;
  swarm.ttl_ms = 4'000 + 8 * PlanOf(seed).step() / kMillis;
  // A simple client waits a sixth of its TTL for a reply, and a new relay needs four round trips.
  swarm.simple_ttl_ms = swarm.ttl_ms + 24 * PlanOf(seed).round_trip / kMillis;
  Random random(seed + 1);
  for (const Fault fault : kPassingFaults) swarm.DrawRate(&random, fault, random.Chance(1, 2));
  return swarm;
}

LastingFault::LastingFault(Convergence::Run run, uint64_t seed)
    : run_(std::move(run)), plan_(PlanOf(seed)) {}

void LastingFault::Demand() {
  run_.faults.set_on(false);
  run_.Wait(2 * kSeconds);
  SimNode* const first = run_.Leader();
  LOCKD_CHECK(first != nullptr, "Liveness: no leader before the fault");
  run_.trace(absl::StrCat("lasting fault ", static_cast<int>(plan_.kind), ": syncs of ",
                          plan_.sync / kMillis, " ms, round trips of ", plan_.round_trip / kMillis,
                          " ms"));
  Inject(*first);
  if (plan_.kind < Kind::kStarvedLeader) {
    DemandFailover();
  } else if (plan_.kind != Kind::kClientsCutOff) {
    const bool is_starved = plan_.kind == Kind::kStarvedLeader;
    run_.Await(is_starved ? kStarvedLeaderMoveTime : kLeadershipMoveTime, "a better leader",
               [&] { return run_.Leader() != nullptr && run_.Leader() != first; });
  }
  const raft::Term term = run_.HighestTerm();
  DemandGrants();
  DemandExpiry();
  run_.Wait(10 * kSeconds);
  // If the nodes differ, the winner of the election need not be the best one.
  const bool is_uneven = plan_.kind == Kind::kUnevenDisks || plan_.kind == Kind::kUnevenLinks ||
                         plan_.kind == Kind::kAllStarved;
  LOCKD_CHECK(run_.HighestTerm() <= term + (is_uneven ? 1 : 0), "LeaderStays: the term went from ",
              term, " to ", run_.HighestTerm(), " although nothing changed");
  DemandRecovery();
  is_over_ = true;
  // Convergence expects that slow writes and packets are no longer in flight.
  for (const auto& node : run_.nodes) node->Heal();
  run_.network.Heal();
  run_.Wait(kSeconds + plan_.step());
}

// ---- Faults

void LastingFault::Inject(SimNode& leader) {
  for (const auto& node : run_.nodes) {
    node->disk_timing().latency =
        plan_.kind == Kind::kUnevenDisks ? DrawUpTo(plan_.sync) : plan_.sync;
    if (plan_.kind == Kind::kAllStarved) {
      run_.scheduler.After(DrawUpTo(kStarvationPeriod),
                           [this, each = node.get()] { Starve(*each); });
    }
    for (const auto& other : run_.nodes) {
      if (other != node)
        InjectBetween(*node, *other, node.get() == &leader || other.get() == &leader);
    }
  }
  if (plan_.kind == Kind::kStarvedLeader) Starve(leader);
  if (plan_.kind != Kind::kClientsCutOff) return;
  for (const ClientProcess* client : run_.all_clients) {
    run_.network.BlockBothWays(client->host(), leader.host());
  }
}

void LastingFault::InjectBetween(const SimNode& from, const SimNode& to, bool has_leader) {
  const Kind kind = plan_.kind;
  if (kind == Kind::kSlowLinks || kind == Kind::kSlowDisksAndLinks ||
      (kind == Kind::kFarLeader && has_leader)) {
    run_.network.SetLatency(from.host(), to.host(), plan_.round_trip / 2);
  } else if (kind == Kind::kUnevenLinks) {
    run_.network.SetLatency(from.host(), to.host(), DrawUpTo(plan_.round_trip / 2));
  } else if (kind == Kind::kLargeFramesLost && has_leader) {
    run_.network.SetFrameBytesMax(from.host(), to.host(), kSmallFrameBytes);
  }
}

void LastingFault::Starve(SimNode& node) {
  if (is_over_) return;
  node.Pause(/*suspended=*/false);
  run_.scheduler.After(kStarvationPeriod * 9 / 10, [&node] { node.Resume(); });
  run_.scheduler.After(kStarvationPeriod, [this, &node] { Starve(node); });
}

// Prefers the extremes.
Time LastingFault::DrawUpTo(Time most) {
  if (run_.random.Chance(1, 2)) return run_.random.Chance(1, 2) ? most : 0;
  return static_cast<Time>(run_.random.Below(static_cast<uint64_t>(most)));
}

// ---- Progress

// In some seeds the leader dies before any node has measured the delays, or links must be redialled.
void LastingFault::DemandFailover() {
  const Time bound = 3 * run_.swarm.election_ms_max * kMillis + 12 * plan_.step();
  const auto has_leader = [this] { return run_.Leader() != nullptr; };
  const bool is_measured = run_.random.Chance(2, 3);
  if (is_measured) {
    run_.Wait(2 * kSeconds + 2 * plan_.step());
    run_.Await(bound, "a leader of the slow cluster", has_leader);
  }
  const raft::Term term = run_.HighestTerm();
  const Time crashed_at = run_.scheduler.now();
  run_.Leader()->Crash();
  if (run_.random.Chance(1, 3)) {
    for (const auto& node : run_.nodes) run_.network.ResetAllOf(node->host());
  }
  run_.Await(bound, "a failover in the slow cluster", has_leader);
  run_.trace(absl::StrCat("lasting fault: the failover took ", run_.HighestTerm() - term,
                          " terms and ", (run_.scheduler.now() - crashed_at) / kMillis, " ms of ",
                          bound / kMillis));
  LOCKD_CHECK(run_.HighestTerm() <= term + 4, "FewWastedTerms: the failover took from term ", term,
              " to ", run_.HighestTerm());
}

// A client may have to open a new session, and wait for the end of its old one.
void LastingFault::DemandGrants() {
  for (const ClientProcess* client : run_.all_clients) {
    const uint64_t before = client->counts().grants;
    run_.Await(kAnswerTime + 2 * run_.swarm.LongestSession(),
               "a grant to each client during the fault",
               [&] { return client->counts().grants > before; });
  }
}

// The other clients keep the log busy meanwhile.
void LastingFault::DemandExpiry() {
  SimClient& client = *run_.clients.front();
  const Time ttl = run_.swarm.ttl_ms * 101 / 100 * kMillis;
  run_.Await(kAnswerTime + 2 * run_.swarm.LongestSession(), "a hold during the fault",
             [&] { return client.IsHolding(); });
  const SessionId session = client.session_id();
  client.Crash();
  run_.Await(ttl + kExpirySlack + 6 * plan_.step(),
             "the end of a dead holder's session during the fault",
             [&] { return !run_.log.reference().SessionIsLive(session); });
}

void LastingFault::DemandRecovery() {
  run_.clients.front()->Start();
  run_.faults.set_on(true);
  run_.Wait(kPassingFaultsTime);
  run_.faults.set_on(false);
  run_.Wait(kLongestPassingFault);
  // The leadership may be back at the node that has the lasting fault.
  run_.Await(kLeadershipMoveTime + 12 * plan_.step(), "a leader after the passing faults",
             [this] { return run_.Leader() != nullptr; });
  DemandGrants();
}

}  // namespace lockd::sim
