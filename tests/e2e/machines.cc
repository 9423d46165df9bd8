#include "tests/e2e/machines.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

int OwnNamespace() {
  const int fd = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
  LOCKD_CHECK(fd >= 0, "no /proc/thread-self/ns/net");
  return fd;
}

int NewNamespace() {
  LOCKD_CHECK(
      unshare(CLONE_NEWNET) == 0,
      "this test needs root, and the right to make network namespaces: ", std::strerror(errno));
  return OwnNamespace();
}

void Enter(int fd) {
  LOCKD_CHECK(setns(fd, CLONE_NEWNET) == 0, "setns: ", std::strerror(errno));
}

// Returns the command's output.
std::string Run(const std::string& script) {
  const testing::ProcessResult result =
      testing::RunProcess("/bin/sh", {"-ec", absl::StrCat("PATH=$PATH:/usr/sbin:/sbin\n", script)});
  EXPECT_EQ(result.exit_status, 0) << script << '\n' << result.error;
  return result.output;
}

void Drop(const std::string& packets) {
  Run(absl::StrCat("nft 'add rule inet cuts forward ", packets, " counter name dropped drop'"));
}

// wirefilter creates two interfaces, and forwards packets between them while it runs.
Process StartWirefilter(const std::string& left, const std::string& right, milliseconds delay) {
  // wirefilter splits its argument at the first colon, so each address is passed in a file.
  const TempDirectory plugs;
  const auto plug = [&plugs](const std::string& interface) {
    std::string path = plugs.path() / interface;
    std::ofstream(path) << "tap://" << interface << '\n';
    return path;
  };
  Process filter = Process::Start(
      "/usr/bin/wirefilter",
      {"-v", absl::StrCat(plug(left), ":", plug(right)), "-d", absl::StrCat(delay.count())},
      {.has_input = true});  // it exits when its input is closed
  EXPECT_NE(filter.AwaitError("starting"), "");
  return filter;
}

}  // namespace

Machines::Machines(size_t count, milliseconds delay) : outside_(OwnNamespace()) {
  for (size_t i = 0; i < count; ++i) machines_.push_back(NewNamespace());
  router_ = NewNamespace();
  Run(R"(
    ip link set lo up
    echo 1 >/proc/sys/net/ipv4/ip_forward
    nft 'table inet cuts { chain forward { type filter hook forward priority 0; }; }'
    nft add counter inet cuts dropped)");
  for (size_t i = 0; i < count; ++i) {
    LayCable(i, delay);
    Run(absl::StrCat("ip addr add 10.0.", i, ".1/24 dev to", i, "\nip link set to", i, " up"));
    On(i, [i] {
      Run(absl::StrCat("ip link set lo up\nip addr add ", Address(i), "/24 dev router\n",
                       "ip link set router up\nip route add default via 10.0.", i, ".1"));
    });
  }
}

void Machines::LayCable(size_t machine, milliseconds delay) {
  const std::string here = absl::StrCat("to", machine);
  if (delay == milliseconds(0)) {
    Run(absl::StrCat("ip link add ", here, " type veth peer name router"));
  } else {
    slow_cables_.push_back(StartWirefilter(here, "router", delay));
  }
  Run(absl::StrCat("ip link set router netns /proc/", getpid(), "/fd/", machines_[machine]));
}

Machines::~Machines() {
  Enter(outside_);
  for (const int fd : machines_) close(fd);
  close(router_);
  close(outside_);
}

std::string Machines::Address(size_t machine) {
  return absl::StrCat("10.0.", machine, ".2");
}

void Machines::On(size_t machine, const std::function<void()>& action) const {
  Enter(machines_[machine]);
  action();
  Enter(router_);
}

void Machines::Cut(size_t machine) {
  CutOneWay(machine, Direction::kFrom);
  CutOneWay(machine, Direction::kTo);
}

void Machines::CutOneWay(size_t machine, Direction direction) {
  Drop(absl::StrCat(direction == Direction::kFrom ? "ip saddr " : "ip daddr ", Address(machine)));
}

void Machines::Lose(int percent) {
  Drop(absl::StrCat("numgen random mod 100 < ", percent));
}

void Machines::HealAll() {
  Run("nft flush chain inet cuts forward");
}

uint64_t Machines::CountDroppedPackets() const {
  return std::stoull(Run("nft list counter inet cuts dropped | sed -n 's/.*packets //p'"));
}

}  // namespace lockd::e2e
