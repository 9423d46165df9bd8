// Swarm: which faults one seed sees, and how often (Groce and others, "Swarm testing", 2012). Each
// kind is off in a good part of the seeds, so that what one fault hides another run shows.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SIM_SWARM_H_
#define LOCKD_TESTS_SIM_SWARM_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/strings/string_view.h"
#include "protocol/base/random.h"
#include "tests/sim/scheduler.h"

namespace lockd::sim {

enum class Fault : uint8_t {
  // Network: what happens to single frames and pieces of a stream.
  kFrameLost,
  kFrameDuplicated,
  kFrameReordered,  // a few milliseconds late: others overtake it
  kDelaySpike,      // up to half a second late
  kFrameReplayed,   // an old frame of the same two nodes comes again, perhaps of an earlier term
  kBytesCorrupted,  // one bit flips; the checksum must notice
  kResetInFrame,    // the connection breaks in the middle of a frame
  // Network: what happens to connections and paths for a while.
  kConnectionReset,
  kHalfOpen,         // a connection that carries nothing any more, and nobody is told
  kPathClogged,      // nothing is lost, nothing arrives; then all at once
  kPathSlow,         // few bytes a second
  kPathFlapping,     // up, down, up, down
  kPartitionNode,    // one node apart from everybody
  kPartitionRandom,  // some pairs of nodes cannot talk
  kPartitionOneWay,  // from one node to some others
  kPartitionBridge,  // two halves of the nodes, and one node that sees both
  kPartitionRing,    // every node sees its two neighbours only
  kPartitionClient,  // a client apart from all nodes
  kLongCut,          // most nodes lose each other, for many seconds
  kFirewall,         // only the peer port of one node passes
  // Network: connections that look alive.
  kConnectionStalled,  // bytes that met a cut come long after its end (sim_network.h)
  kDeathUntold,        // a machine is gone, and no connection is closed, even when it is back
  kAcceptUnanswered,   // something accepts a connection between nodes, and never answers
  // Network: one trunk, while the peer links work.
  kTrunkBroken,
  kTrunkStalled,  // it carries nothing, and neither end is told
  // Processes.
  kNodeCrash,
  kClusterCrash,        // all nodes at once
  kMajorityCrash,       // half of the nodes and one more at once
  kLeaderCrash,         // whoever leads
  kCrashInWrite,        // the power goes within a disk write
  kCrashInRecovery,     // the power goes while a node starts
  kRestartLoop,         // a node that starts and dies again and again
  kOrderlyRestart,      // a node is told to stop, and is started again
  kLeaderRestart,       // the same to whoever leads
  kLeadershipTransfer,  // an operator wants another leader
  kNodePause,
  kNodeSuspend,   // paused, and its monotonic clock stands still meanwhile
  kNodeSlow,      // every turn takes milliseconds
  kSnapshotNow,   // an operator wants a snapshot
  kNodeUpgraded,  // all begin as the version before; one is stopped and started as today's
  // Members: an operator's wish to whoever leads, which may get lost.
  kMemberAdded,     // one more machine, with an empty disk, joins
  kMemberRemoved,   // the leader itself, too
  kMemberReplaced,  // both at once; whoever lost its disk goes first
  // Backups: an operator's, too.
  kBackupSaved,      // from any node, over the network
  kClusterRestored,  // all nodes are lost for good, and a new cluster is made from a backup
  // Disks.
  kUnsyncedLost,       // nothing that was not synced survives a crash
  kUnsyncedReordered,  // of what was not synced some sectors and names survive
  kUnsyncedGarbled,    // the same, and some sectors hold garbage
  kWriteError,
  kSyncError,
  kReadError,
  kDiskFull,
  kDiskLow,  // the reserve of free space is gone
  kDiskSlow,
  kSyncStall,         // one sync takes seconds
  kBitRot,            // a bit of a file at rest flips
  kSectorUnreadable,  // for ever
  kMisdirectedWrite,  // a sector is where another one should be
  kStaleFile,         // an older copy of a file is back
  kDiskWiped,         // an empty disk under an old name
  // The log: writes in flight.
  kSyncLatency,      // the syncs of most disks take milliseconds
  kWriteOvertaken,   // a write is held back, and a later one completes first
  kCrashInWindow,    // the power goes with several writes in flight, and tears their blocks
  kGapInWindow,      // the same, and a write is missing while a later one is durable
  kCrashAfterGap,    // the power goes again in the first write after that
  kErrorInWindow,    // one of several writes in flight fails
  kLeaderDiskSlow,   // for seconds
  kLeaderDiskHangs,  // no write completes for seconds
  // The log: 4 KiB blocks in format 3 are zeroed, torn, garbled or unreadable.
  kHeadBlockDamaged,
  kBatchBlockDamaged,
  kSealBlockDamaged,
  kBatchDestroyed,  // both copies of a recent batch
  // Clocks.
  kClockOffset,  // of every machine
  kClockDrift,   // rates differ, within the bound that lockd is built on
  kWallStepForward,
  kWallStepBack,
  // Clients.
  kClientCrash,
  kClientCrashHolding,
  kClientPause,
  kClientPauseBeyondTtl,
  kClientSendsTwice,   // the same requests again on the same connection
  kClientLateRetry,    // an old connection's requests again, at another node
  kClientMoved,        // cut off from its node, it goes to another one
  kReconnectCrowd,     // all clients lose their connections at once
  kCancelMeetsGrant,   // a cancel that is sent when the grant is on its way
  kClientReadsSlowly,  // answers lie unread
  kClientsFlood,       // a few clients pipeline many large reads at one node (sim_flooder.h)
  kHostileBytes,       // a stranger sends garbage to a client or a peer port
  kSimpleClientCrash,  // of a client that any node serves
  kSessionHandedOver,  // to another process, by a ticket
  // Holds and sessions: an operator's wish to whoever leads.
  kHoldRevoked,
  kHoldFreedNow,  // before its owner knows
  kSessionRevoked,
  kTokenFloorRaised,
  kCount,
};
inline constexpr size_t kFaultCount = static_cast<size_t>(Fault::kCount);
[[nodiscard]] absl::string_view FaultName(Fault fault);
[[nodiscard]] std::optional<Fault> FaultNamed(absl::string_view name);

using FaultCounts = std::array<uint64_t, kFaultCount>;

// How a kind of fault comes about.
enum class FaultShape : uint8_t {
  kPerMessage,  // the rate is so many in 100,000 frames or pieces of a stream
  kTimed,       // the rate is the mean pause between two, in nanoseconds
  kOnOccasion,  // the rate is so many in 100 of the occasions
};
[[nodiscard]] FaultShape ShapeOf(Fault fault);

// What one run is made of, drawn from its seed.
struct Swarm {
  size_t nodes = 5;   // 3 or 5 found the cluster
  size_t spares = 0;  // machines that may join it later
  size_t clients = 8;
  size_t balanced_clients = 0;        // so many of them reach the nodes only through a balancer
  bool has_spare_connections = true;  // Half of the clients keep spares, and a quarter standbys.
  bool has_trunks = true;  // If not, each relay has its own connection, as with kVersionBefore.
  size_t output_bytes_max = 4 * 1024 * 1024;  // that may wait for a channel's window
  size_t locks = 3;
  Time duration = 180 * kSeconds;  // of the faulty part

  // If not 0, the cluster starts from a stored log at this feature level (stored_log.h).
  uint32_t stored_level = 0;

  // By fault, see FaultShape; 0: none of that kind in this run.
  std::array<uint64_t, kFaultCount> rates{};
  [[nodiscard]] uint64_t rate(Fault fault) const { return rates[static_cast<size_t>(fault)]; }
  [[nodiscard]] bool has(Fault fault) const { return rate(fault) != 0; }

  // Turns a kind of fault on or off, and draws its rate.
  void DrawRate(Random* random, Fault fault, bool is_on);

  // Only then.
  [[nodiscard]] bool changes_members() const { return spares != 0; }
  [[nodiscard]] bool is_restored() const { return has(Fault::kClusterRestored); }
  [[nodiscard]] bool begins_as_version_before() const { return has(Fault::kNodeUpgraded); }
  [[nodiscard]] bool has_silent_links() const {
    return has(Fault::kConnectionStalled) || has(Fault::kDeathUntold) ||
           has(Fault::kAcceptUnanswered);
  }

  // Clients that any node serves (docs/reference/protocol.md); only some runs have them.
  size_t simple_clients = 0;
  int64_t simple_ttl_ms = 0;
  int64_t simple_confirm_ms = 0;  // if not 0, they confirm a session only after its first grant

  // Only the seeds of gone_callers.h have HTTP callers.
  size_t http_callers = 0;
  static constexpr char kHttpOwnerPrefix[] = "http-";
  static constexpr int64_t kLongLeaseMs = 50'000;  // outlasts the faults of a round
  static constexpr int64_t kLeaseAtLeastMs = 25'000;

  bool has_lock_kinds = false;  // some ask for other modes, permits, and several locks at once
  // They convert what they hold, and want to know who waits for it.
  bool converts_holds = false;
  // They wait for further locks while they have one, in any order, and say so.
  bool nests_locks = false;
  // They keep locks until these are wanted, and publish values; a watcher observes it all.
  bool caches_and_elects = false;
  int64_t clock_rate_ppm_max = 0;
  int64_t heartbeat_ms = 50;
  int64_t election_ms_min = 300;
  int64_t election_ms_max = 600;
  int64_t ttl_ms = 1'000;
  int64_t grace_ms = 0;                // some clients use it
  uint64_t cleanup_holds_max = 1'024;  // holds that one entry cleans up
  Time think_mean = 200 * kMillis;     // between two operations of a client's task
  Time hold_mean = 30 * kMillis;
  uint64_t snapshot_log_bytes = 0;  // one is taken whenever the log has grown so much; 0: never
  uint64_t snapshot_bytes_per_s = 1'000'000;
  size_t snapshot_piece_bytes = 256 * 1024;

  // How long the session of a dead client lives at most.
  [[nodiscard]] Time LongestSession() const;

  // That of a seed, for who wants to know without running it.
  [[nodiscard]] static Swarm Of(uint64_t seed);
  // `random` is that of the seed; the kinds that came last are drawn apart from it.
  [[nodiscard]] static Swarm Draw(Random* random, uint64_t seed);

 private:
  void DrawApart(uint64_t seed);
  void DrawSilence(uint64_t seed);
  void DrawSimpleClients(uint64_t seed);
  void DrawLockKinds(uint64_t seed);
  void DrawRevocations(uint64_t seed);
  void DrawNests(uint64_t seed);
  void DrawTickets(uint64_t seed);
  void DrawElections(uint64_t seed);
  void DrawTokenFloors(uint64_t seed);
  void DrawLogFaults(uint64_t seed);
  void DrawRoutes(uint64_t seed);
  void DrawStoredLog(uint64_t seed);
  void DrawTrunks(uint64_t seed);
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SWARM_H_
