// The programs of client/examples against a cluster.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

using ::testing::HasSubstr;

using testing::ProcessResult;
using testing::RunProcess;

TEST(Examples, EachRunsAgainstThreeNodes) {
  Cluster cluster(3);
  cluster.StartAll();
  cluster.WaitForLeader();
  const std::pair<const char*, const char*> examples[] = {
      {"example_barrier", "no party passed too early: yes"},
      {"example_blocking", ""},
      {"example_coroutine", ""},
      {"example_election", "the leader is at 10.0.0.1:8081"},
      {"example_fenced_file", "the late write was refused, the file says \"by the second\""},
      {"example_fenced_http", "412"},
      {"example_fenced_sqlite", "the late write was refused, the balance is 50"},
      {"example_fenced_write", "refused"},
      {"example_latch", "all parts are done"},
      {"example_once_a_day", "writing today's report"},
      {"example_once_a_day", "already done"},
      {"example_readers_writer", "the writer is alone"},
      {"example_reentrant_lock", "60 and 40"},
      {"example_semaphore", "5 workers served, never more than 3 at a time: yes"},
      {"example_tree", "the whole table is read"},
      {"example_work_queue", "each job is done once: yes"}};
  for (const auto& [program, said] : examples) {
    const ProcessResult ended = RunProcess(program, {"--endpoints", cluster.endpoints()});
    EXPECT_EQ(ended.exit_status, 0) << program << ": " << ended.output << ended.error;
    EXPECT_THAT(ended.output, HasSubstr(said)) << program;
  }
}

}  // namespace
}  // namespace lockd::e2e
