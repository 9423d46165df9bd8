#include "tests/sim/checks/caller_ledger.h"

#include <gtest/gtest.h>

#include "tests/sim/checks/broken.h"

namespace lockd::sim {
namespace {

class CallerLedgerTest : public testing::Test {
 protected:
  CallerLedgerTest() {
    hold_.session = SessionId(7);
    hold_.token = FencingToken(8);
    hold_.owner_id = "caller";
    EXPECT_THAT(BlocksAt(0), Holds());
  }
  std::string BlocksAt(int64_t ms, int64_t back_ms = 0, uint64_t epoch = 1) {
    return ledger_.Blocks(hold_, ConnectionEpoch(epoch), back_ms * kMs, ms * kMs);
  }

  CallerLedger ledger_;
  state::LockView hold_;
};

TEST_F(CallerLedgerTest, AnUnheardHoldTripsOnlyAfterTheClusterIsBack) {
  EXPECT_THAT(BlocksAt(40'000, /*back_ms=*/30'000), Holds());
  EXPECT_THAT(BlocksAt(43'000, /*back_ms=*/30'000), Trips("NoLockWithoutHolder"));
}

TEST_F(CallerLedgerTest, ADroppedHoldTrips) {
  ledger_.Known(hold_.token, 30'000 * kMs);
  EXPECT_THAT(BlocksAt(40'000), Holds());
  EXPECT_THAT(BlocksAt(43'000), Trips("NoLockWithoutHolder"));
}

TEST_F(CallerLedgerTest, OnlyTheDelayOfAnUnheardHoldTrips) {
  hold_.state = state::HoldState::kClosed;
  EXPECT_THAT(BlocksAt(13'000), Trips("NoLockWithoutHolder"));
  ledger_.Known(hold_.token, 0);
  EXPECT_THAT(BlocksAt(13'000), Holds());
}

TEST_F(CallerLedgerTest, ADeadClientKeepsItsHoldsButGetsNoMore) {
  ledger_.Died(hold_.session, 0);
  EXPECT_THAT(BlocksAt(60'000), Holds());
  hold_.token = FencingToken(9);
  EXPECT_THAT(BlocksAt(60'000), Trips("NoGrantToTheGone"));
}

TEST_F(CallerLedgerTest, AnExcuseCoversOnlyItsOwner) {
  ledger_.Excuse("other");
  EXPECT_THAT(BlocksAt(13'000), Trips("NoLockWithoutHolder"));
  ledger_.Excuse("caller");
  EXPECT_THAT(BlocksAt(13'000), Holds());
}

TEST_F(CallerLedgerTest, ASharedSessionTripsIfOneRequestHadAllItsEpochs) {
  ledger_.Shares(hold_.session, 2);
  EXPECT_THAT(BlocksAt(13'000, 0, /*epoch=*/2), Trips("NoLockWithoutHolder"));
  EXPECT_THAT(BlocksAt(13'000, 0, /*epoch=*/3), Holds());
}

}  // namespace
}  // namespace lockd::sim
