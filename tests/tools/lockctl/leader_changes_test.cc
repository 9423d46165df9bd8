// Tests which lock events count as a change of the leader.
#include "tools/lockctl/watch/leader_changes.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace lockd::lockctl {
namespace {

LockEvent EventOf(LockEventKind kind, uint64_t token, uint64_t session = 5) {
  return {.kind = kind, .token = FencingToken(token), .session_id = SessionId(session)};
}

TEST(LeaderChanges, TellsWhoLeadsAndWhenNobodyDoes) {
  LeaderChanges changes;
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kState, 0)));
  EXPECT_FALSE(changes.IsChange(EventOf(LockEventKind::kQueued, 0)));
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kGranted, 7)));
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kValue, 7)));
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kReleased, 7)));
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kGranted, 9)));
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kEnded, 9)));
}

TEST(LeaderChanges, WhoSharesTheLockWithTheLeaderDoesNotLead) {
  LeaderChanges changes;
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kState, 7)));
  EXPECT_FALSE(changes.IsChange(EventOf(LockEventKind::kGranted, 8, 6)));
  EXPECT_FALSE(changes.IsChange(EventOf(LockEventKind::kValue, 8, 6)));
  EXPECT_FALSE(changes.IsChange(EventOf(LockEventKind::kReleased, 8, 6)));
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kReleased, 7)));
}

TEST(LeaderChanges, OnlyTheFirstHoldOfAStateLeads) {
  LeaderChanges changes;
  for (const uint64_t token : {7U, 9U}) {
    LockEvent first = EventOf(LockEventKind::kState, token);
    first.starts_over = true;
    EXPECT_TRUE(changes.IsChange(first));
    EXPECT_FALSE(changes.IsChange(EventOf(LockEventKind::kState, token + 1, 6)));
  }
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kReleased, 9)));
}

TEST(LeaderChanges, ALeaderWithANewTokenIsTheSame) {
  LeaderChanges changes;
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kState, 7)));
  EXPECT_FALSE(changes.IsChange(EventOf(LockEventKind::kConverted, 8)));
  EXPECT_TRUE(changes.IsChange(EventOf(LockEventKind::kReleased, 8)));
}

}  // namespace
}  // namespace lockd::lockctl
