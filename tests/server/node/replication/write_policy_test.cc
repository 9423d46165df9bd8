// The policies for the depth of log writes, the pace of proposals, and slow disks.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/base/random.h"
#include "server/node/health/slow_disk.h"
#include "server/node/replication/proposal_pace.h"
#include "server/node/replication/write_depth.h"

namespace lockd::node {
namespace {

// A disk that runs `lanes` syncs in parallel, under a leader that always has something to write.
class ModelDisk {
 public:
  void Set(size_t lanes, int64_t sync_us, uint64_t jitter_percent = 10) {
    free_at_.assign(lanes, now_);
    sync_ns_ = sync_us * 1'000;
    jitter_percent_ = jitter_percent;
  }
  void Stall(int64_t ms) { free_at_.assign(free_at_.size(), AddMs(now_, ms)); }

  // Returns the share of these writes that started with at least `ahead` others in flight.
  double Run(int writes, size_t ahead = 1) {
    int overlapping = 0;
    for (int i = 0; i < writes; ++i) {
      while (!in_flight_.empty() && in_flight_.front().ends <= policy.NextOverlap(true)) Complete();
      if (!in_flight_.empty()) now_ = std::max(now_, policy.NextOverlap(true));
      const auto lane = std::min_element(free_at_.begin(), free_at_.end());
      const auto percent = static_cast<int64_t>(100 + random_.Below(jitter_percent_ + 1));
      *lane = std::max(*lane, now_) + sync_ns_ * percent / 100;
      overlapping += in_flight_.size() >= ahead ? 1 : 0;
      in_flight_.push_back({policy.OnStart(now_), now_, *lane});
      EXPECT_LE(in_flight_.size(), 8u);
    }
    return static_cast<double>(overlapping) / writes;
  }

  WriteDepth policy;

 private:
  struct Write {
    WriteDepth::Start start;
    LocalTime began;
    LocalTime ends;
  };

  void Complete() {
    const Write write = in_flight_.front();
    in_flight_.pop_front();
    now_ = std::max(now_, write.ends);
    policy.OnDone(write.start, write.ends - write.began);
  }

  Random random_{1};
  LocalTime now_{1'000'000'000};
  std::vector<LocalTime> free_at_;
  int64_t sync_ns_ = 0;
  uint64_t jitter_percent_ = 0;
  std::deque<Write> in_flight_;
};

TEST(WriteDepth, SpacesOverlappingWrites) {
  WriteDepth policy;
  const LocalTime now{0};
  for (int i = 0; i < 100; ++i) policy.OnDone(policy.OnStart(now), 6 * kNanosPerMilli);
  EXPECT_FALSE(policy.OnStart(now).overlaps);
  EXPECT_NEAR(static_cast<double>(policy.NextOverlap(/*is_leader=*/true) - now), 3e6, 1e3);
  EXPECT_NEAR(static_cast<double>(policy.NextOverlap(/*is_leader=*/false) - now), 2e6, 1e3);
  EXPECT_TRUE(policy.OnStart(now).overlaps);
  EXPECT_EQ(policy.NextOverlap(true), kNeverLocal);
}

TEST(WriteDepth, AFastDiskGetsOneWriteAtATime) {
  ModelDisk disk;
  disk.Set(8, 200);
  EXPECT_EQ(disk.Run(1'000), 0);
}

TEST(WriteDepth, ReachesTheMaximumOnAParallelDiskAndKeepsItThroughStalls) {
  ModelDisk disk;
  disk.Set(8, 3'000, /*jitter_percent=*/40);
  disk.Run(100);
  for (int i = 0; i < 50; ++i) {
    disk.Stall(50);
    EXPECT_GT(disk.Run(200, /*ahead=*/3), 0.8);
    ASSERT_EQ(disk.policy.depth(), WriteDepth::kDepthMax);
  }
}

TEST(WriteDepth, RarelyProbesADiskThatSerializesItsSyncs) {
  ModelDisk disk;
  disk.Set(1, 3'000);
  EXPECT_LT(disk.Run(1'000), 0.015);
  EXPECT_LT(disk.Run(30'000), 0.001);
}

TEST(WriteDepth, SettlesAtWhatTheDiskCanDo) {
  ModelDisk disk;
  disk.Set(3, 3'000);
  EXPECT_GT(disk.Run(5'000), 0.9);
  EXPECT_LT(disk.Run(5'000, /*ahead=*/3), 0.01);
}

TEST(WriteDepth, FollowsADiskThatChanges) {
  ModelDisk disk;
  for (const int64_t sync_us : {200, 3'000, 20'000, 2'000, 300, 5'000}) {
    disk.Set(8, sync_us);
    disk.Run(1'000);
    EXPECT_EQ(disk.policy.depth(), sync_us < 1'000 ? 1u : WriteDepth::kDepthMax) << sync_us;
  }
  disk.Set(1, 5'000);
  disk.Run(80);
  EXPECT_LT(disk.Run(1'000), 0.03);
}

TEST(ProposalPace, AllowsTheNextEntry) {
  constexpr size_t kBound = ProposalPace::kUndurableBytesMax;
  constexpr LocalTime kNow{1'000};
  constexpr LocalTime kLater{2'000};
  const struct {
    const char* when;
    ProposalPace pace;
    LocalTime expected;
  } rows[] = {
      {"idle", {0, 0, kNeverLocal}, kNow},
      {"the followers are faster", {0, kBound - 1, kNeverLocal}, kNow},
      {"the leader is faster", {100, 0, kNeverLocal}, kNow},
      {"all disks are busy", {1, 100, kNeverLocal}, kNeverLocal},
      {"writes may overlap", {1, 100, kLater}, kLater},
      {"the leader's disk lags too far", {0, kBound, kLater}, kNeverLocal},
  };
  for (const auto& row : rows) EXPECT_EQ(row.pace.NextEntry(kNow), row.expected) << row.when;
}

class SlowDiskVerdict : public testing::Test {
 protected:
  void WriteFor(int64_t total_ms, int64_t each_ms) {
    for (int64_t ms = 0; ms < total_ms; ms += each_ms) {
      Wait(each_ms);
      disk_.OnWriteDone(now_, each_ms * kNanosPerMilli);
    }
  }
  void Wait(int64_t ms, bool is_hanging = false) {
    now_ = AddMs(now_, ms);
    disk_.OnTime(now_, /*in_flight_ns=*/0, is_hanging);
  }

  SlowDisk disk_{100};
  LocalTime now_;
};

TEST_F(SlowDiskVerdict, IgnoresWritesBelowTheThresholdAndSingleOutliers) {
  for (int i = 0; i < 10; ++i) {
    WriteFor(3'000, 100);
    WriteFor(1'000, 1'000);
    EXPECT_FALSE(disk_.is_suspect());
  }
}

TEST_F(SlowDiskVerdict, IsSuspectAPeriodBeforeItIsSlowAndLongAfterwards) {
  WriteFor(2'400, 200);
  EXPECT_TRUE(disk_.is_suspect());
  EXPECT_FALSE(disk_.is_slow());
  WriteFor(2'000, 200);
  EXPECT_TRUE(disk_.is_slow());
  WriteFor(5'000, 1);
  EXPECT_FALSE(disk_.is_slow());
  EXPECT_TRUE(disk_.is_suspect());
  WriteFor(SlowDisk::kMemoryMs, 1);
  EXPECT_FALSE(disk_.is_suspect());
}

TEST_F(SlowDiskVerdict, ExpiresOnAnIdleNode) {
  WriteFor(10'000, 200);
  Wait(SlowDisk::kMemoryMs);
  EXPECT_FALSE(disk_.is_slow());
  EXPECT_FALSE(disk_.is_suspect());
}

TEST_F(SlowDiskVerdict, IsSlowFromAHangingWriteUntilAFastOne) {
  Wait(1, /*is_hanging=*/true);
  EXPECT_TRUE(disk_.is_slow());
  disk_.OnWriteDone(now_, 2'000 * kNanosPerMilli);
  EXPECT_TRUE(disk_.is_slow());
  disk_.OnWriteDone(now_, kNanosPerMilli);
  EXPECT_FALSE(disk_.is_slow());
  EXPECT_TRUE(disk_.is_suspect());
}

}  // namespace
}  // namespace lockd::node
