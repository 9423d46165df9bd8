#include "client/net/spare_budget.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>

namespace lockd::client {
namespace {

// A shortage of descriptors is a fact of the process, so each test begins after all earlier ones.
class SpareBudgetTest : public ::testing::Test {
 protected:
  SpareBudgetTest() { now_ = AddMs(now_, 100'000); }
  size_t AskAll(bool are_holders) {
    size_t granted = 0;
    for (SpareBudget& each : sessions_) granted += each.Ask(now_, 2, are_holders);
    return granted;
  }

  static inline LocalTime now_;
  std::array<SpareBudget, 40> sessions_;
  SpareBudget late_;
};

TEST_F(SpareBudgetTest, GrantsAtMostItsLimitAndAllOrNothing) {
  EXPECT_EQ(AskAll(/*are_holders=*/true), SpareBudget::kSparesMax);
  sessions_.front().GiveBack();
  EXPECT_EQ(late_.Ask(now_, 4, /*is_holder=*/true), 0u);
  EXPECT_EQ(late_.Ask(now_, 2, /*is_holder=*/true), 2u);
}

TEST_F(SpareBudgetTest, TakesSparesFromOtherSessionsForAHolder) {
  EXPECT_EQ(AskAll(/*are_holders=*/false), SpareBudget::kSparesMax);
  EXPECT_EQ(late_.Ask(now_, 2, /*is_holder=*/true), 0u);
  EXPECT_EQ(AskAll(/*are_holders=*/false), SpareBudget::kSparesMax - 2);
  EXPECT_EQ(late_.Ask(now_, 2, /*is_holder=*/true), 2u);
  EXPECT_EQ(AskAll(/*are_holders=*/false), SpareBudget::kSparesMax - 2);
}

TEST_F(SpareBudgetTest, GrantsNothingForAMinuteAfterDescriptorsRanOut) {
  AskAll(/*are_holders=*/true);
  SpareBudget::OnDescriptor(now_, 3);
  EXPECT_EQ(AskAll(/*are_holders=*/true), SpareBudget::kSparesMax);
  SpareBudget::OnDescriptor(now_, -1);
  EXPECT_EQ(AskAll(/*are_holders=*/true), 0u);
  now_ = AddMs(now_, 60'000);
  EXPECT_EQ(AskAll(/*are_holders=*/true), SpareBudget::kSparesMax);
}

TEST_F(SpareBudgetTest, StartsAnewInAForkedChild) {
  AskAll(/*are_holders=*/true);
  const pid_t child = fork();
  if (child == 0) {
    const size_t inherited = AskAll(/*are_holders=*/true);
    sessions_.front().GiveBack();
    const size_t own = SpareBudget().Ask(now_, SpareBudget::kSparesMax, /*is_holder=*/false);
    _exit(inherited == 0 && own == SpareBudget::kSparesMax ? 0 : 1);
  }
  int status = -1;
  waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
}

}  // namespace
}  // namespace lockd::client
