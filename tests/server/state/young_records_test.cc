// The digest does not depend on when young records are summed (young_slots.h).
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "server/state/tables/lock_table.h"
#include "server/state/tables/session_table.h"

namespace lockd::state {
namespace {

constexpr uint64_t kMoreThanMayBeYoung = 2 * kYoungRecordsMax + 7;

template <typename Table>
void ExpectExactSum(const Table& table, DigestSum running) {
  table.AddYoungTo(&running);
  DigestSum recomputed;
  table.AddTo(&recomputed);
  EXPECT_EQ(running.value(), recomputed.value());
}

TEST(YoungRecords, HoldsAndWaitersAreSummedWhenTheyAreTooMany) {
  DigestSum sum;
  LockTable locks(&sum, HashKey{});
  for (uint64_t i = 1; i <= kMoreThanMayBeYoung; ++i) {
    const LockSlot lock = locks.Create(locks.Hash(absl::StrCat(i)));
    HoldRecord hold;
    hold.token = FencingToken(i);
    locks.AddHold(lock, hold);
    WaiterRecord waiter;
    waiter.position = i;
    locks.Enqueue(lock, waiter);
    if (i == kYoungRecordsMax) {
      EXPECT_EQ(sum.value(), Digest()) << "none was hashed so far";
    }
  }
  EXPECT_NE(sum.value(), Digest());
  ExpectExactSum(locks, sum);
  for (uint32_t id = 0; id < kMoreThanMayBeYoung; ++id) {
    locks.RemoveWaiter(WaiterSlot(id));
    locks.RemoveHold(HoldSlot(id));
    if (id % 500 == 0) ExpectExactSum(locks, sum);
  }
  EXPECT_EQ(sum.value(), Digest());
}

TEST(YoungRecords, SoAreSessionsAndTheirReplies) {
  DigestSum sum;
  SessionTable sessions(&sum);
  const OpenSession open{.nonce = std::string(kNonceBytes, 'n'), .owner_id = {}};
  for (uint64_t i = 1; i <= kMoreThanMayBeYoung; ++i) {
    const SessionSlot slot = sessions.Open(SessionId(i), open, ClusterTime(1));
    sessions.AcknowledgeThrough(slot, Sequence(1));
  }
  ExpectExactSum(sessions, sum);
  // This also adds a reply with a lower sequence number than one that is already summed.
  for (const uint64_t sequence : {uint64_t{4}, uint64_t{3}, uint64_t{5}}) {
    for (const SessionSlot slot : sessions.slab().live_slots()) {
      sessions.AddReply(slot, Sequence(sequence), AcquireResult());
    }
    ExpectExactSum(sessions, sum);
  }
  for (const SessionSlot slot : sessions.slab().live_slots()) {
    sessions.AddOutcome(slot, Sequence(5), {.kind = AcquireOutcomeKind::kTimedOut, .grant = {}});
    sessions.AcknowledgeThrough(slot, Sequence(3));
    if (slot.index() % 2 == 0) continue;
    sessions.End(slot, SessionEndReason::kClosed, ClusterTime(1), ClusterTime(2));
    sessions.Forget(slot);
  }
  ExpectExactSum(sessions, sum);
}

}  // namespace
}  // namespace lockd::state
