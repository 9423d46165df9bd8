// Tests of FenceGate, including a comparison with a model of the lock modes.
#include <lockd/fence_gate.h>

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "protocol/base/lock_mode.h"
#include "protocol/base/print.h"
#include "protocol/base/random.h"

namespace lockd {
namespace {

// L-45
TEST(FenceGate, AdmitsTheSameHolderAgainAndRefusesAnOlderOne) {
  FenceGate gate;
  EXPECT_TRUE(gate.Admit(FencingToken(5)));
  EXPECT_TRUE(gate.Admit(FencingToken(5)));
  EXPECT_TRUE(gate.Admit(FencingToken(7)));
  EXPECT_FALSE(gate.Admit(FencingToken(5)));
  EXPECT_FALSE(gate.Admit(FencingToken(0)));
}

TEST(FenceGate, SharedHoldersPassTogetherAfterTheLastExclusiveOne) {
  FenceGate gate;
  EXPECT_TRUE(gate.Admit(FencingToken(5)));
  EXPECT_TRUE(gate.Admit(FencingToken(8), LockMode::kShared));
  EXPECT_TRUE(gate.Admit(FencingToken(6), LockMode::kShared));
  EXPECT_FALSE(gate.Admit(FencingToken(4), LockMode::kShared));
  EXPECT_FALSE(gate.Admit(FencingToken(7)));  // exclusive, below a shared one
  EXPECT_TRUE(gate.Admit(FencingToken(9)));
  EXPECT_FALSE(gate.Admit(FencingToken(8), LockMode::kShared));
}

TEST(FenceGate, AnythingBelowTheLargestFloorIsRefused) {
  FenceGate gate;
  EXPECT_TRUE(gate.Admit(FencingToken(10), LockMode::kShared, FencingToken(9)));
  EXPECT_FALSE(gate.Admit(FencingToken(8), LockMode::kShared));
  EXPECT_TRUE(gate.Admit(FencingToken(9), LockMode::kShared));
}

TEST(FenceGate, ARefusedRequestChangesNothing) {
  FenceGate gate(FencingToken(10), FencingToken(10), FencingToken(0));
  EXPECT_FALSE(gate.Admit(FencingToken(9), LockMode::kExclusive, FencingToken(9)));
  EXPECT_EQ(gate.floor(), FencingToken(0));
  EXPECT_EQ(gate.largest_token(), FencingToken(10));
}

TEST(FenceGate, TheWriterMayReadUnderItsOwnLock) {
  FenceGate gate;
  EXPECT_TRUE(gate.Admit(FencingToken(5), LockMode::kExclusive));
  EXPECT_TRUE(gate.Admit(FencingToken(5), LockMode::kShared));
  EXPECT_FALSE(gate.Admit(FencingToken(4), LockMode::kShared));
}

TEST(FenceGate, ContinuesFromItsThreeStoredTokens) {
  FenceGate gate;
  EXPECT_TRUE(gate.Admit(FencingToken(5), LockMode::kExclusive));
  EXPECT_TRUE(gate.Admit(FencingToken(8), LockMode::kShared, FencingToken(3)));
  FenceGate restored(gate.largest_token(), gate.last_exclusive(), gate.floor());
  EXPECT_EQ(restored.floor(), FencingToken(3));
  EXPECT_FALSE(restored.Admit(FencingToken(4), LockMode::kShared));
  EXPECT_FALSE(restored.Admit(FencingToken(7), LockMode::kExclusive));
  EXPECT_TRUE(restored.Admit(FencingToken(7), LockMode::kShared));
}

// Of three permits, the second passes to a fourth holder while the first is still in use.
TEST(FenceGate, APermitThatWentOnIsRefusedWhenNoOlderOneIsLeft) {
  FenceGate gate;
  EXPECT_TRUE(gate.Admit(FencingToken(2), LockMode::kPermits, FencingToken(1)));
  EXPECT_TRUE(gate.Admit(FencingToken(4), LockMode::kPermits, FencingToken(1)));
  EXPECT_TRUE(gate.Admit(FencingToken(2), LockMode::kPermits, FencingToken(1)));  // the gap
  EXPECT_TRUE(gate.Admit(FencingToken(5), LockMode::kPermits, FencingToken(3)));  // 1 is gone, too
  EXPECT_FALSE(gate.Admit(FencingToken(2), LockMode::kPermits, FencingToken(1)));
  EXPECT_TRUE(gate.Admit(FencingToken(3), LockMode::kPermits, FencingToken(1)));
}

struct HoldInModel {
  FencingToken token;
  LockMode mode = LockMode::kExclusive;
  FencingToken floor;
  bool is_live = true;
};

// A model of one lock that grants and ends holds at random. As a semaphore, it has two permits.
class LockInModel {
 public:
  void TryToGrant(LockMode mode) {
    FencingToken floor(++last_token_);
    int permits = 0;
    for (const HoldInModel& hold : holds_) {
      if (!hold.is_live) continue;
      if (!AreCompatible(hold.mode, mode)) return;
      if (mode == LockMode::kPermits && ++permits == 2) return;
      floor = std::min(floor, hold.token);
    }
    holds_.push_back({.token = FencingToken(last_token_), .mode = mode, .floor = floor});
  }
  // Returns one of the last few holds, which may have ended.
  HoldInModel& Pick(Random& random) {
    const size_t recent = std::min<size_t>(holds_.size(), 8);
    return holds_.at(holds_.size() - 1 - random.Below(recent));
  }

 private:
  uint64_t last_token_ = 0;
  std::vector<HoldInModel> holds_;
};

// Returns whether `asks` can be held together with `seen`, or after it.
bool MayComeAfter(const HoldInModel& seen, const HoldInModel& asks) {
  return asks.token >= seen.floor &&
         (asks.token >= seen.token || AreCompatible(asks.mode, seen.mode));
}

TEST(FenceGate, RefusesNoLiveHolderAndAllThatALaterOneExcludes) {
  Random random(1);
  uint64_t refused = 0;
  for (int run = 0; run < 200; ++run) {
    LockInModel lock;
    FenceGate gate;
    std::vector<HoldInModel> seen;
    for (int step = 0; step < 200; ++step) {
      lock.TryToGrant(static_cast<LockMode>(random.Below(7)));
      HoldInModel& hold = lock.Pick(random);
      if (random.Chance(1, 3)) hold.is_live = false;
      const bool is_admitted = gate.Admit(hold.token, hold.mode, hold.floor);
      const bool may_come = std::all_of(seen.begin(), seen.end(), [&](const HoldInModel& before) {
        return MayComeAfter(before, hold);
      });
      ASSERT_EQ(is_admitted, may_come) << "token " << hold.token << " in run " << run;
      ASSERT_TRUE(is_admitted || !hold.is_live) << "token " << hold.token << " in run " << run;
      if (is_admitted) seen.push_back(hold);
      if (!is_admitted) ++refused;
    }
  }
  EXPECT_GT(refused, 1'000u);
}

}  // namespace
}  // namespace lockd
