// LocalClock over scripted readings of the kernel's clocks.
#include "protocol/base/local_clock.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

namespace lockd {
namespace {

constexpr int64_t kMs = kNanosPerMilli;
constexpr int64_t kSecond = 1'000 * kMs;

// A fake machine whose clocks can be advanced, slewed and suspended.
struct Machine {
  int64_t raw_ns = 50 * kSecond;
  int64_t monotonic_ns = 53 * kSecond;
  int64_t asleep_ns = 7 * kSecond;
  std::vector<int64_t> pauses_ns;  // thread pauses before upcoming monotonic readings

  void Pass(int64_t ns, int64_t slewed_per_mille = 0) {
    raw_ns += ns;
    monotonic_ns += ns + ns / 1'000 * slewed_per_mille;
  }
  ClockReadings Read() {
    ClockReadings readings{
        .raw_ns = raw_ns, .boot_ns = monotonic_ns + asleep_ns, .monotonic_ns = monotonic_ns};
    if (!pauses_ns.empty()) {
      Pass(pauses_ns.back());
      readings.monotonic_ns = monotonic_ns;
      pauses_ns.pop_back();
    }
    return readings;
  }
};

class LocalClockTest : public ::testing::Test {
 protected:
  LocalClockTest() { machine_ = Machine(); }

  static ClockReadings Read() { return machine_.Read(); }
  static Machine machine_;
};
Machine LocalClockTest::machine_;

TEST_F(LocalClockTest, BeginsWithTheTimeSinceTheBoot) {
  LocalClock clock(&Read);
  EXPECT_EQ(clock.Read(), LocalTime(60 * kSecond));
}

TEST_F(LocalClockTest, CountsWhatHasPassedWhateverSlewingAndSleepDo) {
  struct Row {
    const char* what;
    int64_t slewed_per_mille;
    int64_t slept_ns;
  };
  for (const Row& row : {Row{"nothing special", 0, 0}, Row{"chrony, clock behind", 83, 0},
                         Row{"chrony, clock ahead", -83, 0}, Row{"timesyncd", 50, 0},
                         Row{"asleep", 0, 3'600 * kSecond}, Row{"a short sleep", 0, 5 * kMs},
                         Row{"asleep while slewed", -83, 90 * kSecond}}) {
    LocalClock clock(&Read);
    const LocalTime before = clock.Read();
    machine_.Pass(10 * kSecond, row.slewed_per_mille);
    machine_.asleep_ns += row.slept_ns;
    EXPECT_EQ(clock.Read() - before, 10 * kSecond + row.slept_ns) << row.what;
    machine_.Pass(10 * kSecond, row.slewed_per_mille);
    EXPECT_EQ(clock.Read() - before, 20 * kSecond + row.slept_ns) << row.what;
  }
}

// Otherwise a server's clock would run ahead, and sessions would expire early.
TEST_F(LocalClockTest, APauseBetweenTwoReadingsIsNotCountedTwice) {
  machine_.pauses_ns = {400 * kMs};  // at the very start
  LocalClock clock(&Read);
  const LocalTime before = clock.Read();
  machine_.pauses_ns = {300 * kMs};
  EXPECT_EQ(clock.Read(), before);
  EXPECT_EQ(clock.Read() - before, 300 * kMs);
  // After a suspend, pause both in the reading that detects it and in the next one.
  machine_.asleep_ns += 60 * kSecond;
  machine_.pauses_ns = {200 * kMs, 100 * kMs};
  EXPECT_GE(clock.Read() - before, 60 * kSecond);
  EXPECT_EQ(clock.Read() - before, 60 * kSecond + 600 * kMs);
}

TEST_F(LocalClockTest, ThisMachinesClockGoesOn) {
  LocalTime last = LocalClock::Now();
  EXPECT_GT(last, LocalTime(0));
  for (int i = 0; i < 10'000; ++i) {
    const LocalTime now = LocalClock::Now();
    ASSERT_GE(now, last);
    last = now;
  }
}

// However the timer's clock is slewed, it fires at most 1 ms late and is set only a few times.
TEST(TimerNs, ReachesItsTimeWhateverTheSlewing) {
  for (const int64_t slewed_per_mille : {-83, -5, 0, 5, 83}) {
    for (const int64_t distance_ns : {-kSecond, int64_t{0}, int64_t{1}, 3 * kMs, 10 * kSecond}) {
      int64_t left_ns = distance_ns;
      int settings = 0;
      do {
        const int64_t wait_ns = TimerNs(left_ns);
        ASSERT_GT(wait_ns, 0);  // 0 disarms a timer
        left_ns -= wait_ns * 1'000 / (1'000 + slewed_per_mille) + 1;
        ++settings;
      } while (left_ns > 0);
      EXPECT_GE(left_ns, std::min<int64_t>(distance_ns, 0) - kMs) << slewed_per_mille;
      EXPECT_LE(settings, 15) << slewed_per_mille;
    }
  }
}

}  // namespace
}  // namespace lockd
