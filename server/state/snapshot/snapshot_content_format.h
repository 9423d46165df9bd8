// The content of a snapshot: the replicated state at one index, as a stream of records.
//
//   8 bytes magic | u16 version | records
//   record: u8 kind | u16 payload length | payload (fields.h)
//
// Order, which a loader insists on:
//
//   cluster | policy | member ... | per session: session, reply ..., outcome ... | hold end ... |
//   per lock: lock ... or one free lock, waiter ... | end
//
// The policy is either one policy record, or the chunks of its upload and a commit record. The
// chunks of a staged upload follow it.
//
// A reply or an outcome belongs to the session record before it, a waiter to the lock record before
// it. A lock has one record for each of its holds. Sessions and locks come in the order of their
// slabs, which depends on history: two replicas write different bytes for the same state, and only
// the digest in the end record is alike. What can be computed is not there: indexes, counts, armed
// deadlines, which acquires a session has (every hold and every waiter names its session).
//
// kSnapshotVersion changes with any of this; a loader refuses what it does not know. A writer
// writes the oldest version that can say what there is, so that a state has one content, and an
// older build can read it for as long as nothing was logged that it could not apply either.
// Each version has a golden file in tests/testdata/golden. A loader also refuses a version that is
// newer than the content needs.
//
//   version 1   all members are voters, and no higher node id was ever given
//   version 2   members have roles; the highest node id that was given
//   version 3   feature level 2 or higher: waiters know since when they wait, grants how the last
//               hold ended, and sessions which acquires an operator has ended; there are ends of
//               holds, and a policy once one was set; sessions and HoldSpecs may have a tail
//               (fields.h)
//   version 4   feature level 3 or higher: the setting modern_principals, three more quota limits,
//               policies in chunks, the principal of a delayed hold, and free locks with waiters
//   version 5   feature level 4 or higher: sessions may be unconfirmed
//   version 6   feature level 5 or higher: the count of unanswered opens, and the end kGivenBack
//   version 7   feature level 6 or higher: absent sessions and waiters, and the end kCutOff
//   version 8   feature level 7 or higher: the RestoreDelay, the hold ends of siblings, and the owner
//               of a delayed hold
//
// All integers are little-endian. A number, time or duration has 8 bytes (two's complement; "never"
// is the largest value), and an enum or flag has 1. A string is a u16 length and the bytes, and a
// list is a u16 count and the elements. Members are sorted by node id, replies and outcomes by
// sequence, and waiters by position. The payloads follow; [2] to [8] mark the version that added a
// field. types.h defines the values of the enums.
//
//    1 cluster   time, wall time, last number drawn, cluster id, u32 feature level, the first nine
//                Settings in order, [2] highest node id ever given, [4] modern_principals,
//                [6] the number of opens with follows_unanswered, [8] the RestoreDelay in order
//   10 policy    [3] lists of rules (who, verbs, names), quotas (who, sessions, locks, waiters) and
//                access tokens (principal, hash); policy version; list of used file hashes;
//                [4] unless it is empty, a list of quota limits (position of the quota,
//                connections, requests_per_s, value_bytes)
//   11 chunk     [4] upload id, number, the three lists of a policy, and its list of quota limits
//   12 commit    [4] upload id, policy version, list of used file hashes
//    2 member    node id, peer address, client address, incarnation, [2] enum role
//    3 session   id, 16-byte nonce, owner id, ttl, grace, epoch, deadline, grace deadline,
//                acknowledged_through, flag ended, enum end reason (while live: kClosed, or
//                kRevoked if revoked), kept until (0 while live), flag settled (the end is
//                complete), [3] list of revoked acquires, [5] confirm_within_ms (0 if confirmed),
//                [7] flag absent, [7] sweep_from, [3] principal unless anonymous
//    4 reply     sequence, enum ReplyKind, then for an acquire a result; for a release or set-value
//                an enum; for a cancel an enum and a result; for a reconcile cancelled, released
//    5 outcome   acquire id, result
//    9 hold end  [3] name, enum HoldEnd, time, [8] flag sibling; in the order of recording. A first
//                record with an empty name stands for the newest one that was evicted for lack of room
//    6 lock      name, session, acquire id, token, time and wall time of the grant, spec
//   13 free lock [4] name of a lock without holds; at least one waiter follows
//    7 waiter    session, acquire id, position, deadline, [3] time of joining this queue,
//                [7] flag absent, [7] first position, spec
//    8 end       counts of sessions, outcomes, locks and waiters; digest (high half, low half)
//
//   result       enum kind, enum limit, token, enum mode, fence floor, time of the grant, hold
//                deadline, waiters before, [3] enum previous, [3] flag wanted
//   spec         maximum hold time, enum mode, and then the fields of HoldExtras in order, unless
//                all of them are zero or empty; [4] delayed_by and [8] delayed_owner are there only
//                if they are set
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_SNAPSHOT_SNAPSHOT_CONTENT_FORMAT_H_
#define LOCKD_SERVER_STATE_SNAPSHOT_SNAPSHOT_CONTENT_FORMAT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/base/policy_chunks.h"
#include "server/state/fields.h"
#include "server/state/members.h"
#include "server/state/tables/lock_table.h"
#include "server/state/tables/reply_window.h"
#include "server/state/tables/session_table.h"
#include "server/state/types.h"

namespace lockd::state {

inline constexpr absl::string_view kSnapshotMagic = "lockdsnp";
inline constexpr uint16_t kSnapshotVersion = 8;  // and all before
inline constexpr size_t kSnapshotHeadBytes = 8 + 2;
inline constexpr size_t kRecordHeadBytes = 1 + 2;
// No record has more: the longest is a waiter that asks for many names, with a value.
inline constexpr size_t kRecordPayloadBytesMax = kNamesBytesMax + kValueBytesMax + 4'096;
static_assert(kRecordPayloadBytesMax <= 0xffff);
static_assert(kPolicyChunkBytesMax + 8 + 2 + 8 * kUsedOverridesMax <= kRecordPayloadBytesMax);

// Numbers in snapshots; never re-used.
enum class RecordKind : uint8_t {
  kCluster = 1,
  kMember = 2,
  kSession = 3,
  kReply = 4,
  kOutcome = 5,
  kLock = 6,
  kWaiter = 7,
  kEnd = 8,
  kHoldEnd = 9,  // comes before the locks
  // These come before the members.
  kPolicy = 10,
  kPolicyChunk = 11,
  kPolicyCommit = 12,
  kFreeLock = 13,  // stands where kLock would
};

struct ClusterRecord {
  ClusterTime time;
  WallTime wall_time;
  uint64_t last_number = 0;
  ClusterId cluster_id;
  uint32_t feature_level = 0;
  Settings settings;
  NodeId last_node_id;  // version 2; before, that of the last member
  uint64_t unanswered_opens = 0;
  RestoreDelay restore_delay{};
};

struct EndRecord {
  uint64_t sessions = 0;  // ended ones too
  uint64_t outcomes = 0;
  uint64_t locks = 0;
  uint64_t waiters = 0;
  Digest digest;
  friend bool operator==(const EndRecord&, const EndRecord&) = default;
};

// ---- Fields; `T` is const when writing

template <typename IO, typename T>
void ClusterFields(IO& io, T& c, uint16_t version) {
  io.Number(c.time);
  io.Number(c.wall_time);
  io.Number(c.last_number);
  io.Number(c.cluster_id);
  io.Level(c.feature_level);
  SettingsFields(io, c.settings);
  if (version >= 2) io.Number(c.last_node_id);
  if (version >= 4) io.Number(c.settings.modern_principals);
  if (version >= 6) io.Number(c.unanswered_opens);
  if (version >= 8) RestoreDelayFields(io, c.restore_delay);
}

template <typename IO, typename T>
void MemberRecordFields(IO& io, T& m, uint16_t version) {
  MemberFields(io, m);
  if (version >= 2) io.Enum(m.role);  // before, all are voters
}

// `revoked` is a list of acquires.
template <typename IO, typename T, typename List>
void SessionFields(IO& io, T& s, List& revoked, uint16_t version) {
  io.Number(s.id);
  io.Array(s.nonce);
  io.Bytes(s.owner_id);
  io.Number(s.ttl_ms);
  io.Number(s.grace_ms);
  io.Number(s.epoch);
  io.Number(s.deadline);
  io.Number(s.grace_deadline);
  io.Number(s.acknowledged_through);
  io.Flag(s.ended);
  io.Enum(s.end_reason);
  io.Number(s.kept_until);
  io.Flag(s.settled);
  if (version < 3) return;
  NumberList(io, revoked);
  if (version >= 5) io.Number(s.confirm_within_ms);
  if (version >= 7) {
    io.Flag(s.is_absent);
    io.Number(s.sweep_from);
  }
  PrincipalTail(io, s.principal);
}

template <typename IO, typename T>
void AcquireResultFields(IO& io, T& r, uint16_t version) {
  io.Enum(r.kind);
  io.Enum(r.limit);
  io.Number(r.grant.token);
  io.Enum(r.grant.mode);
  io.Number(r.grant.fence_floor);
  io.Number(r.grant.granted_at);
  io.Number(r.grant.hold_deadline);
  io.Number(r.waiters_before);
  if (version < 3) return;
  io.Enum(r.grant.previous);
  io.Flag(r.grant.is_wanted);
}

template <typename IO, typename T>
void ReplyValueFields(IO& io, T& r, uint16_t version) {
  using R = std::remove_const_t<T>;
  if constexpr (std::is_same_v<R, AcquireResult>) {
    AcquireResultFields(io, r, version);
  } else if constexpr (std::is_same_v<R, ReleaseResult> || std::is_same_v<R, SetValueResult>) {
    io.Enum(r.outcome);
  } else if constexpr (std::is_same_v<R, CancelResult>) {
    io.Enum(r.outcome);
    AcquireResultFields(io, r.acquire, version);
  } else {
    static_assert(std::is_same_v<R, ReconcileResult>);
    io.Number(r.cancelled);
    io.Number(r.released);
  }
}

// Which kind of reply; the index of the alternative in ReplyValue, from 1.
enum class ReplyKind : uint8_t {
  kAcquire = 1,
  kRelease = 2,
  kCancel = 3,
  kReconcile = 4,
  kSetValue = 5,
};
static_assert(std::variant_size_v<ReplyValue> == 5);

// `record` is a HoldEnds::Record. An empty name stands for one that is not remembered.
template <typename IO, typename T>
void HoldEndFields(IO& io, T& record, uint16_t version) {
  io.Bytes(record.name);
  io.Enum(record.end);
  io.Number(record.at);
  if (version >= 8) io.Flag(record.is_sibling);
}

// `name` is an absl::string_view.
template <typename IO, typename Name, typename T>
void LockFields(IO& io, Name& name, T& hold) {
  io.Bytes(name);
  io.Number(hold.session);
  io.Number(hold.acquire);
  io.Number(hold.token);
  io.Number(hold.granted_at);
  io.Number(hold.granted_wall);
  HoldSpecFields(io, hold.spec);
}

template <typename IO, typename T>
void WaiterFields(IO& io, T& w, uint16_t version) {
  io.Number(w.session);
  io.Number(w.acquire);
  io.Number(w.position);
  io.Number(w.deadline);
  if (version >= 3) io.Number(w.queued_at);
  if (version >= 7) {
    io.Flag(w.is_absent);
    io.Number(w.first_position);
  }
  HoldSpecFields(io, w.spec);
}

template <typename IO, typename T>
void EndFields(IO& io, T& e) {
  io.Number(e.sessions);
  io.Number(e.outcomes);
  io.Number(e.locks);
  io.Number(e.waiters);
  io.Number(e.digest.high);
  io.Number(e.digest.low);
}

// The version that a state of this level and with these members is written in.
[[nodiscard]] inline uint16_t SnapshotVersionOf(uint32_t feature_level,
                                                const std::vector<Member>& members,
                                                NodeId last_node_id) {
  if (feature_level >= 2) return static_cast<uint16_t>(feature_level + 1);
  return AreAsFounded(members, last_node_id) ? 1 : 2;
}

// ---- Records

// `fields(writer)` appends the payload.
template <typename Fields>
void AppendRecord(RecordKind kind, Fields fields, std::string* to) {
  const size_t head = to->size();
  AppendLittle(*to, static_cast<uint8_t>(kind));
  AppendLittle(*to, uint16_t{0});
  FieldWriter writer(*to);
  fields(writer);
  const size_t length = to->size() - head - kRecordHeadBytes;
  LOCKD_CHECK(length <= kRecordPayloadBytesMax, "a record of ", length, " bytes");
  StoreLittle(to->data() + head + 1, static_cast<uint16_t>(length));
}

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_SNAPSHOT_SNAPSHOT_CONTENT_FORMAT_H_
