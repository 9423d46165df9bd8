// The real file system, and the log on it, in a temporary directory.
#include "consensus/storage/posix_file_system.h"

#include <gmock/gmock.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <optional>

#include "consensus/storage/directory_access.h"
#include "protocol/base/random.h"
#include "tests/consensus/storage/log_fixture.h"
#include "tests/consensus/storage/snapshot_fixture.h"

namespace lockd::storage {
namespace {

class PosixTest : public ::testing::Test {
 protected:
  PosixTest() {
    std::string path = ::testing::TempDir() + "lockd_storage_XXXXXX";
    EXPECT_NE(::mkdtemp(path.data()), nullptr);
    directory_ = path;
  }
  ~PosixTest() override { std::filesystem::remove_all(directory_); }
  [[nodiscard]] std::string At(const std::string& name) const { return JoinPath(directory_, name); }

  std::string directory_;
  PosixFileSystem file_system_;
};

TEST_F(PosixTest, FilesHoldWhatIsWrittenToThem) {
  auto file = file_system_.Open(At("f"), FileSystem::OpenMode::kCreate);
  ASSERT_TRUE(file.ok()) << file.status();
  ASSERT_TRUE((*file)->Write(5, "hello").ok());
  ASSERT_TRUE((*file)->Sync().ok());
  (*file)->DropCache();
  EXPECT_EQ((*file)->Size().value(), 10u);
  char bytes[20];
  EXPECT_EQ((*file)->Read(3, 20, bytes).value(), 7u);
  EXPECT_EQ(std::string(bytes, 7), std::string("\0\0hello", 7));
  EXPECT_EQ((*file)->Read(10, 5, bytes).value(), 0u);
}

// Ends of every kind: within a block, at its edge, near the end of a file that is no whole blocks.
TEST_F(PosixTest, WritesAtTheEndKeepAllBeforeThemAndTheSizeOfTheFile) {
  constexpr size_t kFileBytes = 301 * 512;
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    Random random(seed);
    const std::string path = At(std::to_string(seed));
    auto file = file_system_.Open(path, FileSystem::OpenMode::kCreate);
    ASSERT_TRUE((*file)->Write(0, std::string(kFileBytes, '?')).ok());
    std::string written;
    while (written.size() < kFileBytes) {
      const size_t count =
          random.Chance(1, 4) ? random.Between(1, 999) : 512 * random.Between(1, 20);
      std::string bytes(std::min(count, kFileBytes - written.size()), '\0');
      for (char& byte : bytes) byte = static_cast<char>(random.Next());
      const absl::Status status = random.Chance(1, 8) ? (*file)->Write(written.size(), bytes)
                                                      : (*file)->WriteAtEnd(written.size(), bytes);
      ASSERT_TRUE(status.ok()) << status;
      written += bytes;
      if (random.Chance(1, 8)) file = file_system_.Open(path, FileSystem::OpenMode::kReadWrite);
      if (written.size() < kFileBytes && random.Chance(3, 4)) continue;
      std::string read(written.size(), '\0');
      ASSERT_EQ((*file)->Read(0, read.size(), read.data()).value(), read.size());
      ASSERT_TRUE(read == written) << "seed " << seed << ", at " << written.size();
    }
    EXPECT_EQ((*file)->Size().value(), kFileBytes);
  }
}

TEST_F(PosixTest, NamesCanBeListedRenamedAndRemoved) {
  ASSERT_TRUE(file_system_.CreateDirectory(At("d")).ok());
  ASSERT_TRUE(file_system_.Open(At("b"), FileSystem::OpenMode::kCreate).ok());
  ASSERT_TRUE(file_system_.Open(At("c"), FileSystem::OpenMode::kCreate).ok());
  EXPECT_EQ(file_system_.List(directory_).value(), std::vector<std::string>({"b", "c", "d"}));
  ASSERT_TRUE(file_system_.Rename(At("b"), At("c")).ok());
  ASSERT_TRUE(file_system_.SyncDirectory(directory_).ok());
  EXPECT_EQ(file_system_.List(directory_).value(), std::vector<std::string>({"c", "d"}));
  ASSERT_TRUE(file_system_.Unlink(At("c")).ok());
  EXPECT_TRUE(file_system_.IsDirectory(At("d")).value());
  EXPECT_EQ(file_system_.List(directory_).value(), std::vector<std::string>({"d"}));
}

TEST_F(PosixTest, FreeBytesAreThoseOfTheDisk) {
  EXPECT_EQ(file_system_.FreeBytes(directory_).value() > 0,
            std::filesystem::space(directory_).available > 0);
  const absl::Status missing = file_system_.FreeBytes(At("none")).status();
  EXPECT_TRUE(absl::IsNotFound(missing)) << missing;
  EXPECT_NE(missing.message().find(At("none")), absl::string_view::npos) << missing;
}

mode_t ModeOf(const std::string& path) {
  struct stat info {};
  EXPECT_EQ(::stat(path.c_str(), &info), 0) << path;
  return info.st_mode & 07777;
}

// Log and snapshots hold the secrets of sessions.
TEST_F(PosixTest, WhatItMakesIsForItsUserOnly) {
  const mode_t before = ::umask(0);
  ASSERT_TRUE(file_system_.CreateDirectory(At("d")).ok());
  ASSERT_TRUE(file_system_.Open(At("f"), FileSystem::OpenMode::kCreate).ok());
  ASSERT_TRUE(file_system_.LockFile(At("lock"), "a test").ok());
  ::umask(before);
  EXPECT_EQ(ModeOf(At("d")), 0700U);
  EXPECT_EQ(ModeOf(At("f")), 0600U);
  EXPECT_EQ(ModeOf(At("lock")), 0600U);
}

TEST_F(PosixTest, AFileIsRestrictedToWhatAnotherAllows) {
  ASSERT_TRUE(file_system_.Open(At("f"), FileSystem::OpenMode::kCreate).ok());
  ASSERT_TRUE(file_system_.Open(At("model"), FileSystem::OpenMode::kCreate).ok());
  EXPECT_TRUE(file_system_.Restrict(At("f"), At("none")).ok());
  EXPECT_EQ(ModeOf(At("f")), 0600U);
  ASSERT_EQ(::chmod(At("model").c_str(), 0644), 0);
  EXPECT_TRUE(file_system_.Restrict(At("f"), At("model")).ok());
  EXPECT_EQ(ModeOf(At("f")), 0600U) << "nothing is added";
  ASSERT_EQ(::chmod(At("model").c_str(), 0440), 0);
  EXPECT_TRUE(file_system_.Restrict(At("f"), At("model")).ok());
  EXPECT_EQ(ModeOf(At("f")), 0400U);
  EXPECT_TRUE(absl::IsNotFound(file_system_.Restrict(At("none"), At("model"))));
}

TEST_F(PosixTest, AccessOfOthersToADataDirectoryIsARisk) {
  for (const char* folder : {"wal", "snapshots"}) {
    ASSERT_TRUE(file_system_.CreateDirectory(At(folder)).ok());
    ASSERT_EQ(::chmod(At(folder).c_str(), 0750), 0) << "as stored directories can be";
  }
  EXPECT_THAT(AccessRisks(directory_), ::testing::IsEmpty());
  EXPECT_THAT(AccessRisks(At("none")), ::testing::IsEmpty());
  ASSERT_EQ(::chmod(At("wal").c_str(), 0777), 0);
  EXPECT_THAT(AccessRisks(directory_), ::testing::ElementsAre(::testing::HasSubstr("chmod o-w")));
  ASSERT_EQ(::chmod(At("wal").c_str(), 0700), 0);
  std::filesystem::rename(At("wal"), At("elsewhere"));
  std::filesystem::create_directory_symlink("elsewhere", At("wal"));
  EXPECT_THAT(AccessRisks(directory_), ::testing::ElementsAre(::testing::HasSubstr("is a link")));
  if (::geteuid() != 0) GTEST_SKIP() << "only root can give a directory away";
  ASSERT_EQ(::chown(directory_.c_str(), 12'345, 12'345), 0);
  EXPECT_THAT(AccessRisks(directory_), ::testing::Contains(::testing::HasSubstr("user 12345")));
}

TEST_F(PosixTest, ADataDirectoryThatEveryUserMayWriteIsUnusable) {
  const std::string data = At("data");
  EXPECT_TRUE(CheckAccess(data).ok()) << "lockd will make it";
  // The parent does not count, with the sticky bit or without.
  ASSERT_EQ(::chmod(directory_.c_str(), 01777), 0);
  ASSERT_TRUE(file_system_.CreateDirectory(data).ok());
  // Versions before made 0750; a volume of a container often belongs to a group.
  for (const mode_t mode : {0700U, 0750U, 0755U, 02755U, 01755U, 0770U, 02775U}) {
    ASSERT_EQ(::chmod(data.c_str(), mode), 0);
    EXPECT_TRUE(CheckAccess(data).ok()) << std::oct << mode;
  }
  for (const mode_t mode : {0702U, 0777U, 01777U, 0757U}) {
    ASSERT_EQ(::chmod(data.c_str(), mode), 0);
    const absl::Status refused = CheckAccess(data);
    EXPECT_EQ(ExitStatusOf(refused), 12) << std::oct << mode;
    EXPECT_THAT(std::string(refused.message()), ::testing::HasSubstr("chmod o-w " + data));
  }
}

TEST_F(PosixTest, ErrorsAreTypedAndNameThePath) {
  ASSERT_TRUE(file_system_.Open(At("f"), FileSystem::OpenMode::kCreate).ok());
  const absl::Status missing = file_system_.Open(At("none"), FileSystem::OpenMode::kRead).status();
  EXPECT_TRUE(absl::IsNotFound(missing)) << missing;
  EXPECT_NE(missing.message().find(At("none")), absl::string_view::npos) << missing;
  EXPECT_TRUE(
      absl::IsAlreadyExists(file_system_.Open(At("f"), FileSystem::OpenMode::kCreate).status()));
  EXPECT_TRUE(absl::IsAlreadyExists(file_system_.CreateDirectory(At("f"))));
  EXPECT_TRUE(absl::IsNotFound(file_system_.Unlink(At("none"))));
  EXPECT_FALSE(file_system_.IsDirectory(At("f")).value());
}

TEST_F(PosixTest, ADataDirectoryIsHeldByOneAtATime) {
  absl::StatusOr<DataDirectory> first = DataDirectory::Open(&file_system_, At("data"), "process 7");
  ASSERT_TRUE(first.ok()) << first.status();
  const absl::Status second = DataDirectory::Open(&file_system_, At("data"), "process 8").status();
  EXPECT_EQ(ExitStatusOf(second), 10) << second;
  EXPECT_NE(second.message().find("process 7"), absl::string_view::npos) << second;
  first = absl::UnknownError("closed");
  EXPECT_TRUE(DataDirectory::Open(&file_system_, At("data"), "process 8").ok());
}

TEST_F(PosixTest, ADataDirectoryOnAFullDiskAsksForSpace) {
  ASSERT_TRUE(file_system_.CreateDirectory(At("data")).ok());
  struct FullDisk : PosixFileSystem {
    absl::StatusOr<std::unique_ptr<FileLock>> LockFile(const std::string& path,
                                                       absl::string_view /*note*/) override {
      return absl::ErrnoToStatus(ENOSPC, path);
    }
  } full;
  const absl::Status refused = DataDirectory::Open(&full, At("data"), "").status();
  EXPECT_EQ(ExitStatusOf(refused), 12);
  EXPECT_THAT(std::string(refused.message()), ::testing::HasSubstr("check free space"));
}

TEST_F(PosixTest, ADataDirectoryThatCannotBeOneIsUnusable) {
  std::ofstream(At("file")) << "x";
  EXPECT_EQ(ExitStatusOf(DataDirectory::Open(&file_system_, At("file"), "").status()), 12);
  EXPECT_EQ(ExitStatusOf(DataDirectory::Open(&file_system_, At("no/parent"), "").status()), 12);
  ASSERT_EQ(::mkdir(At("closed").c_str(), 0500), 0);
  const uid_t user = ::geteuid();
  ASSERT_EQ(::seteuid(user == 0 ? 65'534 : user), 0);  // root may write anywhere
  EXPECT_EQ(ExitStatusOf(DataDirectory::Open(&file_system_, At("closed"), "").status()), 12);
  ASSERT_EQ(::seteuid(user), 0);
}

// A folder of somebody else's that may be passed through but not read, such as the parent of a data
// directory.
TEST_F(PosixTest, AFolderThatCannotBeReadIsSyncedAllTheSame) {
  ASSERT_EQ(::chmod(directory_.c_str(), 0311), 0);
  const uid_t user = ::geteuid();
  if (user == 0) {
    ASSERT_EQ(::seteuid(65'534), 0);  // root may read anything
  }
  const absl::Status listed = file_system_.List(directory_).status();
  const absl::Status synced = file_system_.SyncDirectory(directory_);
  if (user == 0) {
    ASSERT_EQ(::seteuid(user), 0);
  }
  ASSERT_EQ(::chmod(directory_.c_str(), 0700), 0);
  EXPECT_TRUE(absl::IsPermissionDenied(listed)) << listed;
  EXPECT_TRUE(synced.ok()) << synced;
}

TEST_F(PosixTest, TheLogWorksOnARealDisk) {
  absl::StatusOr<DataDirectory> directory = DataDirectory::Open(&file_system_, At("data"), "test");
  ASSERT_TRUE(directory.ok()) << directory.status();
  LogStoreOptions options = SmallOptions();
  options.directory = directory->wal_path();
  options.segment_bytes = 64 * 1024;
  LogModel model;
  for (uint64_t life = 1; life <= 3; ++life) {
    absl::StatusOr<OpenedLog> opened = LogStore::Open(&file_system_, options);
    ASSERT_TRUE(opened.ok()) << opened.status();
    EXPECT_EQ(LogModel::Of(&*opened), model);
    for (uint64_t i = 0; i < 100; ++i) {
      LogWrite write{.hard_state = MakeHardState(life, life, model.last()),
                     .entries = {MakeEntry(model.last() + 1, life, 900)}};
      if (i == 50) write.base = MakeBase(model.last() - 20, model.entries.end()[-21].term.value());
      ASSERT_TRUE(opened->store->Write(write).ok());
      model.Apply(write);
      RunFileJobs(&file_system_, opened->store.get());
    }
  }
  absl::StatusOr<OpenedLog> opened = LogStore::Open(&file_system_, options);
  ASSERT_TRUE(opened.ok()) << opened.status();
  EXPECT_EQ(LogModel::Of(&*opened), model);
}

TEST_F(PosixTest, SnapshotsWorkOnARealDisk) {
  absl::StatusOr<DataDirectory> directory = DataDirectory::Open(&file_system_, At("data"), "test");
  ASSERT_TRUE(directory.ok()) << directory.status();
  StorageOptions options;
  options.log = SmallOptions();
  options.log.directory = directory->wal_path();
  options.log.segment_bytes = 64 * 1024;
  options.snapshot_directory = directory->snapshots_path();
  std::vector<raft::SnapshotId> kept;
  for (uint64_t life = 1; life <= 4; ++life) {
    absl::StatusOr<OpenedStorage> opened = OpenStorage(&file_system_, options);
    ASSERT_TRUE(opened.ok()) << opened.status();
    EXPECT_EQ(opened->kept, kept);
    EXPECT_EQ(opened->snapshot, life > 1 ? std::optional(kept.back()) : std::nullopt);
    ASSERT_TRUE(
        opened->log.store
            ->Write({.hard_state = MakeHardState(1, 0, life - 1), .entries = {MakeEntry(life, 1)}})
            .ok());
    const std::string content = MakeContent(kSnapshotWriteBytesMax, life);
    const raft::SnapshotId id = IdOfContent(MakeBase(life, 1), content);
    SnapshotStore* const store = opened->snapshots.get();
    const SnapshotWrite write{.id = 1, .draft = 1, .base = id.base, .offset = 0, .bytes = content};
    ASSERT_TRUE(RunJob(store, write).status.ok());
    const SnapshotJobDone done = RunJob(store, SnapshotFinish{.id = 2, .draft = 1, .snapshot = id});
    ASSERT_TRUE(done.status.ok()) << done.status;
    kept = done.kept;
    const SnapshotJobDone read = RunJob(
        store, SnapshotRead{.id = 3, .snapshot = id, .offset = 0, .bytes_max = content.size()});
    EXPECT_EQ(read.bytes, content);
  }
  EXPECT_EQ(kept.size(), 2u);
  EXPECT_EQ(NamesIn(&file_system_, options.snapshot_directory).size(), 2u);
}

}  // namespace
}  // namespace lockd::storage
