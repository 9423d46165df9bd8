#include "tests/bench/compare/delays/slow_disk.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstddef>
#include <cstring>
#include <string>

#include "absl/strings/str_cat.h"

namespace lockd::compare {
namespace {

// A filter sees a write's descriptor, but not the flags of its file. This process therefore opens
// each O_DSYNC file for the server and gives it a descriptor in this range, which the filter can
// test. No workload opens so many connections that the server reaches the range by itself.
constexpr int kSyncDescriptors = 64;
constexpr int kFirstSyncDescriptor = 15 * kSyncDescriptors;

constexpr long kWriteCalls[] = {SYS_write, SYS_writev, SYS_pwrite64, SYS_pwritev, SYS_pwritev2};
constexpr uint32_t kSyncWriteFlags = RWF_SYNC | RWF_DSYNC;

sock_filter Instruction(int code, size_t operand, size_t skip_if_false = 0) {
  return {static_cast<uint16_t>(code), 0, static_cast<uint8_t>(skip_if_false),
          static_cast<uint32_t>(operand)};
}

// Loads the low half of an argument, on a little-endian machine.
sock_filter LoadArgument(size_t number) {
  return Instruction(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, args) + 8 * number);
}

std::vector<sock_filter> HasFlag(size_t argument, uint32_t flags) {
  return {LoadArgument(argument), Instruction(BPF_JMP | BPF_JSET | BPF_K, flags, 1)};
}

// The filter is not a security boundary, so it does not check the architecture of a call.
std::vector<sock_filter> NewFilter() {
  std::vector<sock_filter> filter;
  // If `test` fails, it skips one instruction.
  const auto notify = [&](long call, const std::vector<sock_filter>& test = {}) {
    filter.push_back(Instruction(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)));
    filter.push_back(
        Instruction(BPF_JMP | BPF_JEQ | BPF_K, static_cast<size_t>(call), test.size() + 1));
    filter.insert(filter.end(), test.begin(), test.end());
    filter.push_back(Instruction(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF));
  };
  for (const long call : {SYS_fsync, SYS_fdatasync, SYS_sync, SYS_syncfs, SYS_sync_file_range}) {
    notify(call);
  }
  notify(SYS_msync, HasFlag(2, MS_SYNC));
  notify(SYS_pwritev2, HasFlag(5, kSyncWriteFlags));
  notify(SYS_openat, HasFlag(2, O_DSYNC));  // O_SYNC includes this bit
#ifdef SYS_open
  notify(SYS_open, HasFlag(1, O_DSYNC));
#endif
  for (const long call : kWriteCalls) {
    notify(call, {LoadArgument(0),
                  Instruction(BPF_ALU | BPF_AND | BPF_K, ~uint32_t{kSyncDescriptors - 1}),
                  Instruction(BPF_JMP | BPF_JEQ | BPF_K, kFirstSyncDescriptor, 1)});
  }
  filter.push_back(Instruction(BPF_RET | BPF_K, SECCOMP_RET_ALLOW));
  return filter;
}

// The child's message to the parent: an errno value, and the listener if that value is 0.
struct ListenerMessage {
  int error = 0;
  iovec data{&error, sizeof error};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
  msghdr header{};

  ListenerMessage() {
    header.msg_iov = &data;
    header.msg_iovlen = 1;
    header.msg_control = control;
    header.msg_controllen = sizeof control;
  }
};

}  // namespace

absl::Status SlowDisk::Prepare() {
  filter_ = NewFilter();
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
    return SystemError("socketpair");
  }
  parent_end_ = Descriptor(ends[0]);
  child_end_ = Descriptor(ends[1]);
  return absl::OkStatus();
}

bool SlowDisk::InterceptThisProcess() {
  // SPEC_ALLOW keeps the kernel from enabling slow mitigations for the server. WAIT_KILLABLE_RECV
  // keeps signals from restarting a call, which would then be delayed twice.
  constexpr unsigned long kFlags = SECCOMP_FILTER_FLAG_NEW_LISTENER |
                                   SECCOMP_FILTER_FLAG_SPEC_ALLOW |
                                   SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
  const sock_fprog program{static_cast<uint16_t>(filter_.size()), filter_.data()};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  const auto listener =
      static_cast<int>(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, kFlags, &program));
  ListenerMessage message;
  if (listener < 0) {
    message.error = errno;
    message.header.msg_controllen = 0;
  } else {
    cmsghdr* const rights = CMSG_FIRSTHDR(&message.header);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(sizeof listener);
    std::memcpy(CMSG_DATA(rights), &listener, sizeof listener);
  }
  return sendmsg(child_end_.fd(), &message.header, 0) > 0 && listener >= 0;
}

absl::Status SlowDisk::Serve() {
  child_end_ = Descriptor();
  ListenerMessage message;
  if (recvmsg(parent_end_.fd(), &message.header, MSG_CMSG_CLOEXEC) <= 0) {
    return absl::UnavailableError("the server exited before its syncs were intercepted");
  }
  const cmsghdr* const rights = CMSG_FIRSTHDR(&message.header);
  if (rights == nullptr) {
    errno = message.error;
    return SystemError("cannot delay syncs, which needs seccomp and Linux 5.19");
  }
  int listener = -1;
  std::memcpy(&listener, CMSG_DATA(rights), sizeof listener);
  listener_ = Descriptor(listener);
  // SECCOMP_IOCTL_NOTIF_SET_FLAGS with SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP, which older headers
  // lack. From Linux 6.6 on, it makes both wake-ups cheaper by keeping them on one core.
  ioctl(listener_.fd(), SECCOMP_IOW(4, __u64), 1UL);
  return thread_.Start([this] { Run(); });
}

void SlowDisk::Run() {
  std::vector<pollfd> watched = {{listener_.fd(), POLLIN, 0}};
  while (thread_.Wait(watched, calls_.empty() ? DelayThread::kNever : calls_.front().due_ns)) {
    if ((watched[0].revents & POLLHUP) != 0) return;  // the server has exited
    if ((watched[0].revents & POLLIN) != 0) Receive();
    for (; !calls_.empty() && calls_.front().due_ns <= NowNs(); calls_.pop_front()) {
      thread_.Count(NowNs() - calls_.front().arrived_ns);
      Resume(calls_.front().id);
    }
  }
}

void SlowDisk::Receive() {
  seccomp_notif call{};
  if (ioctl(listener_.fd(), SECCOMP_IOCTL_NOTIF_RECV, &call) != 0) return;  // it was interrupted
  const long number = call.data.nr;
  const __u64* const arguments = call.data.args;
  const auto descriptor = static_cast<int>(arguments[0]);
  if (number == SYS_openat) return OpenForServer(call, descriptor, arguments + 1);
#ifdef SYS_open
  if (number == SYS_open) return OpenForServer(call, AT_FDCWD, arguments);
#endif
  const bool is_plain_write = std::ranges::count(kWriteCalls, number) > 0 &&
                              !sync_descriptors_.contains(descriptor) &&
                              (number != SYS_pwritev2 || (arguments[5] & kSyncWriteFlags) == 0);
  if (is_plain_write) return Resume(call.id);
  const int64_t now_ns = NowNs();
  const bool queues = is_serial_ && !calls_.empty();
  const int64_t start_ns = queues ? std::max(now_ns, calls_.back().due_ns) : now_ns;
  calls_.push_back({call.id, now_ns, start_ns + delay_ns_});
}

// `arguments` are those of open(): path, flags and mode.
void SlowDisk::OpenForServer(const seccomp_notif& call, int directory, const __u64* arguments) {
  const std::string process = absl::StrCat("/proc/", call.pid);
  char name[PATH_MAX + 1] = {};
  const Descriptor memory(open((process + "/mem").c_str(), O_RDONLY | O_CLOEXEC));
  if (pread(memory.fd(), name, PATH_MAX, static_cast<off_t>(arguments[0])) <= 0) {
    return Resume(call.id, EFAULT);
  }
  const std::string base =
      directory == AT_FDCWD ? process + "/cwd/" : absl::StrCat(process, "/fd/", directory, "/");
  const std::string path = name[0] == '/' ? name : base + name;
  const auto flags = static_cast<int>(arguments[1]);
  const Descriptor file(open(path.c_str(), flags | O_CLOEXEC, static_cast<mode_t>(arguments[2])));
  if (!file.is_open()) return Resume(call.id, errno);

  for (int fd = kFirstSyncDescriptor; fd < kFirstSyncDescriptor + kSyncDescriptors; ++fd) {
    struct stat unused {};
    if (lstat(absl::StrCat(process, "/fd/", fd).c_str(), &unused) == 0) continue;
    sync_descriptors_.insert(fd);
    seccomp_notif_addfd addition{call.id, SECCOMP_ADDFD_FLAG_SETFD | SECCOMP_ADDFD_FLAG_SEND,
                                 static_cast<uint32_t>(file.fd()), static_cast<uint32_t>(fd),
                                 static_cast<uint32_t>(flags & O_CLOEXEC)};
    if (ioctl(listener_.fd(), SECCOMP_IOCTL_NOTIF_ADDFD, &addition) < 0) Resume(call.id, errno);
    return;
  }
  Resume(call.id, EMFILE);
}

void SlowDisk::Resume(uint64_t id, int error) const {
  seccomp_notif_resp response{id, 0, -error, 0};
  if (error == 0) response.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
  ioctl(listener_.fd(), SECCOMP_IOCTL_NOTIF_SEND, &response);  // fails if the server was killed
}

}  // namespace lockd::compare
