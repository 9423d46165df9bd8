// Tests how a node behaves towards the reader of its log.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <string>

#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// A full pipe without an active reader.
TEST(NodeLog, StandsInNobodysWay) {
  Cluster cluster(1);
  ASSERT_EQ(mkfifo(cluster.log_path(0).c_str(), 0600), 0);
  const int pipe = open(cluster.log_path(0).c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC);
  ASSERT_GE(pipe, 0);
  const std::string filler(4096, '.');
  while (write(pipe, filler.data(), filler.size()) > 0) continue;

  cluster.Start(0);
  cluster.WaitForLeader();
  std::string log;
  EXPECT_TRUE(Eventually([&] {
    std::string chunk(65'536, '\0');
    const ssize_t size = read(pipe, chunk.data(), chunk.size());
    if (size > 0) log.append(chunk, 0, static_cast<size_t>(size));
    return log.find("serving as leader") != std::string::npos;
  }));
  EXPECT_EQ(cluster.Stop(0), 0);
  close(pipe);
}

// `systemctl reload` sends the same signal.
TEST(NodeLog, HasAnotherLevelAfterAHangUp) {
  const TempDirectory directory;
  const std::string path = directory.path() / "lockd.conf";
  std::ofstream(path) << "log-level = error\n";
  Cluster cluster(1, {"--config", path});
  cluster.Start(0);
  cluster.WaitForLeader();
  EXPECT_THAT(cluster.ReadLog(0), Not(HasSubstr("info")));
  std::ofstream(path) << "log-level = loud\n";
  cluster.process(0).Signal(SIGHUP);
  EXPECT_TRUE(Eventually([&] {
    return cluster.ReadLog(0).find("nothing changes: lockd: " + path + ":1: log-level") !=
           std::string::npos;
  }));
  std::ofstream(path) << "log-level = info\nretry-after = 7ms\n";
  cluster.process(0).Signal(SIGHUP);
  EXPECT_TRUE(Eventually([&] {
    return cluster.ReadLog(0).find("after a restart: retry-after (100ms -> 7ms)") !=
           std::string::npos;
  }));
  EXPECT_TRUE(cluster.AwaitLog(0, "the log level is info"));
  EXPECT_EQ(cluster.Stop(0), 0);
}

}  // namespace
}  // namespace lockd::e2e
