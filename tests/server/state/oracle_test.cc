// LockDatabase against the naive oracle, on random streams of log entries. A failure prints the
// seed and the shortest stream that still shows a difference.
#include <gtest/gtest.h>

#include <cstdint>
#include <iostream>
#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/base/check.h"
#include "protocol/base/random.h"
#include "tests/support/command_stream.h"
#include "tests/support/describe_state.h"
#include "tests/support/oracle_check.h"
#include "tests/support/search_seed.h"

namespace lockd::state {
namespace {

uint64_t g_seed = 0;

void NameSeed(absl::string_view message) {
  std::cerr << "seed " << g_seed << ": " << message << "\n";
}

std::vector<LogEntry> EntriesOf(uint64_t seed, size_t count, OracleCheck* check,
                                std::string* difference) {
  g_seed = seed;
  Random random(seed);
  CommandStream stream([&random](uint64_t bound) { return random.Below(bound); });
  std::vector<LogEntry> entries;
  while (entries.size() < count && difference->empty()) {
    entries.push_back(stream.Next());
    *difference = check->Apply(entries.back());
    stream.Learn(entries.back(), check->result());
  }
  return entries;
}

void ExpectNoDifference(uint64_t first_seed, uint64_t seeds, size_t entries_max) {
  SetCheckFailureHandler(NameSeed);
  for (uint64_t seed = first_seed; seed < first_seed + seeds; ++seed) {
    OracleCheck check;
    std::string difference;
    const std::vector<LogEntry> entries = EntriesOf(seed, entries_max, &check, &difference);
    if (difference.empty()) continue;
    ADD_FAILURE() << "seed " << seed << " differs at entry " << entries.size() << ":\n"
                  << DescribeRun(Shrink(entries));
    return;
  }
}

TEST(Oracle, AgreesOnManyShortStreams) {
  ExpectNoDifference(1, 300, 60);
}

TEST(Oracle, AgreesOnAFewLongStreams) {
  ExpectNoDifference(100'000, 6, 1'500);
}

TEST(OracleSlow, AgreesOnVeryManyShortStreams) {
  ExpectNoDifference(FirstSeed(1'000'000), 1'500, 80);
}

TEST(OracleSlow, AgreesOnManyLongStreams) {
  ExpectNoDifference(FirstSeed(2'000'000), 15, 4'000);
}

using Tally = std::map<std::string, int>;

template <typename Enum>
std::string Text(const char* what, Enum value) {
  return std::string(what) + " " + std::to_string(static_cast<int>(value));
}

// `how`: at once, or after waiting. One name's hold says nothing else than its mode.
void NoteGrant(const std::string& how, const Acquire& asked, const AcquireResult& result,
               Tally* seen) {
  const bool converts = !asked.spec.more->converts.is_zero();
  if (converts) ++(*seen)[Text((how + " conversion").c_str(), result.kind)];
  if (result.kind != AcquireOutcomeKind::kGranted) return;
  ++(*seen)[Text("previous", result.grant.previous)];
  if (result.grant.is_wanted) ++(*seen)[converts ? "converted wanted" : "granted wanted"];
  ++(*seen)[how + " mode " + std::to_string(EncodeLockMode(result.grant.mode))];
  if (!asked.spec.more->also.empty()) ++(*seen)[how + " several names"];
  if (result.grant.fence_floor < result.grant.token) ++(*seen)["granted beside an older hold"];
}

void NoteState(const LockDatabase& database, Tally* seen) {
  ++(*seen)["level " + std::to_string(database.feature_level())];
  if (database.HasBacklog() && database.NextDeadline() > database.time()) {
    ++(*seen)["requests left for the budget"];
  }
  for (const std::string& name : CommandStream::Names()) {
    const LockView lock = database.GetLock(name);
    std::vector<HoldView> holds = lock.others;
    if (lock.held) holds.push_back(lock);
    if (!lock.held && lock.waiters > 0) ++(*seen)["free lock with waiters"];
    for (const WaiterView& waiter : database.GetQueue(name, 10)) {
      if (waiter.is_absent) ++(*seen)[lock.held ? "absent" : "absent at a free lock"];
    }
    for (const HoldView& hold : holds) {
      ++(*seen)["hold state " + std::to_string(static_cast<int>(hold.state))];
      if (!hold.value.empty()) ++(*seen)["hold with a value"];
      if (hold.is_revoked) ++(*seen)["hold revoked"];
    }
  }
}

// A stream that never gets anywhere would agree with anything.
TEST(Oracle, StreamsReachEveryKindOfResultAndEvent) {
  Tally seen;
  for (uint64_t seed = 1; seed <= 240; ++seed) {
    OracleCheck check;
    Random random(seed);
    CommandStream stream([&random](uint64_t bound) { return random.Below(bound); });
    std::map<std::pair<SessionId, Sequence>, Acquire> asked;  // the first of each id that waits
    for (int i = 0; i < 200; ++i) {
      const LogEntry entry = stream.Next();
      ASSERT_EQ(check.Apply(entry), "");
      stream.Learn(entry, check.result());
      NoteState(check.database(), &seen);
      for (size_t at = 0; at < check.result().results.size(); ++at) {
        const CommandResult& result = check.result().results[at];
        if (std::holds_alternative<ChangeMembers>(entry.batch->commands[at])) {
          ++seen["members " + std::to_string(static_cast<int>(result.refusal))];
        }
        if (std::holds_alternative<RaiseTokenFloor>(entry.batch->commands[at])) {
          ++seen[Text("raise floor", result.refusal)];
        }
        ++seen["refusal " + std::to_string(static_cast<int>(result.refusal))];
        ++seen[std::string("limit ") + result.limit];
        if (const auto* a = std::get_if<AcquireResult>(&result.value)) {
          ++seen["acquire " + std::to_string(static_cast<int>(a->kind))];
          const auto& acquire = std::get<Acquire>(entry.batch->commands[at]);
          asked.try_emplace({acquire.mutation.session, acquire.mutation.sequence}, acquire);
          NoteGrant("at once", acquire, *a, &seen);
        }
        if (const auto* c = std::get_if<CancelResult>(&result.value)) {
          ++seen["cancel " + std::to_string(static_cast<int>(c->outcome))];
        }
        if (const auto* r = std::get_if<ReleaseResult>(&result.value)) {
          ++seen["release " + std::to_string(static_cast<int>(r->outcome))];
        }
        if (const auto* r = std::get_if<SetValueResult>(&result.value)) {
          ++seen["set value " + std::to_string(static_cast<int>(r->outcome))];
        }
        if (const auto* r = std::get_if<UnlockResult>(&result.value)) {
          ++seen[Text("unlock", r->kind)];
        }
        if (const auto* r = std::get_if<EndSessionResult>(&result.value)) {
          ++seen[Text("end session", r->kind)];
        }
        if (std::holds_alternative<TakeOverSession>(entry.batch->commands[at])) {
          ++seen[Text("take over", result.refusal)];
        }
        if (std::holds_alternative<AbandonSession>(entry.batch->commands[at])) {
          ++seen[Text("abandon", result.refusal)];
        }
        if (const auto* r = std::get_if<CloseResult>(&result.value)) {
          ++seen[Text("close by nonce", r->outcome)];
        }
        const auto* const opened = std::get_if<SessionResult>(&result.value);
        if (opened != nullptr &&
            std::holds_alternative<OpenAndAcquire>(entry.batch->commands[at])) {
          ++seen[opened->found ? "open finds"
                 : opened->outcomes.empty()
                     ? "open outdated"
                     : Text("open and acquire", opened->outcomes[0].second.kind)];
        }
        if (const auto* r = std::get_if<ReconcileResult>(&result.value)) {
          if (r->cancelled > 0) ++seen["reconcile cancelled"];
          if (r->released > 0) ++seen["reconcile released"];
        }
      }
      for (const Event& event : check.result().events) {
        if (const auto* done = std::get_if<AcquireDone>(&event)) {
          ++seen["outcome " + std::to_string(static_cast<int>(done->result.kind))];
          const auto acquire = asked.find({done->session, done->acquire});
          if (acquire != asked.end()) NoteGrant("later", acquire->second, done->result, &seen);
        } else if (const auto* ended = std::get_if<SessionEnded>(&event)) {
          ++seen["ended " + std::to_string(static_cast<int>(ended->reason))];
        } else if (const auto* marked = std::get_if<HoldMarked>(&event)) {
          ++seen[marked->is_revoked ? "marked revoked" : "marked wanted"];
        } else {
          ++seen["hold expired"];
        }
      }
    }
  }
  for (const char* wanted : {"refusal 0",
                             "refusal 1",
                             "refusal 2",
                             "refusal 3",
                             "refusal 4",
                             "refusal 5",
                             "refusal 6",
                             "members 0",
                             "members 6",
                             "limit sessions_max",
                             "limit locks_max",
                             "limit waiters_max",
                             "limit locks_per_session_max",
                             "limit waiters_per_session_max",
                             "limit quota.sessions",
                             "limit quota.locks",
                             "limit quota.waiters",
                             "limit restore_delay",
                             "level 6",
                             "level 7",
                             "acquire 1",
                             "acquire 2",
                             "acquire 3",
                             "acquire 4",
                             "acquire 5",
                             "acquire 6",
                             "cancel 1",
                             "cancel 2",
                             "cancel 3",
                             "release 1",
                             "release 2",
                             "reconcile cancelled",
                             "reconcile released",
                             "outcome 2",
                             "outcome 4",
                             "outcome 5",
                             "outcome 6",
                             "ended 1",
                             "ended 2",
                             "ended 3",
                             "hold expired",
                             "level 1",
                             "level 2",
                             "at once mode 1",
                             "at once mode 2",
                             "at once mode 3",
                             "at once mode 4",
                             "at once mode 5",
                             "at once mode 6",
                             "at once mode 7",
                             "at once several names",
                             "later mode 1",
                             "later mode 2",
                             "later several names",
                             "granted beside an older hold",
                             "hold state 0",
                             "hold state 1",
                             "hold state 2",
                             "hold with a value",
                             "requests left for the budget",
                             "free lock with waiters",
                             "raise floor 0",
                             "raise floor 6",
                             "abandon 0",
                             "abandon 1",
                             "abandon 4",
                             "abandon 6",
                             "close by nonce 1",
                             "close by nonce 2",
                             "close by nonce 3",
                             "open finds",
                             "open outdated",
                             "open and acquire 1",
                             "open and acquire 2",
                             "open and acquire 3",
                             "open and acquire 6",
                             "ended 6",
                             "ended 7",
                             "absent",
                             "absent at a free lock",
                             "set value 1",
                             "set value 2",
                             "at once conversion 1",
                             "at once conversion 2",
                             "at once conversion 3",
                             "at once conversion 7",
                             "at once conversion 8",
                             "later conversion 2",
                             "later conversion 4",
                             "later conversion 5",
                             "later conversion 8",
                             "converted wanted",
                             "granted wanted",
                             "marked wanted",
                             "marked revoked",
                             "hold revoked",
                             "previous 0",
                             "previous 1",
                             "previous 2",
                             "previous 3",
                             "previous 4",
                             "unlock 1",
                             "unlock 2",
                             "unlock 3",
                             "unlock 4",
                             "end session 1",
                             "end session 2",
                             "end session 3",
                             "take over 0",
                             "take over 1",
                             "take over 4",
                             "ended 5"}) {
    EXPECT_GT(seen[wanted], 5) << wanted;
  }
}

}  // namespace
}  // namespace lockd::state
