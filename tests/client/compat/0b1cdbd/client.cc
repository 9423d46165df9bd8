// A program written against the C++ client of release 0b1cdbd. It checks the enumerators and fields
// of all public types, and calls every function that the release added to eeee169.
//
//   client HOST:PORT       runs against a new node that no other client uses
//   client tls HOST:PORT   tests the policy calls; LOCKD_AUTHORITY etc. must identify "admin"
//   client fake            runs against lockd::testing::FakeCluster
//
// A later release may append enumerators, fields and default arguments, and add overloads.
//
// Long because: one file compiles faster than several that include the same headers.

// The old include paths come first, so that they alone have to declare these names.
#include "client/blocking_client.h"
#include "client/boot_clock.h"
#include "client/cached_lock.h"
#include "client/client.h"
#include "client/completion.h"
#include "client/distributed_lock.h"
#include "client/fence_gate.h"
#include "client/leader_election.h"
#include "client/lock_mode.h"
#include "client/lock_request.h"
#include "client/lock_tree.h"
#include "client/lockable.h"
#include "client/multi_lock.h"
#include "client/options.h"
#include "client/outcomes.h"
#include "client/records.h"
#include "client/run_once.h"
#include "client/run_while_held.h"
#include "client/session.h"
#include "client/watch.h"
#include "protocol/base/check.h"
#include "protocol/base/ids.h"
#include "protocol/base/policy.h"
#include "protocol/base/print.h"
#include "protocol/base/strong_int.h"
#include "protocol/base/time.h"

using OldPathsDeclare = void(lockd::BlockingWatch, lockd::CachedLock, lockd::FenceGate,
    lockd::LeaderElection, lockd::SharedLockable, lockd::MultiLock, lockd::RunOnceResult,
    lockd::Policy, decltype(lockd::WithParents({})));

#include <lockd/base/check.h>
#include <lockd/base/ids.h>
#include <lockd/base/policy.h>
#include <lockd/base/print.h>
#include <lockd/base/strong_int.h>
#include <lockd/base/time.h>
#include <lockd/blocking_client.h>
#include <lockd/boot_clock.h>
#include <lockd/cached_lock.h>
#include <lockd/client.h>
#include <lockd/completion.h>
#include <lockd/distributed_lock.h>
#include <lockd/fence_gate.h>
#include <lockd/leader_election.h>
#include <lockd/lock_mode.h>
#include <lockd/lock_request.h>
#include <lockd/lock_tree.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include <lockd/options.h>
#include <lockd/outcomes.h>
#include <lockd/records.h>
#include <lockd/run_once.h>
#include <lockd/run_while_held.h>
#include <lockd/session.h>
#include <lockd/watch.h>
#include <lockd/testing/fake_cluster.h>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <functional>
#include <initializer_list>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <sstream>
#include <stop_token>
#include <string>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

// The checks are in a namespace inside lockd only to keep the names short.
namespace lockd::released_0b1cdbd {

namespace asio = boost::asio;
using namespace std::chrono_literals;
using asio::use_awaitable;
using std::string;
using std::vector;
using std::chrono::milliseconds;

// The limit for everything that is expected to happen. It is long because the machine may be busy.
constexpr milliseconds kTimeout = 30s;

int failures = 0;

#define EXPECT(...) Expect(static_cast<bool>(__VA_ARGS__), __LINE__, #__VA_ARGS__)

void Expect(bool is_true, int line, const char* condition) {
  if (is_true) return;
  ++failures;
  std::fprintf(stderr, "client.cc:%d: differs from the release: %s\n", line, condition);
}

// Returns the value, or ends the program if the call failed.
template <typename T>
T Value(absl::StatusOr<T> result, int line = __builtin_LINE()) {
  if (result.ok()) return *std::move(result);
  std::fprintf(stderr, "client.cc:%d: %s\n", line, result.status().ToString().c_str());
  std::_Exit(1);
}

// Polls the condition. Returns false if it is still false after kTimeout.
bool Eventually(const std::function<bool()>& condition) {
  const auto deadline = std::chrono::steady_clock::now() + kTimeout;
  while (!condition()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::sleep_for(2ms);
  }
  return true;
}

// ---- Enumerators keep their numbers

template <typename Enum>
constexpr bool CountFromZero(std::initializer_list<Enum> enumerators) {
  int expected = 0;
  for (const Enum enumerator : enumerators) {
    if (static_cast<int>(enumerator) != expected++) return false;
  }
  return std::is_same_v<std::underlying_type_t<Enum>, uint8_t>;
}

#define ENUMERATORS(Enum, ...) \
  namespace Enum##Check { using enum Enum; static_assert(CountFromZero<Enum>({__VA_ARGS__})); } \
  static_assert(std::is_enum_v<Enum>)

ENUMERATORS(FenceMode, kExclusive, kShared);
ENUMERATORS(LockMode, kExclusive, kShared, kUpdate, kIntentShared, kIntentExclusive,
    kSharedIntentExclusive, kPermits);
ENUMERATORS(AcquireStatus, kGranted, kBusy, kTimedOut, kCancelled, kUnavailable, kSessionLost,
    kLimit, kInvalid, kDeadlock, kDenied);
ENUMERATORS(ReleaseStatus, kReleased, kNotHeld, kUnavailable, kSessionLost);
ENUMERATORS(SetValueStatus, kDone, kNotHeld, kLimit, kUnavailable, kSessionLost, kCancelled);
ENUMERATORS(ConvertStatus, kConverted, kBusy, kTimedOut, kCancelled, kDeadlock, kNoHold,
    kUnavailable, kSessionLost, kLimit, kInvalid, kDenied);
ENUMERATORS(HoldEnd, kReleased, kExpired, kDisconnected, kRevoked, kMaxHold, kUnknown);
ENUMERATORS(SessionState, kOpening, kHealthy, kJeopardy, kClosing, kClosed, kLost, kOpenFailed);
ENUMERATORS(LockEventKind, kState, kQueued, kLeft, kGranted, kConverted, kValue, kReleased, kEnded);
ENUMERATORS(MemberRole, kVoter, kLearner, kIncoming, kOutgoing);
ENUMERATORS(TransferStatus, kTransferred, kNoSuchMember, kNotVoter, kNobody, kBusy, kTimedOut,
    kAnotherLeads);
ENUMERATORS(UnlockStatus, kFreed, kRevoked, kNotHeld, kSeveral, kTooMany);
ENUMERATORS(EndSessionStatus, kEnded, kRevoked, kNoSuchSession);
ENUMERATORS(MemberAction, kAdd, kRemove, kPromote, kUpdate);
ENUMERATORS(ChangeMembersStatus, kDone, kNoSuchMember, kLastVoter, kNotJoined, kIdUsed,
    kAddressUsed, kTooMany);
ENUMERATORS(RunOnceStatus, kDone, kFailed, kCutOff, kAlreadyDone, kRunsElsewhere, kUnavailable);
ENUMERATORS(Verb, kLock, kWatch, kRead, kUnlock, kMembers, kSnapshot, kPolicy);

// ---- Aggregates keep the names, types and order of their fields

// Returns whether these fields are the first ones of T, in this order and with none in between.
// Both designated and positional initializers depend on that.
template <typename T, typename... Field>
bool BeginsWith(Field T::*... fields) {
  static_assert(std::is_aggregate_v<T>);
  const T object{Field{}...};
  auto next = reinterpret_cast<uintptr_t>(&object);
  const auto is_next = [&next](const void* field, size_t size, size_t alignment) {
    const uintptr_t expected = (next + alignment - 1) / alignment * alignment;
    next = expected + size;
    return reinterpret_cast<uintptr_t>(field) == expected;
  };
  return (is_next(&(object.*fields), sizeof(Field), alignof(Field)) && ...);
}

#define F(Type, name) static_cast<std::type_identity_t<Type> T::*>(&T::name)
#define FIELDS(Struct, ...) { using T = Struct; Expect(BeginsWith<T>(__VA_ARGS__), __LINE__, #Struct); }

void Fields() {
  FIELDS(BlockingResumedSession, F(BlockingSession, session), F(vector<DistributedLock>, locks));
  FIELDS(ConvertResult, F(ConvertStatus, status), F(string, message), F(milliseconds, retry_after));
  FIELDS(AcquireResult, F(AcquireStatus, status), F(DistributedLock, lock), F(string, message),
      F(milliseconds, retry_after));
  FIELDS(ElectionOptions, F(string, value), F(SessionOptions, session),
      F(milliseconds, retry_pause), F(std::function<void(const absl::Status&)>, on_retry));
  FIELDS(Claim, F(string, name), F(LockMode, mode), F(uint64_t, permits), F(uint64_t, of));
  FIELDS(HoldId, F(uint64_t, session_id), F(uint64_t, acquire_id));
  FIELDS(LockRequest, F(vector<Claim>, claims), F(AcquireOptions, options), F(string, value),
      F(vector<HoldId>, waited_for_by), F(std::function<void(const string&)>, on_deadlock),
      F(string, trace_id));
  FIELDS(TlsOptions, F(string, authority), F(string, certificate), F(string, key),
      F(string, token_file));
  FIELDS(ClientOptions, F(vector<string>, endpoints), F(string, client_name),
      F(milliseconds, connect_timeout), F(milliseconds, backoff_min), F(milliseconds, backoff_max),
      F(TlsOptions, tls), F(string, trace_id), F(bool, standby_connections));
  FIELDS(SessionOptions, F(string, owner_id), F(milliseconds, ttl), F(milliseconds, grace),
      F(milliseconds, operation_timeout), F(size_t, pending_operations_max));
  FIELDS(AcquireOptions, F(milliseconds, wait), F(milliseconds, max_hold), F(LockMode, mode),
      F(uint64_t, permits), F(uint64_t, of), F(milliseconds, at_least), F(milliseconds, lock_delay),
      F(bool, wants_notice));
  FIELDS(ConvertOptions, F(milliseconds, wait));
  FIELDS(ReadOptions, F(bool, stale), F(milliseconds, timeout), F(uint32_t, queue_max),
      F(uint32_t, ends_max));
  FIELDS(SnapshotOptions, F(bool, stale), F(milliseconds, timeout), F(milliseconds, take_timeout));
  FIELDS(UnlockOptions, F(FencingToken, token), F(bool, now), F(string, reason), F(string, by),
      F(milliseconds, timeout));
  FIELDS(EndSessionOptions, F(bool, now), F(string, reason), F(string, by),
      F(milliseconds, timeout));
  FIELDS(Age, F(bool, is_stale), F(std::optional<int64_t>, ms));
  FIELDS(HoldRecord, F(SessionId, session_id), F(string, owner_id), F(FencingToken, token),
      F(LockMode, mode), F(uint64_t, permits), F(int64_t, timestamp), F(int64_t, expiration_time),
      F(string, value), F(bool, is_reserved), F(bool, is_closed), F(bool, is_revoked));
  FIELDS(WaiterRecord, F(SessionId, session_id), F(string, owner_id), F(uint64_t, acquire_id),
      F(LockMode, mode), F(uint64_t, permits), F(uint64_t, of), F(int64_t, waiting_ms),
      F(bool, is_convert));
  FIELDS(EndRecord, F(uint64_t, index), F(SessionId, session_id), F(string, owner_id),
      F(FencingToken, token), F(LockMode, mode), F(uint64_t, permits), F(HoldEnd, reason));
  FIELDS(LockRecord, F(string, lock_id), F(bool, held), F(string, owner_id), F(int64_t, timestamp),
      F(int64_t, expiration_time), F(FencingToken, token), F(SessionId, session_id),
      F(uint64_t, waiters), F(uint64_t, applied_index), F(Age, age), F(vector<HoldRecord>, holders),
      F(uint64_t, holds), F(vector<WaiterRecord>, queue), F(HoldEnd, previous),
      F(vector<EndRecord>, last_ends), F(uint64_t, last_ends_after_index));
  FIELDS(LockEvent, F(uint64_t, index), F(LockEventKind, kind), F(string, lock_id),
      F(FencingToken, token), F(LockMode, mode), F(uint64_t, permits), F(SessionId, session_id),
      F(uint64_t, acquire_id), F(uint64_t, converts_acquire_id), F(string, owner_id),
      F(string, value), F(HoldEnd, reason), F(int64_t, timestamp), F(bool, starts_over),
      F(bool, ends_entry));
  FIELDS(SessionRecord, F(SessionId, session_id), F(string, owner_id), F(int64_t, ttl_ms),
      F(int64_t, grace_ms), F(int64_t, remaining_ms), F(uint64_t, holds), F(uint64_t, waiters),
      F(uint64_t, epoch), F(uint64_t, applied_index), F(Age, age));
  FIELDS(MemberRecord, F(NodeId, node_id), F(string, peer_address), F(string, client_address),
      F(MemberRole, role), F(bool, was_seen));
  FIELDS(NodeMetric, F(string, name), F(uint64_t, value));
  FIELDS(NodeStatus, F(NodeId, node_id), F(string, role), F(uint64_t, term), F(NodeId, leader_id),
      F(uint64_t, commit_index), F(uint64_t, applied_index), F(int64_t, cluster_time_ms),
      F(string, digest), F(uint64_t, longest_turn_cpu_us), F(uint64_t, longest_turn_wall_us),
      F(uint64_t, rss_bytes), F(uint64_t, process_cpu_us), F(uint64_t, sessions),
      F(uint64_t, locks), F(uint64_t, waiters), F(string, version), F(string, client_address),
      F(ClusterId, cluster_id), F(string, cluster_name), F(uint64_t, first_index),
      F(uint64_t, last_index), F(uint64_t, disk_free_bytes), F(bool, disk_is_low),
      F(uint64_t, snapshot_index), F(uint64_t, snapshots_taken), F(uint64_t, snapshots_received),
      F(uint64_t, digest_alarms), F(vector<MemberRecord>, members), F(vector<NodeMetric>, metrics),
      F(vector<string>, notices));
  FIELDS(TransferRecord, F(TransferStatus, status), F(NodeId, leader_id));
  FIELDS(UnlockRecord, F(UnlockStatus, status), F(int64_t, free_in_ms));
  FIELDS(EndSessionRecord, F(EndSessionStatus, status), F(int64_t, ends_in_ms));
  FIELDS(FeatureLevelRecord, F(uint32_t, feature_level), F(string, held_back_by));
  FIELDS(Setting, F(string, name), F(uint64_t, value));
  FIELDS(MemberChange, F(MemberAction, action), F(NodeId, node_id), F(string, peer_address));
  FIELDS(ChangeMembersRecord, F(ChangeMembersStatus, status), F(NodeId, node_id),
      F(vector<MemberRecord>, members), F(string, cluster_name));
  FIELDS(SnapshotRecord, F(uint64_t, index), F(uint64_t, term), F(int64_t, cluster_time_ms),
      F(uint64_t, bytes), F(uint32_t, checksum), F(uint64_t, locks), F(uint64_t, sessions),
      F(string, digest), F(NodeId, node_id), F(ClusterId, cluster_id), F(string, cluster_name));
  FIELDS(RunOnceOptions, F(bool, until_done), F(SessionOptions, session));
  FIELDS(RunOnceResult, F(RunOnceStatus, status), F(string, owner_id), F(string, message));
  FIELDS(SessionValidity, F(BootClock::time_point, last_answer),
      F(BootClock::time_point, safe_until));
  FIELDS(ResumedSession, F(Session, session), F(vector<DistributedLock>, locks));
  FIELDS(WatchOptions, F(string, name), F(string, prefix), F(uint64_t, after_index),
      F(milliseconds, timeout));
  FIELDS(QuotaLimits, F(uint64_t, sessions), F(uint64_t, locks), F(uint64_t, waiters));
  FIELDS(Policy::Rule, F(vector<string>, who), F(vector<Verb>, may), F(vector<string>, names));
  FIELDS(Policy::Quota, F(vector<string>, who), F(QuotaLimits, limits));
  FIELDS(Policy::Token, F(string, principal), F(string, sha256));
  FIELDS(Policy, F(vector<Policy::Rule>, rules), F(vector<Policy::Quota>, quotas),
      F(vector<Policy::Token>, tokens));
}

// ---- Functions keep their result types, and classes their copy and move operations

#define RETURNS(Type, ...) static_assert(std::is_same_v<decltype(__VA_ARGS__), Type>)

void ResultTypes(BlockingClient& client, const BlockingSession& session, const BlockingWatch& watch,
                 const DistributedLock& lock, const LeaderElection& election,
                 const CachedLock& cached, const MultiLock& multi) {
  RETURNS(absl::StatusOr<BlockingResumedSession>, client.ResumeSession(""));
  RETURNS(BlockingWatch, std::as_const(client).Watch({}));
  RETURNS(Watch, std::as_const(client.async()).Watch({}));
  RETURNS(absl::StatusOr<UnlockRecord>, client.Unlock(""));
  RETURNS(absl::StatusOr<EndSessionRecord>, client.EndSession(SessionId()));
  RETURNS(AcquireResult, session.Acquire(LockRequest()));
  RETURNS(SetValueStatus, session.SetValue(lock, ""));
  RETURNS(ConvertResult, session.Convert(lock, LockMode::kShared));
  RETURNS(absl::StatusOr<string>, session.WriteTicket());
  RETURNS(absl::StatusOr<LockEvent>, watch.Next());
  RETURNS(const Watch&, watch.async());
  RETURNS(absl::Status, lock.ToStatus());
  RETURNS(std::stop_token, lock.wanted());
  RETURNS(HoldEnd, lock.previous());
  RETURNS(HoldId, lock.id());
  RETURNS(const string&, lock.name());
  RETURNS(vector<string>, lock.names());
  RETURNS(LockMode, lock.mode());
  RETURNS(absl::StatusOr<std::optional<HoldRecord>>, election.Leader());
  RETURNS(const DistributedLock&, cached.distributed_lock());
  RETURNS(const DistributedLock&, multi.distributed_lock());
  RETURNS(absl::string_view, ToString(LockMode::kShared));
}

static_assert(std::is_copy_assignable_v<Watch> && std::is_default_constructible_v<Watch>);
static_assert(std::is_copy_assignable_v<BlockingWatch> && std::is_copy_assignable_v<Session>);
static_assert(std::is_default_constructible_v<BlockingWatch>);
static_assert(std::is_copy_assignable_v<BlockingSession> && std::is_copy_assignable_v<Rights>);
static_assert(std::is_nothrow_move_assignable_v<DistributedLock>);
static_assert(std::is_convertible_v<SharedLockable*, Lockable*>);

// ---- Functions that need no node

// Returns the names of the first `count` enumerators, separated by commas.
template <typename Enum>
string Names(int count) {
  string names;
  for (int i = 0; i < count; ++i) names += (i > 0 ? "," : "") + string(ToString(Enum(i)));
  return names;
}

void Values() {
  EXPECT(Names<LockMode>(7) == "exclusive,shared,update,intent-shared,intent-exclusive,"
                               "shared-intent-exclusive,permits");
  EXPECT(Names<HoldEnd>(6) == "released,expired,disconnected,revoked,max_hold,unknown");
  EXPECT(Names<SetValueStatus>(6) == "done,not held,limit reached,unavailable,session lost,cancelled");
  EXPECT(Names<ConvertStatus>(4) == "converted,busy,timed out,cancelled");
  EXPECT(ToString(ConvertStatus::kNoHold) == "not held");
  EXPECT(ToString(AcquireStatus::kDeadlock) == "deadlock");
  EXPECT(ToString(AcquireStatus::kDenied) == "permission denied");
  EXPECT(absl::IsAborted(ConvertResult{.status = ConvertStatus::kDeadlock}.ToStatus()));
  EXPECT(absl::IsFailedPrecondition(ConvertResult{.status = ConvertStatus::kNoHold}.ToStatus()));

  static_assert(AreCompatible(LockMode::kShared, LockMode::kUpdate));
  string table;
  for (int a = 0; a < 7; ++a) {
    for (int b = 0; b < 7; ++b) table += AreCompatible(LockMode(a), LockMode(b)) ? 'y' : '-';
    table += ' ';
  }
  EXPECT(table == "------- -yyy--- -y-y--- -yyyyy- ---yy-- ---y--- ------y ");

  const vector<Claim> tree = WithParents({{"shop/orders"}});
  EXPECT(tree.size() == 2 && tree[0].name == "shop" && tree[0].mode == LockMode::kIntentExclusive);
  EXPECT(WithParents({{"a.b", LockMode::kShared}}, '.').at(0).mode == LockMode::kIntentShared);

  FenceGate gate;
  EXPECT(gate.Admit(FencingToken(3), LockMode::kShared, FencingToken(2)));
  EXPECT(gate.Admit(FencingToken(2), LockMode::kShared));
  EXPECT(!gate.Admit(FencingToken(2), LockMode::kExclusive));

  std::ostringstream text;
  text << FencingToken(42) << ' ' << SessionId(7);
  EXPECT(text.str() == "42 7");
  struct Sink {
    void Append(absl::string_view part) { text += string(part); }
    string text;
  } sink;
  AbslStringify(sink, NodeId(3));
  EXPECT(sink.text == "3");
  static_assert(AddMs(LocalTime(1), 2) == LocalTime(2'000'001));
  static_assert(BootClock::ToLocal(BootClock::time_point(5ns)) == LocalTime(5));
  EXPECT(HoldId{1, 2} == HoldId{1, 2} && HoldId{1, 2} < HoldId{2, 1});
  EXPECT(Setting{"a", 1} != Setting{"a", 2} && NodeMetric{"a", 1} == NodeMetric{"a", 1});
}

void Defaults() {
  const AcquireOptions acquire;
  EXPECT(acquire.mode == LockMode::kExclusive && acquire.permits == 0 && acquire.of == 0);
  EXPECT(acquire.at_least == 0ms && acquire.lock_delay == 0ms && !acquire.wants_notice);
  EXPECT(Claim().mode == LockMode::kExclusive && ConvertOptions().wait == kWaitWithoutLimit);
  EXPECT(ReadOptions().queue_max == 0 && ReadOptions().ends_max == 0);
  EXPECT(!UnlockOptions().now && UnlockOptions().timeout == 5s && UnlockOptions().token.is_zero());
  EXPECT(!EndSessionOptions().now && EndSessionOptions().timeout == 5s);
  EXPECT(WatchOptions().after_index == 0 && WatchOptions().timeout == 5s);
  EXPECT(ElectionOptions().retry_pause == 1s && !RunOnceOptions().until_done);
  EXPECT(!ClientOptions().standby_connections && ClientOptions().tls.authority.empty());

  setenv("LOCKD_AUTHORITY", "a", 1);
  setenv("LOCKD_CERTIFICATE", "c", 1);
  setenv("LOCKD_KEY", "k", 1);
  setenv("LOCKD_TOKEN_FILE", "t", 1);
  const TlsOptions tls = TlsFrom();
  EXPECT(tls.authority == "a" && tls.certificate == "c" && tls.key == "k" && tls.token_file == "t");
  EXPECT(TlsFrom({.authority = "given"}).authority == "given");
  for (const char* name : {"LOCKD_AUTHORITY", "LOCKD_CERTIFICATE", "LOCKD_KEY", "LOCKD_TOKEN_FILE"}) {
    unsetenv(name);
  }
}

Policy ExamplePolicy() {
  return {.rules = {{.who = {"admin"}, .may = {Verb::kPolicy, Verb::kLock}, .names = {"admin/"}},
                    {.who = {"billing-*"}, .may = {Verb::kWatch}, .names = {"billing/"}}},
          .quotas = {{.who = {"billing-*"}, .limits = {.locks = 2}}},
          .tokens = {{.principal = "cron", .sha256 = string(kSha256Bytes, 'x')}}};
}

void Policies() {
  static_assert(kVerbNames[0] == "lock" && kVerbNames[6] == "policy" && kAnonymous == "anonymous");
  static_assert(IsForNames(Verb::kUnlock) && !IsForNames(Verb::kMembers));
  static_assert(kPrincipalBytesMax >= 128 && kPolicyBytesMax >= 32'768 && kSha256Bytes == 32);
  static_assert(kNoQuota == UINT64_MAX);
  EXPECT(NameOf(Verb::kWatch) == "watch" && FindVerb("read") == Verb::kRead && !FindVerb("?"));
  const Policy policy = ExamplePolicy();
  EXPECT(Validate(policy).ok() && Validate(policy.rules[0]).ok());
  EXPECT(Validate(policy.quotas[0]).ok() && Validate(policy.tokens[0]).ok());
  EXPECT(absl::IsInvalidArgument(Validate(Policy::Token{"cron", "short"})));
  EXPECT(!policy.is_none() && Policy().is_none() && policy != Policy() && SizeOf(policy) > 0);
  EXPECT(QuotaOf(policy, "billing-1") == QuotaLimits{kNoQuota, 2, kNoQuota});
  const Rights rights(policy, "billing-1");
  EXPECT(rights.Allow(Verb::kRead, "billing/1") && !rights.Allow(Verb::kLock, "billing/1"));
  EXPECT(rights.AllowSome(Verb::kWatch) && rights.AllowSome(Verb::kWatch, "bill"));
  EXPECT(!rights.Allow(Verb::kPolicy) && !rights.are_none() && Rights().are_none());
}

// ---- Blocking calls

const SessionOptions kSession{.owner_id = "shop", .ttl = 60s, .operation_timeout = kTimeout};
const ReadOptions kRead{.timeout = kTimeout};

void ModesAndValues(BlockingClient& client, const BlockingSession& session) {
  const AcquireResult reader = session.Acquire("modes", {.mode = LockMode::kShared});
  const AcquireResult updater = session.Acquire("modes", {.mode = LockMode::kUpdate});
  EXPECT(reader.granted() && updater.granted() && updater.lock.mode() == LockMode::kUpdate);
  EXPECT(updater.lock.fence_floor() == reader.lock.token() && updater.lock.ToStatus().ok());
  EXPECT(reader.lock.previous() == HoldEnd::kReleased);
  EXPECT(reader.lock.id().session_id == session.id().value());
  const ConvertResult busy = session.Convert(updater.lock, LockMode::kExclusive, {.wait = kTry});
  EXPECT(busy.status == ConvertStatus::kBusy && !busy.converted());
  const ConvertResult down = session.Convert(updater.lock, LockMode::kShared);
  EXPECT(down.converted() && down.ToStatus().ok() && updater.lock.mode() == LockMode::kShared);
  EXPECT(session.SetValue(reader.lock, "v") == SetValueStatus::kDone);
  EXPECT(session.SetValue(DistributedLock(), "v") == SetValueStatus::kNotHeld);
  const LockRecord record = Value(client.GetLock("modes", kRead));
  EXPECT(record.holds == 2 && record.holders.size() == 2 && record.holders.at(0).value == "v");
  EXPECT(record.holders.at(0).mode == LockMode::kShared && record.holders.at(0).owner_id == "shop");

  const AcquireResult two = session.Acquire("pool", {.permits = 2, .of = 3});
  const AcquireResult more = session.Acquire("pool", {.wait = kTry, .permits = 2, .of = 3});
  EXPECT(two.lock.mode() == LockMode::kPermits && more.status == AcquireStatus::kBusy);

  const AcquireResult both = session.Acquire(
      LockRequest{.claims = {{"b"}, {"a", LockMode::kShared}}, .value = "v", .trace_id = "trace"});
  EXPECT(both.lock.name() == "a" && both.lock.names() == vector<string>{"a", "b"});
  const AcquireResult cycle =
      session.Acquire(LockRequest{.claims = {{"b"}}, .waited_for_by = {both.lock.id()}});
  EXPECT(cycle.status == AcquireStatus::kDeadlock);
}

void QueuesAndOperators(BlockingClient& client, const BlockingSession& session) {
  const BlockingWatch watch = client.Watch({.name = "job", .timeout = kTimeout});
  const LockEvent state = Value(watch.Next());
  EXPECT(state.kind == LockEventKind::kState && state.starts_over && state.token.is_zero());
  EXPECT(absl::IsDeadlineExceeded(watch.Next(1ms).status()));

  const AcquireResult holder = session.Acquire("job", {.wants_notice = true});
  EXPECT(!holder.lock.is_wanted());
  auto waiting = session.async().Acquire("job", {.at_least = 1h}, asio::use_future);
  EXPECT(Eventually([&] { return holder.lock.wanted().stop_requested(); }));
  EXPECT(holder.lock.is_wanted());
  const ReadOptions details{.timeout = kTimeout, .queue_max = 5, .ends_max = 5};
  EXPECT(Value(client.GetLock("job", details)).queue.at(0).session_id == session.id());

  const UnlockOptions unlock{.token = holder.lock.token(), .reason = "test", .by = "me",
                             .timeout = kTimeout};
  EXPECT(Value(client.Unlock("job", unlock)).status == UnlockStatus::kRevoked);
  AcquireResult next = waiting.get();
  EXPECT(next.granted() && next.lock.previous() == HoldEnd::kRevoked);
  EXPECT(!holder.lock.held() && !holder.lock.ToStatus().ok());
  EXPECT(session.Release(std::move(next.lock)) == ReleaseStatus::kReleased);
  const LockRecord delayed = Value(client.GetLock("job", details));
  EXPECT(delayed.holders.at(0).is_closed && delayed.last_ends.back().reason == HoldEnd::kRevoked);
  EXPECT(Value(client.Unlock("job", {.timeout = kTimeout})).status == UnlockStatus::kFreed);

  const LockEvent granted = Value(watch.Next(kTimeout));
  EXPECT(granted.kind == LockEventKind::kGranted && granted.token == holder.lock.token());
  EXPECT(granted.lock_id == "job" && granted.owner_id == "shop" && granted.index > state.index);
  EXPECT(Value(watch.Next(kTimeout)).kind == LockEventKind::kQueued);
  const LockEvent ended = Value(watch.Next(kTimeout));
  EXPECT(ended.kind == LockEventKind::kEnded && ended.reason == HoldEnd::kRevoked);

  const BlockingSession victim = Value(client.OpenSession(kSession));
  const EndSessionOptions now{.now = true, .reason = "test", .by = "me", .timeout = kTimeout};
  EXPECT(Value(client.EndSession(victim.id(), now)).status == EndSessionStatus::kEnded);
  EXPECT(Eventually([&] { return victim.state() == SessionState::kLost; }));
}

void Tickets(BlockingClient& client) {
  const BlockingSession first = Value(client.OpenSession(kSession));
  const AcquireResult held = first.Acquire("ticket");
  const string ticket = Value(first.WriteTicket());
  const BlockingResumedSession resumed = Value(client.ResumeSession(ticket));
  EXPECT(!held.lock.held() && resumed.session.id() == first.id() && resumed.locks.size() == 1);
  EXPECT(resumed.locks.at(0).held() && resumed.locks.at(0).token() == held.lock.token());
  EXPECT(absl::IsFailedPrecondition(client.ResumeSession(ticket).status()));
  EXPECT(absl::IsInvalidArgument(client.ResumeSession("no ticket").status()));
}

// `mutex` and `rival` are two objects for the same lock.
template <typename Mutex>
void TimedMutex(Mutex& mutex, Lockable& rival) {
  {
    const std::unique_lock guard(mutex);
    EXPECT(mutex.held() && mutex.token() == mutex.distributed_lock().token());
    EXPECT(!rival.try_lock());
  }
  EXPECT(std::unique_lock(mutex, kTimeout).owns_lock());
  EXPECT(std::unique_lock(mutex, std::chrono::steady_clock::now() + kTimeout).owns_lock());
  const std::unique_lock guard(rival);
  EXPECT(!mutex.try_lock() && !mutex.try_lock_for(1ms));
}

void StandardLocks(const BlockingSession& session) {
  Lockable rival(session, "mutex");
  SharedLockable shared(session, "mutex");
  MultiLock multi(session, {{"mutex"}, {"other"}});
  CachedLock cached(session, "mutex");
  TimedMutex(shared, rival);
  TimedMutex(multi, rival);
  SharedLockable second(session, "mutex");
  {
    const std::shared_lock guard(shared);
    EXPECT(shared.held() && !shared.token().is_zero() && !rival.try_lock());
    EXPECT(std::shared_lock(second, std::try_to_lock).owns_lock());
    EXPECT(std::shared_lock(second, kTimeout).owns_lock());
    EXPECT(std::shared_lock(second, std::chrono::system_clock::now() + kTimeout).owns_lock());
  }
  TimedMutex(cached, rival);
}

void Recipes(BlockingClient& client, const BlockingSession& session) {
  const AcquireResult held = session.Acquire("steps");
  int steps = 0;
  const auto step = [&steps](const std::stop_token&) { return ++steps < 3; };
  EXPECT(RunWhileHeld(held.lock, 1ms, step) && steps == 3);
  EXPECT(!RunWhileHeld(DistributedLock(), 1ms, step, std::stop_token()) && steps == 3);

  const auto succeed = [](const DistributedLock& lock) { return lock.held(); };
  const auto fail = [](const DistributedLock&) { return false; };
  const RunOnceOptions until_done{.until_done = true, .session = kSession};
  EXPECT(RunOnce(client, "daily", 1h, fail, until_done).status == RunOnceStatus::kFailed);
  EXPECT(RunOnce(client, "daily", 1h, succeed, until_done).status == RunOnceStatus::kDone);
  EXPECT(RunOnce(client, "daily", 1h, succeed).status == RunOnceStatus::kAlreadyDone);
  const RunOnceResult elsewhere = RunOnce(client, "steps", 1h, succeed, {.session = kSession});
  EXPECT(elsewhere.status == RunOnceStatus::kRunsElsewhere && elsewhere.owner_id == "shop");

  LeaderElection election(client, "primary", {.value = "here", .session = kSession,
                          .retry_pause = 10ms, .on_retry = [](const absl::Status&) {}});
  EXPECT(!election.leads() && !Value(election.Leader(kRead)).has_value());
  bool has_led = false;
  const LeaderElection::Step lead = [&](const DistributedLock& lock, const std::stop_token& over) {
    has_led = election.leads() && lock.held() && !over.stop_requested();
    EXPECT(Value(election.Leader(kRead)).value().value == "here");
    EXPECT(election.Proclaim("there") == SetValueStatus::kDone);
    return false;
  };
  EXPECT(election.Run(1ms, lead).ok() && has_led && !election.leads());
  std::stop_source stop;
  stop.request_stop();
  EXPECT(election.Run(1ms, lead, stop.get_token()).ok());
}

// ---- Coroutines

asio::awaitable<void> Asynchronous(Client& client) {
  const Session first = Value(co_await client.OpenSession(kSession, use_awaitable));
  const WatchOptions prefix{.prefix = "async/", .timeout = kTimeout};
  const LockRequest request{.claims = {{"async/1"}}, .options = {.at_least = 1h}};
  AcquireResult result = co_await first.Acquire(request, use_awaitable);
  const Watch watch = client.Watch(prefix);
  const LockEvent state = Value(co_await watch.Next(use_awaitable));
  EXPECT(state.kind == LockEventKind::kState && state.token == result.lock.token());
  const SetValueStatus set = co_await result.lock.SetValue("v", use_awaitable);
  const LockEvent value = Value(co_await watch.Next(kTimeout, use_awaitable));
  EXPECT(set == SetValueStatus::kDone && value.kind == LockEventKind::kValue && value.value == "v");
  const ReleaseStatus released = co_await result.lock.ReleaseUnused(use_awaitable);
  result = co_await first.Acquire("async/1", {.wait = kTry}, use_awaitable);
  EXPECT(released == ReleaseStatus::kReleased && result.granted());
  const ConvertResult down = co_await result.lock.Convert(LockMode::kShared, {}, use_awaitable);
  EXPECT(down.converted());

  const string ticket = Value(co_await first.WriteTicket(use_awaitable));
  const ResumedSession resumed = Value(co_await client.ResumeSession(ticket, use_awaitable));
  EXPECT(resumed.session.id() == first.id() && resumed.locks.at(0).mode() == LockMode::kShared);
  const UnlockOptions unlock{.now = true, .timeout = kTimeout};
  const UnlockRecord unlocked = Value(co_await client.Unlock("async/1", unlock, use_awaitable));
  EXPECT(unlocked.status == UnlockStatus::kFreed);
  const EndSessionOptions end{.now = true, .timeout = kTimeout};
  const EndSessionRecord ended = Value(co_await client.EndSession(first.id(), end, use_awaitable));
  EXPECT(ended.status == EndSessionStatus::kEnded);

  const FeatureLevelRecord level = Value(co_await client.RaiseFeatureLevel(kRead, use_awaitable));
  EXPECT(level.feature_level >= 2 && level.held_back_by.empty());
  const vector<Setting> changes = {{"sessions_max", 77}};
  const vector<Setting> changed = Value(co_await client.ChangeSettings(changes, kRead, use_awaitable));
  const vector<Setting> settings = Value(co_await client.GetSettings(kRead, use_awaitable));
  bool is_changed = false;
  for (const Setting& setting : settings) is_changed |= setting == changes[0];
  EXPECT(is_changed && changed == settings);
  const string endpoint = client.endpoints().at(0);
  const NodeStatus node = Value(co_await client.GetStatus(endpoint, kRead, use_awaitable));
  bool has_grants = false;
  for (const NodeMetric& it : node.metrics) has_grants |= it.name == "locks_granted" && it.value > 0;
  EXPECT(has_grants);
  const MemberChange update{MemberAction::kUpdate, node.node_id, node.members.at(0).peer_address};
  const auto updated = Value(co_await client.ChangeMembers(update, kRead, use_awaitable));
  EXPECT(updated.status == ChangeMembersStatus::kDone);
}

asio::awaitable<void> AccessControl(Client& client) {
  const Policy policy = ExamplePolicy();
  const absl::Status set = co_await client.SetPolicy(policy, kRead, use_awaitable);
  const Policy read = Value(co_await client.GetPolicy(kRead, use_awaitable));
  EXPECT(set.ok() && read == policy);
  const Session session = Value(co_await client.OpenSession(kSession, use_awaitable));
  const AcquireResult allowed = co_await session.Acquire("admin/1", {}, use_awaitable);
  const AcquireResult denied = co_await session.Acquire("billing/1", {}, use_awaitable);
  EXPECT(allowed.granted() && denied.status == AcquireStatus::kDenied);
  EXPECT(absl::IsPermissionDenied(denied.ToStatus()));
  const Policy none;
  const absl::Status removed = co_await client.SetPolicy(none, kRead, use_awaitable);
  EXPECT(removed.ok());
}

void RunCoroutine(const ClientOptions& options, asio::awaitable<void> (*body)(Client&)) {
  asio::io_context context;
  Client client(context, options);
  bool is_done = false;
  asio::co_spawn(context, body(client), [&](std::exception_ptr error) { is_done = !error; });
  context.run();
  EXPECT(is_done);
}

void AgainstNode(const string& endpoint) {
  const ClientOptions options{.endpoints = {endpoint}, .connect_timeout = kTimeout,
                              .trace_id = "compat", .standby_connections = true};
  BlockingClient client(options);
  const BlockingSession session = Value(client.OpenSession(kSession));
  ModesAndValues(client, session);
  QueuesAndOperators(client, session);
  Tickets(client);
  StandardLocks(session);
  Recipes(client, session);
  RunCoroutine(options, Asynchronous);
}

// ---- The test kit

void AgainstFakeCluster() {
  asio::io_context context;
  testing::FakeCluster cluster(3);
  cluster.Drive(context);
  BlockingClient client(cluster.client_options());
  const BlockingSession session = Value(client.OpenSession());
  const AcquireResult taken = session.Acquire("a", {.wants_notice = true});
  cluster.WantLock("a");
  EXPECT(cluster.AdvanceUntil([&] { return taken.lock.is_wanted(); }));
  cluster.KillLeader();
  cluster.Advance(3s);
  cluster.RestartNodes();
  cluster.DelayAnswers(10ms);
  EXPECT(!cluster.AdvanceUntil([&] { return !taken.lock.held(); }, 1s));
  cluster.TakeLock("a");
  EXPECT(!taken.lock.held());
  cluster.GiveBack("a");

  const BlockingSession ended = Value(client.OpenSession());
  cluster.EndSession(ended.id());
  EXPECT(ended.state() == SessionState::kLost);
  const BlockingSession cut_off = Value(client.OpenSession());
  const AcquireResult lost = cut_off.Acquire("a");
  cluster.SetUnreachable(true);
  cluster.Advance(11s);
  EXPECT(lost.granted() && !lost.lock.held());
  static_assert(std::is_default_constructible_v<testing::FakeCluster>);
}

}  // namespace lockd::released_0b1cdbd

int main(int argc, char** argv) {
  using namespace lockd::released_0b1cdbd;
  if (argc == 3 && string(argv[1]) == "tls") {
    RunCoroutine({.endpoints = {argv[2]}, .connect_timeout = kTimeout, .tls = lockd::TlsFrom()},
                 AccessControl);
  } else if (argc == 2 && string(argv[1]) == "fake") {
    AgainstFakeCluster();
  } else if (argc == 2) {
    Fields();
    Values();
    Defaults();
    Policies();
    AgainstNode(argv[1]);
  } else {
    return 2;
  }
  std::printf("%d differences from the release\n", failures);
  return failures == 0 ? 0 : 1;
}
