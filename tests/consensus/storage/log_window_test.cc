// Several writes in flight, and the move of a stored log to format 3, which allows them.
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "tests/consensus/storage/log_fixture.h"

namespace lockd::storage {
namespace {

class LogWindowTest : public LogTest {
 protected:
  using BlockDamage = MemFileSystem::BlockDamage;

  LogStore& store() { return *opened_.store; }
  static LogWrite WriteOf(uint64_t index) {
    return {.id = index, .hard_state = MakeHardState(1, 0, 0), .entries = {MakeEntry(index, 1)}};
  }
  std::unique_ptr<WriteJob> Plan(uint64_t index) { return store().Plan(WriteOf(index)); }
  // Runs the job, and returns the ids of the writes that are acknowledged then.
  std::vector<uint64_t> Finish(std::unique_ptr<WriteJob> job) {
    job->Run();
    status_ = store().Complete(std::move(job));
    std::vector<uint64_t> ids;
    while (const std::optional<LogWriteDone> done = store().TakeAcknowledged())
      ids.push_back(done->id);
    return ids;
  }
  // Damages both copies of a small batch of the first segment.
  void DamageBatch(uint64_t number, BlockDamage damage) {
    for (const uint64_t copy : {0u, 1u}) disk_.DamageBlock(Path(1), 2 * number + copy, damage);
  }

  absl::Status status_;
};

using Ids = std::vector<uint64_t>;

TEST_F(LogWindowTest, TheMoveIsAloneInFlightAndThenEightWritesAre) {
  options_.segment_bytes = 32 * kDiskBlockBytes;
  BeginFormat2();
  Open();
  std::unique_ptr<WriteJob> first = Plan(1);
  EXPECT_FALSE(store().CanPlan(WriteOf(2)));
  EXPECT_EQ(Finish(std::move(first)), Ids{1});
  std::vector<std::unique_ptr<WriteJob>> jobs;
  while (store().CanPlan(WriteOf(jobs.size() + 2))) jobs.push_back(Plan(jobs.size() + 2));
  EXPECT_EQ(jobs.size(), kWritesInFlightMax);
}

TEST_F(LogWindowTest, OnlyTheCompletePrefixIsAcknowledgedOrRead) {
  OpenWithRoomFor(6);
  auto first = Plan(1), second = Plan(2), empty = store().Plan({.id = 77}), third = Plan(3);
  EXPECT_EQ(Finish(std::move(third)), Ids{});
  EXPECT_EQ(Finish(std::move(empty)), Ids{});
  EXPECT_EQ(Finish(std::move(first)), Ids{1});
  const LogRead one{.first = raft::Index(1), .last = raft::Index(1)};
  EXPECT_EQ(store().Read(one).value(), WriteOf(1).entries);
  EXPECT_FALSE(store().CanRead({.first = raft::Index(1), .last = raft::Index(2)}));
  EXPECT_EQ(Finish(std::move(second)), (Ids{2, 77, 3}));
}

TEST_F(LogWindowTest, ASegmentSwitchIsAloneInFlight) {
  OpenWithRoomFor(2);
  auto first = Plan(1), second = Plan(2);
  Finish(std::move(first));
  EXPECT_FALSE(store().CanPlan(WriteOf(3)));
  Finish(std::move(second));
  auto switching = Plan(3);
  EXPECT_FALSE(store().CanPlan(WriteOf(4)));
  EXPECT_EQ(Finish(std::move(switching)), Ids{3});
  EXPECT_EQ(store().writes_in_flight_max(), kWritesInFlightMax);
}

// The second job's sync fails to write the first job's blocks, and marks them clean.
TEST_F(LogWindowTest, AnErrorThatAnotherSyncMetFirstIsNotLost) {
  OpenWithRoomFor(6);
  auto first = Plan(1), second = Plan(2);
  first->Start();
  disk_.FailNextSync();
  second->Run();
  EXPECT_EQ(Finish(std::move(first)), Ids{});
  EXPECT_EQ(ExitStatusOf(status_), 15) << status_;
}

TEST_F(LogWindowTest, AnErrorFailsAllWritesInFlight) {
  OpenWithRoomFor(6);
  auto first = Plan(1), second = Plan(2);
  disk_.FailNextWrite();
  Finish(std::move(second));
  const absl::Status failure = status_;
  EXPECT_EQ(ExitStatusOf(failure), 15);
  EXPECT_EQ(Finish(std::move(first)), Ids{});
  EXPECT_EQ(Finish(Plan(3)), Ids{});
  EXPECT_EQ(status_, failure);
}

TEST_F(LogWindowTest, ASegmentIsKeptUntilTheBaseThatCoversItIsAcknowledged) {
  OpenWithRoomFor(3);
  for (uint64_t i = 1; i <= 4; ++i) Write(WriteOf(i));
  Prepare();
  auto first = Plan(5), base = store().Plan({.id = 6, .base = MakeBase(4, 1)});
  Finish(std::move(base));
  Prepare();
  EXPECT_EQ(Inspect().in_use.size(), 2u);
  CutPower();
  ReopenAndExpectAll();
}

TEST_F(LogWindowTest, AGapInTheWindowIsATornWrite) {
  OpenWithRoomFor(6);
  auto first = Plan(1), second = Plan(2);
  Finish(std::move(second));
  CutPower();
  ReopenAndExpectAll();
  EXPECT_TRUE(opened_.tail_was_torn);
  CutPower();
  ReopenAndExpectAll();
  EXPECT_FALSE(opened_.tail_was_torn);
  Write(WriteOf(1));  // has the same bytes as the lost write
  CutPower();
  ReopenAndExpectAll();
}

TEST_F(LogWindowTest, AGapBeforeTheWindowIsDamage) {
  OpenWithRoomFor(6);
  auto first = Plan(1), second = Plan(2);
  Finish(std::move(first));
  Finish(Plan(3));
  CutPower();
  DamageBatch(1, BlockDamage::kZeroed);
  const absl::Status status = TryOpen();
  EXPECT_EQ(ExitStatusOf(status), 14);
  EXPECT_NE(status.message().find("at offset 8192: corrupt batch"), absl::string_view::npos)
      << status;
}

TEST_F(LogWindowTest, TwoUnreadableBlocksAreNotTakenForTheEnd) {
  OpenWithRoomFor(6);
  Write(WriteOf(1));
  DamageBatch(1, BlockDamage::kUnreadable);
  EXPECT_EQ(ExitStatusOf(TryOpen()), 14);
}

TEST_F(LogWindowTest, ARunningNodeReadsAroundAnUnreadableBlock) {
  OpenWithRoomFor(6);
  Append(1, 3, 1, 3000);
  disk_.DamageBlock(Path(1), 3, BlockDamage::kUnreadable);
  EXPECT_EQ(
      store().Read({.first = raft::Index(1), .last = raft::Index(3), .bytes_max = 99'999}).value(),
      model_.entries);
}

TEST_F(LogWindowTest, ARepairWritesOnlyTheBrokenBlock) {
  OpenWithRoomFor(6);
  Append(1, 3, 1, 3000);
  const std::string whole = disk_.Contents(Path(1));
  disk_.DamageBlock(Path(1), 3, BlockDamage::kGarbled);
  const uint64_t before = disk_.counters().bytes_written;
  ReopenAndExpectAll();
  EXPECT_EQ(disk_.counters().bytes_written - before, kDiskBlockBytes);
  CutPower();
  EXPECT_TRUE(disk_.Contents(Path(1)) == whole);
}

TEST_F(LogWindowTest, TheMoveTakesAShortLogAlong) {
  BeginFormat2(16 * kDiskBlockBytes);
  Append(1, 5, 1);
  Write({.hard_state = MakeHardState(1, 0, 2), .base = MakeBase(2, 1)});
  Write({.entries = {MakeConfiguration(4, 1)}});
  Open();
  Write({.entries = {MakeEntry(5, 1, 7)}});
  Prepare();
  EXPECT_FALSE(disk_.Exists(Path(1)));
  ReopenAndExpectAll();
  EXPECT_EQ(store().format(), WalFormat::k3);
}

TEST_F(LogWindowTest, DamageInFormat2IsHarmlessOnceTheMoveHasTakenTheLogAlong) {
  BeginFormat2(16 * kDiskBlockBytes);
  Prepare();
  Write({.hard_state = MakeHardState(1, 0, 0), .entries = {MakeConfiguration(1, 1)}});
  for (uint64_t i = 2; i <= 8; ++i) Append(i, i, 1);
  Open();
  Write({.entries = {MakeEntry(9, 1)}});
  CutPower();
  disk_.DamageBlock(Path(1), 1, BlockDamage::kZeroed);
  ASSERT_NO_FATAL_FAILURE(ReopenAndExpectAll());
  Prepare();
  EXPECT_FALSE(disk_.Exists(Path(1)));
  Append(10, 10, 1);
  CutPower();
  ReopenAndExpectAll();
}

TEST_F(LogWindowTest, DamageInFormat2IsRefusedWhileTheLogNeedsTheSegment) {
  BeginFormat2(1024 * kDiskBlockBytes);
  for (uint64_t i = 1; i <= 8; ++i) Append(i, i, 1);
  Append(9, 11, 1, 400'000);
  Open();
  Write({.entries = {MakeEntry(12, 1)}});
  CutPower();
  disk_.DamageBlock(Path(1), 1, BlockDamage::kZeroed);
  const absl::Status status = TryOpen();
  EXPECT_EQ(ExitStatusOf(status), 14);
  EXPECT_NE(status.message().find("corrupt batch"), absl::string_view::npos) << status;
}

TEST_F(LogWindowTest, ALongLogIsReadFromBothFormats) {
  BeginFormat2(1024 * kDiskBlockBytes);
  Append(1, 3, 1, 400'000);
  Open();
  Write({.entries = {MakeEntry(4, 1)}});
  Append(5, 5, 1);
  Prepare();
  ReopenAndExpectAll();
  const Recovery found = Inspect();
  ASSERT_EQ(found.in_use.size(), 2u);
  EXPECT_EQ(found.in_use[0].format, WalFormat::k2);
  EXPECT_EQ(found.in_use[1].format, WalFormat::k3);
}

}  // namespace
}  // namespace lockd::storage
