// SlowDisk and SlowNetwork, with real system calls. Only lower bounds on time are asserted.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/bench/compare/delays/slow_disk.h"
#include "tests/bench/compare/delays/slow_network.h"
#include "tests/bench/compare/drivers/system.h"

namespace lockd::compare {
namespace {

constexpr int64_t kDelayUs = 20'000;

class CompareSlowDisk : public ::testing::Test {
 protected:
  CompareSlowDisk() { std::filesystem::create_directories(folder_); }
  ~CompareSlowDisk() override { std::filesystem::remove_all(folder_); }

  // Runs `server` in a child, in `folder_`, and returns how many of its calls were delayed.
  int64_t DelayedCalls(const std::function<bool()>& server, bool is_serial = false) {
    SlowDisk disk(is_serial);
    disk.SetDelay(kDelayUs);
    EXPECT_TRUE(disk.Prepare().ok());
    const int64_t start_ns = NowNs();
    const pid_t child = fork();
    if (child == 0) {
      _exit(chdir(folder_.c_str()) == 0 && disk.InterceptThisProcess() && server() ? 0 : 1);
    }
    EXPECT_EQ(disk.Serve().message(), "");
    int status = -1;
    waitpid(child, &status, 0);
    EXPECT_EQ(status, 0);
    EXPECT_GE(NowNs() - start_ns, disk.held().count * kDelayUs * 1'000);
    return disk.held().count;
  }

  static int Create(int flags = 0) { return open("file", O_CREAT | O_RDWR | flags, 0600); }
  static bool WriteWith(int fd, int flags) {
    char byte = 'x';
    const iovec data{&byte, 1};
    return pwritev2(fd, &data, 1, 0, flags) == 1;
  }

  const std::filesystem::path folder_ = absl::StrCat(::testing::TempDir(), "slow-disk-", getpid());
};

TEST_F(CompareSlowDisk, DelaysEachKindOfSyncOnce) {
  const std::pair<const char*, std::function<bool()>> rows[] = {
      {"fsync", [] { return fsync(Create()) == 0; }},
      {"fdatasync without libc", [] { return syscall(SYS_fdatasync, Create()) == 0; }},
      {"sync_file_range",
       [] { return sync_file_range(Create(), 0, 0, SYNC_FILE_RANGE_WRITE) == 0; }},
      {"msync",
       [] {
         const int fd = Create();
         return write(fd, "x", 1) == 1 &&
                msync(mmap(nullptr, 1, PROT_WRITE, MAP_SHARED, fd, 0), 1, MS_SYNC) == 0;
       }},
      {"RWF_DSYNC", [] { return WriteWith(Create(), RWF_DSYNC); }},
      {"O_SYNC", [] { return write(Create(O_SYNC), "x", 1) == 1; }},
      {"O_DSYNC", [] { return pwrite(Create(O_DSYNC), "x", 1, 0) == 1; }},
      {"O_DSYNC and RWF_DSYNC", [] { return WriteWith(Create(O_DSYNC), RWF_DSYNC); }},
  };
  for (const auto& [name, server] : rows) EXPECT_EQ(DelayedCalls(server), 1) << name;
}

TEST_F(CompareSlowDisk, DoesNotDelayOtherWrites) {
  const auto server = [] {
    const int fd = Create();
    return write(fd, "x", 1) == 1 && WriteWith(fd, 0) && write(dup2(fd, 1'000), "x", 1) == 1;
  };
  EXPECT_EQ(DelayedCalls(server), 0);
}

TEST_F(CompareSlowDisk, OpensFilesAsTheServerWould) {
  const auto server = [] {
    const int first = openat(open(".", O_RDONLY), "file", O_CREAT | O_WRONLY | O_DSYNC, 0600);
    const int second = Create(O_DSYNC | O_APPEND | O_CLOEXEC);
    return write(first, "a", 1) == 1 && write(second, "b", 1) == 1 && fcntl(first, F_GETFD) == 0 &&
           fcntl(second, F_GETFD) == FD_CLOEXEC && Create(O_DSYNC | O_EXCL) < 0 && errno == EEXIST;
  };
  EXPECT_EQ(DelayedCalls(server), 2);
  std::string content;
  std::ifstream(folder_ / "file") >> content;
  EXPECT_EQ(content, "ab");
}

// DelayedCalls checks that the four delays add up.
TEST_F(CompareSlowDisk, ASerialDiskQueuesConcurrentSyncs) {
  const auto server = [] {
    const int fd = Create();
    for (int i = 0; i < 4; ++i) {
      if (fork() == 0) _exit(fdatasync(fd));
    }
    int succeeded = 0;
    for (int status = 0; wait(&status) > 0;) succeeded += status == 0;
    return succeeded == 4;
  };
  EXPECT_EQ(DelayedCalls(server, /*is_serial=*/true), 4);
}

TEST(CompareSlowNetwork, DelaysBothDirectionsAndDeliversEverythingBeforeTheEnd) {
  const std::vector<uint16_t> ports = FreePorts(2).value();
  const Descriptor listener = Listen(ports[1]).value();
  SlowNetwork network(kDelayUs);
  ASSERT_TRUE(network.AddRoute(ports[0], ports[1]).ok());
  ASSERT_TRUE(network.Serve().ok());
  std::string reply;
  for (int i = 0; i < 500'000; ++i) absl::StrAppend(&reply, i, " ");

  Stream caller{.socket = Dial(ports[0]).value(), .out = "?"};
  std::thread server([&reply, callee = Stream{Accept(listener).value()}]() mutable {
    EXPECT_TRUE(callee.Fill(0));
    EXPECT_EQ(send(callee.socket.fd(), reply.data(), reply.size(), 0), std::ssize(reply));
    callee.socket = Descriptor();
  });
  const int64_t start_ns = NowNs();
  EXPECT_TRUE(caller.Flush() && caller.Fill(0));
  EXPECT_GE(NowNs() - start_ns, kDelayUs * 1'000);
  while (caller.Fill(0)) continue;
  server.join();
  EXPECT_TRUE(caller.in == reply);
  EXPECT_GE(network.held().count, 2);
}

}  // namespace
}  // namespace lockd::compare
