// Tests lockbench's measurements: the timeline, node changes, the key ledger and the counts.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <vector>

#include "tools/lockbench/measure/key_ledger.h"
#include "tools/lockbench/measure/meter.h"
#include "tools/lockbench/measure/node_changes.h"
#include "tools/lockbench/measure/timeline.h"

namespace lockd::lockbench {
namespace {

using namespace std::chrono_literals;  // NOLINT(google-build-using-namespace)
using ::testing::ElementsAre;
using ::testing::FieldsAre;
using ::testing::IsEmpty;

Meter::Time At(std::chrono::nanoseconds time) {
  return Meter::Time(time);
}

// ---- Timeline

TEST(Timeline, AnOutageShowsAsEmptyIntervalsAndOneGap) {
  Timeline timeline(1s, 4s);
  timeline.Granted(100ms, 9ms);
  timeline.Completed(101ms);
  timeline.Failed(2s);
  timeline.Granted(3'500ms, 2ms);
  timeline.End(4s + 1ms);
  const std::vector<Interval>& intervals = timeline.record().intervals;
  ASSERT_EQ(intervals.size(), 4u) << "the last moment is no interval of its own";
  EXPECT_EQ(intervals[0].cycles, 1u);
  EXPECT_EQ(intervals[0].acquire.max_us, 9'000);
  EXPECT_EQ(intervals[1].cycles + intervals[1].errors + intervals[1].acquire.count, 0u);
  EXPECT_EQ(intervals[2].errors, 1u);
  EXPECT_EQ(intervals[3].acquire.max_us, 2'000);
  EXPECT_EQ(intervals[3].from, 3s);
  EXPECT_EQ(intervals[3].length, 1'001ms);
  EXPECT_THAT(timeline.record().gaps,
              ElementsAre(FieldsAre(100ms, 3'400ms, true), FieldsAre(3'500ms, 501ms, false),
                          FieldsAre(0ms, 100ms, true)));
}

TEST(Timeline, KeepsOnlyTheLongestGaps) {
  Timeline timeline(1s, 1s);
  auto now = 0ms;
  for (const auto gap : {3ms, 8ms, 1ms, 6ms, 2ms, 7ms, 4ms, 5ms}) {
    now += gap;
    timeline.Granted(now, 1ms);
  }
  timeline.End(now);
  std::vector<Timeline::Time> lengths;
  for (const Gap& gap : timeline.record().gaps) lengths.push_back(gap.length);
  EXPECT_THAT(lengths, ElementsAre(8ms, 7ms, 6ms, 5ms, 4ms));
}

TEST(Timeline, GetsMoreIntervalsWhenItIsProlonged) {
  Timeline timeline(1s, 1s);
  timeline.Prolong(1s);
  timeline.End(2s + 1ms);
  EXPECT_EQ(timeline.record().intervals.size(), 2u);
}

TEST(Timeline, IntervalsEndWhileNothingHappens) {
  Timeline timeline(100ms, 10s);
  timeline.AdvanceTo(250ms);
  EXPECT_EQ(timeline.record().intervals.size(), 2u);
  timeline.End(260ms);
  EXPECT_EQ(timeline.record().intervals.back().length, 60ms);
  EXPECT_THAT(timeline.record().gaps, ElementsAre(FieldsAre(0ms, 260ms, false)));
}

// ---- Nodes

NodeStatus Answer(uint64_t node, uint64_t term, uint64_t leader, uint64_t cpu_us = 100) {
  NodeStatus status;
  status.node_id = NodeId(node);
  status.term = term;
  status.leader_id = NodeId(leader);
  status.process_cpu_us = cpu_us;
  return status;
}

TEST(NodeChanges, TellsOfEachLeaderOnce) {
  NodeChanges changes;
  EXPECT_THAT(changes.Answered(Answer(2, 4, 1)),
              ElementsAre(NodeEvent{NodeEvent::Kind::kFirstLeader, NodeId(1), 4}));
  EXPECT_THAT(changes.Answered(Answer(3, 4, 1)), IsEmpty());
  EXPECT_THAT(changes.Answered(Answer(3, 5, 0)), IsEmpty()) << "an election";
  EXPECT_THAT(changes.Answered(Answer(3, 5, 3)),
              ElementsAre(NodeEvent{NodeEvent::Kind::kNewLeader, NodeId(3), 5}));
  EXPECT_THAT(changes.Answered(Answer(1, 4, 1)), IsEmpty()) << "the old leader is behind";
}

TEST(NodeChanges, TellsARestartFromAPause) {
  NodeChanges changes;
  EXPECT_THAT(changes.DidNotAnswer(NodeId(0)), IsEmpty());
  EXPECT_THAT(changes.Answered(Answer(1, 1, 0, 500)), IsEmpty());
  EXPECT_THAT(changes.DidNotAnswer(NodeId(1)),
              ElementsAre(NodeEvent{NodeEvent::Kind::kSilent, NodeId(1)}));
  EXPECT_THAT(changes.DidNotAnswer(NodeId(1)), IsEmpty());
  EXPECT_THAT(changes.Answered(Answer(1, 1, 0, 600)),
              ElementsAre(NodeEvent{NodeEvent::Kind::kBack, NodeId(1)}));
  EXPECT_THAT(changes.Answered(Answer(1, 1, 0, 20)),
              ElementsAre(NodeEvent{NodeEvent::Kind::kRestarted, NodeId(1)}));
}

// ---- Owners

constexpr LockMode kReader = LockMode::kShared;
constexpr LockMode kWriter = LockMode::kExclusive;
constexpr uint64_t kFirst[] = {0};
constexpr uint64_t kSecond[] = {1};
constexpr uint64_t kBoth[] = {0, 1};

TEST(KeyLedger, OnlyReadersMayOverlap) {
  for (const LockMode older : {kReader, kWriter}) {
    for (const LockMode newer : {kReader, kWriter}) {
      const bool may_overlap = older == kReader && newer == kReader;
      KeyLedger in_order(2);
      EXPECT_TRUE(in_order.Grant(kBoth, older, FencingToken(5)));
      EXPECT_FALSE(in_order.IsOvertaken(kBoth, older, FencingToken(5)));
      EXPECT_TRUE(in_order.Grant(kSecond, newer, FencingToken(6)));
      EXPECT_EQ(in_order.IsOvertaken(kBoth, older, FencingToken(5)), !may_overlap);

      KeyLedger reversed(2);
      EXPECT_TRUE(reversed.Grant(kSecond, newer, FencingToken(6)));
      EXPECT_EQ(reversed.Grant(kBoth, older, FencingToken(5)), may_overlap);
    }
  }
}

TEST(KeyLedger, ATokenIsGoodOnceForEachKey) {
  KeyLedger ledger(2);
  EXPECT_TRUE(ledger.Grant(kFirst, kWriter, FencingToken(6)));
  EXPECT_TRUE(ledger.Grant(kSecond, kWriter, FencingToken(5)));
  EXPECT_FALSE(ledger.Grant(kFirst, kWriter, FencingToken(6)));
}

TEST(KeyLedger, AReaderWaitsOnlyForWritersAndARequestForItsLastKey) {
  KeyLedger ledger(2);
  ledger.Release(kFirst, kWriter, At(1s));
  ledger.Release(kFirst, kReader, At(2s));
  ledger.Release(kSecond, kWriter, At(3s));
  EXPECT_EQ(ledger.LastConflictingRelease(kFirst, kReader), At(1s));
  EXPECT_EQ(ledger.LastConflictingRelease(kFirst, kWriter), At(2s));
  EXPECT_EQ(ledger.LastConflictingRelease(kBoth, kReader), At(3s));
}

TEST(KeyLedger, PassesOverKeysThatItDoesNotFollow) {
  KeyLedger ledger(1);
  EXPECT_TRUE(ledger.Grant(kSecond, kWriter, FencingToken(6)));
  EXPECT_TRUE(ledger.Grant(kSecond, kWriter, FencingToken(5)));
  ledger.Release(kSecond, kWriter, At(1s));
  EXPECT_EQ(ledger.LastConflictingRelease(kSecond, kWriter), At(0s));
}

// ---- Meter

TEST(Meter, OfTheWarmUpOnlyTwoOwnersCount) {
  Meter meter{Arguments{}};
  meter.Granted(At(1s), 9ms, kWriter);
  meter.Failed(At(1s), absl::UnavailableError("early"));
  meter.SawTwoOwners(At(1s));
  meter.Released(At(1s), 8ms);
  meter.Begin(At(2s));
  meter.Granted(At(3s), 1ms, kWriter);
  meter.Released(At(3s), 2ms);
  meter.End(At(4s));
  meter.Released(At(5s), 7ms);
  Measurement measurement;
  meter.Summarize(&measurement);
  EXPECT_EQ(measurement.Cycles(), 1u);
  EXPECT_EQ(measurement.acquire.max_us, 1'000);
  EXPECT_EQ(measurement.release.max_us, 2'000);
  EXPECT_EQ(measurement.two_owners, 1u);
  EXPECT_EQ(measurement.errors, 1u);
  EXPECT_EQ(meter.cycles(), 3u);
}

TEST(Meter, QuickSectionsCountInThePercentiles) {
  Sections sections;
  for (int i = 0; i < 99; ++i) sections.Add(30ns, 30ns);
  sections.Add(5ms, 30ns);
  Meter meter{Arguments{}};
  meter.Begin(At(0s));
  meter.Add(At(1s), sections);
  Measurement measurement;
  meter.Summarize(&measurement);
  EXPECT_EQ(measurement.Cycles(), 100u);
  EXPECT_EQ(measurement.acquire.p99_us, 0);
  EXPECT_EQ(measurement.acquire.max_us, 5'000);
}

}  // namespace
}  // namespace lockd::lockbench
