// Tests of LastEnds. Each entry is written as the names of the locks that it changes.
#include "server/node/clients/history/last_ends.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "server/node/clients/history/change_history.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

class LastEndsTest : public ::testing::Test {
 protected:
  void Limit(const LastEndsLimits& limits) { last_ends_.emplace(history_, limits); }

  // Applies an entry that makes `change` to each of the locks. Tokens count from 1.
  void Apply(const std::vector<std::string>& names, state::LockChange change) {
    const raft::Index index{++index_};
    std::string changes;
    for (const std::string& name : names) {
      change.name = name;
      change.token = FencingToken{++token_};
      state::AppendLockChange(&changes, change);
      last_ends_->OnChange(index, change);
    }
    history_.Add(index, names.size(), std::move(changes));
  }
  void Grant(const std::vector<std::string>& names) {
    state::LockChange change;
    change.kind = state::LockChangeKind::kGranted;
    Apply(names, change);
  }
  void End(const std::vector<std::string>& names, state::HoldEnd end = state::HoldEnd::kReleased) {
    state::LockChange change;
    change.kind = end == state::HoldEnd::kReleased ? state::LockChangeKind::kReleased
                                                   : state::LockChangeKind::kEnded;
    change.end = end;
    Apply(names, change);
  }

  // Returns the ends of the lock "a" as token@entry, and the entry after which none is missing.
  std::string Find(size_t count_max = 10) {
    pb::GetLockReply reply;
    last_ends_->Find("a", count_max, &reply);
    std::string text;
    for (const pb::LockEvent& end : reply.last_ends()) {
      EXPECT_EQ(end.lock_id(), "");
      absl::StrAppend(&text, end.token(), "@", end.index(), " ");
    }
    return absl::StrCat(text, "after ", reply.last_ends_after_index());
  }

  ChangeHistory history_;
  std::optional<LastEnds> last_ends_{std::in_place, history_};
  uint64_t index_ = 0;
  uint64_t token_ = 0;
};

TEST_F(LastEndsTest, AreThoseOfTheNameWithTheNewestFirst) {
  EXPECT_EQ(Find(), "after 0");
  End({"a"}, state::HoldEnd::kExpired);
  End({"a", "ab", "a"});
  Grant({"a"});
  End({"b"}, state::HoldEnd::kExpired);
  EXPECT_EQ(Find(), "4@2 2@2 1@1 after 0");
  EXPECT_EQ(Find(2), "4@2 2@2 after 1");
  EXPECT_EQ(Find(1), "4@2 after 2");
}

TEST_F(LastEndsTest, BeyondTheBudgetOfARequestAreOnlyThoseThatWereNoRelease) {
  Limit({.search_changes_max = 3});
  End({"a"}, state::HoldEnd::kExpired);
  End({"b"}, state::HoldEnd::kExpired);
  End({"a"});
  End({"a", "b"});
  Grant({"b", "b"});
  EXPECT_EQ(Find(), "4@4 1@1 after 3");
}

TEST_F(LastEndsTest, OfManyRequestsShareTheBudgetOfATurn) {
  Limit({.search_changes_max = 2, .turn_changes_max = 3});
  End({"a"});
  End({"a"});
  EXPECT_EQ(Find(), "2@2 1@1 after 0");
  EXPECT_EQ(Find(), "2@2 after 1");
  EXPECT_EQ(Find(), "after 2");
  last_ends_->EndTurn();
  EXPECT_EQ(Find(), "2@2 1@1 after 0");
}

TEST_F(LastEndsTest, SayWhereTheHistoryBegins) {
  End({"a"}, state::HoldEnd::kRevoked);
  End({"a"});
  index_ = 50;
  history_.Restart(raft::Index{index_});
  End({"a"});
  EXPECT_EQ(Find(), "3@51 1@1 after 50");
}

}  // namespace
}  // namespace lockd::node
