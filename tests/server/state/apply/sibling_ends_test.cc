// What the next holders are told after a writer that shared its name has died.
#include <string>

#include "gtest/gtest.h"
#include "tests/server/state/driver.h"

namespace lockd::state {
namespace {

const Claim kWhole{"a"};
const Claim kReader{"a", kShared};
const Claim kOnePermit{"a", kPermits, 1, 3};
const Claim kAllPermits{"a", kPermits, 3, 3};

class SiblingEnds : public ::testing::Test {
 protected:
  void Begin(uint32_t level) { d_.Do(SetFeatureLevel{level}); }
  void Crash(const Claim& claim) {
    Client client = d_.Open();
    EXPECT_EQ(d_.Ask(client, {claim}).kind, kGranted);
    d_.TickAt(d_.DeadlineOf(10'000));
  }
  // Takes and releases the name.
  HoldEnd Told(const Claim& claim) {
    Client client = d_.Open();
    const AcquireResult result = d_.Ask(client, {claim});
    EXPECT_EQ(result.kind, kGranted);
    d_.Close(client);
    return result.grant.previous;
  }

  Driver d_;
};

TEST_F(SiblingEnds, OnlyWritersLeaveOneAndOnlyASoleHolderSeesAndClearsIt) {
  Begin(7);
  for (const LockModeRow& row : kLockModes) {
    if (row.mode == LockMode::kExclusive) continue;
    SCOPED_TRACE(row.name);
    const Claim claim = row.mode == kPermits ? kOnePermit : Claim{"a", row.mode};
    const bool writes = row.mode == kPermits || row.name.find("intent-exclusive") != row.name.npos;
    for (const Claim& sole : {kWhole, kAllPermits}) {
      Crash(claim);
      EXPECT_EQ(Told(claim), HoldEnd::kReleased);
      EXPECT_EQ(Told(kReader), HoldEnd::kReleased);
      EXPECT_EQ(Told(sole), writes ? HoldEnd::kExpired : HoldEnd::kReleased);
      EXPECT_EQ(Told(sole), HoldEnd::kReleased);
    }
  }
}

TEST_F(SiblingEnds, TheyDoNotHideTheEndOfAnExclusiveHold) {
  Begin(7);
  Crash(kWhole);
  Crash(kOnePermit);
  EXPECT_EQ(Told(kOnePermit), HoldEnd::kExpired);
  EXPECT_EQ(Told(kReader), HoldEnd::kExpired);
}

TEST_F(SiblingEnds, Level6HasNone) {
  Begin(6);
  Crash(kOnePermit);
  EXPECT_EQ(Told(kWhole), HoldEnd::kReleased);
  Crash(kWhole);
  Told(kAllPermits);
  EXPECT_EQ(Told(kWhole), HoldEnd::kExpired);
}

TEST_F(SiblingEnds, NoEndExpiresAtLevel7) {
  for (const uint32_t level : {6U, 7U}) {
    Begin(level);
    Crash(kWhole);
    d_.TickAt(d_.now().value() + 12 * kHoldEndKeptBelowLevel7Ms);
    EXPECT_EQ(Told(kWhole), level == 7 ? HoldEnd::kExpired : HoldEnd::kReleased);
  }
}

}  // namespace
}  // namespace lockd::state
