#include "tests/sim/checks/watch_ledger.h"

#include <gtest/gtest.h>

#include "server/state/lock_changes.h"
#include "tests/sim/checks/broken.h"

namespace lockd::sim {
namespace {

// The log queues requests for a/1, b and a/2 in entry 3, and for a/1 in entry 5. The watch covers
// the prefix a/ and starts after entry 2.
class WatchLedgerTest : public testing::Test {
 protected:
  WatchLedgerTest() {
    Log(3, {"a/1", "b", "a/2"});
    Log(5, {"a/1"});
    ledger_.Begins("", "a/", 2);
  }
  void Log(uint64_t index, const std::vector<std::string>& names) {
    std::string changes;
    for (const std::string& name : names) {
      state::LockChange change;
      change.name = name;
      state::AppendLockChange(&changes, change);
    }
    ledger_.Applied(index, changes);
  }
  std::string Deliver(uint64_t index, const std::string& name, bool ends_entry = false) {
    return ledger_.Delivered({.index = index,
                              .kind = LockEventKind::kQueued,
                              .lock_id = name,
                              .ends_entry = ends_entry});
  }

  WatchLedger ledger_;
};

TEST_F(WatchLedgerTest, TheChangesOfWatchedLocksInOrderPass) {
  EXPECT_THAT(Deliver(3, "a/1"), Holds());
  EXPECT_THAT(Deliver(3, "a/2", true), Holds());
  EXPECT_THAT(Deliver(5, "a/1", true), Holds());
  EXPECT_THAT(ledger_.ResumesAfter(9), Holds());
}

TEST_F(WatchLedgerTest, AnEventOutOfOrderTrips) {
  EXPECT_THAT(Deliver(3, "a/2"), Trips("WatchesFollowTheLog"));
}

TEST_F(WatchLedgerTest, ARepeatedEventTrips) {
  ledger_.Begins("a/1", "", 3);
  EXPECT_THAT(Deliver(5, "a/1"), Holds());
  EXPECT_THAT(Deliver(5, "a/1"), Trips("WatchesFollowTheLog"));
}

TEST_F(WatchLedgerTest, AnEndInTheMiddleOfAnEntryTrips) {
  EXPECT_THAT(Deliver(3, "a/1", true), Trips("EntriesEndWhole"));
}

TEST_F(WatchLedgerTest, GoingOnPastAnEventTrips) {
  EXPECT_THAT(ledger_.ResumesAfter(2), Holds());
  EXPECT_THAT(ledger_.ResumesAfter(3), Trips("WatchesMissNothing"));
}

}  // namespace
}  // namespace lockd::sim
