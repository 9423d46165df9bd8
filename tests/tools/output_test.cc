// Tests that every program reports a failure to write its output.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/support/process.h"
#include "tests/support/program_path.h"

namespace lockd::testing {
namespace {

using ::testing::StartsWith;

TEST(Output, ThatCannotBeWrittenIsAFailureOfEveryProgram) {
  for (const std::string program :
       {"lockd", "lockctl", "lockbench", "wal_dump", "raft_script", "sim"}) {
    for (const std::string flag : {" --help", " --version"}) {
      SCOPED_TRACE(program + flag);
      const std::string command = ProgramPath(program) + flag;
      EXPECT_EQ(RunProcess("/bin/sh", {"-c", command + " >/dev/null"}).exit_status, 0);
      const ProcessResult full = RunProcess("/bin/sh", {"-c", command + " >/dev/full"});
      EXPECT_EQ(full.exit_status, 4);
      EXPECT_THAT(full.error, StartsWith(program + ": the output could not be written"));
      EXPECT_EQ(RunProcess("/bin/sh", {"-c", command + " >&-"}).exit_status, 4);
    }
  }
}

}  // namespace
}  // namespace lockd::testing
