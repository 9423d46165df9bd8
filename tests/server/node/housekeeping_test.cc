#include "server/node/housekeeping.h"

#include "gtest/gtest.h"

namespace lockd::node {
namespace {

constexpr LocalTime AtMs(int64_t ms) {
  return LocalTime(ms * kNanosPerMilli);
}

Housekeeping DoneAt100(LocalTime next_at = kNeverLocal) {
  Housekeeping housekeeping;
  housekeeping.BeginTurn(AtMs(100));
  housekeeping.OnDone(next_at);
  return housekeeping;
}

TEST(Housekeeping, ABusyNodeLeavesThemOutForAShortTime) {
  Housekeeping housekeeping = DoneAt100();
  EXPECT_EQ(housekeeping.NextWakeup(), kNeverLocal);
  housekeeping.OnFrame(Opcode::kAcquire);
  housekeeping.BeginTurn(AtMs(101));
  EXPECT_FALSE(housekeeping.are_due());
  EXPECT_EQ(housekeeping.NextWakeup(), AtMs(100 + Housekeeping::kDelayMsMax));
  housekeeping.OnFrame(Opcode::kAppend);
  housekeeping.BeginTurn(housekeeping.NextWakeup());
  EXPECT_TRUE(housekeeping.are_due());
}

TEST(Housekeeping, TheirOwnDeadlineIsKept) {
  Housekeeping housekeeping = DoneAt100(AtMs(102));
  housekeeping.OnUsualInput();
  housekeeping.BeginTurn(AtMs(102));
  EXPECT_TRUE(housekeeping.are_due());
}

TEST(Housekeeping, AnyOtherInputOrNoneBringsThemAtOnce) {
  Housekeeping housekeeping = DoneAt100();
  housekeeping.OnFrame(Opcode::kSnapshotChunk);
  housekeeping.OnFrame(Opcode::kAppend);
  housekeeping.BeginTurn(AtMs(100));
  EXPECT_TRUE(housekeeping.are_due());
  housekeeping.BeginTurn(AtMs(100));
  EXPECT_TRUE(housekeeping.are_due());
}

}  // namespace
}  // namespace lockd::node
