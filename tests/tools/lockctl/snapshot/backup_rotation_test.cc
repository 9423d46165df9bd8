// Tests which backups are removed after a new one is saved, and that other files are kept.
#include "tools/lockctl/snapshot/backup_rotation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "server/recovery/backup_file.h"
#include "tests/server/state/snapshot/snapshot_world.h"
#include "tests/support/mem_file_system.h"
#include "tests/support/snapshot_content.h"

namespace lockd::lockctl {
namespace {

using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

constexpr char kFolder[] = "/backups";

std::string OfDay(int day) {
  return absl::StrCat("lockd-2026120", day, "T030000.000Z.snapshot");
}

class BackupRotation : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(disk_.CreateDirectory(kFolder).ok()); }

  void Save(const std::string& name, uint64_t index, uint64_t cluster = 5) {
    const storage::SnapshotHead head{
        .file_number = index,
        .identity = {.node_id = NodeId(2),
                     .cluster_name = "orders",
                     .incarnation = Incarnation(0),
                     .cluster_id = ClusterId(cluster)},
        .base = {.index = raft::Index(index), .term = raft::Term(3), .time = ClusterTime(1'500)}};
    const auto file = BackupFile::Create(&disk_, storage::JoinPath(kFolder, name),
                                         BackupFile::Existing::kRefused, head);
    ASSERT_TRUE(file.ok()) << file.status();
    for (const std::string& record : state::CutIntoRecords(content_)) {
      ASSERT_TRUE((*file)->Add(record).ok());
    }
    ASSERT_TRUE((*file)->Verify().ok());
    ASSERT_TRUE((*file)->Keep().ok());
  }
  void Touch(const std::string& name) {
    const std::string path = storage::JoinPath(kFolder, name);
    ASSERT_TRUE(disk_.Open(path, storage::FileSystem::OpenMode::kCreate).ok());
  }
  absl::Status Remove(const std::string& newest, uint64_t keep) {
    return RemoveOldBackups(&disk_, kFolder, newest, keep);
  }
  std::vector<std::string> Names() { return *disk_.List(kFolder); }

  storage::MemFileSystem disk_;
  state::SnapshotWorld world_;
  const std::string content_ = state::WriteSnapshot(world_.db());
};

TEST_F(BackupRotation, NamesAreTimes) {
  const absl::Time time = absl::FromUnixMillis(1'797'858'262'417);
  EXPECT_EQ(BackupName(time), "lockd-20261221T130422.417Z.snapshot");
  EXPECT_LT(BackupName(time), BackupName(time + absl::Milliseconds(600)));
}

TEST_F(BackupRotation, TheOldestGo) {
  for (int day = 1; day <= 5; ++day) Save(OfDay(day), static_cast<uint64_t>(day));
  EXPECT_TRUE(Remove(OfDay(5), 5).ok());
  EXPECT_EQ(Names().size(), 5u);
  EXPECT_TRUE(Remove(OfDay(5), 2).ok());
  EXPECT_THAT(Names(), ElementsAre(OfDay(4), OfDay(5)));
  EXPECT_TRUE(Remove(OfDay(5), 1).ok());
  EXPECT_THAT(Names(), ElementsAre(OfDay(5)));
}

// The first backup was saved while the clock was ahead. The log has not grown since the second.
TEST_F(BackupRotation, TheClockDoesNotDecideWhatIsOld) {
  Save(OfDay(9), 1);
  Save(OfDay(1), 2);
  Save(OfDay(2), 2);
  EXPECT_TRUE(Remove(OfDay(2), 2).ok());
  EXPECT_THAT(Names(), ElementsAre(OfDay(1), OfDay(2)));
}

// With --stale, the new backup can come from a node that is behind. Only the older file then has
// the latest changes.
TEST_F(BackupRotation, ABackupOfLaterEntriesStays) {
  Save(OfDay(1), 4);
  Save(OfDay(2), 9);
  Save(OfDay(3), 5);
  EXPECT_TRUE(Remove(OfDay(3), 3).ok());
  EXPECT_EQ(Names().size(), 3u);
  EXPECT_TRUE(Remove(OfDay(3), 1).ok());
  EXPECT_THAT(Names(), ElementsAre(OfDay(2), OfDay(3)));
  Save(OfDay(4), 10);
  EXPECT_TRUE(Remove(OfDay(4), 1).ok());
  EXPECT_THAT(Names(), ElementsAre(OfDay(4)));
}

TEST_F(BackupRotation, WhatItHasNotMadeStays) {
  Save("monday", 1);
  Save(OfDay(1) + ".old", 1);
  Save("lockd-20261301T030000.000Z.snapshot", 1);  // there is no such month
  Save(OfDay(1), 1, 6);                            // of another cluster
  Touch(OfDay(2));                                 // no backup at all
  ASSERT_TRUE(disk_.CreateDirectory(storage::JoinPath(kFolder, OfDay(3))).ok());
  const std::vector<std::string> others = Names();
  Save(OfDay(4), 2);
  Save(OfDay(5), 3);
  EXPECT_TRUE(Remove(OfDay(5), 1).ok());
  std::vector<std::string> left = others;
  left.push_back(OfDay(5));
  EXPECT_THAT(Names(), ::testing::UnorderedElementsAreArray(left));
}

TEST_F(BackupRotation, WithoutTheNewOneNothingGoes) {
  Save(OfDay(1), 1);
  Save(OfDay(2), 2);
  Touch(OfDay(3));
  EXPECT_FALSE(Remove(OfDay(3), 1).ok());
  EXPECT_THAT(Names(), UnorderedElementsAre(OfDay(1), OfDay(2), OfDay(3)));
}

}  // namespace
}  // namespace lockd::lockctl
