// Tests lockbench's choice of keys and modes, and the schedule of the open loop.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <set>
#include <vector>

#include "tools/lockbench/load/key_chooser.h"
#include "tools/lockbench/load/schedule.h"
#include "tools/lockbench/load/zipf.h"

namespace lockd::lockbench {
namespace {

using namespace std::chrono_literals;  // NOLINT(google-build-using-namespace)

TEST(Schedule, CyclesAreDueAtEvenSteps) {
  Schedule schedule(100, 1s);
  EXPECT_EQ(schedule.Take(0ms), 0ms);
  EXPECT_EQ(schedule.Take(10ms - 1ns), std::nullopt);
  EXPECT_EQ(schedule.next(), 10ms);
  EXPECT_EQ(schedule.Take(10ms), 10ms);
}

TEST(Schedule, AStallDoesNotMoveTheTimesAtWhichCyclesWereDue) {
  Schedule schedule(100, 1s);
  for (const auto due : {0ms, 10ms, 20ms, 30ms}) EXPECT_EQ(schedule.Take(35ms), due);
  EXPECT_EQ(schedule.Take(35ms), std::nullopt);
  EXPECT_EQ(schedule.CountsAt(35ms).dropped, 0u);
}

TEST(Schedule, DropsWhatHasWaitedLongerThanTheBacklog) {
  Schedule schedule(100, 50ms);
  EXPECT_EQ(schedule.CountsAt(50ms).dropped, 0u);
  EXPECT_EQ(schedule.CountsAt(100ms).dropped, 5u) << "though nobody has come to take one";
  EXPECT_EQ(schedule.Take(100ms), 50ms);
  EXPECT_EQ(schedule.CountsAt(100ms).dropped, 5u);
  EXPECT_EQ(schedule.CountsAt(100ms).due, 11u);
}

TEST(Schedule, DoesNotDriftWhenStepsAreNoWholeNanoseconds) {
  Schedule schedule(7, 1s);
  for (uint64_t taken = 0; taken < 7'000; ++taken) {
    const Schedule::Time next = schedule.next();
    ASSERT_EQ(schedule.CountsAt(next - 1ns).due, taken);
    ASSERT_EQ(schedule.Take(next), next);
  }
  EXPECT_EQ(schedule.next(), 1'000s);
}

TEST(Schedule, TheRateMayBeAFraction) {
  for (const auto& [rate, step] : {std::pair{0.001, 1'000'000ms}, {0.2, 5'000ms}, {2.5, 400ms}}) {
    Schedule schedule(rate, 1s);
    for (uint64_t taken = 0; taken < 1'000; ++taken) {
      const Schedule::Time due = step * static_cast<int64_t>(taken);
      ASSERT_EQ(schedule.CountsAt(due - 1ns).due, taken);
      ASSERT_EQ(schedule.Take(due), due);
    }
  }
}

TEST(Schedule, LastsForADayAtTheHighestRate) {
  Schedule schedule(10'000'000, 1s);
  EXPECT_EQ(schedule.Take(24h), 24h - 1s);
  EXPECT_EQ(schedule.CountsAt(24h).due, 864'000'000'001u);
}

TEST(Schedule, RandomArrivalsKeepTheRateAndTheCounts) {
  Schedule schedule(1'000, 1s, Random(1));
  uint64_t taken = 0;
  for (; schedule.next() < 100s; ++taken) {
    const Schedule::Time next = schedule.next();
    ASSERT_EQ(schedule.CountsAt(next - 1ns).due, taken);
    ASSERT_EQ(schedule.Take(next), next);
  }
  EXPECT_NEAR(static_cast<double>(taken), 100'000, 1'000);
  const ScheduleCounts stalled = schedule.CountsAt(103s);
  EXPECT_NEAR(static_cast<double>(stalled.dropped), 2'000, 10);
  EXPECT_EQ(stalled.backlog, 1'000u);
}

// One name is an M/G/1 queue. By the Pollaczek-Khinchine formula, its mean wait is
// rate x E[hold^2] / (2 x (1 - load)), and the share of the requests that wait is the load.
TEST(Schedule, TheWaitsForOneNameAreThoseOfQueueingTheory) {
  constexpr int kRequests = 400'000;
  struct Row {
    std::chrono::milliseconds hold_min;
    std::chrono::milliseconds hold_max;
    double mean_wait_s;
  };
  for (const Row& row : {Row{100ms, 100ms, 7 * 0.01 / 0.6}, Row{0ms, 200ms, 7 * 0.04 / 3 / 0.6}}) {
    Arguments arguments;
    arguments.hold_min = row.hold_min;
    arguments.hold_max = row.hold_max;
    KeyChooser chooser(arguments, 1);
    Schedule schedule(7, 1s, Random(2));
    Schedule::Time free_at{0};
    std::chrono::duration<double> waits{0};
    double waiters = 0;
    for (int i = 0; i < kRequests; ++i) {
      const Schedule::Time due = schedule.Take(schedule.next()).value();
      const Schedule::Time granted = std::max(due, free_at);
      waits += granted - due;
      waiters += granted > due ? 1 : 0;
      free_at = granted + chooser.DrawHold();
    }
    EXPECT_NEAR(waits.count() / kRequests, row.mean_wait_s, row.mean_wait_s * 0.03);
    EXPECT_NEAR(waiters / kRequests, 0.7, 0.01);
  }
}

TEST(Zipf, EachKeyComesAsOftenAsItsWeightSays) {
  constexpr uint64_t kKeys = 20;
  constexpr int kDraws = 200'000;
  for (const double exponent : {0.01, 0.5, 0.99, 1.0, 1.000001, 2.0, 4.0}) {
    const Zipf zipf(kKeys, exponent);
    Random random(1);
    std::vector<double> counts(kKeys);
    for (int i = 0; i < kDraws; ++i) ++counts.at(zipf.Draw(random));
    const auto weight = [&](uint64_t key) { return std::pow(key + 1, -exponent); };
    double total = 0;
    for (uint64_t key = 0; key < kKeys; ++key) total += weight(key);
    EXPECT_NEAR(zipf.FirstShare() * total, 0.99, 0.01) << exponent;
    for (uint64_t key = 0; key < kKeys; ++key) {
      const double expected = kDraws * weight(key) / total;
      EXPECT_NEAR(counts[key], expected, 4 * std::sqrt(expected) + 1) << exponent << " " << key;
    }
  }
}

TEST(Zipf, ReachesTheTailOfMillionsOfKeys) {
  const Zipf zipf(10'000'000, 1);
  Random random(1);
  int in_upper_half = 0;
  for (int i = 0; i < 100'000; ++i) in_upper_half += zipf.Draw(random) >= 5'000'000 ? 1 : 0;
  EXPECT_NEAR(in_upper_half, 4'152, 250);  // ln 2 of ln 10,000,000 + 0.577
}

TEST(KeyChooser, UncontendedClientsUseAllKeysAndShareNone) {
  Arguments arguments;
  arguments.in_flight = 3;
  arguments.keys = 10;
  KeyChooser chooser(arguments, 1);
  std::vector<std::set<uint64_t>> seen(3);
  for (uint32_t i = 0; i < 300; ++i) {
    std::vector<uint64_t> keys(3);
    chooser.DrawKeys(i % 3, keys);
    ASSERT_EQ(std::set(keys.begin(), keys.end()).size(), 3u);
    seen[i % 3].insert(keys.begin(), keys.end());
  }
  EXPECT_EQ(seen, (std::vector<std::set<uint64_t>>{{0, 3, 6, 9}, {1, 4, 7}, {2, 5, 8}}));
}

TEST(KeyChooser, KeysOfARequestDifferHoweverSteepTheCurve) {
  Arguments arguments;
  arguments.workload = Workload::kContended;
  arguments.keys = 128;
  arguments.zipf = 4;
  std::vector<uint64_t> keys(128);
  KeyChooser(arguments, 1).DrawKeys(0, keys);
  EXPECT_EQ(std::set(keys.begin(), keys.end()).size(), 128u);
  EXPECT_THAT(keys, ::testing::Each(::testing::Lt(128u)));
}

TEST(KeyChooser, ReadersHaveTheirShare) {
  for (const uint64_t percent : {0u, 90u, 100u}) {
    Arguments arguments;
    arguments.readers_percent = percent;
    KeyChooser chooser(arguments, 1);
    double reads = 0;
    for (int i = 0; i < 10'000; ++i) reads += chooser.DrawMode() == LockMode::kShared ? 1 : 0;
    EXPECT_NEAR(reads, static_cast<double>(percent * 100), percent == 90 ? 100 : 0);
  }
}

}  // namespace
}  // namespace lockd::lockbench
