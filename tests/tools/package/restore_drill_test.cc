// Tests the package's backup tools: the directory that keeps the newest backups, and the drill that
// restores the newest one.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/cluster.h"
#include "tests/support/program_path.h"

namespace lockd::e2e {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;

class RestoreDrill : public ::testing::Test {
 protected:
  void SetUp() override {
    std::filesystem::create_directory(backups_);
    std::filesystem::create_directory(scratch_);
    cluster_.StartAll();
    cluster_.WaitForLeader();
  }

  [[nodiscard]] testing::ProcessResult Save(const std::string& keep, const std::string& to) const {
    return testing::RunProcess(
        "lockctl", {"snapshot", "save", "--keep", keep, to, "--endpoints", cluster_.endpoints()});
  }
  [[nodiscard]] testing::ProcessResult Drill(const std::string& backup) const {
    return testing::RunProcess(LOCKD_PACKAGE_DIR "/lockd-restore-drill", {backup},
                               {.environment = DrillEnvironment()});
  }
  [[nodiscard]] testing::Words DrillEnvironment() const {
    const std::string programs =
        std::filesystem::path(testing::ProgramPath("lockctl")).parent_path();
    return {absl::StrCat("PATH=", late_, ":", programs, ":/usr/bin:/bin"), "TMPDIR=" + scratch_,
            "LOCKD_ENDPOINTS=" + cluster_.endpoints()};
  }
  // The drill runs this script instead of the program. The script can call the program as $real.
  void Replace(const std::string& program, const std::string& script) const {
    std::filesystem::create_directory(late_);
    const std::string file = absl::StrCat(late_, "/", program);
    std::ofstream(file) << "#!/bin/sh\nreal=" << testing::ProgramPath(program) << "\n" << script;
    std::filesystem::permissions(file, std::filesystem::perms::owner_all);
  }
  static std::vector<std::string> NamesIn(const std::string& directory) {
    std::vector<std::string> names;
    for (const auto& file : std::filesystem::directory_iterator(directory)) {
      names.push_back(file.path().filename());
    }
    std::sort(names.begin(), names.end());
    return names;
  }

  const TempDirectory directory_;
  const std::string backups_ = directory_.path() / "backups";
  const std::string scratch_ = directory_.path() / "scratch";
  const std::string late_ = directory_.path() / "late";  // searched before the usual programs
  Cluster cluster_{1};
};

TEST_F(RestoreDrill, TheNewestBackupsStayAndTheLastOneIsRestored) {
  BlockingClient client(cluster_.client_options());
  const auto session = client.OpenSession({.ttl = 4 * kPatience});
  ASSERT_TRUE(session.ok()) << session.status();
  std::vector<AcquireResult> held;
  std::vector<std::string> newest;
  for (int day = 0; day < 3; ++day) {
    held.push_back(session->Acquire(absl::StrCat("held-", day)));
    ASSERT_TRUE(held.back().granted()) << held.back().ToStatus();
    const testing::ProcessResult saved = Save("2", backups_);
    ASSERT_EQ(saved.exit_status, 0) << saved.error;
    newest.push_back(NamesIn(backups_).back());
  }
  EXPECT_THAT(NamesIn(backups_), ::testing::ElementsAre(newest[1], newest[2]));

  const testing::ProcessResult drill = Drill(backups_);
  EXPECT_EQ(drill.exit_status, 0) << drill.error;
  EXPECT_EQ(drill.output, absl::StrCat(backups_, "/", newest[2], ": restored, 3 of 3 locks\n"));
  EXPECT_THAT(NamesIn(scratch_), IsEmpty());
}

// `runuser -u lockd` starts the drill in root's home directory.
TEST_F(RestoreDrill, WorksWhereItMayNotLookAround) {
  ASSERT_EQ(Save("1", backups_).exit_status, 0);
  // Root can read any directory unless it drops that capability.
  const std::string shell =
      geteuid() == 0 ? "setpriv --bounding-set -dac_override,-dac_read_search sh" : "sh";
  const testing::ProcessResult drill = testing::RunProcess(
      "/bin/sh",
      {"-c", absl::StrCat("cd ", scratch_, " && mkdir ../shut && cd ../shut && exec ", shell,
                          " -c 'chmod 0 . && exec ", LOCKD_PACKAGE_DIR, "/lockd-restore-drill ",
                          backups_, "'")},
      {.environment = DrillEnvironment()});
  EXPECT_EQ(drill.exit_status, 0) << drill.error;
}

// The health check waits for the lock to end, so its owner is gone when the drill counts locks.
TEST_F(RestoreDrill, ALockMayEndMeanwhile) {
  BlockingClient client(cluster_.client_options());
  const auto session = client.OpenSession({.ttl = std::chrono::seconds(1)});
  ASSERT_TRUE(session.ok()) << session.status();
  const AcquireResult held = session->Acquire("short");
  ASSERT_TRUE(held.granted()) << held.ToStatus();
  ASSERT_EQ(Save("1", backups_).exit_status, 0);
  Replace("lockctl",
          "if [ $1 = health ]; then (shift; $real lock short \"$@\" --wait 60s -- true); fi\n"
          "exec $real \"$@\"\n");
  const testing::ProcessResult drill = Drill(backups_);
  EXPECT_EQ(drill.exit_status, 0) << drill.error;
  EXPECT_THAT(drill.output, HasSubstr(": restored, 1 of 1 locks\n"));
}

// Simulates a backup that contains more than the restored node reports.
TEST_F(RestoreDrill, LostLocksAreNoticed) {
  ASSERT_EQ(Save("1", backups_).exit_status, 0);
  Replace("lockd",
          "if [ $1 != restore ]; then exec $real \"$@\"; fi\n"
          "$real \"$@\" | sed 's/, 0 held locks$/, 500 held locks/'\n");
  const testing::ProcessResult drill = Drill(backups_);
  EXPECT_EQ(drill.exit_status, 1);
  EXPECT_THAT(drill.error, HasSubstr("has 500 locks, and the restored node 0"));
}

TEST_F(RestoreDrill, SaysWhatIsWrong) {
  const testing::ProcessResult empty = Drill(backups_);
  EXPECT_EQ(empty.exit_status, 1);
  EXPECT_THAT(empty.error, HasSubstr("there is no backup in"));

  ASSERT_EQ(Save("1", backups_).exit_status, 0);
  const std::string backup = absl::StrCat(backups_, "/", NamesIn(backups_).front());
  std::filesystem::resize_file(backup, std::filesystem::file_size(backup) - 1);
  const testing::ProcessResult damaged = Drill(backup);
  EXPECT_EQ(damaged.exit_status, 1);
  EXPECT_THAT(damaged.error, HasSubstr("cannot be restored"));
  EXPECT_THAT(NamesIn(scratch_), IsEmpty());
}

TEST_F(RestoreDrill, TheParentOfTheBackupDirectoryMustExist) {
  EXPECT_EQ(Save("2", backups_ + "/missing/too").exit_status, 2);
  EXPECT_EQ(Save("0", backups_).exit_status, 2);
  EXPECT_THAT(NamesIn(backups_), IsEmpty());
}

}  // namespace
}  // namespace lockd::e2e
