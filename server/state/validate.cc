// What makes a command valid; command.h says who asks.

#include <algorithm>
#include <iterator>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/policy_chunks.h"
#include "server/state/command.h"
#include "server/state/lock_modes.h"

namespace lockd::state {
namespace {

// Records are addressed by 32-bit ids; far below that, so that sums stay away from the end.
constexpr uint64_t kRecordsMax = uint64_t{1} << 31;

// Collects the first complaint; the checks read like a table.
class Checker {
 public:
  void Range(const char* field, int64_t value, int64_t low, int64_t high) {
    if (value < low || value > high) Complain(field, " is ", value, low, high);
  }
  void Range(const char* field, uint64_t value, uint64_t low, uint64_t high) {
    if (value < low || value > high) Complain(field, " is ", value, low, high);
  }
  void Id(const char* field, uint64_t value) { Range(field, value, 1, kIdMax); }
  void Size(const char* field, size_t size, size_t low, size_t high) {
    if (size < low || size > high) Complain(field, " has size ", size, low, high);
  }
  void True(bool condition, const char* complaint) {
    if (!condition) Complain(complaint);
  }
  void Valid(const absl::Status& status) { status_.Update(status); }
  [[nodiscard]] bool ok() const { return status_.ok(); }
  [[nodiscard]] absl::Status Take() { return std::move(status_); }

 private:
  // Apart, so that a check is a comparison in its caller.
  template <typename N>
  [[gnu::cold, gnu::noinline]] void Complain(const char* field, const char* is, N value, N low,
                                             N high) {
    Complain(absl::StrCat(field, is, value, ", must be in ", low, "..", high));
  }
  [[gnu::cold, gnu::noinline]] void Complain(absl::string_view message) {
    if (status_.ok()) status_ = absl::InvalidArgumentError(message);
  }
  absl::Status status_;
};

void CheckSettings(Checker& check, const Settings& s) {
  check.Range("session_ttl_ms_min", s.session_ttl_ms_min, 1, kDurationMsMax);
  check.Range("session_ttl_ms_max", s.session_ttl_ms_max, s.session_ttl_ms_min, kDurationMsMax);
  check.Range("grace_ms_min", s.grace_ms_min, 1, kDurationMsMax);
  check.Range("sessions_max", s.sessions_max, 1, kRecordsMax / 2);
  check.Range("locks_max", s.locks_max, 1, kRecordsMax);
  check.Range("waiters_max", s.waiters_max, 1, kRecordsMax);
  check.Range("locks_per_session_max", s.locks_per_session_max, 1, kRecordsMax);
  check.Range("waiters_per_session_max", s.waiters_per_session_max, 1, kRecordsMax);
  check.Range("cleanup_holds_max", s.cleanup_holds_max, 1, 1'000'000);
  check.Range("modern_principals", s.modern_principals, 0, 1);
}

void CheckMember(Checker& check, const Member& member) {
  check.Id("node_id", member.node_id.value());
  check.Size("peer_address", member.peer_address.size(), 0, kAddressBytesMax);
  check.Size("client_address", member.client_address.size(), 0, kAddressBytesMax);
}

void CheckMembers(Checker& check, const std::vector<Member>& members) {
  for (size_t i = 0; i < members.size(); ++i) {
    CheckMember(check, members[i]);
    check.True(i == 0 || members[i - 1].node_id < members[i].node_id,
               "members do not ascend by node_id");
  }
}

void CheckNodeIds(Checker& check, const char* field, const std::vector<NodeId>& ids) {
  for (size_t i = 0; i < ids.size(); ++i) {
    check.Id(field, ids[i].value());
    check.True(i == 0 || ids[i - 1] < ids[i], "node ids of a list do not ascend");
  }
}

// Both lists ascend.
bool HaveCommonId(const std::vector<NodeId>& a, const std::vector<NodeId>& b) {
  return std::any_of(a.begin(), a.end(),
                     [&b](NodeId id) { return std::binary_search(b.begin(), b.end(), id); });
}

void CheckMutation(Checker& check, const Mutation& mutation) {
  check.Id("session_id", mutation.session.value());
  check.Id("sequence", mutation.sequence.value());
  check.Size("acknowledged_acquire_ids", mutation.acknowledged_acquires.size(), 0,
             kAcknowledgedAcquiresMax);
}

void CheckName(Checker& check, const std::string& name) {
  check.Size("name", name.size(), 1, kLockNameBytesMax);
}

void Check(Checker& check, const OpenSession& c, const Settings& s) {
  check.Size("nonce", c.nonce.size(), kNonceBytes, kNonceBytes);
  check.Size("owner_id", c.owner_id.size(), 0, kOwnerIdBytesMax);
  check.Size("principal", c.principal->size(), 0, kPrincipalBytesMax);
  check.Range("ttl_ms", c.ttl_ms, s.session_ttl_ms_min, s.session_ttl_ms_max);
  if (c.grace_ms != 0) check.Range("grace_ms", c.grace_ms, s.grace_ms_min, kDurationMsMax);
  if (c.confirm_within_ms != 0) {
    check.Range("confirm_within_ms", c.confirm_within_ms, s.session_ttl_ms_min, c.ttl_ms);
  }
}
void Check(Checker& check, const AttachSession& c, const Settings&) {
  check.Id("session_id", c.session.value());
  check.Size("nonce", c.nonce.size(), kNonceBytes, kNonceBytes);
}
void Check(Checker& check, const TakeOverSession& c, const Settings&) {
  check.Id("session_id", c.session.value());
  check.Size("nonce", c.nonce.size(), kNonceBytes, kNonceBytes);
  check.Size("new_nonce", c.new_nonce.size(), kNonceBytes, kNonceBytes);
}
void Check(Checker& check, const AbandonSession& c, const Settings&) {
  check.Id("session_id", c.session.value());
  check.Size("nonce", c.nonce.size(), kNonceBytes, kNonceBytes);
  check.Range("grace_ms", c.grace_ms, 0, kDurationMsMax);
}
void Check(Checker& check, const KeepAlives& c, const Settings&) {
  for (const KeepAlives::One& one : c.sessions) {
    check.Size("acknowledged_acquire_ids", one.acknowledged_acquires.size(), 0,
               kAcknowledgedAcquiresMax);
  }
}
void Check(Checker& check, const CloseSession& c, const Settings&) {
  check.Id("session_id", c.session.value());
  if (!c.nonce.empty()) check.Size("nonce", c.nonce.size(), kNonceBytes, kNonceBytes);
}
void Check(Checker& check, const Disconnect& c, const Settings&) {
  check.Id("session_id", c.session.value());
}
void Check(Checker& check, const MarkAbsent& c, const Settings&) {
  check.Id("session_id", c.session.value());
}
void CheckMode(Checker& check, LockMode mode, uint64_t permits, uint64_t of) {
  check.True(FindLockMode(mode) != nullptr, "mode is unknown to this version of lockd");
  if (mode == LockMode::kPermits) {
    check.Range("of", of, 1, kPermitsMax);
    check.Range("permits", permits, 1, of);
  } else {
    check.True(permits == 0 && of == 0, "permits are requested in a mode that has no permits");
  }
}
void CheckRequest(Checker& check, const Acquire& c) {
  CheckName(check, c.name);
  const HoldExtras& more = *c.spec.more;
  CheckMode(check, c.spec.mode, more.permits, more.of);
  check.Range("wait_ms", c.wait_ms, kWaitForever, kDurationMsMax);
  check.Range("max_hold_ms", c.spec.max_hold_ms, 0, kDurationMsMax);
  if (!c.spec.more) return;
  check.Range("at_least_ms", more.at_least_ms, 0, kAtLeastMsMax);
  check.Range("lock_delay_ms", more.lock_delay_ms, 0, kClosedMsMax);
  check.Size("value", more.value.size(), 0, kValueBytesMax);
  check.Size("names", 1 + more.also.size(), 1, kNamesMax);
  size_t bytes = c.name.size();
  const std::string* before = &c.name;
  for (const Claim& claim : more.also) {
    CheckName(check, claim.name);
    CheckMode(check, claim.mode, claim.permits, claim.of);
    check.True(*before != claim.name, "a name appears twice in one request");
    check.True(*before <= claim.name, "the names of a request do not ascend");
    before = &claim.name;
    bytes += claim.name.size();
  }
  check.Size("the names of a request together", bytes, 1, kNamesBytesMax);
  check.True(more.state == HoldState::kHeld && !more.is_part && more.closed_until.is_zero() &&
                 !more.is_wanted && more.first_token.is_zero() && more.revoked_until.is_zero() &&
                 !more.delayed_by && !more.delayed_owner,
             "a request sets fields that only a hold may have");
  check.Size("waited_for_by", more.waited_for_by.size(), 0, kWaitedForByMax);
  check.True(
      std::is_sorted(more.waited_for_by.begin(), more.waited_for_by.end(), std::less_equal<>()),
      "waited_for_by does not ascend");
  check.True(!more.is_inherited || !more.waited_for_by.empty(),
             "is_inherited requires waited_for_by");
  if (more.converts.is_zero()) return;
  check.Id("converts_acquire_id", more.converts.value());
  // All else stays as it was granted.
  HoldExtras conversion;
  conversion.converts = more.converts;
  conversion.waited_for_by = more.waited_for_by;
  conversion.is_inherited = more.is_inherited;
  check.True(c.spec.max_hold_ms == 0 && more == conversion,
             "a conversion may only change the mode");
}
void Check(Checker& check, const Acquire& c, const Settings&) {
  CheckMutation(check, c.mutation);
  CheckRequest(check, c);
}
void Check(Checker& check, const OpenAndAcquire& c, const Settings& s) {
  Check(check, c.open, s);
  CheckRequest(check, c.acquire);
}
void Check(Checker& check, const Release& c, const Settings&) {
  CheckMutation(check, c.mutation);
  if (!c.acquire.is_zero()) return check.Id("acquire_id", c.acquire.value());
  CheckName(check, c.name);
  check.Id("token", c.token.value());
}
void Check(Checker& check, const SetValue& c, const Settings&) {
  CheckMutation(check, c.mutation);
  check.Id("acquire_id", c.acquire.value());
  check.Size("value", c.value.size(), 0, kValueBytesMax);
}
bool EndsRestoreDelay(const Unlock& c) {
  return c.name.empty() && c.is_now && !c.token.is_zero();
}
void Check(Checker& check, const Unlock& c, const Settings&) {
  if (!EndsRestoreDelay(c)) CheckName(check, c.name);
  check.Range("token", c.token.value(), 0, kIdMax);
  check.Size("by", c.by.size(), 0, kNoteBytesMax);
  check.Size("reason", c.reason.size(), 0, kNoteBytesMax);
}
void Check(Checker& check, const EndSession& c, const Settings&) {
  check.Id("session_id", c.session.value());
  check.Size("by", c.by.size(), 0, kNoteBytesMax);
  check.Size("reason", c.reason.size(), 0, kNoteBytesMax);
}
void Check(Checker& check, const Cancel& c, const Settings&) {
  CheckMutation(check, c.mutation);
  check.Id("acquire_id", c.acquire.value());
  check.True(c.acquire != c.mutation.sequence, "acquire_id is the cancel's own sequence");
}
void Check(Checker& check, const Reconcile& c, const Settings&) {
  CheckMutation(check, c.mutation);
  check.Range("watermark", c.watermark.value(), c.after.value(), kIdMax);
  check.Size("live_acquire_ids", c.live_acquires.size(), 0, kReconcileAcquiresMax);
  for (size_t i = 1; i < c.live_acquires.size(); ++i) {
    check.True(c.live_acquires[i - 1] < c.live_acquires[i], "live_acquire_ids do not ascend");
  }
}
void Check(Checker& check, const Bootstrap& c, const Settings&) {
  check.Range("cluster_id", c.cluster_id.value(), 1, ~uint64_t{0});
  // Above what this build knows: see SetFeatureLevel.
  check.Range("feature_level", uint64_t{c.feature_level}, 1, ~uint32_t{0});
  CheckSettings(check, c.settings);
  check.True(c.settings.modern_principals == 0 || c.feature_level >= 3,
             "modern_principals needs feature level 3");
  check.Size("members", c.members.size(), 1, kMembersMax);
  CheckMembers(check, c.members);
}
void Check(Checker& check, const Refound& c, const Settings& settings) {
  Check(check, c.bootstrap, settings);
  check.Id("numbers_from", c.numbers_from);
}
void Check(Checker& check, const RegisterMember& c, const Settings&) {
  CheckMember(check, c.member);
}
void Check(Checker& check, const SetSettings& c, const Settings&) {
  CheckSettings(check, c.settings);
}
void Check(Checker& check, const SetPolicy& c, const Settings&) {
  check.Size("a policy that is not sent in chunks", SizeOf(c.policy), 0, kPolicyChunkBytesMax);
  check.True(!c.policy.is_none() || c.policy == Policy{},
             "quotas and tokens need at least one rule");
  if (check.ok()) check.Valid(ValidateTables(c.policy));
}
void Check(Checker& check, const StagePolicy& c, const Settings&) {
  check.Range("upload_id", c.upload_id, 1, ~uint64_t{0});
  check.Range("number", c.number, 0, kPolicyChunksMax - 1);
  check.Size("chunk", SizeOf(c.chunk), kEmptyPolicyBytes + 1, kPolicyChunkBytesMax);
  if (check.ok()) check.Valid(ValidateTables(c.chunk));
}
void Check(Checker& check, const CommitPolicy& c, const Settings&) {
  check.Range("upload_id", c.upload_id, 1, ~uint64_t{0});
  check.Range("chunk_count", c.chunk_count, 1, kPolicyChunksMax);
}
void Check(Checker& check, const RaiseTokenFloor& c, const Settings&) {
  check.Range("token", c.token, 0, kIdMax);
}
// A level above what this build knows is no refusal: the leader's members all support it, so this
// build must not be running. The leader asks them first, apply ends the process.
void Check(Checker& check, const SetFeatureLevel& c, const Settings&) {
  check.Range("feature_level", uint64_t{c.feature_level}, 1, ~uint32_t{0});
}
void Check(Checker& check, const ChangeMembers& c, const Settings&) {
  CheckNodeIds(check, "voters", c.voters);
  CheckNodeIds(check, "outgoing", c.outgoing);
  CheckNodeIds(check, "learners", c.learners);
  CheckMembers(check, c.added);
  if (!check.ok()) return;  // what follows needs lists that ascend
  check.Size("voters", c.voters.size(), 1, kMembersMax);
  // Roles would not tell such a change from one without outgoing voters.
  check.True(c.outgoing != c.voters, "outgoing names the same nodes as voters");
  check.True(!HaveCommonId(c.learners, c.voters), "a node is a voter and a learner");
  check.True(!HaveCommonId(c.learners, c.outgoing), "a node is an outgoing voter and a learner");
  std::vector<NodeId> members;
  std::set_union(c.voters.begin(), c.voters.end(), c.outgoing.begin(), c.outgoing.end(),
                 std::back_inserter(members));
  check.Size("members", members.size() + c.learners.size(), 1, kMembersMax);
  for (const Member& member : c.added) {
    const std::vector<NodeId> id{member.node_id};
    check.True(HaveCommonId(id, c.voters) || HaveCommonId(id, c.learners),
               "a node is added that is neither a voter nor a learner");
    check.True(!HaveCommonId(id, c.outgoing), "a node is added that is an outgoing voter");
  }
}

// The lowest feature level at which a command may stand in the log. Whatever a later level brings,
// a new command or a new value in an old one, has its overload here: until the cluster is at that
// level, the leader refuses the request and says so.
template <typename C>
constexpr uint32_t NeededLevel(const C& /*command*/) {
  return 1;
}
uint32_t NeededLevel(const OpenSession& c) {
  if (c.follows_unanswered) return 5;
  if (c.confirm_within_ms != 0) return 4;
  return c.principal ? 2 : 1;
}
uint32_t NeededLevel(const OpenAndAcquire& /*command*/) {
  return 5;
}
uint32_t NeededLevel(const CloseSession& c) {
  if (c.is_cut_off) return 6;
  return c.nonce.empty() && !c.is_unused ? 1 : 5;
}
uint32_t NeededLevel(const AttachSession& c) {
  return c.skips_confirmation ? 4 : 1;
}
uint32_t NeededLevel(const AbandonSession& c) {
  return c.is_lost ? 6 : 5;
}
uint32_t NeededLevel(const MarkAbsent& /*command*/) {
  return 6;
}
uint32_t NeededLevel(const SetPolicy& c) {
  return HasLevel3Limits(c.policy) ? 3 : 2;
}
uint32_t NeededLevel(const StagePolicy& /*command*/) {
  return 3;
}
uint32_t NeededLevel(const CommitPolicy& /*command*/) {
  return 3;
}
uint32_t NeededLevel(const RaiseTokenFloor& /*command*/) {
  return 3;
}
uint32_t NeededLevel(const SetSettings& c) {
  return c.settings.modern_principals != 0 ? 3 : 1;
}
uint32_t NeededLevel(const Acquire& c) {
  if (c.spec.more) return 2;
  const LockModeRow* const mode = FindLockMode(c.spec.mode);
  return mode == nullptr ? 1 : mode->feature_level;  // one that nobody knows is refused as that
}
uint32_t NeededLevel(const Release& c) {
  return c.acquire.is_zero() && !c.is_unused ? 1 : 2;
}
uint32_t NeededLevel(const SetValue& /*command*/) {
  return 2;
}
uint32_t NeededLevel(const TakeOverSession& /*command*/) {
  return 2;
}
uint32_t NeededLevel(const Unlock& c) {
  return EndsRestoreDelay(c) ? 7 : 2;
}
uint32_t NeededLevel(const EndSession& /*command*/) {
  return 2;
}

}  // namespace

absl::Status ValidateCommand(const Command& command, const Settings& settings,
                             uint32_t feature_level) {
  const uint32_t needed = std::visit([](const auto& c) { return NeededLevel(c); }, command);
  if (needed > feature_level) {
    return absl::InvalidArgumentError(absl::StrCat(
        "this needs feature level ", needed, ", and the cluster is at ", feature_level,
        ": once all nodes run a version that supports it, run lockctl raise-feature-level "
        "(lockctl status shows what blocks that)"));
  }
  Checker check;
  std::visit([&](const auto& c) { Check(check, c, settings); }, command);
  return check.Take();
}

}  // namespace lockd::state
