// What reads return: locks, sessions and nodes as `lockctl` shows them.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_RECORDS_H_
#define LOCKD_PROTOCOL_VIEW_RECORDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <lockd/base/hold_end.h>
#include <lockd/base/ids.h>
#include <lockd/base/lock_mode.h>
#include <lockd/base/print.h>

namespace lockd {

// How old a stale answer was when the node gave it: the time since the node last heard from its
// leader (a leader: from a majority) and had applied everything that it knew of. This is no upper
// bound: the cluster may have committed more that the node does not know of.
struct Age {
  bool is_stale = false;
  std::optional<int64_t> ms;  // nullopt: the node has not heard a leader since its start
};

// One hold of a lock.
struct HoldRecord {
  SessionId session_id;
  std::string owner_id;
  FencingToken token;  // zero: only reserved
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;         // kPermits
  int64_t timestamp = 0;        // wall-clock ms of the grant, for people
  int64_t expiration_time = 0;  // as in LockRecord; if it is closed: when others get the lock
  std::string value;            // what the holder wants to be known
  // A request of several names keeps it, and still waits for another one of them.
  bool is_reserved = false;
  // The hold has ended, and nobody gets the lock for a time (AcquireOptions::at_least, lock_delay).
  bool is_closed = false;
  // An operator has ended it. Others get the lock when its owner has confirmed that, and at
  // `expiration_time` at the latest.
  bool is_revoked = false;
  // The limit that the holder gave with `permits`.
  uint64_t of = 0;
  // A restore has ended its session, and it blocks the lock until `expiration_time`. It also counts as revoked.
  bool is_restored = false;
  // With `is_closed`: `expiration_time` comes from the lock-delay, and not from the at-least.
  bool is_lock_delay = false;
};

// A request that waits for a lock.
struct WaiterRecord {
  SessionId session_id;
  std::string owner_id;
  uint64_t acquire_id = 0;  // unique within its session
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;  // kPermits: so many, of ...
  uint64_t of = 0;
  int64_t waiting_ms = 0;
  bool is_convert = false;  // its session has the lock, and wants it in this mode
  bool is_absent = false;   // it is passed over until its session attaches again
};

// A hold that has ended.
struct EndRecord {
  uint64_t index = 0;  // of the log entry that ended it
  SessionId session_id;
  std::string owner_id;
  FencingToken token;
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;  // kPermits
  HoldEnd reason = HoldEnd::kReleased;
};

// The state of a scheduled job's own lock.
struct JobLock {
  struct Holder {
    std::string owner_id;
    int64_t timestamp = 0;
  };
  std::optional<Holder> holder{};
  bool was_lost = false;  // The last holder has not released it.
};

struct LockRecord {
  std::string lock_id;  // any bytes, not only text
  bool held = false;
  // The oldest hold; zero or empty for a free lock.
  std::string owner_id;
  int64_t timestamp = 0;        // wall-clock ms of the grant, for people
  int64_t expiration_time = 0;  // wall-clock ms at which it ends if its session is not renewed
  FencingToken token;
  SessionId session_id;
  uint64_t waiters = 0;
  uint64_t applied_index = 0;  // read from the state after this log entry
  Age age;
  // All holds, the oldest one first and included. If there are very many, a node shows only the
  // oldest; `holds` counts all.
  std::vector<HoldRecord> holders{};
  uint64_t holds = 0;
  // GetLock with ReadOptions::queue_max: the first ones that wait, in order.
  std::vector<WaiterRecord> queue{};
  HoldEnd previous = HoldEnd::kReleased;  // what the next exclusive holder will be told
  // GetLock with ReadOptions::ends_max: the holds that have ended last, the newest first. No end
  // after log entry `last_ends_after_index` is missing. Earlier ones may be: a node looks only at
  // the last 25,000 events of all locks, and at the last 20 ends that were no release.
  std::vector<EndRecord> last_ends{};
  uint64_t last_ends_after_index = 0;
  // Whether all holds have ended, but a delay or a restore still blocks the name. `held` is then
  // true too.
  bool is_delayed = false;
  // GetLock: if not 0, a restore blocks all names until this time, in wall-clock ms.
  int64_t restore_delay_until = 0;
  JobLock job{};  // ListLocks, for a marker of `once` whose job the caller may read
};

enum class LockEventKind : uint8_t {
  kState,  // how a lock is: when a watch begins, and after a gap
  kQueued,
  kLeft,  // a request waits for the lock no longer, and was not granted
  kGranted,
  kConverted,  // the hold has another mode, and perhaps another token
  kValue,      // the hold has another value
  kReleased,
  kEnded,  // otherwise: see `reason`
};

// What has happened to a lock (watch.h). A request for several names has an event for each.
struct LockEvent {
  uint64_t index = 0;  // of the log entry; kState: nothing up to this one is missing
  LockEventKind kind = LockEventKind::kState;
  std::string lock_id{};
  FencingToken token{};  // zero: of kQueued and kLeft, and of a kState when nobody has the lock
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;  // kPermits
  SessionId session_id{};
  uint64_t acquire_id = 0;           // unique within its session; of kState zero
  uint64_t converts_acquire_id = 0;  // kConverted: by which the hold went until now
  std::string owner_id{};
  std::string value{};                  // kState, kGranted, kValue
  HoldEnd reason = HoldEnd::kReleased;  // kEnded
  int64_t timestamp = 0;                // kState: wall-clock ms of the grant, for people
  // kState: the first one. What was known of the locks before is out of date.
  bool starts_over = false;
  // The last event of its log entry, or of a state: a watch that begins after `index` misses nothing.
  bool ends_entry = false;
  ClusterId cluster_id{};   // in whose log `index` counts; set only by a Watch
  bool is_delayed = false;  // kState without a token: a delay blocks the watched name
};

struct SessionRecord {
  SessionId session_id;
  std::string owner_id;
  int64_t ttl_ms = 0;
  int64_t grace_ms = 0;
  int64_t remaining_ms = 0;  // until it ends if it is not renewed
  uint64_t holds = 0;
  uint64_t waiters = 0;
  uint64_t epoch = 0;
  uint64_t applied_index = 0;  // read from the state after this log entry
  Age age;
  std::string principal{};
  // These describe the session's connection, which only the leader knows. `address` is also empty
  // if the session belongs to another principal and the caller lacks the right `policy`.
  std::string address{};
  std::optional<bool> tls{};
};

enum class MemberRole : uint8_t {
  kVoter,
  kLearner,  // receives the log, and has no vote
  // While the voters change:
  kIncoming,  // becomes a voter
  kOutgoing,  // stops being a voter
};

enum class Liveness : uint8_t {
  kUnknown,  // the node has no recent evidence
  kUp,
  kDown,  // dead, frozen, or unreachable from the node or its leader
};

struct MemberRecord {
  NodeId node_id;
  std::string peer_address;
  std::string client_address;  // empty: the node has not come up yet
  MemberRole role = MemberRole::kVoter;
  bool was_seen = false;  // it has come up since it was added
  // In a NodeStatus: whether the member is alive as far as that node can tell, and the age of its
  // evidence.
  Liveness liveness = Liveness::kUnknown;
  int64_t liveness_age_ms = 0;
};

// A condition that makes a node or its cluster unusable, or soon will.
struct NodeProblem {
  std::string code;  // stable, such as "disk_low"; the manual lists the codes under Monitoring
  std::string message;
  bool is_unusable = false;  // false if the node still serves the current holders
  friend bool operator==(const NodeProblem&, const NodeProblem&) = default;
};

// A number that a node counts or measures, with its name in `lockctl status --json`.
struct NodeMetric {
  std::string name;
  uint64_t value = 0;
  friend bool operator==(const NodeMetric&, const NodeMetric&) = default;
};

struct NodeStatus {
  NodeId node_id;
  std::string role;
  uint64_t term = 0;
  NodeId leader_id;  // zero: none known
  uint64_t commit_index = 0;
  uint64_t applied_index = 0;
  int64_t cluster_time_ms = 0;
  std::string digest;
  uint64_t longest_turn_cpu_us = 0;
  uint64_t longest_turn_wall_us = 0;
  uint64_t rss_bytes = 0;
  uint64_t process_cpu_us = 0;
  uint64_t sessions = 0;
  uint64_t locks = 0;
  uint64_t waiters = 0;
  std::string version;
  std::string client_address;
  ClusterId cluster_id;
  std::string cluster_name;
  uint64_t first_index = 0;
  uint64_t last_index = 0;
  uint64_t disk_free_bytes = 0;  // 0: not measured yet
  bool disk_is_low = false;      // less than the reserve: as a leader it takes no new work
  uint64_t snapshot_index = 0;   // its newest snapshot is the state after this entry; 0: none
  uint64_t snapshots_taken = 0;  // since the process began
  uint64_t snapshots_received = 0;
  uint64_t digest_alarms = 0;  // how often it, as leader, found different states and no majority
  std::vector<MemberRecord> members;
  std::vector<NodeMetric> metrics{};   // all of them, those above included
  std::vector<std::string> notices{};  // what an operator should know or do, in sentences
  std::vector<NodeProblem> problems{};
};

// The result of a request to move the leadership.
enum class TransferStatus : uint8_t {
  kTransferred,   // the requested node leads now, or did so before
  kNoSuchMember,  // the cluster has no such node
  kNotVoter,      // a learner cannot lead
  kNobody,        // the leader has not heard from another node lately
  kBusy,          // leadership is being handed to another node
  kTimedOut,  // the node did not take over in an election timeout: too far behind, or not reachable
  kAnotherLeads,  // another node won the election
};

struct TransferRecord {
  TransferStatus status = TransferStatus::kTransferred;
  NodeId leader_id;  // who leads now
};

// The result of a request to end a hold that is somebody else's.
enum class UnlockStatus : uint8_t {
  kFreed,    // the lock is free, or the next one has it
  kRevoked,  // ... when its owner has confirmed that it no longer has it
  kNotHeld,  // nobody holds the lock, or nobody under this token
  kSeveral,  // it has several holds: name one by its token
  kTooMany,  // 1,024 holds of this session wait to be confirmed: end the session instead
};

struct UnlockRecord {
  UnlockStatus status = UnlockStatus::kFreed;
  int64_t free_in_ms = 0;  // kRevoked: at the latest
};

// The result of a request to end a session that is somebody else's.
enum class EndSessionStatus : uint8_t {
  kEnded,
  kRevoked,  // it is not renewed any more
  kNoSuchSession,
};

struct EndSessionRecord {
  EndSessionStatus status = EndSessionStatus::kEnded;
  int64_t ends_in_ms = 0;  // kRevoked: at the latest
};

// The result of a request for the next feature level.
struct FeatureLevelRecord {
  uint32_t feature_level = 0;  // the cluster's, now
  std::string held_back_by;  // members that are older or away; empty: there is no higher level yet
};

// One of the limits that belong to the cluster, such as "sessions_max". lockd's manual lists them.
struct Setting {
  std::string name;
  uint64_t value = 0;
  friend bool operator==(const Setting&, const Setting&) = default;
};

enum class MemberAction : uint8_t {
  kAdd,      // as a learner; it becomes a voter by itself once it is up and has the log
  kRemove,   // permanently: node ids are never used twice
  kPromote,  // a learner becomes a voter now
  kUpdate,   // the other nodes reach it at another address now, which it cannot tell them itself
};

struct MemberChange {
  MemberAction action = MemberAction::kAdd;
  NodeId node_id{};            // kAdd: zero lets the cluster choose
  std::string peer_address{};  // kAdd, kUpdate: host:port at which the other nodes reach it
};

// The result of a request to change the members.
enum class ChangeMembersStatus : uint8_t {
  kDone,  // also if it was so before
  kNoSuchMember,
  kLastVoter,    // the cluster would be left without a voter
  kNotJoined,    // the node to promote has not come up yet
  kIdUsed,       // a member has this id, or had it once
  kAddressUsed,  // another member has this peer address
  kTooMany,      // the cluster has as many members as it can have
};

struct ChangeMembersRecord {
  ChangeMembersStatus status = ChangeMembersStatus::kDone;
  NodeId node_id;                     // the member that was to be changed
  std::vector<MemberRecord> members;  // as they are now, ascending by id
  std::string cluster_name;
};

// A snapshot that a node has taken. The first five fields identify it: if they are equal, the
// snapshots are equal byte for byte.
struct SnapshotRecord {
  uint64_t index = 0;  // it is the state after this log entry
  uint64_t term = 0;
  int64_t cluster_time_ms = 0;
  uint64_t bytes = 0;     // of its content
  uint32_t checksum = 0;  // CRC32C of its content
  uint64_t locks = 0;
  uint64_t sessions = 0;
  std::string digest;  // of the state in it, as in NodeStatus
  NodeId node_id;      // the node that has it
  ClusterId cluster_id;
  std::string cluster_name;
};

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_RECORDS_H_
