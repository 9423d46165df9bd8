// StorageExecutor with a log and snapshots in a temporary folder.
#include "server/net/storage_executor.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "consensus/storage/failure.h"
#include "consensus/storage/recovery.h"
#include "consensus/storage/snapshot/snapshot_file_format.h"
#include "gtest/gtest.h"
#include "protocol/base/crc32c.h"
#include "tests/server/net/loop_fixture.h"
#include "tests/server/net/test_disk.h"

namespace lockd::net {
namespace {

// Calls the function when the current thread exits.
void AtEndOfThread(std::function<void()> function) {
  struct Caller {
    std::function<void()> call;
    ~Caller() {
      if (call) call();
    }
  };
  thread_local Caller caller;
  caller.call = std::move(function);
}

class DiskJobs : public LoopTest {
 protected:
  using Events = std::vector<std::string>;

  DiskJobs() {
    storage::OpenedStorage opened = disk_.OpenStorageOf(NodeId(1));
    executor_ = std::make_unique<StorageExecutor>(
        &io_, &disk_, std::move(opened.log.store), std::move(opened.snapshots),
        StorageExecutor::Callbacks{
            .on_write_done =
                [this](storage::LogWriteDone done) { Happened(absl::StrCat("wrote ", done.id)); },
            .on_read_done =
                [this](const storage::LogReadDone& done) {
                  Happened(absl::StrCat("read ", done.entries.size()));
                },
            .on_snapshot_job_done =
                [this](const storage::SnapshotJobDone& done) {
                  EXPECT_TRUE(done.status.ok()) << done.status;
                  Happened(absl::StrCat("snapshot job ", done.id));
                },
            .on_failed = [this](const absl::Status& status) { OnFailed(status); },
        });
  }
  ~DiskJobs() override { disk_.LetGo(); }

  // The entry at `index`.
  void Write(uint64_t index) {
    const raft::Term term(1);
    executor_->Submit(storage::LogWrite{
        .id = index,
        .hard_state = raft::HardState{.term = term, .voted_for = {}, .commit = {}},
        .entries = {{.term = term,
                     .index = raft::Index(index),
                     .kind = raft::EntryKind::kCommand,
                     .time = {},
                     .payload = "a command"}}});
  }
  // All entries up to `last`.
  void Read(uint64_t last) {
    executor_->Submit(storage::LogRead{
        .id = last, .first = raft::Index(1), .last = raft::Index(last), .bytes_max = 1'000'000});
  }
  bool RunUntilHappened(size_t count) {
    return RunUntil([this, count] { return happened_.size() >= count; });
  }

  TestDisk disk_{&io_};
  Events happened_;
  bool log_thread_has_ended_ = false;
  std::unique_ptr<StorageExecutor> executor_;

 private:
  void Happened(std::string event) {
    EXPECT_EQ(std::this_thread::get_id(), loop_thread_);
    happened_.push_back(std::move(event));
  }
  // Runs on the log's thread.
  void OnFailed(const absl::Status& status) {
    boost::asio::post(io_, [this, exit_status = storage::ExitStatusOf(status)] {
      Happened(absl::StrCat("failed with ", exit_status));
    });
    AtEndOfThread([this] { boost::asio::post(io_, [this] { log_thread_has_ended_ = true; }); });
  }

  const std::thread::id loop_thread_ = std::this_thread::get_id();
};

TEST_F(DiskJobs, OfTheLogAreDoneInTheirOrder) {
  Write(1);
  Read(1);
  Write(2);
  Read(2);
  ASSERT_TRUE(RunUntilHappened(4));
  EXPECT_EQ(happened_, (Events{"wrote 1", "read 1", "wrote 2", "read 2"}));
}

// A retried sync may succeed without having written anything (known bug S-01).
TEST_F(DiskJobs, OfTheLogEndWithTheFirstFailure) {
  Write(1);
  ASSERT_TRUE(RunUntilHappened(1));
  disk_.Fail(storage::SegmentName(1));
  Write(2);
  Read(2);
  Write(3);
  ASSERT_TRUE(RunUntil([this] { return log_thread_has_ended_; }));
  EXPECT_EQ(happened_, (Events{"wrote 1", "failed with 15"}));
}

// Write 1 is done, the sync of write 2 hangs, and later syncs pass.
class OverlappingWrites : public DiskJobs {
 protected:
  void SetUp() override {
    Write(1);
    ASSERT_TRUE(RunUntilHappened(1));
    disk_.Hold(log_file());
    Write(2);
    ASSERT_TRUE(RunUntil([this] { return disk_.is_holding(); }));
    disk_.HoldNoMore();
  }
  static std::string log_file() { return storage::SegmentName(1); }
  [[nodiscard]] auto log_syncs() const { return std::ranges::count(disk_.syncs(), log_file()); }
};

TEST_F(OverlappingWrites, AreReportedInOrderAndAtMostEightAreInFlight) {
  const auto before = log_syncs();
  Events expected{"wrote 1", "wrote 2"};
  for (uint64_t index = 3; index <= 12; ++index) {
    Write(index);
    expected.push_back(absl::StrCat("wrote ", index));
  }
  Read(12);
  expected.emplace_back("read 12");
  ASSERT_TRUE(RunUntil([&] { return log_syncs() >= before + 7; }));
  EXPECT_EQ(log_syncs(), before + 7);
  EXPECT_EQ(happened_, Events{"wrote 1"});
  EXPECT_FALSE(executor_->BorrowLog());
  disk_.LetGo();
  ASSERT_TRUE(RunUntilHappened(expected.size()));
  EXPECT_EQ(happened_, expected);
}

TEST_F(OverlappingWrites, AllFailIfALaterOneFails) {
  disk_.Fail(log_file());
  Write(3);
  ASSERT_TRUE(RunUntil([this] { return log_thread_has_ended_; }));
  disk_.Fail("");
  disk_.LetGo();
  executor_->Stop();
  io_.poll();
  EXPECT_EQ(happened_, (Events{"wrote 1", "failed with 15"}));
}

TEST_F(DiskJobs, WaitUntilTheLoopReturnsTheLog) {
  ASSERT_TRUE(executor_->BorrowLog());
  Write(1);
  ASSERT_TRUE(executor_->WriteHere({.id = 7}).has_value());
  EXPECT_FALSE(executor_->BorrowLog());
  ASSERT_TRUE(executor_->ReturnLog());
  ASSERT_TRUE(RunUntilHappened(1));
  EXPECT_EQ(happened_, Events{"wrote 1"});
}

TEST_F(DiskJobs, OfTheLogGoOnWhileItsNextFileIsMade) {
  disk_.Hold(storage::PreparingName(2));
  Write(1);
  ASSERT_TRUE(RunUntil([this] { return disk_.is_holding(); }));
  Write(2);
  Read(2);
  ASSERT_TRUE(RunUntilHappened(3));
  EXPECT_EQ(happened_, (Events{"wrote 1", "wrote 2", "read 2"}));
}

TEST_F(DiskJobs, ForTheLogsNextFileComeBeforeTheRestOfASnapshot) {
  const raft::LogBase base{.index = raft::Index(1), .term = raft::Term(1), .time = {}};
  const std::string state = "the state";
  disk_.Hold(storage::DraftName(1));
  executor_->Submit(
      storage::SnapshotWrite{.id = 1, .draft = 1, .base = base, .offset = 0, .bytes = state});
  executor_->Submit(storage::SnapshotFinish{
      .id = 2,
      .draft = 1,
      .snapshot = {.base = base, .bytes = state.size(), .checksum = Crc32c(state)}});
  ASSERT_TRUE(RunUntil([this] { return disk_.is_holding(); }));
  Write(1);
  Read(1);  // completes after the next file has been requested
  ASSERT_TRUE(RunUntilHappened(3));
  disk_.LetGo();
  ASSERT_TRUE(RunUntilHappened(4));
  EXPECT_EQ(happened_, (Events{"snapshot job 1", "wrote 1", "read 1", "snapshot job 2"}));
  // The snapshot is renamed later, and the rename syncs its directory.
  const Events& syncs = disk_.syncs();
  const auto next_file = std::find(syncs.begin(), syncs.end(), storage::PreparingName(2));
  EXPECT_NE(std::find(next_file, syncs.end(), "snapshots"), syncs.end());
}

TEST_F(DiskJobs, UnderWayAtTheEndAreFinishedAndNotReported) {
  disk_.Hold(storage::SegmentName(1));
  Write(1);
  ASSERT_TRUE(RunUntil([this] { return disk_.is_holding(); }));
  disk_.LetGo();
  executor_.reset();
  io_.poll();
  EXPECT_EQ(happened_, Events());
  EXPECT_EQ(disk_.OpenStorageOf(NodeId(1)).log.log.last_index, raft::Index(1));
}

}  // namespace
}  // namespace lockd::net
