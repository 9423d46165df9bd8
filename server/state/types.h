// The vocabulary of the replicated state: settings, commands, results and events.
//
// Commands are what the leader logs, results and events are what applying them yields. Plain
// structs, no protobuf: server/node translates between these and the wire, command.h between these
// and log bytes.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_TYPES_H_
#define LOCKD_SERVER_STATE_TYPES_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/base/hold_end.h"
#include "protocol/base/ids.h"
#include "protocol/base/policy.h"
#include "protocol/base/time.h"
#include "protocol/limits.h"
#include "server/state/containers/sparse.h"
#include "server/state/lock_modes.h"

namespace lockd::state {

// The version of the command envelope and of what apply understands. A logged command raises the
// cluster's feature level once all members support it; apply ends the process on a command above
// the level it knows and never skips one.
inline constexpr uint16_t kCommandVersion = 1;
inline constexpr uint32_t kFeatureLevelMax = 7;
// The lowest level at which a leader serves. Lower ones occur only in stored logs and snapshots.
inline constexpr uint32_t kFeatureLevelMin = 6;

inline constexpr int64_t kEndedSessionKeptMs = 60'000;
// How long, and of how many names, it is known that their last writer's hold was not released.
inline constexpr int64_t kHoldEndKeptBelowLevel7Ms = int64_t{31} * 24 * 3'600'000;
inline constexpr int64_t kHoldEndKeptBelowLevel5Ms = 3'600'000;
inline constexpr size_t kHoldEndsMax = 100'000;
// For so long after an evicted hold has ended, names without a record report kUnknown.
inline constexpr int64_t kHoldEndUnknownMs = 3'600'000;
// Of all holds and waiting requests together.
inline constexpr uint64_t kValuesBytesMax = 256 * 1'024 * 1'024;

// Limits that apply reads are replicated, so that every replica decides alike. Local limits act
// only before proposing.
struct Settings {
  int64_t session_ttl_ms_min = 1'000;
  int64_t session_ttl_ms_max = 3'600'000;
  int64_t grace_ms_min = 3'000;     // a grace of 0 (off) is always allowed
  uint64_t sessions_max = 200'000;  // live ones
  uint64_t locks_max = 16'000'000;  // held locks in the cluster
  // Waiting acquires and outcomes not acknowledged singly, together.
  uint64_t waiters_max = 4'000'000;
  uint64_t locks_per_session_max = 1'000'000;
  // All outcomes that a session has not acknowledged follow its attach at once, some 70 bytes each:
  // these must fit into what may wait for one connection (4 MiB by default).
  uint64_t waiters_per_session_max = 32'768;
  uint64_t cleanup_holds_max = 1'024;  // K of "at most K holds per entry" cleaned up
  // Selects how a principal is taken from a certificate. New clusters start with 1. Stored data
  // can have 0, the first common name, and its policy then names those principals.
  uint64_t modern_principals = 0;
  friend bool operator==(const Settings&, const Settings&) = default;
};

// What a member's voice counts for. While the voters are being exchanged (a joint configuration,
// Raft thesis 4.3) there are two halves, the old voters and the new ones, and both have to agree.
enum class MemberRole : uint8_t {
  kVoter = 1,     // of both halves, or simply of the one that there is
  kLearner = 2,   // gets the log and has no vote
  kIncoming = 3,  // only of the new half: a voter once the exchange is over
  kOutgoing = 4,  // only of the old half: no voter any more then
};

struct Member {
  NodeId node_id;
  std::string peer_address{};
  std::string client_address{};
  Incarnation incarnation{};  // zero: not seen yet; set once
  // In no command's record of a member: a Bootstrap founds with voters, and ChangeMembers has
  // lists.
  MemberRole role = MemberRole::kVoter;
  friend bool operator==(const Member&, const Member&) = default;
};

// What a request asks for at one name.
struct Claim {
  std::string name;
  LockMode mode = LockMode::kExclusive;
  // Of kPermits: so many, when with those that others have they are together at most `of`. Requests
  // need not agree on `of`, so that a semaphore's size can change while it is in use. From feature
  // level 7 on, the total must also fit the `of` in the holds of all other sessions.
  uint64_t permits = 0;
  uint64_t of = 0;
  friend bool operator==(const Claim&, const Claim&) = default;
};

// What a hold is, once it is more than a request that was granted and has not ended.
enum class HoldState : uint8_t {
  kHeld = 0,
  kReserved = 1,  // for a request of several names that waits for another one
  kClosed = 2,    // it has ended, and its name stays closed for a time
};

// An acquire of some session: one that waits, or the hold that it has become.
struct AcquireName {
  SessionId session;
  Sequence acquire;
  friend bool operator==(const AcquireName&, const AcquireName&) = default;
  friend auto operator<=>(const AcquireName&, const AcquireName&) = default;
};

using lockd::HoldEnd;

// What most requests and holds do not have.
struct HoldExtras {
  uint64_t permits = 0;  // as in Claim
  uint64_t of = 0;
  // The name stays closed in this mode for so long after the grant, unless the hold was given back
  // unused, ...
  int64_t at_least_ms = 0;
  // ... and for so long after an end that was no release: its owner may not know of it yet.
  int64_t lock_delay_ms = 0;
  std::string value{};        // shown to everybody
  std::vector<Claim> also{};  // of a request: the names that come after this one, ascending
  HoldState state = HoldState::kHeld;
  bool is_part = false;  // of a hold of several names: not the last of them, which has all else
  ClusterTime closed_until{};  // kClosed
  // Its owner wants to know when somebody waits for it, and somebody has.
  bool wants_notice = false;
  bool is_wanted = false;
  // Of a request: the acquire whose hold gets this mode; zero: a hold of its own.
  Sequence converts{};
  // Of a request: holds whose owners go on only when it is done (deadlocks.h). Inherited: perhaps.
  std::vector<AcquireName> waited_for_by{};
  bool is_inherited = false;
  // Of a hold that got a later token when it was converted: the one that it was granted with.
  FencingToken first_token{};
  // An operator has ended it: it is freed when its owner confirms that, and then at the latest.
  ClusterTime revoked_until{};
  // Of a hold that was delayed at feature level 3 or higher: the principal (or kAnonymous) whose
  // quota it counts towards. Its session may be forgotten long before the delay ends.
  Sparse<std::string> delayed_by{};
  // Of a hold that was delayed at feature level 7 or higher: the owner id of that session.
  Sparse<std::string> delayed_owner{};
  friend bool operator==(const HoldExtras&, const HoldExtras&) = default;
};

// What a request asks of the hold that it is to become. It goes as a whole from the command to the
// waiter and on to the hold. HoldSpecFields (fields.h) lists its fields for the log, snapshots and
// the digest.
struct HoldSpec {
  int64_t max_hold_ms = 0;  // 0: none
  LockMode mode = LockMode::kExclusive;
  Sparse<HoldExtras> more{};
  friend bool operator==(const HoldSpec&, const HoldSpec&) = default;
};

// ---- Commands

struct OpenSession {
  std::string nonce;  // kNonceBytes, secret
  int64_t ttl_ms = 0;
  int64_t grace_ms = 0;  // 0: no disconnect grace
  std::string owner_id;
  Sparse<std::string> principal{};  // who opens it; empty: anonymous, or below feature level 2
  // If not 0, it takes the place of `ttl_ms` until the session is confirmed. Needs feature level 4.
  int64_t confirm_within_ms = 0;
  // Outdates the open index, so that a late OpenAndAcquire takes no lock. Needs feature level 5.
  bool follows_unanswered = false;
};
// Confirms by default, because a client that knows nothing of confirmations counts on the full TTL.
struct AttachSession {
  SessionId session;
  std::string nonce;
  bool skips_confirmation = false;  // needs feature level 4
};
// One compact command for all the keep-alives that a leader collected in a short window.
struct KeepAlives {
  struct One {
    SessionId session;
    ConnectionEpoch epoch;
    std::vector<Sequence> acknowledged_acquires;
  };
  std::vector<One> sessions;
};
// Attaches, and from then on only `new_nonce` does. A repeat finds it.
struct TakeOverSession {
  SessionId session;
  std::string nonce;
  std::string new_nonce;
};
struct CloseSession {
  SessionId session;
  ConnectionEpoch epoch;
  // These need feature level 5.
  std::string nonce{};     // if not empty, it takes the place of `epoch`
  bool is_unused = false;  // as in Release, for all holds
  // The next holders are told kUnknown, unless `is_unused` is set. Needs feature level 6.
  bool is_cut_off = false;
};
// The connection of `epoch` was closed. Applies only if that epoch is still current and the session
// has a grace.
struct Disconnect {
  SessionId session;
  ConnectionEpoch epoch;
};
// The session's client is dead. The session gets a grace deadline of `grace_ms` from now, unless it
// has no grace, a shorter one, or an earlier grace deadline. Needs feature level 5.
struct AbandonSession {
  SessionId session;
  std::string nonce;
  int64_t grace_ms = 0;
  bool is_lost = false;  // The session expires now instead. Needs feature level 6.
};
// The connection of `epoch` was closed, and no attach has followed. The session's waits are passed
// over until one does. Needs feature level 6.
struct MarkAbsent {
  SessionId session;
  ConnectionEpoch epoch;
};

// The head of what takes effect exactly once.
struct Mutation {
  SessionId session;
  ConnectionEpoch epoch;  // of the connection that it came on
  Sequence sequence;
  Sequence acknowledged_through;
  std::vector<Sequence> acknowledged_acquires;
};
inline constexpr int64_t kWaitForever = -1;
struct Acquire {
  Mutation mutation;  // its sequence is the acquire id
  std::string name;
  HoldSpec spec;
  int64_t wait_ms = 0;  // 0: try; kWaitForever; else milliseconds of cluster time
};
// Opens a session and, if it is new, executes its first request. Needs feature level 5.
inline constexpr Sequence kFirstSequence{1};
struct OpenAndAcquire {
  OpenSession open;
  // If this is neither 0 nor LockDatabase::open_index(), the command does nothing.
  uint64_t open_index = 0;
  Acquire acquire;  // its mutation is ignored
};
// By its name and token; or, if `acquire` is not zero, by the id of the acquire that was granted.
struct Release {
  Mutation mutation;
  std::string name{};
  FencingToken token{};
  Sequence acquire{};
  bool is_unused = false;  // nobody has worked under it: it closes nothing
};
// Replaces the value of a hold.
struct SetValue {
  Mutation mutation;
  Sequence acquire;
  std::string value;
};
struct Cancel {
  Mutation mutation;
  Sequence acquire;
};
// From feature level 3 on, a Reconcile pauses after so many units of clean-up. It is then refused
// with kLimit, and a retry continues it.
inline constexpr uint64_t kReconcileUnitsMax = 1'024;
struct Reconcile {
  Mutation mutation;
  Sequence after;
  Sequence watermark;
  std::vector<Sequence> live_acquires;  // ascending
};

// An operator ends what is somebody else's. `by` and `reason` are for the logs.
struct Unlock {
  std::string name;    // Empty: ends the RestoreDelay instead. That needs feature level 7.
  FencingToken token;  // zero: the only hold that there is
  bool is_now = false;
  std::string by;
  std::string reason;
};
struct EndSession {
  SessionId session;
  bool is_now = false;
  std::string by;
  std::string reason;
};

// The first command of a cluster's life.
struct Bootstrap {
  ClusterId cluster_id;
  uint32_t feature_level = 1;
  Settings settings;
  std::vector<Member> members;  // ascending by node id
};
// The first command of a cluster that is made from the state of another one (refounding.h).
struct Refound {
  Bootstrap bootstrap;        // its settings are those of the state, unless they are to change
  uint64_t numbers_from = 0;  // ids and tokens are above this; itself above all that were given
};
// After a restore, nothing is granted for the longest TTL, because the backup lacks the newest holds.
// All fields are zero below feature level 7.
struct RestoreDelay {
  int64_t longest_ttl_ms = 0;  // of all sessions so far
  ClusterTime until{};         // It stays when the delay is over.
  uint64_t token = 0;          // the backup's last number, which an Unlock needs to end the delay
  friend bool operator==(const RestoreDelay&, const RestoreDelay&) = default;
};
struct RegisterMember {
  Member member;
};
struct SetSettings {
  Settings settings;
};
struct SetFeatureLevel {
  uint32_t feature_level = 0;
};
// Moves the counter of ids and tokens forward to `token`, unless it is already there.
struct RaiseTokenFloor {
  uint64_t token = 0;
};
struct SetPolicy {
  Policy policy;  // at most kPolicyChunkBytesMax
  // Not zero: it comes from a node's --policy-override file with this hash, which counts once.
  uint64_t file_hash = 0;
};
// Adds a chunk to the staged policy, which has no effect until CommitPolicy. Chunk 0 of another
// upload replaces what is staged.
struct StagePolicy {
  uint64_t upload_id = 0;
  uint64_t number = 0;
  Policy chunk;
};
// Puts the staged policy into force.
struct CommitPolicy {
  uint64_t upload_id = 0;
  uint64_t chunk_count = 0;
  uint64_t file_hash = 0;  // as in SetPolicy
};
inline constexpr size_t kUsedOverridesMax = 512;
class StoredPolicy;
struct PolicyRecord {
  std::shared_ptr<const StoredPolicy> content;  // never null
  uint64_t version = 0;                         // how many were set; zero: never one
  std::vector<uint64_t> used_overrides;         // the newest of SetPolicy::file_hash, oldest first
};
// Says anew who belongs to the cluster, and in which role. The lists name every member there is
// afterwards; who is in none of them is a member no longer, and the record of it goes, incarnation
// and addresses too. Ids ascend in each list.
//
//   voters only    kVoter; while there are outgoing ones kIncoming
//   both           kVoter
//   outgoing only  kOutgoing
//   learners       kLearner; these are in no other list
//
// This is never a command among others: a batch of this one command is what a configuration entry
// of the log carries for the state (its particulars), so that the state's members follow the
// configuration that the entry brings into force. The leader asks LockDatabase::CheckChange before
// it proposes, with the last change applied and none under way: then apply agrees.
struct ChangeMembers {
  std::vector<NodeId> voters;    // not empty
  std::vector<NodeId> outgoing;  // not empty only in a joint change; then not the same as `voters`
  std::vector<NodeId> learners;
  // The records of those that were no members before, ascending by node id, above every id that
  // was ever given: an id means one node for the whole life of the cluster. Roles are not in here.
  std::vector<Member> added;
};

using Command =
    std::variant<OpenSession, AttachSession, KeepAlives, CloseSession, Disconnect, Acquire, Release,
                 Cancel, Reconcile, Bootstrap, RegisterMember, SetSettings, SetFeatureLevel,
                 ChangeMembers, Refound, SetValue, TakeOverSession, Unlock, EndSession, SetPolicy,
                 StagePolicy, CommitPolicy, RaiseTokenFloor, AbandonSession, OpenAndAcquire,
                 MarkAbsent>;

// ---- Results

// Why a command did nothing. Apply cannot fail: every replica computes the same refusal.
enum class Refusal : uint8_t {
  kNone = 0,
  kSessionEnded,  // unknown or over
  kStaleEpoch,    // from a connection that has been superseded
  kBadSequence,   // at or below acknowledged_through, above the window, or used for another kind
  kWrongSecret,
  kLimit,    // see `limit`
  kInvalid,  // a field out of range that intake let through (never from a correct leader of this
             // version)
};

struct Grant {
  FencingToken token;
  LockMode mode = LockMode::kExclusive;
  HoldEnd previous = HoldEnd::kReleased;  // of the last writer before it (hold_ends.h)
  bool is_wanted = false;                 // somebody waits for it already
  FencingToken fence_floor;
  ClusterTime granted_at;
  ClusterTime
      hold_deadline;  // as the *client* counts it: granted_at + max_hold_ms; zero: no maximum
  friend bool operator==(const Grant&, const Grant&) = default;
};

// Which replicated setting stood in the way.
enum class LimitKind : uint8_t {
  kNone = 0,
  kSessionsMax,
  kLocksMax,
  kWaitersMax,
  kLocksPerSessionMax,
  kWaitersPerSessionMax,
  kValueBytesMax,  // no setting: kValuesBytesMax
  // Of the policy, for one principal.
  kSessionsQuota,
  kLocksQuota,
  kWaitersQuota,
  kValueBytesQuota,
  kRestoreDelay,  // no setting: see RestoreDelay
};
// Returns true for a quota of one principal, and false for a limit of the cluster.
[[nodiscard]] constexpr bool IsQuota(LimitKind limit) {
  return limit >= LimitKind::kSessionsQuota && limit <= LimitKind::kValueBytesQuota;
}
// The name of the setting as operators know it ("locks_max"); empty for kNone.
[[nodiscard]] const char* LimitName(LimitKind limit);

enum class AcquireOutcomeKind : uint8_t {
  kQueued = 1,
  kGranted,
  kBusy,
  kTimedOut,
  kCancelled,
  kLimit,
  kDeadlock,  // it would wait for itself; of a conversion: for another one at this lock
  kNoHold,    // of a conversion: what it would convert is no more
};
struct AcquireResult {
  AcquireOutcomeKind kind = AcquireOutcomeKind::kQueued;
  LimitKind limit = LimitKind::kNone;  // kLimit
  Grant grant;                         // kGranted
  uint64_t waiters_before = 0;         // kQueued
  friend bool operator==(const AcquireResult&, const AcquireResult&) = default;
};
enum class ReleaseOutcome : uint8_t { kReleased = 1, kStale };
struct ReleaseResult {
  ReleaseOutcome outcome = ReleaseOutcome::kReleased;
  friend bool operator==(const ReleaseResult&, const ReleaseResult&) = default;
};
enum class SetValueOutcome : uint8_t { kDone = 1, kStale, kLimit, kQuota };
struct SetValueResult {
  SetValueOutcome outcome = SetValueOutcome::kDone;
  friend bool operator==(const SetValueResult&, const SetValueResult&) = default;
};
enum class CancelOutcome : uint8_t { kCancelled = 1, kTooLate, kEnded };
struct CancelResult {
  CancelOutcome outcome = CancelOutcome::kCancelled;
  AcquireResult acquire;  // the target's final outcome
  friend bool operator==(const CancelResult&, const CancelResult&) = default;
};
struct UnlockResult {
  enum class Kind : uint8_t { kNotHeld = 1, kSeveral, kRevoked, kFreed, kTooMany };
  Kind kind = Kind::kNotHeld;
  ClusterTime free_at;  // kRevoked: at the latest
  friend bool operator==(const UnlockResult&, const UnlockResult&) = default;
};
struct EndSessionResult {
  enum class Kind : uint8_t { kNoSuchSession = 1, kRevoked, kEnded };
  Kind kind = Kind::kNoSuchSession;
  ClusterTime free_at;  // kRevoked: at the latest
  friend bool operator==(const EndSessionResult&, const EndSessionResult&) = default;
};
struct ReconcileResult {
  uint64_t cancelled = 0;
  uint64_t released = 0;
  friend bool operator==(const ReconcileResult&, const ReconcileResult&) = default;
};
struct SessionResult {  // OpenSession, OpenAndAcquire, AttachSession
  SessionId session;    // zero if an OpenAndAcquire was outdated, or its acquire was refused
  ConnectionEpoch epoch;
  bool found = false;
  // AttachSession: final outcomes that were not acknowledged singly, ascending by acquire id.
  // OpenAndAcquire: the reply to the acquire, if it was executed.
  std::vector<std::pair<Sequence, AcquireResult>> outcomes;
  friend bool operator==(const SessionResult&, const SessionResult&) = default;
};
enum class CloseOutcome : uint8_t { kClosed = 1, kLost, kAlreadyClosed };
struct CloseResult {  // only of a close by nonce
  CloseOutcome outcome = CloseOutcome::kClosed;
  friend bool operator==(const CloseResult&, const CloseResult&) = default;
};
struct KeepAliveResults {
  std::vector<Refusal> sessions;  // one for each of the command, in order; kNone: renewed
  friend bool operator==(const KeepAliveResults&, const KeepAliveResults&) = default;
};
struct Done {  // commands without a result of their own
  friend bool operator==(const Done&, const Done&) = default;
};

// Who waits, and for which lock: for the next one of the cycle, the last one for the first.
struct CycleStep {
  SessionId session;
  std::string owner_id;
  std::string name;
  friend bool operator==(const CycleStep&, const CycleStep&) = default;
};

struct CommandResult {
  Refusal refusal = Refusal::kNone;
  // The limit or quota that refused a session, an acquire or a value, and its LimitName().
  // LockDatabase::ValueOfLimit returns its value.
  LimitKind limit_kind = LimitKind::kNone;
  const char* limit = "";
  std::variant<Done, SessionResult, KeepAliveResults, AcquireResult, ReleaseResult, CancelResult,
               ReconcileResult, SetValueResult, UnlockResult, EndSessionResult, CloseResult>
      value;
  // Why an acquire is a kDeadlock; of a kQueued one a warning. A repeat does not have it.
  std::vector<CycleStep> cycle{};
};
[[nodiscard]] inline CommandResult Refused(Refusal refusal, LimitKind limit = LimitKind::kNone) {
  CommandResult result;
  result.refusal = refusal;
  result.limit_kind = limit;
  result.limit = LimitName(limit);
  return result;
}

// ---- Events: what applying did beyond the command's own result

// A queued acquire got its final outcome.
struct AcquireDone {
  SessionId session;
  Sequence acquire;
  AcquireResult result;
  std::vector<CycleStep> cycle{};  // as in CommandResult
  friend bool operator==(const AcquireDone&, const AcquireDone&) = default;
};
enum class SessionEndReason : uint8_t {
  kClosed = 1,
  kExpired,
  kDisconnected,
  kRefounded,  // its cluster was lost (refounding.h); no event tells of it
  kRevoked,    // by an operator
  kGivenBack,  // closed with `is_unused`
  kCutOff,     // closed with `is_cut_off`
};
struct SessionEnded {
  SessionId session;
  SessionEndReason reason = SessionEndReason::kClosed;
  friend bool operator==(const SessionEnded&, const SessionEnded&) = default;
};
// A hold ended by its maximum hold time; its session lives on.
struct HoldExpired {
  SessionId session;
  FencingToken token;
  friend bool operator==(const HoldExpired&, const HoldExpired&) = default;
};
// Its owner has to know: somebody waits for this hold, or an operator has ended it.
struct HoldMarked {
  SessionId session;
  Sequence acquire;
  bool is_revoked = false;  // otherwise wanted
  friend bool operator==(const HoldMarked&, const HoldMarked&) = default;
};
using Event = std::variant<AcquireDone, SessionEnded, HoldExpired, HoldMarked>;

// What applying one log entry yields.
struct ApplyResult {
  std::vector<CommandResult> results;  // one for each command of the batch, in order
  std::vector<Event> events;           // in the order in which they happened
  uint64_t cleaned_up = 0;  // sessions, holds and waiters that have ended: work beside the commands
  // What has happened to locks, for those who watch them (lock_changes.h); empty unless asked for.
  std::string changes;
  // For measurements: how long those that were granted out of a queue have waited in it.
  std::vector<int64_t> queue_waits_ms{};
  uint64_t hold_ends_evicted = 0;  // for lack of room (hold_ends.h)
};

// ---- Reads

// One of the holds of a lock.
struct HoldView {
  HoldState state = HoldState::kHeld;
  SessionId session;
  std::string owner_id;  // See LockDatabase::GetLock.
  FencingToken token;    // zero while it is only reserved
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;
  uint64_t of = 0;
  WallTime granted_wall;     // schema field `timestamp`
  WallTime expiration_wall;  // schema field `expiration_time`: when the hold ends unless its
                             // session is renewed; of a closed one: when the name opens
  std::string value;
  bool is_revoked = false;
  bool is_restored = false;    // A restore has ended its session.
  bool is_lock_delay = false;  // It is closed for its `lock_delay_ms`, and not its `at_least_ms`.
};
// A lock and the oldest of its holds. If it is free, all of the HoldView is empty.
struct LockView : HoldView {
  std::string name;
  bool held = false;
  bool is_delayed = false;                // All holds are closed or restored. Not set by ListHolds.
  std::vector<HoldView> others;           // the next ones, at most kHoldsShownMax with the first
  uint64_t holds = 0;                     // all of them
  uint64_t waiters = 0;                   // At a free lock, they are absent or deferred.
  HoldEnd previous = HoldEnd::kReleased;  // what an exclusive request would be told
  WallTime restore_delay_until;           // Zero unless a RestoreDelay lasts. Set only by GetLock.
};
inline constexpr size_t kHoldsShownMax = 100;
// One of those that wait for a lock.
struct WaiterView {
  SessionId session;
  std::string owner_id;
  Sequence acquire;
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;
  uint64_t of = 0;
  int64_t waiting_ms = 0;   // at this name
  bool is_convert = false;  // it has the lock, in another mode
  bool is_absent = false;
};
struct SessionView {
  SessionId session;
  std::string owner_id;
  int64_t ttl_ms = 0;
  int64_t grace_ms = 0;
  int64_t remaining_ms = 0;
  uint64_t holds = 0;
  uint64_t waiters = 0;
  ConnectionEpoch epoch;
};

// 128 bits; equal for two replicas that have applied the same log, whatever their memory layout.
struct Digest {
  uint64_t high = 0;
  uint64_t low = 0;
  friend bool operator==(const Digest&, const Digest&) = default;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_TYPES_H_
