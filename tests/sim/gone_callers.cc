#include "tests/sim/gone_callers.h"

#include <algorithm>
#include <string>

#include "protocol/base/check.h"

namespace lockd::sim {
namespace {

constexpr int kGoneRounds = 3;
constexpr Time kCheckInterval = 100 * kMillis;

}  // namespace

Swarm GoneCallers::SwarmOf(uint64_t seed) {
  Random random(seed);
  Swarm swarm;
  swarm.nodes = 3;
  swarm.clients = 3;
  swarm.balanced_clients = 1;
  swarm.http_callers = 10;
  // A trunk keeps the order of all its relays, so some seeds give each its own connection.
  swarm.has_trunks = seed % 3 != 0;
  swarm.locks = 2;
  swarm.caches_and_elects = seed % 2 == 0;
  swarm.think_mean = kSeconds;
  // Longer holds let a waiter become absent before a cached lock is released and taken again.
  swarm.hold_mean = swarm.caches_and_elects ? 4 * kSeconds : kSeconds;
  swarm.ttl_ms = 20'000;
  swarm.snapshot_log_bytes = 32 * 1024;
  // None of these has an effect after the nodes and the paths are healed.
  for (const Fault fault :
       {Fault::kConnectionReset, Fault::kPartitionNode, Fault::kPartitionOneWay,
        Fault::kLeaderCrash, Fault::kOrderlyRestart, Fault::kLeadershipTransfer, Fault::kNodePause,
        Fault::kClientMoved, Fault::kTrunkBroken, Fault::kTrunkStalled}) {
    swarm.DrawRate(&random, fault, random.Chance(1, 3));
  }
  return swarm;
}

void GoneCallers::Demand() {
  for (int round = 0; round < kGoneRounds; ++round) {
    Disturb();
    Recover();
    SuspendClients();
    MoveClients();
    KillClient();
  }
}

void GoneCallers::Disturb() {
  run_.trace("gone callers: faults");
  run_.faults.set_on(true);
  // Only relays and trunks are streams between two nodes.
  run_.network.stream_delay = [this](HostId from, HostId to) -> Time {
    if (std::max(from, to).value() > run_.nodes.size() || !run_.random.Chance(1, 10)) return 0;
    const Time delay = static_cast<Time>(run_.random.Between(500, 8'000)) * kMillis;
    late_until_ = std::max(late_until_, run_.scheduler.now() + delay);
    return delay;
  };
  Watch(12 * kSeconds);
  run_.network.stream_delay = nullptr;
  if (run_.random.Chance(1, 3)) return;
  run_.trace("gone callers: outage");
  // The nodes give up their requests, and in a long outage the clients lose their sessions.
  const Time outage =
      run_.random.Chance(1, 2) ? 8 * kSeconds : run_.swarm.ttl_ms * kMillis + kSeconds;
  for (const auto& from : run_.nodes) {
    for (const auto& to : run_.nodes) run_.network.Block(from->host(), to->host());
  }
  Watch(outage);
}

void GoneCallers::Recover() {
  run_.trace("gone callers: healed");
  run_.faults.set_on(false);
  run_.network.UnblockAll();
  run_.network.EndTrunkStalls();
  for (const auto& node : run_.nodes) node->Heal();
  const Time deadline = run_.scheduler.now() + 120 * kSeconds;
  // A late copy may get its lock only after some seconds in the queue.
  while (run_.scheduler.now() < back_at_ + CallerLedger::kUnheardNsMax + 3 * kSeconds) {
    LOCKD_CHECK(run_.scheduler.now() < deadline, "Liveness: the healed cluster keeps no leader");
    Watch(kCheckInterval);
  }
}

void GoneCallers::SuspendClients() {
  const SimClient* const spared = run_.clients[run_.random.Below(run_.clients.size())].get();
  for (const auto& client : run_.clients) {
    if (client.get() == spared) continue;
    client->Pause();
    run_.network.ResetAllOf(client->host());
  }
  Watch(2 * kSeconds + run_.swarm.hold_mean);
  for (const auto& client : run_.clients) client->Resume();
  Watch(2 * kSeconds);
}

void GoneCallers::MoveClients() {
  run_.trace("gone callers: moves");
  const auto watch_waiters = [this, since = back_at_ + 2 * kSeconds](Time time) {
    for (; time > 0; time -= kCheckInterval) {
      Watch(kCheckInterval);
      CheckPresence(since);
    }
  };
  for (const auto& client : run_.clients) {
    client->Pause();
    run_.network.ResetAllOf(client->host());
  }
  watch_waiters(300 * kMillis);
  for (const auto& client : run_.clients) client->Resume();
  watch_waiters(2 * kSeconds);
  if (const SimNode* const leader = run_.Leader())
    stranger_.AskForTransfer(leader->host(), NodeId(0));
  watch_waiters(4 * kSeconds);
}

void GoneCallers::KillClient() {
  SimClient& victim = *run_.clients[run_.random.Below(run_.clients.size())];
  ledger_.Died(victim.session_id(), run_.scheduler.now());
  victim.Crash();
  Watch(5 * kSeconds);
  victim.Start();
}

void GoneCallers::Watch(Time time) {
  for (; time > 0; time -= kCheckInterval) {
    run_.Wait(kCheckInterval);
    if (!IsHealthy()) back_at_ = run_.scheduler.now();
    term_ = run_.HighestTerm();
    for (const state::LockView& lock : Locks()) {
      if (!lock.token.is_zero()) CheckHold(lock);
    }
  }
}

bool GoneCallers::IsHealthy() const {
  const SimNode* const leader = run_.Leader();
  if (leader == nullptr || run_.faults.is_on() || run_.scheduler.now() < late_until_) return false;
  return run_.HighestTerm() == term_ &&
         std::all_of(run_.nodes.begin(), run_.nodes.end(), [leader](const auto& node) {
           return node->is_up() && node->node().raft().leader_id() == leader->node_id();
         });
}

// All holds of these seeds are exclusive, so each lock shows its only one.
std::vector<state::LockView> GoneCallers::Locks() const {
  std::vector<state::LockView> locks;
  const uint64_t cursor = run_.log.reference().ListLocks("", 0, 1'000, &locks);
  LOCKD_CHECK(cursor == 0, "the locks do not fit on one page");
  return locks;
}

void GoneCallers::CheckHold(const state::LockView& hold) {
  const Time now = run_.scheduler.now();
  for (const ClientProcess* const client : run_.all_clients) {
    for (const FencingToken token : client->BelievedHolds(hold.name)) ledger_.Known(token, now);
  }
  const state::SessionTable& sessions = run_.log.reference().sessions();
  const state::SessionSlot slot = sessions.Find(hold.session);
  const ConnectionEpoch epoch =
      slot == state::kNoRecord ? ConnectionEpoch(0) : sessions[slot].epoch;
  const std::string broken = ledger_.Blocks(hold, epoch, back_at_, now);
  LOCKD_CHECK(broken.empty(), broken);
}

void GoneCallers::CheckPresence(Time since) const {
  for (const state::LockView& lock : Locks()) {
    for (const state::WaiterView& waiter : run_.log.reference().GetQueue(lock.name, lock.waiters)) {
      const auto has_session = [&](const auto& client) {
        return client->session_id() == waiter.session;
      };
      const auto has_called = [&](const auto& caller) {
        return caller->HasCalled(waiter.owner_id, since);
      };
      const bool lives = std::any_of(run_.clients.begin(), run_.clients.end(), has_session) ||
                         std::any_of(callers_.begin(), callers_.end(), has_called);
      LOCKD_CHECK(!waiter.is_absent || !lives, "LivingWaitersStay: session ", waiter.session, " (",
                  waiter.owner_id, ") is passed over at ", lock.name);
    }
  }
}

}  // namespace lockd::sim
