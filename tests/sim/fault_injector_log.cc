// The faults of FaultInjector that concern writes in flight, blocks of the log, and the leader's
// disk.
#include "tests/sim/fault_injector.h"

namespace lockd::sim {

// Gives most disks the same latency, as in a cloud, so that nodes keep several writes in flight.
bool FaultInjector::ChangeSyncLatency() {
  const Time latency = random_.Chance(1, 5) ? 0 : Pick(2 * kMillis, 50 * kMillis);
  for (auto& node : *world_.nodes) {
    node->disk_timing().latency = random_.Chance(7, 8) ? latency : 0;
    node->disk_timing().serializes_syncs = random_.Chance(1, 8);
  }
  return latency != 0;
}

bool FaultInjector::SlowDownLeaders(bool hangs) {
  bool struck = false;
  for (auto& node : *world_.nodes) {
    if (!node->is_up() || !node->node().raft().is_leader()) continue;
    struck = true;
    DiskTiming& timing = node->disk_timing();
    if (hangs) {
      timing.hangs_until = world_.scheduler->now() + Pick(500 * kMillis, 10 * kSeconds);
      continue;
    }
    // Below or above the threshold at which a leader transfers leadership.
    timing.slowdown =
        random_.Chance(1, 2) ? Pick(5 * kMillis, 60 * kMillis) : Pick(150 * kMillis, 400 * kMillis);
    After(Pick(2 * kSeconds, 15 * kSeconds), [&timing] { timing.slowdown = 0; });
  }
  return struck;
}

FaultInjector::Effect FaultInjector::InjectLog(Fault fault) {
  switch (fault) {
    case Fault::kSyncLatency:
      return StruckIf(ChangeSyncLatency());
    case Fault::kLeaderDiskSlow:
    case Fault::kLeaderDiskHangs:
      return StruckIf(SlowDownLeaders(fault == Fault::kLeaderDiskHangs));
    case Fault::kCrashInWindow:
    case Fault::kErrorInWindow:
      AnyNode().InjectInLog(fault);
      return Effect::kNone;  // counts when it happens
    case Fault::kHeadBlockDamaged:
      return StruckIf(DamageDisk(AnyNode(), SimNode::Damage::kHeadBlock));
    case Fault::kBatchBlockDamaged:
      return StruckIf(DamageDisk(AnyNode(), SimNode::Damage::kBatchBlock));
    case Fault::kSealBlockDamaged:
      return StruckIf(DamageDisk(AnyNode(), SimNode::Damage::kSealBlock));
    case Fault::kBatchDestroyed:
      return StruckIf(DamageDisk(AnyNode(), SimNode::Damage::kBothCopies));
    default:
      return Effect::kOther;
  }
}

}  // namespace lockd::sim
