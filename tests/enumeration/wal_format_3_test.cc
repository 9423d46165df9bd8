// Format 3 of the log, enumerated: every order in which the writes in flight can complete, with
// every fate of their blocks at a crash and an error in every call; every step of the move and of a
// switch; and every damaged block, also after those crashes. Most recoveries are crashed at each of
// their steps too.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <numeric>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/consensus/storage/log_fixture.h"

namespace lockd::storage {
namespace {

class Format3 : public LogTest {
 protected:
  using Disk = std::unique_ptr<MemFileSystem>;
  using Fate = MemFileSystem::SectorFate;
  using BlockDamage = MemFileSystem::BlockDamage;

  static constexpr BlockDamage kDamages[] = {BlockDamage::kZeroed, BlockDamage::kTorn,
                                             BlockDamage::kGarbled, BlockDamage::kUnreadable};

  static Disk Copy(const MemFileSystem& disk) {
    return disk.CrashClone(MemFileSystem::Unsynced::kKept, nullptr);
  }

  // Returns what a power cut can leave: each unsynced block is lost, kept or garbled. Beyond
  // `blocks_max` blocks, the pattern repeats.
  static std::vector<MemFileSystem::CrashPlan> BlockPlans(const MemFileSystem& disk,
                                                          uint64_t blocks_max) {
    constexpr uint64_t kSectors = kDiskBlockBytes / kSectorBytes;
    const uint64_t sectors = disk.unsynced_sectors();
    const uint64_t blocks = std::min((sectors + kSectors - 1) / kSectors, blocks_max);
    std::vector<MemFileSystem::CrashPlan> plans(1);
    for (uint64_t block = 0; block < blocks; ++block) {
      for (const MemFileSystem::CrashPlan& shorter : std::exchange(plans, {})) {
        for (const Fate fate : {Fate::kLost, Fate::kKept, Fate::kGarbled}) {
          plans.push_back(shorter);
          plans.back().sectors.resize((block + 1) * kSectors, fate);
        }
      }
    }
    for (MemFileSystem::CrashPlan& plan : plans) {
      for (size_t i = 0; plan.sectors.size() < sectors; ++i)
        plan.sectors.push_back(plan.sectors[i]);
    }
    return plans;
  }

  // Recovers `disk`, also with a crash at each step. Expects `model_` and at least `acknowledged`
  // of the `writes`. Then repeats the first lost write, which must not revive later ones.
  void Check(Disk disk, const std::vector<LogWrite>& writes, size_t acknowledged,
             bool crashes_again = true) {
    ++states_;
    const uint64_t unsynced_before = disk->unsynced_sectors();  // e.g. of a half-prepared spare
    std::vector<Disk> crashed;
    disk->set_before_step([&] {
      if (!crashes_again || disk->unsynced_sectors() == 0) return;
      for (const auto& plan : BlockPlans(*disk, 1)) crashed.push_back(disk->CrashClone(plan));
    });
    absl::StatusOr<OpenedLog> opened = LogStore::Open(disk.get(), options_);
    disk->set_before_step(nullptr);
    ASSERT_TRUE(opened.ok()) << opened.status();
    ASSERT_LE(disk->unsynced_sectors(), unsynced_before) << "a repair is not durable";
    const LogModel found = LogModel::Of(&*opened);
    LogModel expected = model_;
    size_t kept = 0;
    while (kept < writes.size() && (kept < acknowledged || expected != found)) {
      expected.Apply(writes[kept++]);
    }
    ASSERT_EQ(found, expected);
    if (kept < writes.size()) {
      ASSERT_TRUE(opened->store->Write(writes[kept]).ok());
      expected.Apply(writes[kept]);
    }
    opened->store.reset();
    disk->Crash(MemFileSystem::Unsynced::kLost, nullptr);
    absl::StatusOr<OpenedLog> again = LogStore::Open(disk.get(), options_);
    ASSERT_TRUE(again.ok()) << again.status();
    ASSERT_EQ(LogModel::Of(&*again), expected);
    ASSERT_TRUE(again->notes.empty()) << again->notes.front();
    for (Disk& twice : crashed) Check(std::move(twice), writes, acknowledged, false);
  }

  // Checks `disk` after a power cut, with each block damaged in each way.
  void CheckEachDamage(const MemFileSystem& disk, const std::vector<LogWrite>& writes,
                       size_t acknowledged, bool crashes_again) {
    const Disk cut = disk.CrashClone(MemFileSystem::Unsynced::kLost, nullptr);
    const std::vector<std::string> names = cut->List(kWal).value();
    for (const std::string& name : names) {
      const std::string path = JoinPath(kWal, name);
      const uint64_t blocks = cut->Contents(path).size() / kDiskBlockBytes;
      for (uint64_t block = 0; block < blocks && !HasFailure(); ++block) {
        for (const BlockDamage damage : kDamages) {
          SCOPED_TRACE(::testing::Message()
                       << path << " " << block << " " << static_cast<int>(damage));
          Disk damaged = Copy(*cut);
          damaged->DamageBlock(path, block, damage);
          Check(std::move(damaged), writes, acknowledged, crashes_again);
        }
      }
    }
  }

  // Plans all writes, completes the first `completed` of `order`, starts the others, and crashes.
  void CrashInWindow(const std::vector<LogWrite>& writes, const std::vector<size_t>& order,
                     size_t completed, std::set<std::set<size_t>>* crashed) {
    const Disk disk = Copy(disk_);
    OpenedLog opened = LogStore::Open(disk.get(), options_).value();
    std::vector<std::unique_ptr<WriteJob>> jobs;
    jobs.reserve(writes.size());
    for (const LogWrite& write : writes) jobs.push_back(opened.store->Plan(write));
    std::set<size_t> complete;
    size_t acknowledged = 0;
    for (size_t i = 0; i < completed; ++i) {
      jobs[order[i]]->Run();
      ASSERT_TRUE(opened.store->Complete(std::move(jobs[order[i]])).ok());
      complete.insert(order[i]);
      while (opened.store->TakeAcknowledged()) ASSERT_TRUE(complete.contains(acknowledged++));
      ASSERT_FALSE(complete.contains(acknowledged));
    }
    if (!crashed->insert(complete).second) return;  // another order left the same disk
    CheckEachDamage(*disk, writes, acknowledged, /*crashes_again=*/false);
    for (size_t i = completed; i < order.size(); ++i) jobs[order[i]]->Start();
    ASSERT_EQ(disk->counters().partial_block_writes, 0u);
    for (const auto& plan : BlockPlans(*disk, 2 * writes.size())) {
      if (!HasFailure()) Check(disk->CrashClone(plan), writes, acknowledged);
    }
  }

  // Opens a log with one batch. Returns `depth` writes, at most four, that fit into its segment.
  std::vector<LogWrite> OpenForWindow(size_t depth) {
    OpenWithRoomFor(/*batches=*/depth + 1);
    Append(1, 2, 1);
    std::vector<LogWrite> writes = {
        {.entries = {MakeEntry(3, 1)}},
        {.hard_state = MakeHardState(2, 3, 1), .entries = {MakeEntry(2, 2)}},
        {.entries = {MakeEntry(3, 2)}, .base = MakeBase(1, 1)},
        {.hard_state = MakeHardState(3, 1, 2)}};
    writes.resize(depth);
    return writes;
  }

  static std::vector<std::vector<size_t>> AllOrders(size_t depth) {
    std::vector<size_t> order(depth);
    std::iota(order.begin(), order.end(), size_t{0});
    std::vector<std::vector<size_t>> orders = {order};
    while (std::next_permutation(order.begin(), order.end())) orders.push_back(order);
    return orders;
  }

  void EnumerateWindow(size_t depth) {
    const std::vector<LogWrite> writes = OpenForWindow(depth);
    std::set<std::set<size_t>> crashed;
    for (const std::vector<size_t>& order : AllOrders(depth)) {
      for (size_t completed = 0; completed <= depth; ++completed) {
        CrashInWindow(writes, order, completed, &crashed);
      }
    }
  }

  // Fails the call at `step`. The writes run in the order `runs`, and complete in the order
  // `reports`. With `overlaps`, all of them pass their bytes to the kernel before the first sync.
  void FailInWindow(const std::vector<LogWrite>& writes, uint64_t step, bool overlaps,
                    const std::vector<size_t>& runs, const std::vector<size_t>& reports) {
    const Disk disk = Copy(disk_);
    OpenedLog opened = LogStore::Open(disk.get(), options_).value();
    std::vector<std::unique_ptr<WriteJob>> jobs;
    jobs.reserve(writes.size());
    for (const LogWrite& write : writes) jobs.push_back(opened.store->Plan(write));
    disk->FailAt(step);
    for (const size_t i : runs) {
      if (overlaps) jobs[i]->Start();
    }
    for (const size_t i : runs) jobs[i]->Run();
    bool has_failed = false;
    size_t acknowledged = 0;
    for (const size_t i : reports) {
      has_failed = has_failed || !jobs[i]->status().ok();
      ASSERT_EQ(ExitStatusOf(opened.store->Complete(std::move(jobs[i]))), has_failed ? 15 : 0);
      for (; opened.store->TakeAcknowledged(); ++acknowledged) ASSERT_FALSE(has_failed);
    }
    ASSERT_TRUE(has_failed);
    for (const auto unsynced : {MemFileSystem::Unsynced::kKept, MemFileSystem::Unsynced::kLost}) {
      Check(disk->CrashClone(unsynced, nullptr), writes, acknowledged, /*crashes_again=*/false);
    }
  }

  // Completes all writes. Write i is planned when `acknowledged_before[i]` are acknowledged.
  Disk WriteOverlapping(const std::vector<LogWrite>& writes,
                        const std::vector<size_t>& acknowledged_before) {
    const Disk disk = Copy(disk_);
    OpenedLog opened = LogStore::Open(disk.get(), options_).value();
    std::vector<std::unique_ptr<WriteJob>> jobs;
    size_t acknowledged = 0;
    const auto acknowledge = [&](size_t count) {
      for (; acknowledged < count; ++acknowledged) {
        jobs[acknowledged]->Run();
        EXPECT_TRUE(opened.store->Complete(std::move(jobs[acknowledged])).ok());
        EXPECT_TRUE(opened.store->TakeAcknowledged().has_value());
      }
    };
    for (size_t i = 0; i < writes.size(); ++i) {
      acknowledge(acknowledged_before[i]);
      jobs.push_back(opened.store->Plan(writes[i]));
    }
    acknowledge(writes.size());
    return Copy(*disk);
  }

  // Destroys both copies of each batch. Only a batch that the last write overlapped may look torn.
  void DestroyEachBatch(const std::vector<LogWrite>& writes,
                        const std::vector<size_t>& acknowledged_before) {
    const Disk written = WriteOverlapping(writes, acknowledged_before);
    for (size_t lost = 0; lost < writes.size(); ++lost) {
      for (const BlockDamage damage : kDamages) {
        SCOPED_TRACE(::testing::Message() << ::testing::PrintToString(acknowledged_before) << " "
                                          << lost << " " << static_cast<int>(damage));
        Disk disk = Copy(*written);
        for (const uint64_t copy : {0u, 1u})
          disk->DamageBlock(Path(1), 4 + 2 * lost + copy, damage);
        if (lost < acknowledged_before.back() || damage == BlockDamage::kUnreadable) {
          EXPECT_EQ(ExitStatusOf(LogStore::Open(disk.get(), options_).status()), 14);
        } else {
          Check(std::move(disk), writes, lost);
        }
      }
    }
  }

  // Crashes at each step of `write` and of the file jobs that follow it.
  void CrashAtEachStep(const LogWrite& write, uint64_t blocks_max) {
    size_t acknowledged = 0;
    const bool is_move = opened_.store->format() == WalFormat::k2;
    const auto crash = [&] {
      if (!HasFailure()) Check(Copy(disk_), {write}, acknowledged);
      if (!is_move) CheckEachDamage(disk_, {write}, acknowledged, false);
      for (const auto& plan : BlockPlans(disk_, blocks_max)) {
        if (!HasFailure()) Check(disk_.CrashClone(plan), {write}, acknowledged);
      }
    };
    disk_.set_before_step(crash);
    EXPECT_TRUE(TryWrite(write).ok());
    acknowledged = 1;
    Prepare();
    disk_.set_before_step(nullptr);
    crash();
    model_.Apply(write);
  }

  void EnumerateSwitches(uint64_t blocks_max) {
    options_.segment_bytes = 8 * kDiskBlockBytes;
    BeginFormat2(options_.segment_bytes);
    Append(1, 2, 1);
    Open();
    Prepare();
    CrashAtEachStep({.entries = {MakeEntry(3, 1)}}, blocks_max);
    CrashAtEachStep({.entries = {MakeEntry(4, 1, 5000)}}, blocks_max);
    CrashAtEachStep({.entries = {MakeEntry(5, 1)}, .base = MakeBase(4, 1)}, blocks_max);
  }

  // Leaves a sealed segment, the newest one and a spare, all in recycled files. Returns their
  // paths.
  std::vector<std::string> BuildLog() {
    OpenWithRoomFor(/*batches=*/3);
    for (uint64_t i = 1; i <= 13; ++i) {
      Append(i, i, 1 + i / 4, i % 5 == 2 ? 5000 : 20);
      if (i % 5 == 0) Write({.base = MakeBase(i, 1 + i / 4)});
      Prepare();
    }
    EXPECT_GE(Inspect().in_use.size(), 2u);
    std::vector<std::string> paths = disk_.List(kWal).value();
    for (std::string& path : paths) path = JoinPath(kWal, path);
    return paths;
  }

  uint64_t states_ = 0;
};

TEST_F(Format3, NoCrashWithTwoWritesInFlightLosesOrRevivesAnything) {
  EnumerateWindow(2);
  EXPECT_GT(states_, 100u);
}

TEST_F(Format3, SlowNoCrashWithFourWritesInFlightLosesOrRevivesAnything) {
  EnumerateWindow(4);
  EXPECT_GT(states_, 10'000u);
}

TEST_F(Format3, AnErrorInAnyCallFailsAllWritesAndLosesNothing) {
  const std::vector<LogWrite> writes = OpenForWindow(3);
  const std::vector<std::vector<size_t>> orders = AllOrders(writes.size());
  for (uint64_t step = 1; step <= 2 * writes.size() && !HasFailure(); ++step) {
    for (const std::vector<size_t>& runs : orders) {
      for (const std::vector<size_t>& reports : orders) {
        SCOPED_TRACE(::testing::PrintToString(std::tie(step, runs, reports)));
        for (const bool overlaps : {false, true})
          FailInWindow(writes, step, overlaps, runs, reports);
      }
    }
  }
  EXPECT_EQ(states_, 864u);
}

TEST_F(Format3, ADestroyedBatchLooksTornOnlyWithinTheLastWindow) {
  const std::vector<LogWrite> writes = OpenForWindow(4);
  for (size_t second = 0; second <= 1; ++second) {
    for (size_t third = second; third <= 2; ++third) {
      for (size_t fourth = third; fourth <= 3; ++fourth) {
        DestroyEachBatch(writes, {0, second, third, fourth});
      }
    }
  }
  EXPECT_GT(states_, 80u);
}

TEST_F(Format3, NoSampledCrashInTheMoveOrASwitchLosesAnything) {
  EnumerateSwitches(/*blocks_max=*/2);
  EXPECT_GT(states_, 100u);
}

TEST_F(Format3, SlowNoCrashInTheMoveOrASwitchLosesAnything) {
  EnumerateSwitches(/*blocks_max=*/6);
  EXPECT_GT(states_, 1'000u);
}

TEST_F(Format3, NoDamagedBlockLosesAnything) {
  BuildLog();
  CheckEachDamage(disk_, {}, 0, /*crashes_again=*/true);
  EXPECT_GT(states_, 200u);
}

TEST_F(Format3, OneCopyOfASealRevealsThatTheNextHeadIsLost) {
  BuildLog();
  const SegmentHead newest = Inspect().head;
  for (const uint64_t copy : {0u, 1u}) {
    for (const BlockDamage damage : kDamages) {
      const Disk disk = Copy(disk_);
      disk->DamageBlock(Path(newest.previous_life), newest.previous_end / kDiskBlockBytes + copy,
                        damage);
      for (const uint64_t block : {0u, 1u}) {
        disk->DamageBlock(Path(newest.life), block, BlockDamage::kZeroed);
      }
      EXPECT_THAT(std::string(LogStore::Open(disk.get(), options_).status().message()),
                  ::testing::HasSubstr("names it as the next segment"));
    }
  }
}

TEST_F(Format3, SlowNoBlockInThePlaceOfAnotherLosesAnything) {
  const std::vector<std::string> paths = BuildLog();
  std::string all;
  for (const std::string& path : paths) all += disk_.Contents(path);
  for (const std::string& path : paths) {
    for (uint64_t to = 0; to < options_.segment_bytes && !HasFailure(); to += kDiskBlockBytes) {
      for (uint64_t from = 0; from < all.size(); from += kDiskBlockBytes) {
        SCOPED_TRACE(::testing::Message() << path << " " << to << " from " << from);
        Disk disk = Copy(disk_);
        disk->SetContents(
            path, disk->Contents(path).replace(to, kDiskBlockBytes, all, from, kDiskBlockBytes));
        Check(std::move(disk), {}, 0, /*crashes_again=*/false);
      }
    }
  }
  EXPECT_GT(states_, 500u);
}

}  // namespace
}  // namespace lockd::storage
