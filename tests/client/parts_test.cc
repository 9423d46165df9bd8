// The parts of the session machine by themselves: lease arithmetic, patience, leader finder,
// request window, operation table; and what stands beside it: shared deadlines.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <limits>
#include <set>
#include <vector>

#include "client/driver/operation_map.h"
#include "client/driver/validity.h"
#include "client/session/lease.h"
#include "client/session/link/session_timeouts.h"
#include "client/session/operations/operation_table.h"
#include "client/session/operations/request_window.h"
#include "client/session/operations/timer_queue.h"
#include "protocol/base/random.h"

namespace lockd::client {
namespace {

constexpr int64_t kMs = kNanosPerMilli;

TEST(Lease, TheEarlierOfTwoDeadlinesCounts) {
  Lease lease(10'000, 3'000);
  EXPECT_EQ(lease.deadline(), LocalTime(0));
  lease.CreditRenewal(LocalTime(100 * kMs), ClusterTime(1));
  lease.CreditPing(LocalTime(100 * kMs));
  EXPECT_EQ(lease.deadline(), LocalTime(3'100 * kMs));
  for (int64_t at = 1'000; at <= 9'000; at += 1'000) lease.CreditPing(LocalTime(at * kMs));
  EXPECT_EQ(lease.deadline(), LocalTime(10'100 * kMs));
}

TEST(Lease, ACreditNeverMovesTheDeadlineBack) {
  Lease lease(10'000, 0);
  lease.CreditRenewal(LocalTime(500 * kMs), ClusterTime(2));
  lease.CreditRenewal(LocalTime(100 * kMs), ClusterTime(1));
  EXPECT_EQ(lease.deadline(), LocalTime(10'500 * kMs));
}

TEST(Lease, JeopardyIsHalfOfTheWayFromTheLastAnswer) {
  Lease lease(10'000, 0);
  lease.CreditRenewal(LocalTime(1'000 * kMs), ClusterTime(1));
  EXPECT_EQ(lease.jeopardy(), LocalTime(6'000 * kMs));
}

// Whatever the two clocks do within 0.5 %, and however long ago the reference was: when the
// client's count of a maximum hold is over, cluster time has not reached the server's deadline.
TEST(Lease, AMaximumHoldEndsHereBeforeTheServerFreesIt) {
  for (const int64_t hold_ms : {100, 10'000, 3'600'000}) {
    for (const int64_t since_reference_ms : {0, 5'000, 1'200'000}) {
      Lease lease(3'600'000, 0);
      // The reference: sent at local 0, stamped at once with T = 0; the worst for the client.
      lease.CreditRenewal(LocalTime(0), ClusterTime(0));
      // The acquire was sent and granted when the cluster's clock said so. The cluster runs fast,
      // the client slow: 1 + r against 1 - r.
      const ClusterTime granted(since_reference_ms);
      const int64_t sent_local_ns = since_reference_ms * kMs / 201 * 199;
      const LocalTime ends =
          lease.HoldDeadline(LocalTime(sent_local_ns), granted, granted + hold_ms);
      const int64_t cluster_ms_at_end = ends.value() / kMs * 201 / 199;
      EXPECT_LE(cluster_ms_at_end, since_reference_ms + ServerDurationMs(hold_ms))
          << hold_ms << " after " << since_reference_ms;
      EXPECT_GE(ends.value(), hold_ms * kMs);
    }
  }
}

// The rule of docs/reference/protocol.md for the end of a maximum hold, as other clients compute
// it: s + hold_deadline_ms - max(T, granted_time_ms), for any renewal sent at s and answered with
// T.
TEST(ProtocolPage, TheRuleForAMaximumHoldIsSafeWithAnyReference) {
  constexpr int64_t kGranted = 10'000'000;
  for (const int64_t hold_ms : {1, 300, 60'000, 3'600'000}) {
    for (const int64_t reference : {int64_t{0}, kGranted - 3'333, kGranted, kGranted + 1'000,
                                    kGranted + hold_ms / 2, kGranted + hold_ms}) {
      const int64_t counted_ms = kGranted + hold_ms - std::max(reference, kGranted);
      // The cluster's clock runs fast and showed T when the renewal was sent, the client's slow.
      const int64_t cluster_ms_at_end = reference + counted_ms * 201 / 199;
      EXPECT_LE(cluster_ms_at_end, kGranted + ServerDurationMs(hold_ms))
          << hold_ms << " with " << reference;
    }
  }
}

SessionConfig WithTimes(int64_t ttl_ms, int64_t grace_ms) {
  SessionConfig config;
  config.ttl_ms = ttl_ms;
  config.grace_ms = grace_ms;
  return config;
}

TEST(SessionTimeouts, FollowsFromTheSessionsTimes) {
  struct Row {
    int64_t ttl_ms, grace_ms;
    int64_t keep_alive_ms, grace_ping_ms, quiet_ping_ms;
    int64_t silence_ms, silence_ms_max, answer_ms;
  };
  const Row rows[] = {
      {1'000, 0, 333, 0, 100, 250, 250, 750},
      {3'000, 0, 1'000, 0, 300, 500, 750, 2'250},
      {10'000, 0, 3'333, 0, 500, 500, 2'000, 6'000},
      // The shorter of the two is what can be lost.
      {10'000, 3'000, 3'333, 300, 300, 500, 2'000, 6'000},
      {3'000, 30'000, 1'000, 3'000, 300, 500, 750, 2'250},
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(testing::Message() << row.ttl_ms << " " << row.grace_ms);
    const SessionTimeouts patience(WithTimes(row.ttl_ms, row.grace_ms));
    EXPECT_EQ(patience.keep_alive_ns / kMs, row.keep_alive_ms);
    EXPECT_EQ(patience.grace_ping_ns, row.grace_ping_ms * kMs);
    EXPECT_EQ(patience.quiet_ping_ns, row.quiet_ping_ms * kMs);
    EXPECT_EQ(patience.silence_ns, row.silence_ms * kMs);
    EXPECT_EQ(patience.silence_ns_max, row.silence_ms_max * kMs);
    EXPECT_EQ(patience.answer_ns, row.answer_ms * kMs);
  }
}

// A leader dies right after an answer: the next ping, its silence, and a dial that leads to the
// dead node once more have to fit into the time before lockctl stops its command.
TEST(SessionTimeouts, LeavesTimeForTheNextLeaderBeforeHalfOfTheWindow) {
  for (const int64_t ttl_ms : {3'000, 10'000, 60'000, 3'600'000}) {
    for (const int64_t grace_ms : {0, 3'000, 30'000, 3'600'000}) {
      const SessionTimeouts patience(WithTimes(ttl_ms, grace_ms));
      const int64_t window_ms = grace_ms > 0 ? std::min(ttl_ms, grace_ms) : ttl_ms;
      const int64_t dead_dial_ns = 250 * kMs;
      EXPECT_LT(patience.quiet_ping_ns + patience.silence_ns + dead_dial_ns,
                window_ms * kMs * 4 / 10)
          << ttl_ms << " " << grace_ms;
    }
  }
}

TEST(SessionTimeouts, WaitsNoLongerForAQuietLeaderWhenTheSessionIsLong) {
  const SessionTimeouts patience(WithTimes(3'600'000, 0));
  EXPECT_EQ(patience.quiet_ping_ns, 500 * kMs);
  EXPECT_EQ(patience.silence_ns, 500 * kMs);
}

TEST(SessionTimeouts, ATimeWithoutEndIsNoOverflow) {
  SessionConfig config = WithTimes(10'000, 0);
  config.connect_timeout_ms = std::numeric_limits<int64_t>::max();
  const SessionTimeouts patience(config);
  EXPECT_EQ(patience.standby_busy_ns, 1'000 * kMs);
}

TEST(RequestWindow, MovesOverAnsweredPrefixesOnly) {
  RequestWindow window;
  for (int i = 0; i < 4; ++i) window.Add(RequestKind::kAcquire, OperationId(1));
  window.Answered(*window.Find(Sequence(2)));
  EXPECT_EQ(window.acknowledged_through(), Sequence(0));
  window.Answered(*window.Find(Sequence(1)));
  EXPECT_EQ(window.acknowledged_through(), Sequence(2));
  EXPECT_EQ(window.Find(Sequence(1)), nullptr);
  EXPECT_EQ(window.unanswered(), 2u);
}

TEST(RequestWindow, HasExactlyTheRoomThatTheServerAccepts) {
  RequestWindow window;
  while (window.room() > 0) window.Add(RequestKind::kAcquire, OperationId(1));
  EXPECT_EQ(window.last(), Sequence(1'024));
  window.Answered(*window.Find(Sequence(1)));
  EXPECT_EQ(window.room(), 1u);
  EXPECT_EQ(window.Add(RequestKind::kAcquire, OperationId(1)).sequence, Sequence(1'025));
  EXPECT_EQ(window.Find(Sequence(1)), nullptr);  // same place
  EXPECT_NE(window.Find(Sequence(1'025)), nullptr);
}

TEST(RequestWindow, RequestIdsFindTheirRequest) {
  RequestWindow window;
  for (int i = 0; i < 3'000; ++i) {
    Request& request = window.Add(RequestKind::kAcquire, OperationId(1));
    const uint32_t id = RequestWindow::RequestId(request.sequence);
    ASSERT_EQ(window.FindByRequestId(id), &request);
    ASSERT_EQ(window.FindByRequestId(id + 1'024), nullptr);
    window.Answered(request);
    ASSERT_EQ(window.FindByRequestId(id), nullptr);
  }
}

// 2^30 is where the id's bits end; the others are where narrower integers would.
TEST(RequestWindow, CrossingAPowerOfTwoKeepsEveryRequestApart) {
  for (const int bits : {30, 31, 32}) {
    RequestWindow window(Sequence((uint64_t{1} << bits) - 3));
    EXPECT_EQ(window.room(), kSequenceWindow);
    std::set<uint32_t> ids;
    for (int i = 0; i < 6; ++i) {
      const Request& request = window.Add(RequestKind::kAcquire, OperationId(1));
      const uint32_t id = RequestWindow::RequestId(request.sequence);
      EXPECT_NE(id, 0u);
      EXPECT_TRUE(ids.insert(id).second) << id;
      EXPECT_EQ(window.FindByRequestId(id), &request);
    }
    while (window.Oldest() != nullptr) window.Answered(*window.Find(window.Oldest()->sequence));
    EXPECT_EQ(window.acknowledged_through(), Sequence((uint64_t{1} << bits) + 3));
    EXPECT_EQ(window.room(), kSequenceWindow);
  }
}

TEST(RequestWindow, OffersEachOnceUntilTheLinkIsLost) {
  RequestWindow window;
  for (int i = 0; i < 3; ++i) window.Add(RequestKind::kAcquire, OperationId(1));
  std::vector<uint64_t> sent;
  const auto send = [&](Request& request) {
    if (request.sequence == Sequence(2)) return false;  // not now
    sent.push_back(request.sequence.value());
    window.SetInFlight(request, true);
    return true;
  };
  window.ForEachToSend(send);
  window.ForEachToSend(send);
  EXPECT_THAT(sent, testing::ElementsAre(1, 3));
  window.LinkLost();
  EXPECT_EQ(window.in_flight(), 0u);
  window.ForEachToSend(send);
  EXPECT_THAT(sent, testing::ElementsAre(1, 3, 1, 3));
}

TEST(SharedDeadline, ALossThatWasSeenCannotBeRenewedAway) {
  internal::SharedDeadline deadline(LocalTime(100));
  EXPECT_TRUE(deadline.IsBefore(LocalTime(99)));
  EXPECT_TRUE(deadline.Renew(LocalTime(200)));
  EXPECT_TRUE(deadline.Renew(LocalTime(150)));
  EXPECT_TRUE(deadline.IsBefore(LocalTime(199)));
  EXPECT_FALSE(deadline.IsBefore(LocalTime(200)));
  EXPECT_FALSE(deadline.Renew(LocalTime(300)));
  EXPECT_FALSE(deadline.IsBefore(LocalTime(1)));
  EXPECT_EQ(deadline.Get(), LocalTime(0));
}

TEST(OperationTable, ARemovedOperationIsNotFoundAfterItsSlotIsReused) {
  OperationTable table;
  Operation& first = table.Add();
  const OperationId first_id = first.id;
  table.SetState(first, Holding());
  table.SetAcquireId(first, Sequence(7));
  table.SetTimer(first, LocalTime(100));
  EXPECT_EQ(table.FindByAcquireId(Sequence(7)), &first);
  EXPECT_EQ(table.count<Holding>(), 1u);

  table.Remove(first);
  const Operation& second = table.Add();
  EXPECT_EQ(table.slots().size(), 1u);
  EXPECT_EQ(table.Find(second.id), &second);
  EXPECT_EQ(table.Find(first_id), nullptr);
  EXPECT_EQ(table.FindByAcquireId(Sequence(7)), nullptr);
  EXPECT_EQ(table.TakeDueTimer(LocalTime(100)), nullptr);
  EXPECT_EQ(table.count<Holding>(), 0u);
}

TEST(TimerQueue, KnowsTheEarliestTimerInAnyOrderOfChanges) {
  TimerQueue queue;
  std::vector<LocalTime> timers(20, kNeverLocal);
  Random random(1);
  for (int64_t step = 0; step < 5'000; ++step) {
    const auto slot = static_cast<uint32_t>(random.Below(timers.size()));
    if (timers[slot] == kNeverLocal) {
      timers[slot] = LocalTime(step / 4 + static_cast<int64_t>(random.Below(5)));
      queue.Add(timers[slot], slot);
    } else {
      queue.Remove(timers[slot], slot);
      timers[slot] = kNeverLocal;
    }
    const auto [at, first] = queue.first();
    ASSERT_EQ(at, *std::min_element(timers.begin(), timers.end()));
    ASSERT_TRUE(at == kNeverLocal || timers[first] == at);
  }
}

TEST(OperationMap, KeepsIdsApartThatShareAPlace) {
  using Map = internal::OperationMap<int>;
  const auto id = [](uint64_t serial) { return OperationId(serial * Map::kPlacesMax); };
  Map map;
  for (const int serial : {1, 2, 3}) map.Add(id(static_cast<uint64_t>(serial)), 10 * serial);
  EXPECT_EQ(map.Find(id(4)), nullptr);
  EXPECT_EQ(map.Take(id(1)), 10);
  EXPECT_EQ(map.Take(id(1)), 0);
  EXPECT_EQ(map.Find(OperationId(0)), nullptr);
  EXPECT_THAT(map.Find(id(2)), testing::Pointee(20));
  map.Add(id(4), 40);
  EXPECT_EQ(map.Take(id(2)), 20);
  EXPECT_FALSE(map.empty());
  EXPECT_THAT(map.TakeAll(), testing::UnorderedElementsAre(30, 40));
  EXPECT_TRUE(map.empty());
}

// Otherwise every acquire of a long name would allocate.
TEST(OperationTable, AReusedSlotKeepsTheMemoryOfTheLockName) {
  OperationTable table;
  Operation& first = table.Add();
  first.spec.name = std::string(100, 'a');
  table.Remove(first);
  const Operation& second = table.Add();
  EXPECT_EQ(second.spec.name, "");
  EXPECT_GE(second.spec.name.capacity(), 100u);
}

}  // namespace
}  // namespace lockd::client
