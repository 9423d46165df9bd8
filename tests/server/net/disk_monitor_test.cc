// DiskMonitor on the disk of a temporary folder.
#include "server/net/disk_monitor.h"

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/net/loop_fixture.h"
#include "tests/server/net/test_disk.h"

namespace lockd::net {
namespace {

class FreeSpace : public LoopTest {
 protected:
  void Watch(const std::string& folder) {
    watch_ = MonitorFreeSpace(
        &io_, &disk_, folder,
        [this](const absl::StatusOr<uint64_t>& free_bytes) { told_.push_back(free_bytes); });
  }
  bool RunUntilTold(size_t count) {
    return RunUntil([this, count] { return told_.size() >= count; });
  }

  TestDisk disk_{&io_};
  const std::string missing_ = disk_.folder() + "/missing";
  std::vector<absl::StatusOr<uint64_t>> told_;
  std::unique_ptr<DiskMonitor> watch_;
};

TEST_F(FreeSpace, IsMeasured) {
  Watch(disk_.folder());
  ASSERT_TRUE(RunUntilTold(1));
  ASSERT_TRUE(told_[0].ok()) << told_[0].status();
  EXPECT_GT(*told_[0], 0u);
  EXPECT_LE(*told_[0], std::filesystem::space(disk_.folder()).capacity);
}

TEST_F(FreeSpace, IsUnknownWithoutTheFolder) {
  Watch(missing_);
  ASSERT_TRUE(RunUntilTold(1));
  EXPECT_TRUE(absl::IsNotFound(told_[0].status())) << told_[0].status();
}

// Otherwise the log would get a warning every half second.
TEST_F(FreeSpace, OfAMissingFolderIsReportedOnce) {
  Watch(missing_);
  ASSERT_TRUE(RunUntil([this] { return disk_.measurements() == 2; }));
  std::filesystem::create_directory(missing_);
  ASSERT_TRUE(RunUntilTold(2));
  std::filesystem::remove(missing_);
  ASSERT_TRUE(RunUntilTold(3));
  EXPECT_FALSE(told_[0].ok());
  EXPECT_TRUE(told_[1].ok()) << told_[1].status();
  EXPECT_FALSE(told_[2].ok());
}

TEST_F(FreeSpace, IsNotToldAfterTheEnd) {
  Watch(disk_.folder());
  watch_.reset();  // waits for the measurement in progress
  io_.poll();
  EXPECT_EQ(disk_.measurements(), 1);
  EXPECT_TRUE(told_.empty());
}

}  // namespace
}  // namespace lockd::net
