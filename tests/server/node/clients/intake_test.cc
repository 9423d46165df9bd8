// Tests how the kinds of work, and the connections with input, share a loop iteration.
#include "server/node/clients/intake.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/node/turn_budget.h"

namespace lockd::node {
namespace {

TEST(TurnBudget, KindsOfWorkTakeTurnsInsteadOfAddingUp) {
  TurnBudget budget;
  std::vector<Work> steps;
  for (size_t turn = 1; turn <= 6; ++turn) {
    for (const Work work : {Work::kInput, Work::kApply, Work::kWatches}) {
      while (work == Work::kInput ? budget.has_room() : budget.Allows(work)) {
        budget.Spend(TurnBudget::kInstructions);
        steps.push_back(work);
      }
    }
    EXPECT_EQ(steps.size(), turn);
    budget.EndTurn();
  }
  EXPECT_THAT(steps, ::testing::ElementsAre(Work::kInput, Work::kApply, Work::kWatches,
                                            Work::kInput, Work::kApply, Work::kWatches));
}

TEST(TurnBudget, WorkThatWasLeftOutRunsEvenIfTheDriverDoesNotPauseInput) {
  TurnBudget budget;
  budget.Spend(TurnBudget::kInstructions);
  EXPECT_FALSE(budget.Allows(Work::kApply));
  budget.EndTurn();
  budget.Spend(TurnBudget::kInstructions);
  EXPECT_TRUE(budget.Allows(Work::kApply));
  EXPECT_FALSE(budget.Allows(Work::kApply));
}

class IntakeTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kRequestInstructions = 5'000;

  void Deliver(uint64_t connection) {
    paused_.erase(connection);
    for (; unread_[connection] > 0; --unread_[connection]) {
      if (!intake_.Admits(ConnectionId(connection))) {
        paused_.insert(connection);
        return;
      }
      budget_.Spend(kRequestInstructions);
    }
  }
  void Turn() {
    for (const auto& [connection, count] : unread_) {
      if (!paused_.contains(connection)) Deliver(connection);
    }
    while (const std::optional<ConnectionId> next = intake_.NextToResume()) Deliver(next->value());
    EXPECT_LE(budget_.spent(), TurnBudget::kInstructions + kRequestInstructions);
    intake_.EndTurn();
    budget_.EndTurn();
  }

  TurnBudget budget_;
  Intake intake_{budget_};
  std::map<uint64_t, int> unread_;  // requests, by connection
  std::set<uint64_t> paused_;
};

TEST_F(IntakeTest, OneConnectionMayUseTheWholeBudget) {
  unread_[1] = 700;
  Turn();
  EXPECT_EQ(unread_[1], 0);
  EXPECT_FALSE(intake_.has_paused());
}

TEST_F(IntakeTest, ANewRequestOvertakesTheBacklogOfOthers) {
  for (uint64_t connection = 1; connection <= 1'000; ++connection) unread_[connection] = 100'000;
  for (int i = 0; i < 20; ++i) Turn();
  for (int i = 0; i < 4; ++i) {
    unread_[1'001] = 1;
    Turn();
    EXPECT_EQ(unread_[1'001], 0);
  }
}

TEST_F(IntakeTest, FloodingConnectionsGetEqualShares) {
  for (uint64_t connection = 1; connection <= 20; ++connection) unread_[connection] = 100'000;
  for (int i = 0; i < 100; ++i) Turn();
  for (const auto& [connection, count] : unread_) EXPECT_NEAR(count, 96'000, 200) << connection;
}

TEST_F(IntakeTest, NewRequestsDoNotStarveTheBacklog) {
  unread_[1] = 2'000;
  for (int i = 0; i < 20; ++i) {
    for (uint64_t connection = 2; connection <= 5'000; ++connection) unread_[connection] = 1;
    Turn();
  }
  EXPECT_EQ(unread_[1], 0);
}

}  // namespace
}  // namespace lockd::node
