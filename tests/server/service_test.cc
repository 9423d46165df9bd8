// Checks the notifications that a node sends to its service manager. The test acts as systemd.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "tests/support/cluster.h"
#include "tests/support/service_socket.h"

namespace lockd::e2e {
namespace {

using testing::ServiceSocket;

class Service : public ::testing::Test {
 protected:
  [[nodiscard]] std::string SocketPath() const { return directory_.path() / "notify"; }

  const TempDirectory directory_;
};

// A new cluster needs all its initial members, but the service does not wait for them.
TEST_F(Service, ANodeIsReadyWithoutALeader) {
  const ServiceSocket service(SocketPath());
  Cluster cluster(3);
  cluster.set_environment(0, {"NOTIFY_SOCKET=" + SocketPath(), "WATCHDOG_USEC=20000"});
  cluster.Start(0);
  EXPECT_EQ(service.Next(), "STATUS=reading the log");
  EXPECT_EQ(service.Next(), "READY=1\nSTATUS=node 1 has no leader");
  for (int beat = 0; beat < 20; ++beat) EXPECT_EQ(service.Next(), "WATCHDOG=1");
}

void ExpectNoWatchdogMessages(const ServiceSocket& service, Cluster& cluster) {
  cluster.Start(0);
  ASSERT_TRUE(service.Await("STATUS=node 1 is the leader"));
  EXPECT_EQ(cluster.Stop(0), 0);
  EXPECT_EQ(service.Next(), "STOPPING=1\nSTATUS=stopping");
  EXPECT_EQ(service.Receive(), "");
}

TEST_F(Service, WithoutAWatchdogANodeSaysOnlyWhatChanges) {
  const ServiceSocket service(SocketPath());
  Cluster cluster(1);
  cluster.set_environment(0, {"NOTIFY_SOCKET=" + SocketPath()});
  ExpectNoWatchdogMessages(service, cluster);
}

TEST_F(Service, TheWatchdogOfAnotherProcessAndAnAbstractSocket) {
  const std::string name = absl::StrCat("@lockd-test-", getpid());
  const ServiceSocket service(name);
  Cluster cluster(1);
  cluster.set_environment(0, {"NOTIFY_SOCKET=" + name, "WATCHDOG_USEC=1000", "WATCHDOG_PID=1"});
  ExpectNoWatchdogMessages(service, cluster);
}

TEST_F(Service, ANodeRunsWhereNobodyListens) {
  Cluster cluster(1);
  for (const std::string& socket :
       {SocketPath(), std::string("vsock:2:1"), SocketPath() + std::string(200, 'x')}) {
    cluster.set_environment(0, {"NOTIFY_SOCKET=" + socket, "WATCHDOG_USEC=1000"});
    cluster.Start(0);
    cluster.WaitForLeader();
    EXPECT_EQ(cluster.Stop(0), 0) << socket;
  }
  EXPECT_TRUE(
      cluster.AwaitLog(0, "ignoring NOTIFY_SOCKET, which is not a valid socket name: vsock"));
}

}  // namespace
}  // namespace lockd::e2e
