#include "tests/sim/swarm.h"

#include <algorithm>
#include "server/state/types.h"

namespace lockd::sim {
namespace {

struct FaultSpec {
  absl::string_view name;
  FaultShape shape;
  // Where rates are drawn from: [low, high].
  uint64_t low;
  uint64_t high;
};

constexpr uint64_t operator""_s(unsigned long long seconds) {
  return seconds * static_cast<uint64_t>(kSeconds);
}
constexpr FaultShape kMessage = FaultShape::kPerMessage;
constexpr FaultShape kTimed = FaultShape::kTimed;
constexpr FaultShape kOccasion = FaultShape::kOnOccasion;

// In the order of the enumeration.
constexpr std::array<FaultSpec, kFaultCount> kSpecs = {{
    {"frame-lost", kMessage, 10, 5'000},
    {"frame-duplicated", kMessage, 10, 10'000},
    {"frame-reordered", kMessage, 10, 10'000},
    {"delay-spike", kMessage, 10, 2'000},
    {"frame-replayed", kMessage, 10, 2'000},
    {"bytes-corrupted", kMessage, 1, 50},
    {"reset-in-frame", kMessage, 1, 50},
    {"connection-reset", kTimed, 1_s, 15_s},
    {"half-open", kTimed, 5_s, 30_s},
    {"path-clogged", kTimed, 2_s, 20_s},
    {"path-slow", kTimed, 4_s, 30_s},
    {"path-flapping", kTimed, 5_s, 30_s},
    {"partition-node", kTimed, 5_s, 40_s},
    {"partition-random", kTimed, 5_s, 40_s},
    {"partition-one-way", kTimed, 5_s, 40_s},
    {"partition-bridge", kTimed, 5_s, 40_s},
    {"partition-ring", kTimed, 5_s, 40_s},
    {"partition-client", kTimed, 3_s, 20_s},
    {"long-cut", kTimed, 15_s, 60_s},
    {"firewall", kTimed, 10_s, 40_s},
    {"connection-stalled", kOccasion, 10, 100},
    {"death-untold", kOccasion, 20, 80},
    {"accept-unanswered", kOccasion, 5, 40},
    {"trunk-broken", kTimed, 1_s, 10_s},
    {"trunk-stalled", kTimed, 2_s, 15_s},
    {"node-crash", kTimed, 2_s, 20_s},
    {"cluster-crash", kTimed, 10_s, 60_s},
    {"majority-crash", kTimed, 10_s, 60_s},
    {"leader-crash", kTimed, 3_s, 30_s},
    {"crash-in-write", kTimed, 2_s, 20_s},
    {"crash-in-recovery", kOccasion, 5, 40},
    {"restart-loop", kTimed, 10_s, 60_s},
    {"orderly-restart", kTimed, 5_s, 40_s},
    {"leader-restart", kTimed, 5_s, 40_s},
    {"leadership-transfer", kTimed, 2_s, 20_s},
    {"node-pause", kTimed, 2_s, 20_s},
    {"node-suspend", kTimed, 5_s, 40_s},
    {"node-slow", kTimed, 5_s, 40_s},
    {"snapshot-now", kTimed, 2_s, 20_s},
    {"node-upgraded", kTimed, 4_s, 20_s},
    {"member-added", kTimed, 10_s, 60_s},
    {"member-removed", kTimed, 10_s, 60_s},
    {"member-replaced", kTimed, 15_s, 60_s},
    {"backup-saved", kTimed, 5_s, 40_s},
    {"cluster-restored", kTimed, 40_s, 160_s},
    {"unsynced-lost", kOccasion, 20, 60},
    {"unsynced-reordered", kOccasion, 20, 60},
    {"unsynced-garbled", kOccasion, 20, 60},
    {"write-error", kTimed, 8_s, 60_s},
    {"sync-error", kTimed, 8_s, 60_s},
    {"read-error", kTimed, 8_s, 60_s},
    {"disk-full", kTimed, 8_s, 60_s},
    {"disk-low", kTimed, 8_s, 60_s},
    {"disk-slow", kTimed, 3_s, 30_s},
    {"sync-stall", kTimed, 3_s, 30_s},
    {"bit-rot", kTimed, 30_s, 120_s},
    {"sector-unreadable", kTimed, 30_s, 120_s},
    {"misdirected-write", kTimed, 30_s, 120_s},
    {"stale-file", kTimed, 30_s, 120_s},
    {"disk-wiped", kTimed, 60_s, 200_s},
    {"sync-latency", kTimed, 5_s, 20_s},
    {"write-overtaken", kOccasion, 2, 30},
    {"crash-in-window", kTimed, 1_s, 5_s},
    {"gap-in-window", kOccasion, 50, 90},
    {"crash-after-gap", kOccasion, 60, 100},
    {"error-in-window", kTimed, 2_s, 10_s},
    {"leader-disk-slow", kTimed, 10_s, 40_s},
    {"leader-disk-hangs", kTimed, 10_s, 40_s},
    {"head-block-damaged", kTimed, 8_s, 30_s},
    {"batch-block-damaged", kTimed, 4_s, 20_s},
    {"seal-block-damaged", kTimed, 8_s, 30_s},
    {"batch-destroyed", kTimed, 30_s, 120_s},
    {"clock-offset", kOccasion, 100, 100},
    {"clock-drift", kOccasion, 100, 100},
    {"wall-step-forward", kTimed, 10_s, 60_s},
    {"wall-step-back", kTimed, 10_s, 60_s},
    {"client-crash", kTimed, 3_s, 20_s},
    {"client-crash-holding", kTimed, 3_s, 20_s},
    {"client-pause", kTimed, 2_s, 20_s},
    {"client-pause-beyond-ttl", kTimed, 5_s, 30_s},
    {"client-sends-twice", kMessage, 10, 2'000},
    {"client-late-retry", kTimed, 5_s, 30_s},
    {"client-moved", kTimed, 3_s, 20_s},
    {"reconnect-crowd", kTimed, 10_s, 60_s},
    {"cancel-meets-grant", kOccasion, 1, 20},
    {"client-reads-slowly", kTimed, 3_s, 20_s},
    {"clients-flood", kTimed, 5_s, 30_s},
    {"hostile-bytes", kTimed, 2_s, 20_s},
    {"simple-client-crash", kTimed, 3_s, 20_s},
    {"session-handed-over", kTimed, 1_s, 10_s},
    {"hold-revoked", kTimed, 1_s, 10_s},
    {"hold-freed-now", kTimed, 1_s, 10_s},
    {"session-revoked", kTimed, 3_s, 30_s},
    {"token-floor-raised", kTimed, 1_s, 10_s},
}};
static_assert(!kSpecs.back().name.empty(), "a fault without a line in the table");

// Drawn from a generator of their own, so that a seed without them runs as it did before there were
// any: seeds are written down, in the ranges of mutants/ and in reports.
constexpr uint64_t kApart = 0x6b696e647361706aULL;
constexpr uint64_t kApartForSilence = 0x73696c656e636521ULL;
constexpr uint64_t kApartForSimpleClients = 0x73696d706c652121ULL;
constexpr uint64_t kApartForLockKinds = 0x6c6f636b6b696e64ULL;
constexpr uint64_t kApartForRevocations = 0x7265766f6b656421ULL;
constexpr uint64_t kApartForNests = 0x6e657374656421ULL;
constexpr uint64_t kApartForTickets = 0x7469636b65747321ULL;
constexpr uint64_t kApartForElections = 0x656c656374656421ULL;
constexpr uint64_t kApartForTokenFloors = 0x666c6f6f72732121ULL;
constexpr uint64_t kApartForLogFaults = 0x666f726d61742033ULL;
constexpr uint64_t kApartForRoutes = 0x726f757465732121ULL;
constexpr uint64_t kApartForStoredLogs = 0x73746f7265642121ULL;
constexpr uint64_t kApartForTrunks = 0x7472756e6b732121ULL;
constexpr Fault kDrawnApart[] = {
    Fault::kNodeUpgraded,     Fault::kBackupSaved,       Fault::kClusterRestored,
    Fault::kLongCut,          Fault::kConnectionStalled, Fault::kDeathUntold,
    Fault::kAcceptUnanswered, Fault::kSimpleClientCrash, Fault::kHoldRevoked,
    Fault::kSessionRevoked,   Fault::kSessionHandedOver, Fault::kHoldFreedNow,
    Fault::kTokenFloorRaised, Fault::kFirewall,          Fault::kTrunkBroken,
    Fault::kTrunkStalled,     Fault::kClientsFlood,
};

bool IsDrawnApart(Fault fault) {
  if (Fault::kSyncLatency <= fault && fault <= Fault::kBatchDestroyed) return true;
  return std::find(std::begin(kDrawnApart), std::end(kDrawnApart), fault) != std::end(kDrawnApart);
}

}  // namespace

absl::string_view FaultName(Fault fault) {
  return kSpecs[static_cast<size_t>(fault)].name;
}

std::optional<Fault> FaultNamed(absl::string_view name) {
  for (size_t i = 0; i < kFaultCount; ++i) {
    if (kSpecs[i].name == name) return static_cast<Fault>(i);
  }
  return std::nullopt;
}

FaultShape ShapeOf(Fault fault) {
  return kSpecs[static_cast<size_t>(fault)].shape;
}

void Swarm::DrawRate(Random* random, Fault fault, bool is_on) {
  const auto i = static_cast<size_t>(fault);
  const uint64_t rate = random->Between(kSpecs[i].low, kSpecs[i].high);
  if (is_on) rates[i] = rate;
}

void Swarm::DrawApart(uint64_t seed) {
  Random random(seed ^ kApart);
  DrawRate(&random, Fault::kNodeUpgraded, random.Chance(1, 10));
  DrawRate(&random, Fault::kBackupSaved, random.Chance(1, 8));
  DrawRate(&random, Fault::kClusterRestored, has(Fault::kBackupSaved) && !changes_members());
  // Some hold for so long that they still do when a new cluster has formed.
  if (is_restored() && random.Chance(2, 3)) {
    hold_mean = static_cast<Time>(random.Between(500, 3'000)) * kMillis;
  }
}

// In one of five seeds.
void Swarm::DrawSilence(uint64_t seed) {
  Random random(seed ^ kApartForSilence);
  if (!random.Chance(1, 5)) return;
  DrawRate(&random, Fault::kConnectionStalled, true);
  DrawRate(&random, Fault::kLongCut, random.Chance(3, 4));
  DrawRate(&random, Fault::kDeathUntold, random.Chance(1, 2));
  DrawRate(&random, Fault::kAcceptUnanswered, random.Chance(1, 2));
}

// In one of six seeds. A sixth of the time to live is their patience: with a long one they hear
// from their node that the leader owes it an answer, with a short one they leave it before.
void Swarm::DrawSimpleClients(uint64_t seed) {
  Random random(seed ^ kApartForSimpleClients);
  if (!random.Chance(1, 6)) return;
  simple_clients = random.Between(1, 3);
  simple_ttl_ms = static_cast<int64_t>(random.Between(1'000, 12'000));
  DrawRate(&random, Fault::kSimpleClientCrash, true);
  if (random.Chance(1, 2)) simple_confirm_ms = std::max<int64_t>(simple_ttl_ms / 2, 1'000);
}

// In one of three seeds.
void Swarm::DrawLockKinds(uint64_t seed) {
  Random random(seed ^ kApartForLockKinds);
  has_lock_kinds = random.Chance(1, 3);
}

// In one of four seeds.
void Swarm::DrawRevocations(uint64_t seed) {
  Random random(seed ^ kApartForRevocations);
  if (!random.Chance(1, 4)) return;
  DrawRate(&random, Fault::kHoldRevoked, true);
  DrawRate(&random, Fault::kSessionRevoked, random.Chance(1, 2));
  converts_holds = has_lock_kinds = true;
  DrawRate(&random, Fault::kHoldFreedNow, random.Chance(1, 2));
}

// In one of five seeds.
void Swarm::DrawNests(uint64_t seed) {
  Random random(seed ^ kApartForNests);
  nests_locks = random.Chance(1, 5);
}

// In one of five seeds.
void Swarm::DrawTickets(uint64_t seed) {
  Random random(seed ^ kApartForTickets);
  DrawRate(&random, Fault::kSessionHandedOver, random.Chance(1, 5));
}

// In one of four seeds.
void Swarm::DrawElections(uint64_t seed) {
  Random random(seed ^ kApartForElections);
  caches_and_elects = random.Chance(1, 4);
}

// Only seeds with a restore set the wall clocks. In the other seeds, raises are usually refused.
void Swarm::DrawTokenFloors(uint64_t seed) {
  Random random(seed ^ kApartForTokenFloors);
  const bool is_on = random.Chance(1, is_restored() ? 1 : 10);
  DrawRate(&random, Fault::kTokenFloorRaised, is_on);
}

// Nodes keep several writes in flight only on disks that are not fast.
void Swarm::DrawLogFaults(uint64_t seed) {
  Random random(seed ^ kApartForLogFaults);
  const bool has_windows = random.Chance(1, 3);
  DrawRate(&random, Fault::kSyncLatency, has_windows);
  DrawRate(&random, Fault::kWriteOvertaken, has_windows);
  const bool crashes = random.Chance(3, 4) && has_windows;
  for (const Fault fault : {Fault::kCrashInWindow, Fault::kGapInWindow, Fault::kCrashAfterGap}) {
    DrawRate(&random, fault, crashes);
  }
  DrawRate(&random, Fault::kErrorInWindow, random.Chance(2, 3) && has_windows);
  DrawRate(&random, Fault::kLeaderDiskSlow, random.Chance(1, 5));
  DrawRate(&random, Fault::kLeaderDiskHangs, random.Chance(1, 5));
  const bool damages_blocks = random.Chance(1, 4);
  for (const Fault fault :
       {Fault::kHeadBlockDamaged, Fault::kBatchBlockDamaged, Fault::kSealBlockDamaged}) {
    DrawRate(&random, fault, damages_blocks);
  }
  DrawRate(&random, Fault::kBatchDestroyed, random.Chance(1, 5));
}

void Swarm::DrawRoutes(uint64_t seed) {
  Random random(seed ^ kApartForRoutes);
  DrawRate(&random, Fault::kFirewall, random.Chance(1, 5));
  if (random.Chance(1, 4)) balanced_clients = random.Between(1, clients);
}

// In one of six seeds.
void Swarm::DrawStoredLog(uint64_t seed) {
  Random random(seed ^ kApartForStoredLogs);
  if (!random.Chance(1, 6) || begins_as_version_before()) return;
  stored_level = static_cast<uint32_t>(random.Between(1, state::kFeatureLevelMin - 1));
}

// Only seeds with relayed clients have faults of trunks.
void Swarm::DrawTrunks(uint64_t seed) {
  Random random(seed ^ kApartForTrunks);
  DrawRate(&random, Fault::kClientsFlood, random.Chance(1, 5));
  const bool has_relays = has(Fault::kClientsFlood) || balanced_clients + simple_clients > 0;
  DrawRate(&random, Fault::kTrunkBroken, random.Chance(1, 2) && has_relays);
  DrawRate(&random, Fault::kTrunkStalled, random.Chance(1, 2) && has_relays);
  if (random.Chance(1, 2)) output_bytes_max = size_t{1} << random.Between(12, 18);
}

Time Swarm::LongestSession() const {
  if (http_callers > 0) return (kLongLeaseMs * 101 / 100 + kLeaseAtLeastMs) * kMillis;
  return std::max(ttl_ms * 101 / 100 + grace_ms, simple_ttl_ms * 101 / 100) * kMillis;
}

Swarm Swarm::Of(uint64_t seed) {
  Random random(seed);
  return Draw(&random, seed);
}

Swarm Swarm::Draw(Random* random, uint64_t seed) {
  Swarm swarm;
  swarm.nodes = random->Chance(1, 8) ? 3 : 5;
  swarm.clients = random->Between(4, 9);
  swarm.locks = random->Between(1, 5);
  swarm.duration = static_cast<Time>(random->Between(150, 210)) * kSeconds;
  // From few kinds at a time to most of them.
  const uint64_t percent_on = random->Between(5, 60);
  for (size_t i = 0; i < kFaultCount; ++i) {
    if (IsDrawnApart(static_cast<Fault>(i))) continue;
    const bool on = random->Chance(percent_on, 100);
    const uint64_t rate = random->Between(kSpecs[i].low, kSpecs[i].high);
    if (on) swarm.rates[i] = rate;
  }
  // More machines cost more: in two of five runs.
  constexpr Fault kOfMembers[] = {Fault::kMemberAdded, Fault::kMemberRemoved,
                                  Fault::kMemberReplaced};
  const bool may_change_members = random->Chance(2, 5);
  for (const Fault fault : kOfMembers) {
    if (!may_change_members) swarm.rates[static_cast<size_t>(fault)] = 0;
    if (swarm.has(fault)) swarm.spares = 3;
  }
  swarm.clock_rate_ppm_max = swarm.has(Fault::kClockDrift) ? 2'480 : 0;
  if (random->Chance(1, 2)) {
    swarm.heartbeat_ms = static_cast<int64_t>(random->Between(50, 200));
    swarm.election_ms_min = swarm.heartbeat_ms * static_cast<int64_t>(random->Between(5, 10));
    swarm.election_ms_max = 2 * swarm.election_ms_min;
  }
  // From a few election timeouts down to hardly more than one: expiry races with failover.
  swarm.ttl_ms = static_cast<int64_t>(random->Between(1'000, 6'000));
  swarm.grace_ms = random->Chance(1, 2) ? static_cast<int64_t>(random->Between(3'000, 4'000)) : 0;
  if (random->Chance(1, 3)) swarm.cleanup_holds_max = random->Between(1, 3);
  swarm.think_mean = static_cast<Time>(random->Between(150, 800)) * kMillis;
  swarm.hold_mean = static_cast<Time>(random->Between(1, 300)) * kMillis;
  // There is little state: so snapshots come often, slowly and in small pieces.
  if (random->Chance(3, 4)) swarm.snapshot_log_bytes = random->Between(4, 32) * 1024;
  swarm.snapshot_bytes_per_s = uint64_t{1} << random->Between(13, 20);
  swarm.snapshot_piece_bytes = size_t{1} << random->Between(9, 14);
  swarm.DrawApart(seed);
  swarm.DrawSilence(seed);
  swarm.DrawSimpleClients(seed);
  swarm.DrawLockKinds(seed);
  swarm.DrawRevocations(seed);
  swarm.DrawNests(seed);
  swarm.DrawTickets(seed);
  swarm.DrawElections(seed);
  swarm.DrawTokenFloors(seed);
  swarm.DrawLogFaults(seed);
  swarm.DrawRoutes(seed);
  swarm.DrawStoredLog(seed);
  swarm.DrawTrunks(seed);
  return swarm;
}

}  // namespace lockd::sim
