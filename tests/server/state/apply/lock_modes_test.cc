// Tests of the compatibility of modes, and that no request starves. In this example, a new reader
// queues behind the writer, although it is compatible with the hold:
//
//   holds       queue
//   [reader] <- [writer] [reader]
#include "server/state/lock_modes.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "protocol/base/random.h"
#include "tests/server/state/driver.h"

namespace lockd::state {
namespace {

// A driver at feature level 2, which supports modes.
struct ModesDriver : Driver {
  ModesDriver() { EXPECT_EQ(Do(SetFeatureLevel{2}).refusal, Refusal::kNone); }

  // Returns the ids of the waiting acquires that the last entry granted.
  [[nodiscard]] std::vector<Sequence> GrantedAcquires() const {
    std::vector<Sequence> acquires;
    for (const AcquireDone& done : EventsOf<AcquireDone>()) {
      if (done.result.kind == kGranted) acquires.push_back(done.acquire);
    }
    return acquires;
  }
};

Claim Reading(std::string name) {
  return {std::move(name), LockMode::kShared};
}
Claim PermitsOfFour(uint64_t permits) {
  return {"pool", LockMode::kPermits, permits, 4};
}

struct ModeCase {
  LockMode mode;
  std::string together_with;  // IS, IX, S, U, SIX, X: "y" or "-"
};
constexpr std::array kInOrder = {
    LockMode::kIntentShared, LockMode::kIntentExclusive,       LockMode::kShared,
    LockMode::kUpdate,       LockMode::kSharedIntentExclusive, LockMode::kExclusive,
    LockMode::kPermits};

TEST(LockModes, AreCompatibleAsTheTableSaysForAllPairs) {
  const std::vector<ModeCase> table = {
      {LockMode::kIntentShared, "yyyyy--"},
      {LockMode::kIntentExclusive, "yy-----"},
      {LockMode::kShared, "y-yy---"},
      {LockMode::kUpdate, "y-y----"},
      {LockMode::kSharedIntentExclusive, "y------"},
      {LockMode::kExclusive, "-------"},
      {LockMode::kPermits, "------y"},
  };
  ASSERT_EQ(table.size(), kLockModes.size());
  for (const ModeCase& row : table) {
    for (size_t i = 0; i < kInOrder.size(); ++i) {
      SCOPED_TRACE(absl::StrCat(static_cast<int>(row.mode), " ", static_cast<int>(kInOrder[i])));
      const bool together = row.together_with[i] == 'y';
      EXPECT_EQ(AreCompatible(row.mode, kInOrder[i]), together);

      const auto claim = [](LockMode mode) {
        const uint64_t permits = mode == LockMode::kPermits ? 1 : 0;
        return Claim{"a", mode, permits, 2 * permits};
      };
      ModesDriver d;
      Client client = d.Open();
      EXPECT_EQ(d.Ask(client, {claim(row.mode)}).kind, kGranted);
      EXPECT_EQ(d.Ask(client, {claim(kInOrder[i])}).kind, together ? kGranted : kBusy);
    }
  }
}

TEST(LockFairness, AWriterIsNotStarvedByReaders) {
  ModesDriver d;
  Client readers = d.Open();
  Client writer = d.Open();
  FencingToken reading = d.Ask(readers, {Reading("a")}).grant.token;
  ASSERT_EQ(d.Ask(writer, {{"a"}}, kWaitForever).kind, kQueued);
  EXPECT_EQ(d.Ask(readers, {Reading("a")}).kind, kBusy) << "a reader passes the writer";
  ASSERT_EQ(d.Ask(readers, {Reading("a")}, kWaitForever).kind, kQueued);
  const Sequence second_reader = readers.last;

  d.Release(readers, "a", reading);
  const auto done = d.EventsOf<AcquireDone>();
  ASSERT_EQ(done.size(), 1u);
  EXPECT_EQ(done[0].session, writer.id);
  d.Release(writer, "a", done[0].result.grant.token);
  EXPECT_EQ(d.GrantedAcquires(), std::vector<Sequence>{second_reader});
}

TEST(LockFairness, ALargeRequestForPermitsIsNotPassedBySmallOnes) {
  ModesDriver d;
  Client small = d.Open();
  Client large = d.Open();
  const FencingToken first = d.Ask(small, {PermitsOfFour(1)}).grant.token;
  const FencingToken second = d.Ask(small, {PermitsOfFour(1)}).grant.token;
  ASSERT_EQ(d.Ask(large, {PermitsOfFour(4)}, kWaitForever).kind, kQueued);
  EXPECT_EQ(d.Ask(small, {PermitsOfFour(1)}).kind, kBusy) << "two are free, but not for it";
  ASSERT_EQ(d.Ask(small, {PermitsOfFour(1)}, kWaitForever).kind, kQueued);

  d.Release(small, "pool", first);
  EXPECT_TRUE(d.GrantedAcquires().empty());
  d.Release(small, "pool", second);
  const auto done = d.EventsOf<AcquireDone>();
  ASSERT_EQ(done.size(), 1u);
  EXPECT_EQ(done[0].session, large.id);
}

// Clients that acquire names in ascending order, singly or several at once, and release nothing
// until they have all of them. At least one client can always make progress.
class AscendingClients {
 public:
  explicit AscendingClients(uint64_t seed) : random_(seed) {
    Settings settings;
    settings.cleanup_holds_max = random_.Between(1, 3);
    d_.ChangeSettings(settings);
    for (int i = 0; i < 8; ++i) clients_.emplace_back().client = d_.Open();
  }

  // Returns false if all clients are waiting.
  bool Step() {
    std::vector<One*> ready;
    for (One& one : clients_) {
      if (!one.waits) ready.push_back(&one);
    }
    if (ready.empty()) return false;
    One& one = *ready[random_.Below(ready.size())];
    const bool is_done = one.next == kNames || (!one.tokens.empty() && random_.Chance(1, 4));
    if (is_done) {
      GiveAllBack(one);
    } else {
      AskForMore(one);
    }
    return true;
  }
  // Releases all holds without making new requests.
  void Finish() {
    for (size_t round = 0; round < 100 * clients_.size(); ++round) {
      One& one = clients_[round % clients_.size()];
      if (!one.waits) GiveAllBack(one);
    }
    for (const One& one : clients_) EXPECT_FALSE(one.waits);
    EXPECT_EQ(d_.db().lock_count(), 0u);
  }

  [[nodiscard]] uint64_t waited() const { return waited_; }
  [[nodiscard]] uint64_t fewest_turns() const {
    return std::min_element(clients_.begin(), clients_.end(),
                            [](const One& a, const One& b) { return a.turns < b.turns; })
        ->turns;
  }

 private:
  static constexpr uint64_t kNames = 5;
  struct One {
    Client client;
    uint64_t next = 0;  // the lowest name that it may still request
    bool waits = false;
    std::string asked;                           // the first name of the last request
    std::map<FencingToken, std::string> tokens;  // what it holds
    uint64_t turns = 0;
  };

  void AskForMore(One& one) {
    std::vector<Claim> claims;
    const uint64_t names_max = random_.Between(1, 3);
    one.next += random_.Below(kNames - one.next);
    while (one.next < kNames && claims.size() < names_max) {
      const LockMode mode = random_.Chance(1, 2) ? LockMode::kExclusive : LockMode::kShared;
      claims.push_back({absl::StrCat("name-", one.next), mode});
      one.next += random_.Between(1, 2);
    }
    one.next = std::min(one.next, kNames);
    one.asked = claims.front().name;
    one.waits = true;
    const AcquireResult result = d_.Ask(one.client, claims, kWaitForever);
    if (result.kind == kQueued) {
      ++waited_;
    } else {
      Got(one, result);
    }
    HandOn();
  }
  void GiveAllBack(One& one) {
    for (const auto& [token, name] : one.tokens) {
      EXPECT_EQ(d_.Release(one.client, name, token), ReleaseOutcome::kReleased);
      HandOn();
    }
    one.tokens.clear();
    one.next = 0;
    ++one.turns;
  }
  static void Got(One& one, const AcquireResult& result) {
    ASSERT_EQ(result.kind, kGranted);
    one.waits = false;
    one.tokens[result.grant.token] = one.asked;
  }
  // Processes the grants of the last entry, and the backlog that it left for later entries.
  void HandOn() {
    for (;;) {
      for (const AcquireDone& done : d_.EventsOf<AcquireDone>()) {
        const auto one = std::find_if(clients_.begin(), clients_.end(), [&done](const One& c) {
          return c.client.id == done.session;
        });
        Got(*one, done.result);
        one->client.acknowledged.push_back(done.acquire);
      }
      if (!d_.db().HasBacklog()) return;
      d_.Tick();
    }
  }

  Random random_;
  ModesDriver d_;
  std::vector<One> clients_;
  uint64_t waited_ = 0;
};

TEST(LockFairness, WhoTakesNamesInOrderAlwaysGetsATurn) {
  uint64_t waited = 0;
  for (uint64_t seed = 1; seed <= 50; ++seed) {
    SCOPED_TRACE(seed);
    AscendingClients clients(seed);
    for (int step = 0; step < 600; ++step) {
      ASSERT_TRUE(clients.Step()) << "all wait for each other at step " << step;
    }
    clients.Finish();
    EXPECT_GT(clients.fewest_turns(), 5u);
    waited += clients.waited();
  }
  EXPECT_GT(waited, 50u * 50u) << "nobody was in anybody's way";
}

}  // namespace
}  // namespace lockd::state
