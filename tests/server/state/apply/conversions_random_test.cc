// Random conversions of existing holds, compared with the oracle after every entry. The general
// streams of oracle_test.cc seldom convert two holds of the same lock.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <map>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/random.h"
#include "tests/support/command_stream.h"
#include "tests/support/oracle_check.h"
#include "tests/support/search_seed.h"

namespace lockd::state {
namespace {

class RandomConverters {
 public:
  RandomConverters(uint64_t seed, bool has_absences) : random_(seed), has_absences_(has_absences) {
    Settings settings;
    settings.session_ttl_ms_min = 1;
    settings.cleanup_holds_max = random_.Between(1, 4);
    Apply({SetSettings{settings}, SetFeatureLevel{has_absences ? 6U : 2U}});
  }

  void Step() {
    if (random_.Chance(1, 3)) time_ms_ += static_cast<int64_t>(random_.Below(4));
    std::vector<Command> commands;
    for (uint64_t count = random_.Between(1, 3); count > 0; --count) {
      commands.push_back(SomeCommand());
    }
    Apply(std::move(commands));
  }
  // Returns how often each outcome of a conversion occurred, immediately and after waiting.
  [[nodiscard]] const std::map<std::string, uint64_t>& seen() const { return seen_; }

 private:
  using Found = std::pair<Sequence, std::string>;  // an acquire id and its lock name

  void Apply(std::vector<Command> commands) {
    const LogEntry entry{ClusterTime(time_ms_), Batch{WallTime(time_ms_), commands}};
    ASSERT_EQ(check_.Apply(entry), "") << "at " << time_ms_ << " ms";
    for (size_t i = 0; i < commands.size(); ++i) {
      const auto* const acquire = std::get_if<Acquire>(&commands[i]);
      const auto* const result = std::get_if<AcquireResult>(&check_.result().results[i].value);
      if (acquire == nullptr || result == nullptr || acquire->spec.more->converts.is_zero())
        continue;
      ++seen_[absl::StrCat("at once ", static_cast<int>(result->kind))];
      if (result->kind == AcquireOutcomeKind::kQueued) {
        waiting_[{acquire->mutation.session, acquire->mutation.sequence}] = true;
      }
    }
    for (const Event& event : check_.result().events) {
      const auto* const done = std::get_if<AcquireDone>(&event);
      if (done == nullptr || waiting_.erase({done->session, done->acquire}) == 0) continue;
      ++seen_[absl::StrCat("later ", static_cast<int>(done->result.kind))];
    }
  }

  Command SomeCommand() {
    std::vector<const Session*> live;
    const Slab<Session>& slab = check_.database().sessions().slab();
    for (const SessionSlot slot : slab.live_slots()) {
      if (slab[slot].IsLiveAt(ClusterTime(time_ms_))) {
        live.push_back(&slab[slot]);
      }
    }
    if (live.size() < 3 || random_.Chance(1, 60)) return Open();
    const Session& session = *live[random_.Below(live.size())];
    const std::vector<Found> holds = AcquiresOf(session, false);
    const std::vector<Found> waits = AcquiresOf(session, true);
    if (has_absences_ && random_.Chance(1, 3)) {
      if (random_.Chance(1, 3)) return TakeSeveral(session, holds);
      if (!session.is_absent) return MarkAbsent{session.id, session.epoch};
      return AttachSession{session.id, std::string(session.nonce.data(), kNonceBytes)};
    }
    const uint64_t what = random_.Below(24);
    if (what == 0) return SomeEnd(session);
    if (what < 3 && !waits.empty()) return Cancel{Head(session), SomeOf(waits).first};
    if (what == 3 && !holds.empty()) return SetValue{Head(session), SomeOf(holds).first, "value"};
    if (what < 9 && !holds.empty()) {
      return Release{Head(session), "", FencingToken(0), SomeOf(holds).first, random_.Chance(1, 3)};
    }
    if (what < 18 && !holds.empty()) return Convert(session, SomeOf(holds));
    return Take(session);
  }

  Command Open() {
    std::string nonce = absl::StrCat("nonce-", ++nonces_);
    nonce.resize(kNonceBytes, '.');
    return OpenSession{nonce, SomeTime({40, 400, 4'000}), 0, absl::StrCat("owner-", nonces_)};
  }
  Command SomeEnd(const Session& session) {
    switch (random_.Below(4)) {
      case 0:
        return CloseSession{session.id, session.epoch};
      case 1:
        return EndSession{session.id, random_.Chance(1, 2), "", ""};
      case 2:
        return Reconcile{Head(session), Sequence(0), sequences_[session.id] - 1, {}};
      default:
        return Unlock{SomeName(), FencingToken(0), random_.Chance(1, 3), "", ""};
    }
  }
  Command Take(const Session& session) {
    Acquire acquire;
    acquire.mutation = Head(session);
    acquire.name = SomeName();
    acquire.wait_ms = SomeTime({0, kWaitForever, 5, 50});
    acquire.spec.max_hold_ms = SomeTime({0, 0, 0, 5, 20});
    acquire.spec.mode = random_.Chance(1, 2) ? LockMode::kIntentShared : SomeMode();
    HoldExtras more;
    more.wants_notice = random_.Chance(1, 2);
    more.at_least_ms = SomeTime({0, 0, 0, 3});
    more.lock_delay_ms = SomeTime({0, 0, 0, 3});
    acquire.spec.more.Set(std::move(more));
    return acquire;
  }
  Command TakeSeveral(const Session& session, const std::vector<Found>& holds) {
    Acquire acquire = std::get<Acquire>(Take(session));
    const auto [first, second] = std::minmax(CommandStream::Names()[0], CommandStream::Names()[1]);
    acquire.name = first;
    HoldExtras more = *acquire.spec.more;
    more.also = {{second, SomeMode()}};
    if (random_.Chance(1, 3)) more.also = {{first + "+", LockMode::kPermits, 1, 2}, more.also[0]};
    if (!holds.empty()) more.waited_for_by = {{session.id, SomeOf(holds).first}};
    acquire.spec.more.Set(std::move(more));
    return acquire;
  }
  Command Convert(const Session& session, const Found& hold) {
    Acquire acquire;
    acquire.mutation = Head(session);
    acquire.name = hold.second;
    acquire.wait_ms = SomeTime({0, kWaitForever, kWaitForever, 5, 50});
    acquire.spec.mode = SomeMode();
    acquire.spec.more.Set(HoldExtras{.converts = hold.first});
    return acquire;
  }

  Mutation Head(const Session& session) {
    Mutation head{session.id, session.epoch, ++sequences_[session.id], {}, {}};
    if (random_.Chance(1, 2)) head.acknowledged_through = head.sequence - 1;
    for (const auto& [acquire, outcome] : session.outcomes) {
      head.acknowledged_acquires.push_back(acquire);
    }
    return head;
  }
  std::vector<Found> AcquiresOf(const Session& session, bool are_waiting) {
    const LockTable& locks = check_.database().locks();
    std::vector<Found> found;
    for (const auto& [acquire, ref] : session.acquires) {
      if (ref.is_waiting() != are_waiting) continue;
      const LockSlot lock =
          are_waiting ? locks.waiter(ref.waiter()).lock : locks.hold(ref.hold()).lock;
      found.emplace_back(acquire, std::string(locks[lock].name.view()));
    }
    return found;
  }
  const Found& SomeOf(const std::vector<Found>& found) {
    return found[random_.Below(found.size())];
  }
  std::string SomeName() { return CommandStream::Names()[random_.Below(2)]; }
  int64_t SomeTime(std::initializer_list<int64_t> choices) {
    return *(choices.begin() + random_.Below(choices.size()));
  }
  LockMode SomeMode() {  // all but permits
    return kLockModes[random_.Below(kLockModes.size() - 1)].mode;
  }

  Random random_;
  const bool has_absences_;
  OracleCheck check_;
  int64_t time_ms_ = 0;
  uint64_t nonces_ = 0;
  std::map<SessionId, Sequence> sequences_;
  std::map<std::pair<SessionId, Sequence>, bool> waiting_;
  std::map<std::string, uint64_t> seen_;
};

void ExpectSameConversions(uint64_t first_seed, uint64_t seeds, int entries,
                           bool has_absences = false) {
  std::map<std::string, uint64_t> seen;
  for (uint64_t seed = first_seed; seed < first_seed + seeds; ++seed) {
    SCOPED_TRACE(seed);
    RandomConverters converters(seed, has_absences);
    for (int i = 0; i < entries && !::testing::Test::HasFatalFailure(); ++i) converters.Step();
    if (::testing::Test::HasFatalFailure()) return;
    for (const auto& [outcome, count] : converters.seen()) seen[outcome] += count;
  }
  // Every possible outcome must occur. The numbers are values of AcquireOutcomeKind.
  for (const char* outcome : {"at once 1", "at once 2", "at once 3", "at once 7", "at once 8",
                              "later 2", "later 4", "later 5", "later 8"}) {
    EXPECT_GT(seen[outcome], seeds / 10) << outcome;
  }
}

TEST(ConversionsRandom, AreAsTheRulesSay) {
  ExpectSameConversions(1, 100, 200);
}

TEST(OracleSlow, AbsentWaitersAreAsTheRulesSay) {
  ExpectSameConversions(FirstSeed(2'000'000), 250, 300, /*has_absences=*/true);
}

TEST(OracleSlow, ConversionsAreAsTheRulesSay) {
  ExpectSameConversions(FirstSeed(1'000'000), 750, 300);
}

}  // namespace
}  // namespace lockd::state
