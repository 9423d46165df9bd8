#include "server/node/chores.h"

#include "gtest/gtest.h"

namespace lockd::node {
namespace {

constexpr LocalTime AtMs(int64_t ms) {
  return LocalTime(ms * kNanosPerMilli);
}

Chores DoneAt100(LocalTime next_at = kNeverLocal) {
  Chores chores;
  chores.BeginTurn(AtMs(100));
  chores.OnDone(next_at);
  return chores;
}

TEST(Chores, ABusyNodeLeavesThemOutForAShortTime) {
  Chores chores = DoneAt100();
  EXPECT_EQ(chores.NextWakeup(), kNeverLocal);
  chores.OnFrame(Opcode::kAcquire);
  chores.BeginTurn(AtMs(101));
  EXPECT_FALSE(chores.are_due());
  EXPECT_EQ(chores.NextWakeup(), AtMs(100 + Chores::kDelayMsMax));
  chores.OnFrame(Opcode::kAppend);
  chores.BeginTurn(chores.NextWakeup());
  EXPECT_TRUE(chores.are_due());
}

TEST(Chores, TheirOwnDeadlineIsKept) {
  Chores chores = DoneAt100(AtMs(102));
  chores.OnUsualInput();
  chores.BeginTurn(AtMs(102));
  EXPECT_TRUE(chores.are_due());
}

TEST(Chores, AnyOtherInputOrNoneBringsThemAtOnce) {
  Chores chores = DoneAt100();
  chores.OnFrame(Opcode::kSnapshotChunk);
  chores.OnFrame(Opcode::kAppend);
  chores.BeginTurn(AtMs(100));
  EXPECT_TRUE(chores.are_due());
  chores.BeginTurn(AtMs(100));
  EXPECT_TRUE(chores.are_due());
}

}  // namespace
}  // namespace lockd::node
