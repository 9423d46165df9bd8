#include "tests/sim/checks/hold_ledger.h"

#include <gtest/gtest.h>

#include "server/state/lock_changes.h"
#include "tests/sim/checks/broken.h"

namespace lockd::sim {
namespace {

constexpr HoldLedger::Id kHold{SessionId(7), Sequence(2)};

class HoldLedgerTest : public testing::Test {
 protected:
  void Log(const state::Event& event, int64_t real_ns) {
    state::ApplyResult result;
    result.events.push_back(event);
    ledger_.Applied(nullptr, result, real_ns);
  }
  void LogValue(const std::string& value) {
    state::LockChange change;
    change.kind = state::LockChangeKind::kValue;
    change.name = "a";
    change.session = kHold.first;
    change.acquire = kHold.second;
    change.value = value;
    state::ApplyResult result;
    state::AppendLockChange(&result.changes, change);
    ledger_.Applied(nullptr, result, 0);
  }

  HoldLedger ledger_;
};

TEST_F(HoldLedgerTest, AGrantThatHidesADeathTrips) {
  state::AcquireResult granted;
  granted.kind = state::AcquireOutcomeKind::kGranted;
  granted.grant.previous = state::HoldEnd::kExpired;
  Log(state::AcquireDone{kHold.first, kHold.second, granted}, 0);
  EXPECT_THAT(ledger_.ToldPrevious(kHold, HoldEnd::kExpired), Holds());
  EXPECT_THAT(ledger_.ToldPrevious(kHold, HoldEnd::kReleased), Trips("PreviousIsTold"));
}

TEST_F(HoldLedgerTest, AValueThatIsNotTheLastOneTrips) {
  LogValue("first");
  LogValue("second");
  EXPECT_THAT(ledger_.ToldValue(kHold, "second"), Holds());
  EXPECT_THAT(ledger_.ToldValue(kHold, "first"), Trips("ValuesAreSet"));
}

TEST_F(HoldLedgerTest, ANoticeWithoutAMarkTrips) {
  EXPECT_THAT(ledger_.ToldWanted(kHold, false, kMs), Holds());
  EXPECT_THAT(ledger_.ToldWanted(kHold, true, kMs), Trips("WantedIsTrue"));
}

TEST_F(HoldLedgerTest, ALaterRenewalThatLeavesOutTheMarkTrips) {
  Log(state::HoldMarked{kHold.first, kHold.second, /*is_revoked=*/false}, kMs);
  EXPECT_THAT(ledger_.ToldWanted(kHold, false, kMs), Holds());
  EXPECT_THAT(ledger_.ToldWanted(kHold, true, kMs + 1), Holds());
  EXPECT_THAT(ledger_.ToldWanted(kHold, false, kMs + 1), Trips("WantedIsTold"));
}

}  // namespace
}  // namespace lockd::sim
