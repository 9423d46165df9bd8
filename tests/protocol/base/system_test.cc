#include "protocol/base/system.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <set>
#include <thread>

namespace lockd::sys {
namespace {

int OptionOf(int socket, int level, int option) {
  int value = -1;
  socklen_t size = sizeof(value);
  EXPECT_EQ(getsockopt(socket, level, option, &value, &size), 0);
  return value;
}

TEST(System, EveryNewDescriptorIsClosedOnExec) {
  int ends[4];
  ASSERT_TRUE(OpenPipe(ends));
  ASSERT_TRUE(OpenNonBlockingPipe(ends + 2));
  const int replaced = dup(ends[0]);
  ASSERT_TRUE(ReplaceDescriptor(replaced, ends[1]));
  EXPECT_EQ(fcntl(replaced, F_GETFL) & O_ACCMODE, O_WRONLY);
  sigset_t none;
  sigemptyset(&none);
  for (const int descriptor : {ends[0], ends[1], ends[2], ends[3], replaced, OpenTcpSocket(AF_INET),
                               OpenPlaceholder(), OpenBootTimer(), OpenSignalQueue(none)}) {
    EXPECT_EQ(fcntl(descriptor, F_GETFD), FD_CLOEXEC) << descriptor;
    close(descriptor);
  }
}

TEST(System, SocketOptionsReachTheKernel) {
  const int socket = OpenTcpSocket(AF_INET);
  ProbeIdleSocket(socket, /*idle_s=*/30, /*interval_s=*/10, /*count=*/3);
  LimitUnacknowledgedTime(socket, 1'500);
  EXPECT_EQ(OptionOf(socket, SOL_SOCKET, SO_KEEPALIVE), 1);
  EXPECT_EQ(OptionOf(socket, IPPROTO_TCP, TCP_KEEPIDLE), 30);
  EXPECT_EQ(OptionOf(socket, IPPROTO_TCP, TCP_KEEPINTVL), 10);
  EXPECT_EQ(OptionOf(socket, IPPROTO_TCP, TCP_KEEPCNT), 3);
  EXPECT_EQ(OptionOf(socket, IPPROTO_TCP, TCP_USER_TIMEOUT), 1'500);
  close(socket);
}

TEST(System, ClosesOnlyTheDescriptorsFromTheFirst) {
  const pid_t child = fork();
  if (child == 0) {
    for (const int descriptor : {99, 100, 200}) dup2(STDERR_FILENO, descriptor);
    CloseDescriptorsFrom(100);
    _exit(fcntl(99, F_GETFD) >= 0 && fcntl(100, F_GETFD) < 0 && fcntl(200, F_GETFD) < 0 ? 0 : 1);
  }
  int status = -1;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

TEST(System, FindsAZombieInItsGroup) {
  const pid_t child = fork();
  if (child == 0) {
    SetProcessName("a) R 1 (b");
    _exit(setpgid(0, 0));
  }
  siginfo_t info{};
  ASSERT_EQ(waitid(P_PID, static_cast<id_t>(child), &info, WEXITED | WNOWAIT), 0);
  using ::testing::_;
  using ::testing::Contains;
  using ::testing::FieldsAre;
  const std::vector<ProcessEntry> processes = VisibleProcesses(getpid());
  EXPECT_THAT(processes, Contains(FieldsAre(child, getpid(), child, "a) R 1 (b", true, _)));
  EXPECT_THAT(processes, Contains(FieldsAre(getpid(), getppid(), getpgrp(), _, false, _)));
  waitpid(child, nullptr, 0);
}

// A process that runs `work` in a group of its own, until one of its descendants reports.
class Family {
 public:
  template <typename Work>
  explicit Family(Work work) {
    int ends[2];
    EXPECT_TRUE(OpenPipe(ends));
    root_ = fork();
    if (root_ == 0) {
      setpgid(0, 0);
      AdoptOrphans();
      work([&] {
        const pid_t self = getpid();
        if (write(ends[1], &self, sizeof(self)) < 0) _exit(1);
        for (;;) pause();
      });
      for (;;) pause();
    }
    close(ends[1]);
    EXPECT_EQ(read(ends[0], &reporter_, sizeof(reporter_)), sizeof(reporter_));
    close(ends[0]);
  }
  ~Family() {
    kill(-root_, SIGKILL);
    waitpid(root_, nullptr, 0);
  }

  pid_t root() const { return root_; }
  pid_t reporter() const { return reporter_; }
  std::set<pid_t> Visible() const {
    std::set<pid_t> ids;
    for (const ProcessEntry& process : VisibleProcesses(root_)) ids.insert(process.pid);
    return ids;
  }

 private:
  pid_t root_ = 0;
  pid_t reporter_ = 0;
};

TEST(System, ReadsOnlyTheDescendantsOfAQuietProcess) {
  const Family family([](auto report) {
    std::thread([&] {
      if (fork() == 0) report();
      for (;;) pause();
    }).join();
  });
  const bool lists_children = access("/proc/thread-self/children", R_OK) == 0;
  const std::set<pid_t> visible = family.Visible();
  EXPECT_THAT(visible, ::testing::IsSupersetOf({family.root(), family.reporter()}));
  EXPECT_EQ(visible.contains(getpid()), !lists_children);
}

TEST(System, FindsADescendantWhileItsOlderSiblingsExit) {
  int exits[2];  // Each byte ends one sibling.
  ASSERT_TRUE(OpenPipe(exits));
  const Family family([&](auto report) {
    std::signal(SIGCHLD, SIG_IGN);
    for (int number = 0; number < 300; ++number) {
      if (char byte = 0; fork() == 0) _exit(read(exits[0], &byte, 1) == 1 ? 0 : 1);
    }
    if (fork() == 0) report();
  });
  for (int round = 0; round < 30; ++round) {
    ASSERT_EQ(write(exits[1], "0123456789", 10), 10);
    ASSERT_TRUE(family.Visible().contains(family.reporter())) << round;
  }
  for (const int end : exits) close(end);
}

TEST(System, EverySignalHasAName) {
  EXPECT_EQ(SignalName(SIGTERM), "TERM");
  EXPECT_EQ(SignalName(40), "signal 40");
}

}  // namespace
}  // namespace lockd::sys
