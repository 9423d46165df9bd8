// Tests the output of lockctl at a terminal and in a pipe.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <string>

#include "tests/support/process.h"
#include "tests/support/program_path.h"
#include "tests/support/terminal.h"

namespace lockd::testing {
namespace {

using Json = nlohmann::json;

class ShownOutput : public ::testing::Test {
 protected:
  ShownOutput() : folder_(MakeFolder()), node_(StartNode(folder_)) {
    const std::string line = node_.AwaitError("clients at ");
    const size_t begin = line.find("clients at ") + std::string("clients at ").size();
    environment_ = {"LOCKD_ENDPOINTS=" + line.substr(begin, line.find(',', begin) - begin)};
    node_.AwaitError("serving as leader");
  }
  ~ShownOutput() override {
    node_.Signal(SIGKILL);
    node_.Await();
    std::error_code ignored;
    std::filesystem::remove_all(folder_, ignored);
  }

  static std::string MakeFolder() {
    std::string path = (std::filesystem::temp_directory_path() / "lockd-shown-XXXXXX").string();
    EXPECT_NE(mkdtemp(path.data()), nullptr);
    return path;
  }
  static Process StartNode(const std::string& folder) {
    return Process::Start("lockd", {"--data-dir", folder + "/data", "--client-listen",
                                    "127.0.0.1:0", "--peer-listen", "127.0.0.1:0"});
  }

  std::string folder_;
  Process node_;
  Words environment_;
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
