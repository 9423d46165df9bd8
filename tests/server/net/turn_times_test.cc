#include "server/net/turn_times.h"

#include <cstdint>
#include <thread>

#include "gtest/gtest.h"

namespace lockd::net {
namespace {

class TurnTimesTest : public ::testing::Test {
 protected:
  void Pass(int64_t wall_us, int64_t cpu_us) {
    now_ = now_ + wall_us * 1'000;
    cpu_ns_ += cpu_us * 1'000;
  }
  void Turn(int64_t wall_us, int64_t cpu_us) {
    times_.Begin(now_);
    Pass(wall_us, cpu_us);
    times_.End(now_);
  }

  LocalTime now_;
  int64_t cpu_ns_ = 0;
  int readings_ = 0;
  TurnTimes times_{[this] {
    ++readings_;
    return cpu_ns_;
  }};
};

TEST_F(TurnTimesTest, ShortIterationsShareAReading) {
  Turn(100, 100);
  readings_ = 0;
  for (int i = 0; i < 1'000; ++i) Turn(10, 10);
  EXPECT_LE(readings_, 10);
  Turn(200, 200);
  EXPECT_EQ(times_.longest_cpu_us(), 200U);
}

TEST_F(TurnTimesTest, APreemptedIterationIsTooLongByAMillisecondAtMost) {
  for (int i = 0; i < 1'000; ++i) Turn(10, 10);
  Turn(50'000, 3'000);
  EXPECT_EQ(times_.longest_wall_us(), 50'000U);
  EXPECT_GE(times_.longest_cpu_us(), 3'000U);
  EXPECT_LE(times_.longest_cpu_us(), 4'000U);
}

TEST_F(TurnTimesTest, DoesNotCompareTheClocksOfTwoThreads) {
  std::thread([this] { times_.Begin(now_); }).join();
  Pass(500, 500);
  times_.End(now_);
  EXPECT_EQ(times_.longest_cpu_us(), 0U);
  Turn(400, 30);
  EXPECT_EQ(times_.longest_cpu_us(), 30U);
}

}  // namespace
}  // namespace lockd::net
