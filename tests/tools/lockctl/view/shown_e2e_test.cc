// Tests the output of lockctl at a terminal and in a pipe.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>

#include "tests/support/cluster.h"
#include "tests/support/process.h"
#include "tests/support/program_path.h"
#include "tests/support/terminal.h"

namespace lockd::testing {
namespace {

using Json = nlohmann::json;

class ShownOutput : public ::testing::Test {
 protected:
  ShownOutput() { cluster_.StartAllAlike(); }

  e2e::Cluster cluster_{1};
  Words environment_ = cluster_.client_environment();
};

// The reader pauses for longer than the timeout while the list arrives.
TEST_F(ShownOutput, ALongListComesWholeHoweverSlowlyItIsRead) {
  Process holder = Process::Start(
      "lockbench", {"--held", "12000", "--in-flight", "1", "--seconds", "3600", "--warmup", "0s"},
      {.environment = environment_});
  holder.AwaitError("cycles/s");
  const ProcessResult list = RunProcess(
      "/bin/sh", {"-c", ProgramPath("lockctl") + " list --json --timeout 2s | { sleep 3; cat; }"},
      {.environment = environment_});
  EXPECT_EQ(list.error, "");
  const Json locks = Json::parse(list.output, nullptr, false);
  ASSERT_TRUE(locks.is_array());
  EXPECT_GE(locks.size(), 12'000u);
}

TEST_F(ShownOutput, NamesAreUtf8AtATerminalAndBytesInAPipe) {
  Terminal terminal(environment_);
  terminal.Type("lockctl get sp$'\\303'$'\\244'te\n");
  EXPECT_TRUE(terminal.Await("lock      späte"));
  terminal.Type("lockctl get 'sp\\xc3\\xa4te' | cat\n");
  EXPECT_TRUE(terminal.Await("lock      sp\\xc3\\xa4te"));
}

}  // namespace
}  // namespace lockd::testing
