#include "protocol/base/system.h"

#include <dirent.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <ctime>
#include <fstream>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/base/system_threads.h"

namespace lockd::sys {
namespace {

constexpr int64_t kNsPerSecond = 1'000'000'000;

int64_t ReadNs(clockid_t clock) {
  timespec reading;
  clock_gettime(clock, &reading);
  return int64_t{reading.tv_sec} * kNsPerSecond + reading.tv_nsec;
}

void SetOption(int socket, int level, int option, int value) {
  (void)setsockopt(socket, level, option, &value, sizeof(value));
}

}  // namespace

int64_t BootNs() {
  return ReadNs(CLOCK_BOOTTIME);
}

int64_t MonotonicNs() {
  return ReadNs(CLOCK_MONOTONIC);
}

int64_t RawNs() {
  return ReadNs(CLOCK_MONOTONIC_RAW);
}

int OpenBootTimer() {
  return timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
}

bool SetBootTimer(int timer, int64_t after_ns) {
  itimerspec spec{};
  spec.it_value.tv_sec = after_ns / kNsPerSecond;
  spec.it_value.tv_nsec = after_ns % kNsPerSecond;
  return timerfd_settime(timer, 0, &spec, nullptr) == 0;
}

std::string RandomBytes(size_t count) {
  std::string bytes(count, '\0');
  const ssize_t got = getrandom(bytes.data(), count, 0);
  LOCKD_CHECK(got == static_cast<ssize_t>(count), "getrandom returned ", got, " for ", count);
  return bytes;
}

uint64_t RandomNumber() {
  return LoadLittle<uint64_t>(RandomBytes(sizeof(uint64_t)).data());
}

int OpenTcpSocket(int family) {
  return socket(family, SOCK_STREAM | SOCK_CLOEXEC, IPPROTO_TCP);
}

bool OpenPipe(int ends[2]) {
  return pipe2(ends, O_CLOEXEC) == 0;
}

bool OpenNonBlockingPipe(int ends[2]) {
  return pipe2(ends, O_CLOEXEC | O_NONBLOCK) == 0;
}

int OpenPlaceholder() {
  return eventfd(0, EFD_CLOEXEC);
}

bool ReplaceDescriptor(int target, int source) {
  return dup3(source, target, O_CLOEXEC) >= 0;
}

void CloseDescriptorsFrom(int first) {
#ifdef SYS_close_range  // musl, and glibc before 2.34, have no function for it
  if (syscall(SYS_close_range, first, ~0U, 0) == 0) return;
#endif
  // Kernels before 5.9 and some containers lack close_range. The limit can be as high as a billion.
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  const auto end = static_cast<int>(std::min<rlim_t>(limit.rlim_cur, 65'536));
  for (int descriptor = first; descriptor < end; ++descriptor) close(descriptor);
}

void ProbeIdleSocket(int socket, int idle_s, int interval_s, std::optional<int> count) {
  SetOption(socket, IPPROTO_TCP, TCP_KEEPIDLE, idle_s);
  SetOption(socket, IPPROTO_TCP, TCP_KEEPINTVL, interval_s);
  if (count.has_value()) SetOption(socket, IPPROTO_TCP, TCP_KEEPCNT, *count);
  SetOption(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
}

void LimitUnacknowledgedTime(int socket, int limit_ms) {
  SetOption(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, limit_ms);
}

void DeferAccept(int listener, int silence_s) {
  SetOption(listener, IPPROTO_TCP, TCP_DEFER_ACCEPT, silence_s);
}

int64_t InputAgeMs(int socket) {
  tcp_info info{};
  socklen_t size = sizeof(info);
  return getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info.tcpi_last_data_recv
                                                                      : 0;
}

int64_t SegmentAgeMs(int socket) {
  tcp_info info{};
  socklen_t size = sizeof(info);
  return getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 ? info.tcpi_last_ack_recv : 0;
}

int OpenPollSet() {
  return epoll_create1(EPOLL_CLOEXEC);
}

bool ChangePollSet(int set, int descriptor, unsigned old_events, unsigned new_events) {
  epoll_event event{};
  if ((new_events & kPollRead) != 0) event.events |= EPOLLIN;
  if ((new_events & kPollWrite) != 0) event.events |= EPOLLOUT;
  event.data.fd = descriptor;
  const int change = new_events == 0 ? EPOLL_CTL_DEL : EPOLL_CTL_MOD;
  return epoll_ctl(set, old_events == 0 ? EPOLL_CTL_ADD : change, descriptor, &event) == 0;
}

size_t PollReady(int set, ReadyDescriptors* ready) {
  std::array<epoll_event, std::tuple_size_v<ReadyDescriptors>> events;
  const int found = epoll_wait(set, events.data(), static_cast<int>(events.size()), 0);
  const auto count = static_cast<size_t>(std::max(found, 0));
  for (size_t i = 0; i < count; ++i) {
    const bool may_read = (events[i].events & (EPOLLIN | EPOLLERR | EPOLLHUP)) != 0;
    const bool may_write = (events[i].events & (EPOLLOUT | EPOLLERR | EPOLLHUP)) != 0;
    (*ready)[i] = {events[i].data.fd, (may_read ? kPollRead : 0) | (may_write ? kPollWrite : 0)};
  }
  return count;
}

void Semaphore::WaitAtMost(int seconds) {
  timespec until{};
  clock_gettime(CLOCK_REALTIME, &until);
  until.tv_sec += seconds;
  while (sem_timedwait(&semaphore_, &until) != 0 && errno == EINTR) {
  }
}

bool SyncData(int file) {
  return fdatasync(file) == 0;
}

void DropCachedPages(int file) {
  (void)posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
}

bool SetDirectIo(int file, bool is_direct) {
  return fcntl(file, F_SETFL, is_direct ? O_DIRECT : 0) == 0;
}

uint64_t ResidentBytes() {
  std::FILE* file = std::fopen("/proc/self/statm", "re");
  if (file == nullptr) return 0;
  unsigned long total_pages = 0;
  unsigned long resident_pages = 0;
  const int fields = std::fscanf(file, "%lu %lu", &total_pages, &resident_pages);
  std::fclose(file);
  return fields == 2 ? resident_pages * static_cast<uint64_t>(sysconf(_SC_PAGESIZE)) : 0;
}

std::string OwnProgram() {
  std::array<char, PATH_MAX> path;
  const ssize_t size = readlink("/proc/self/exe", path.data(), path.size());
  return size < 0 ? "" : std::string(path.data(), static_cast<size_t>(size));
}

void SetProcessName(const char* name) {
  prctl(PR_SET_NAME, name);
}

void DisableCoreDump() {
  prctl(PR_SET_DUMPABLE, 0);
}

void DieWithParent() {
  SignalAtParentDeath(SIGKILL);
}

void SignalAtParentDeath(int signal) {
  prctl(PR_SET_PDEATHSIG, signal);
}

void AdoptOrphans() {
  prctl(PR_SET_CHILD_SUBREAPER, 1);
}

void Execute(char* const* argv, char* const* environment) {
  execvpe(argv[0], argv, environment);
}

#ifdef __aarch64__
bool HasArmCrcInstructions() {
  return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
}
#endif

int OpenSignalQueue(const sigset_t& signals) {
  return signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
}

std::string SignalName(int signal) {
  static constexpr std::pair<int, const char*> kNames[] = {
      {SIGABRT, "ABRT"}, {SIGALRM, "ALRM"},     {SIGBUS, "BUS"},     {SIGCHLD, "CHLD"},
      {SIGCONT, "CONT"}, {SIGFPE, "FPE"},       {SIGHUP, "HUP"},     {SIGILL, "ILL"},
      {SIGINT, "INT"},   {SIGKILL, "KILL"},     {SIGPIPE, "PIPE"},   {SIGPROF, "PROF"},
      {SIGQUIT, "QUIT"}, {SIGSEGV, "SEGV"},     {SIGSTOP, "STOP"},   {SIGSYS, "SYS"},
      {SIGTERM, "TERM"}, {SIGTRAP, "TRAP"},     {SIGTSTP, "TSTP"},   {SIGTTIN, "TTIN"},
      {SIGTTOU, "TTOU"}, {SIGURG, "URG"},       {SIGUSR1, "USR1"},   {SIGUSR2, "USR2"},
      {SIGXCPU, "XCPU"}, {SIGVTALRM, "VTALRM"}, {SIGWINCH, "WINCH"}, {SIGXFSZ, "XFSZ"}};
  for (const auto& [number, name] : kNames) {
    if (number == signal) return name;
  }
  return absl::StrCat("signal ", signal);
}

namespace {

struct ProcessDetails {
  char state = 'X';
  uint64_t faults_of_reaped_children = 0;
};

// Parses "PID (NAME) STATE PARENT GROUP ...", in which the name may contain any character.
std::optional<ProcessEntry> ReadProcessEntry(const char* folder,
                                             ProcessDetails* details = nullptr) {
  const int file = open(absl::StrCat("/proc/", folder, "/stat").c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return std::nullopt;
  std::array<char, 1024> buffer{};
  const ssize_t count = read(file, buffer.data(), buffer.size());
  close(file);
  const absl::string_view line(buffer.data(), count > 0 ? static_cast<size_t>(count) : 0);
  const size_t name_start = line.find('(');
  const size_t name_end = line.rfind(") ");
  if (name_end == absl::string_view::npos) return std::nullopt;
  const std::vector<absl::string_view> fields = absl::StrSplit(line.substr(name_end + 2), ' ');
  constexpr size_t kThreadsField = 17;
  constexpr size_t kIgnoredField = 30;
  ProcessEntry process;
  if (fields.size() <= kIgnoredField || fields[0].empty() ||
      !absl::SimpleAtoi(fields[kIgnoredField], &process.ignored_signals) ||
      !absl::SimpleAtoi(line.substr(0, name_start), &process.pid) ||
      !absl::SimpleAtoi(fields[1], &process.parent) ||
      !absl::SimpleAtoi(fields[2], &process.group)) {
    return std::nullopt;
  }
  process.name = std::string(line.substr(name_start + 1, name_end - name_start - 1));
  // A process whose main thread has exited has the state Z too, but its other threads still run.
  process.is_zombie = fields[0] == "Z" && fields[kThreadsField] == "1";
  if (details == nullptr) return process;
  constexpr size_t kChildFaultsField = 8;
  details->state = fields[0].front();
  if (!absl::SimpleAtoi(fields[kChildFaultsField], &details->faults_of_reaped_children)) {
    return std::nullopt;
  }
  return process;
}

// Returns false if the system hides the thread's system call.
bool IsCreatingProcess(const std::string& folder) {
  int64_t call = -1;
  if (!(std::ifstream(absl::StrCat("/proc/", folder, "/syscall")) >> call)) return false;
#ifdef SYS_vfork
  if (call == SYS_vfork) return true;
#endif
#ifdef SYS_clone3
  if (call == SYS_clone3) return true;
#endif
  return call == SYS_clone;
}

Activity ActivityOfThread(const std::string& folder) {
  ProcessDetails details;
  ReadProcessEntry(folder.c_str(), &details);
  const char state = details.state;
  if (state == 'X' || state == 'Z') return Activity::kGone;
  if (state == 'T') return Activity::kStopped;
  if (state == 't' || (state == 'D' && IsCreatingProcess(folder))) return Activity::kHeld;
  if (state == 'D') return Activity::kBlocked;
  return state == 'R' ? Activity::kRunnable : Activity::kSleeping;
}

// Returns the names in a folder that are numbers.
std::vector<pid_t> IdsIn(const std::string& path) {
  std::vector<pid_t> ids;
  DIR* const folder = opendir(path.c_str());
  if (folder == nullptr) return ids;
  while (const dirent* const entry = readdir(folder)) {
    if (pid_t id = 0; absl::SimpleAtoi(entry->d_name, &id)) ids.push_back(id);
  }
  closedir(folder);
  return ids;
}

// Follows the kernel's lists of children. The result starts with `root`, and has parents first.
std::vector<pid_t> ListedTree(pid_t root) {
  std::vector<pid_t> tree = {root};
  std::set<pid_t> seen = {root};
  for (size_t next = 0; next < tree.size(); ++next) {
    const std::string threads = absl::StrCat("/proc/", tree[next], "/task/");
    for (const pid_t thread : IdsIn(threads)) {
      std::FILE* const list = std::fopen(absl::StrCat(threads, thread, "/children").c_str(), "re");
      if (list == nullptr) continue;
      for (pid_t child = 0; std::fscanf(list, "%d", &child) == 1;) {
        if (seen.insert(child).second) tree.push_back(child);
      }
      std::fclose(list);
    }
  }
  return tree;
}

}  // namespace

std::vector<ProcessEntry> VisibleProcesses(pid_t root) {
  std::vector<ProcessEntry> processes;
  // In the /proc of another pid namespace, the same numbers mean other processes.
  const std::optional<ProcessEntry> self = ReadProcessEntry("self");
  if (!self.has_value() || self->pid != getpid()) return processes;
  // Reading all processes is slow on a busy host. However, not every kernel lists children, and an
  // exit can hide other processes from those lists. A second walk then has a different result.
  std::vector<pid_t> ids = ListedTree(root);
  if (access("/proc/thread-self/children", R_OK) != 0 || ids != ListedTree(root)) {
    ids = IdsIn("/proc");
  }
  for (const pid_t pid : ids) {
    if (auto process = ReadProcessEntry(absl::StrCat(pid).c_str())) {
      processes.push_back(*std::move(process));
    }
  }
  return processes;
}

Activity ActivityOf(pid_t pid) {
  Activity activity = Activity::kGone;
  for (const pid_t thread : IdsIn(absl::StrCat("/proc/", pid, "/task"))) {
    activity = std::max(activity, ActivityOfThread(absl::StrCat(pid, "/task/", thread)));
  }
  return activity;
}

// Every new process has page faults, and reaping adds them to its parent's sum.
uint64_t ReapingCounterOf(pid_t pid) {
  ProcessDetails details;
  ReadProcessEntry(absl::StrCat(pid).c_str(), &details);
  return details.faults_of_reaped_children;
}

bool HasTerminalMaster(pid_t pid) {
  DIR* const folder = opendir(absl::StrCat("/proc/", pid, "/fd").c_str());
  if (folder == nullptr) return false;
  bool is_found = false;
  while (const dirent* const entry = readdir(folder)) {
    std::array<char, 32> target{};
    if (readlinkat(dirfd(folder), entry->d_name, target.data(), target.size() - 1) < 0) continue;
    const absl::string_view path = target.data();
    is_found = is_found || path == "/dev/ptmx" || path == "/dev/pts/ptmx";
  }
  closedir(folder);
  return is_found;
}

// ---- Threads

std::vector<int> ThreadIds() {
  std::vector<int> ids;
  DIR* const folder = opendir("/proc/self/task");
  if (folder == nullptr) return ids;
  while (const dirent* const entry = readdir(folder)) {
    if (int id = 0; absl::SimpleAtoi(entry->d_name, &id)) ids.push_back(id);
  }
  closedir(folder);
  return ids;
}

// Unlike gettid, this also matches a /proc that belongs to another PID namespace.
int OwnThreadId() {
  char target[64] = {};
  if (readlink("/proc/thread-self", target, sizeof(target) - 1) < 0) return gettid();
  const absl::string_view path(target);
  int id = 0;
  return absl::SimpleAtoi(path.substr(path.rfind('/') + 1), &id) ? id : gettid();
}

ThreadState StateOfThread(int id) {
  std::ifstream status(absl::StrCat("/proc/self/task/", id, "/status"));
  ThreadState state;
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("State:")) {
      state.is_blocked = !line.starts_with("State:\tR") && !line.starts_with("State:\tD");
    } else if (line.starts_with("voluntary_ctxt_switches:")) {
      if (absl::SimpleAtoi(line.substr(line.find(':') + 1), &state.blocks)) break;
    }
  }
  return state;
}

}  // namespace lockd::sys
