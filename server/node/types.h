// What a node and its driver exchange: connections, options, and what a turn asks to be done.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_TYPES_H_
#define LOCKD_SERVER_NODE_TYPES_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "consensus/storage/log_job.h"
#include "consensus/storage/snapshot/snapshot_job.h"
#include "protocol/base/ids.h"
#include "protocol/base/strong_int.h"
#include "protocol/base/time.h"
#include "protocol/opcode.h"
#include "server/state/lock_database.h"
#include "server/state/snapshot/snapshot_loader.h"
#include "server/state/types.h"

namespace lockd::node {

// Names of connections within one node; the driver counts up from 1 and never re-uses one.
using ConnectionId = StrongInt<struct ConnectionIdTag>;
using PeerLinkId = StrongInt<struct PeerLinkIdTag>;
// A connection to the leader on which the node passes on what one client asks (clients/relays.h).
// The node names it.
using RelayId = StrongInt<struct RelayIdTag>;

// The node itself names the connections that are channels of a trunk (trunks/trunks.h).
inline constexpr ConnectionId kFirstChannelConnection{uint64_t{1} << 61};
[[nodiscard]] constexpr bool IsChannel(ConnectionId connection) {
  return connection.value() >> 61 == 1;
}

enum class LinkSecurity : uint8_t {
  kPlain,
  kLacksCertificate,  // this node has TLS, but the link is plain, as `--tls optional` allows
  kTls,               // the other end has the certificate of a node of this cluster
};

// The longest times that a node can be given: wide-area links, and runs of years in a simulator.
inline constexpr int64_t kHeartbeatMsMax = 60'000;
inline constexpr int64_t kElectionMsMax = 600'000;
inline constexpr int64_t kTimeEntryMsMax = 60'000;
inline constexpr int64_t kSuppressMsMax = 120'000;     // twice a time entry
inline constexpr int64_t kTurnAdvanceMsMax = 120'000;  // the same

// Most of the log, in bytes of its entries, that one turn applies; an entry above it has a turn to
// itself. Commands are small, and each costs about a microsecond of the loop's time.
inline constexpr size_t kApplyBytesPerTurn = 128 * 1024;
// What counts so much as well: a session, hold or waiter that an entry ends because its time has
// come. (An entry without any command may end a thousand of them.)
inline constexpr size_t kCleanUpBytes = 64;
// Before a turn applies more than this, what it has for the disk and for other nodes leaves: they
// work meanwhile. Less takes no longer than a second turn would.
inline constexpr size_t kApplyBytesBeforeSending = 1024;
// Most entries of one append, by their size; one that is larger goes alone.
inline constexpr size_t kAppendBytesMax = 128 * 1024;
// A turn that has made so much for other nodes leaves what else it has for them to the next one,
// which follows at once. An append or a piece of a snapshot for each of them may be above it.
inline constexpr size_t kSendBytesPerTurn = 256 * 1024;

enum class AuditLevel : uint8_t {
  kOff,
  kChanges,  // by operators; denials; ends of holds that were no release
  kGrants,   // ... and each grant and release
};

struct NodeOptions {
  NodeId node_id;
  std::string cluster_name;
  std::string client_address;  // advertised, host:port
  std::string peer_address;    // advertised, host:port
  Incarnation incarnation;     // made with the data directory; never zero
  ClusterId cluster_id;        // as recovered from the directory; zero: not learned yet
  // Members to form a cluster with when the directory is empty (node_id included; incarnations
  // zero). Once the log has a membership, that one is used, and this only tells former members
  // from nodes that were never members.
  std::vector<state::Member> bootstrap_members;
  // Where members may be found that are not where the log has them (peers/address_book.h).
  std::vector<state::Member> address_hints;
  // The directory was made from a backup: its log begins after that.
  bool is_restored = false;
  // Then, as long as it does not know that its cluster has been founded: the snapshot that it was
  // made with, alike on all founders.
  std::optional<raft::SnapshotId> restored_from;
  // The directory was made to join a cluster: there are no bootstrap members.
  bool joins = false;
  bool has_join_flag = false;      // in this run, whatever the directory was made for
  bool would_found_alone = false;  // with the flags of this run and an empty directory
  bool is_on_network = false;      // other machines can reach it
  // How long a sole bootstrap member with an empty directory waits before it forms its cluster, so
  // that a cluster to which it belongs can dial it first.
  int64_t founding_delay_ms = 0;
  // host:port where the other nodes reach a member of it, to be asked as long as this node knows
  // nobody; may be empty when it has joined before.
  std::string contact_address;
  // Random; becomes the cluster's id if this node is the one that forms it.
  ClusterId cluster_id_draw;
  state::Settings bootstrap_settings;
  std::string version;                                // shown in status
  uint64_t peer_features = kPeerFeaturesOfEveryNode;  // for PeerHello.features
  // The feature levels at which this node serves. Only tests lower the minimum. A maximum below
  // state::kFeatureLevelMax holds the cluster back, as an older version of lockd does.
  uint32_t feature_level_min = state::kFeatureLevelMin;
  uint32_t feature_level_max = state::kFeatureLevelMax;
  uint64_t seed = 0;

  // Becomes the cluster's policy, unless it has been that before.
  std::optional<state::SetPolicy> policy_override;
  AuditLevel audit = AuditLevel::kOff;
  // Whether Diagnostics describes waits and holds, and by which prefixes (history/hold_monitor.h).
  bool monitors_holds = false;
  std::vector<std::string> metric_prefixes{};
  std::vector<std::string> metric_jobs{};

  // What the state of a node without a snapshot has drawn from its counter of ids and tokens: alike
  // on all members. Runs that are to cross 2^31 begin below it.
  uint64_t numbers_drawn = 0;

  // Times, bounded by kHeartbeatMsMax and its neighbours above.
  int64_t heartbeat_ms = 50;
  int64_t election_ms_min = 300;
  int64_t election_ms_max = 600;
  // A leader appends an entry at least this often while a deadline is armed. So much waited time a
  // failover may forget.
  int64_t time_entry_ms = 500;
  // After a hand-over, a new waiter waits this long for the new holder's release (Proposer).
  int64_t expected_release_ms = 2;
  // Cluster time stands still while the oldest uncommitted entry is this much overdue.
  int64_t suppress_ms = 500;
  // Most cluster time that one turn adds. While deadlines are armed a leader wakes twice as often
  // as the lesser of this and suppress_ms, so that an undisturbed one loses nothing to the bound.
  int64_t turn_advance_ms_max = 500;

  // Local limits: what is above them is answered with a typed error and retry-after, or a reason
  // frame and close.
  int64_t hello_timeout_ms = 5'000;  // of whoever connects
  // How long the rest of a frame may take once its first bytes are there.
  int64_t client_frame_timeout_ms = 30'000;
  int64_t peer_frame_timeout_ms = 5'000;
  // Links that other nodes may have dialled. When there are more, the oldest one that has not said
  // a good hello is closed: strangers who connect and say nothing do not keep a member out.
  size_t accepted_links_max = 64;
  uint32_t requests_in_flight_max = 4'096;    // per connection
  size_t output_bytes_max = 4 * 1024 * 1024;  // that wait for a channel's window
  uint64_t sessions_per_connection_max = 65'536;
  size_t batch_bytes_max = kApplyBytesPerTurn;  // commands of one log entry
  // Commands accepted and not yet proposed, and entries proposed and not yet committed. Acquires
  // and new sessions are refused above these; releases, cancels and closes only above twice as
  // much; keep-alives never (their number is bounded by the sessions).
  size_t pending_command_bytes_max = 16 * 1024 * 1024;
  size_t uncommitted_bytes_max = 16 * 1024 * 1024;
  // Applied entries that stay in memory for followers that lag. Memory that is used again soon is
  // much cheaper than new memory.
  size_t tail_bytes_max = 8 * 1024 * 1024;
  size_t pending_reads_max = 65'536;  // linearizable reads waiting for their heartbeat round
  uint32_t retry_after_ms = 100;
  // With less free space on its disk the node takes no new work (disk_space.h); 0: never.
  uint64_t disk_reserve_bytes = 0;
  // A disk whose log writes keep taking longer is slow (slow_disk.h).
  int64_t slow_disk_ms = 100;

  // A snapshot is taken whenever entries of so many bytes have been applied since the last one; 0:
  // only when asked for.
  uint64_t snapshot_log_bytes = 0;
  // The same for the log's growth on disk, which is far larger if writes are small.
  uint64_t snapshot_disk_bytes = 0;
  // A leader postpones compaction for a member that catches up from a snapshot, until its log has
  // grown by this much on disk.
  uint64_t catch_up_log_bytes_max = uint64_t{2} * 1024 * 1024 * 1024;
  // How fast own snapshots are written, and how fast all followers together are sent one.
  uint64_t snapshot_bytes_per_s = 16 * 1024 * 1024;
  // What is made or sent of one at a time, at most, and never more than snapshot_taker.h and
  // snapshot_sender.h say. Runs with little state have less, so that their snapshots have several
  // pieces.
  size_t snapshot_piece_bytes_max = 256 * 1024;
};

// What a start found of snapshots.
struct RecoveredSnapshots {
  // To be loaded before anything is applied: its index is RecoveredLog::applied_index.
  std::optional<raft::SnapshotId> to_load;
  std::vector<raft::SnapshotId> kept;  // all that verified, ascending
};

struct ClientOutput {
  ConnectionId connection;
  std::string bytes;   // whole frames, one send; may be empty
  bool close = false;  // after the bytes have been sent (within reason)
};
// A connection to this node is wanted. It ends one that is still being tried.
struct PeerDial {
  NodeId peer;  // zero: it is not known who that is
  std::string address;
  // What answered last time was something else: of a name with several addresses, try the next.
  bool elsewhere = false;
};
// A member whose client address the driver probes (health/client_addresses.h).
struct ProbeTarget {
  NodeId node_id;
  std::string client_address;
};
inline constexpr int64_t kAddressProbeIntervalMs = 1'000;

struct PeerOutput {
  PeerLinkId link;
  std::string bytes;
  bool close = false;
};
// Decides who gets a connection above the node's limit (server/net/client_connections.h).
enum class ConnectionRank : uint8_t { kNew, kSession, kHolder };
// How many channels of each rank the limit allows beside the driver's own connections.
struct ConnectionRoom {
  std::array<size_t, 3> by_rank{SIZE_MAX, SIZE_MAX, SIZE_MAX};
  size_t connections_max = 0;  // for the refusal

  [[nodiscard]] size_t For(ConnectionRank rank) const { return by_rank[static_cast<size_t>(rank)]; }
};
// A second connection to the peer port at the other end of `beside`.
struct TrunkDial {
  NodeId peer;
  PeerLinkId beside;
};
struct RelayOutput {
  RelayId relay;
  std::string address;  // not empty: it is to be dialled; what is sent waits until it is made
  NodeId leader{};      // whose address that is
  // If not zero, the relay goes to the peer port at the other end of this link, and not to `address`.
  PeerLinkId beside{};
  ConnectionRank rank = ConnectionRank::kNew;  // of the request that causes the dial
  std::string bytes;
  bool close = false;
};
// A node never has more than one write with Raft state outstanding: what comes up meanwhile becomes
// the next one.
using DiskJob = std::variant<storage::LogWrite, storage::LogRead>;

// A state that is no longer in use, or was never finished. Destroying a large one takes long.
using Discard =
    std::variant<std::unique_ptr<state::LockDatabase>, std::unique_ptr<state::SnapshotLoader>>;

// The node cannot go on: the driver logs the message and ends with the exit status (2: the cluster
// is above its feature_level_max, 17: removed or wiped, 11: directory of another cluster or
// incarnation, 12 and 14: its snapshot is of a newer version, or damaged).
struct Fatal {
  int exit_status = 0;
  std::string message;
  // The state was found to be wrong (16); after this entry it was still right. Snapshots of later
  // ones may hold the wrong state: storage::SetAsideSnapshots keeps the next start from them.
  std::optional<raft::Index> last_right = {};
};

// Keys and values of a line, for programs that read logs. Keys live for ever; values are any bytes.
using Fields = std::vector<std::pair<absl::string_view, std::string>>;

// What a log line or a trace may be made of; never changes behaviour.
struct NodeNote {
  bool warning = false;
  std::string text;
  Fields fields{};  // what the text says, too
};

struct NodeActions {
  std::vector<ClientOutput> clients;                // at most one for each connection
  std::vector<PeerOutput> peers;                    // at most one for each link
  std::vector<PeerDial> dials;                      // at most one for each node
  std::vector<TrunkDial> trunk_dials;               // likewise; only with kPeerFeatureTrunks
  std::vector<RelayOutput> relays;                  // in this order
  std::vector<DiskJob> disk;                        // start in this order
  std::vector<storage::SnapshotJob> snapshot_jobs;  // likewise, among themselves
  std::vector<Discard> discards;                    // to be destroyed off the loop
  std::vector<NodeNote> notes;
  std::vector<Fields> audit;  // lines of the audit log
  std::optional<Fatal> fatal;
  // After OnStop: all that the node still had to do is in these actions or was in earlier ones.
  bool has_stopped = false;
  // When to call OnTime at the latest, events or not. In the past: at once.
  LocalTime next_wakeup = kNeverLocal;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_TYPES_H_
