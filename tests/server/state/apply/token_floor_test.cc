#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "server/state/refounding.h"
#include "tests/server/state/driver.h"
#include "tests/support/golden.h"

namespace lockd::state {
namespace {

class TokenFloor : public ::testing::Test {
 protected:
  static constexpr int64_t kNowMs = 1'800'000'000'000;

  TokenFloor() { d_.At(kNowMs - 1'000'000); }  // The driver's wall clock is ahead by that much.
  static uint64_t CounterAt(int64_t wall_ms) { return NumbersFrom(0, WallTime(wall_ms)).value(); }

  Driver d_;
};

TEST_F(TokenFloor, NeedsLevelThree) {
  d_.Do(SetFeatureLevel{2});
  EXPECT_EQ(d_.Do(RaiseTokenFloor{1'000}).refusal, Refusal::kInvalid);
  EXPECT_EQ(d_.db().last_number(), 0U);
}

TEST_F(TokenFloor, AppliesToWaitersAndNeverFalls) {
  d_.Do(SetFeatureLevel{3});
  Client holder = d_.Open();
  Client waiter = d_.Open();
  const FencingToken held = d_.Lock(holder, "a").token;
  d_.Queue(waiter, "a");
  for (const uint64_t token : {1'000U, 1'000U, 5U, 0U}) {
    EXPECT_EQ(d_.Do(RaiseTokenFloor{token}).refusal, Refusal::kNone);
    EXPECT_EQ(d_.db().last_number(), 1'000U);
  }
  EXPECT_EQ(d_.Release(holder, "a", held), ReleaseOutcome::kReleased);
  EXPECT_EQ(d_.db().GetLock("a").token, FencingToken(1'001));
}

TEST_F(TokenFloor, StaysASecondBelowTheCounterOfARestoredCluster) {
  d_.Do(SetFeatureLevel{3});
  const uint64_t highest = CounterAt(kNowMs + 30'000 - 1'000);
  d_.At(d_.now().value() + 30'000);
  for (const uint64_t token : {highest + 1, UINT64_MAX >> 1, UINT64_MAX}) {
    EXPECT_EQ(d_.Do(RaiseTokenFloor{token}).refusal, Refusal::kInvalid);
  }
  EXPECT_EQ(d_.db().last_number(), 0U);
  EXPECT_EQ(d_.Do(RaiseTokenFloor{highest}).refusal, Refusal::kNone);
  EXPECT_EQ(d_.db().last_number(), highest);
  d_.Open();
  EXPECT_EQ(d_.Do(RaiseTokenFloor{highest + 1}).refusal, Refusal::kNone) << "it is already there";
}

TEST_F(TokenFloor, HasAGoldenCommand) {
  BatchBuilder batch;
  batch.Add(RaiseTokenFloor{0x0102030405060708});
  const std::string bytes = batch.Take(WallTime(1));
  EXPECT_EQ(bytes, testing::ReadGolden("commands-v1-token-floor.hex", bytes));
}

}  // namespace
}  // namespace lockd::state
