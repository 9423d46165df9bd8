#include "tests/bench/compare/measure/process.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "protocol/base/exit_status.h"
#include "tests/bench/compare/drivers/system.h"
#include "tools/lockbench/process_info.h"

namespace lockd::compare {

absl::Status Process::Start(std::vector<std::string> command, const std::filesystem::path& folder,
                            const std::filesystem::path& log, SlowDisk* disk) {
  const Descriptor output(open(log.c_str(), O_CREAT | O_WRONLY | O_APPEND | O_CLOEXEC, 0644));
  if (!output.is_open()) return SystemError(log.string());
  std::vector<char*> words(command.size() + 1);
  for (size_t i = 0; i < command.size(); ++i) words[i] = command[i].data();
  if (absl::Status s = disk != nullptr ? disk->Prepare() : absl::OkStatus(); !s.ok()) return s;
  const pid_t parent = getpid();
  const pid_t child = fork();
  if (child < 0) return SystemError("fork");
  if (child == 0) {
    // The server gets its own process group, so that Ctrl-C does not reach it, and so that Kill
    // also reaches its children.
    setpgid(0, 0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    std::signal(SIGQUIT, SIG_DFL);  // a shell ignores it in background jobs, and End may send it
    dup2(output.fd(), STDOUT_FILENO);
    dup2(output.fd(), STDERR_FILENO);
    if (disk != nullptr && !disk->InterceptThisProcess()) _exit(kExitNotRunnable);
    close_range(STDERR_FILENO + 1, ~0u, 0);
    if (getppid() == parent && chdir(folder.c_str()) == 0) execv(words[0], words.data());
    _exit(kExitNotRunnable);
  }
  setpgid(child, child);  // both processes call setpgid, because either may run first
  pid_ = child;
  return disk != nullptr ? disk->Serve() : absl::OkStatus();
}

void Process::End(int signal) {
  if (pid_ == 0) return;
  kill(-pid_, signal);
  waitpid(std::exchange(pid_, 0), nullptr, 0);
}

void Process::Freeze() {
  if (pid_ == 0) return;
  kill(pid_, SIGSTOP);
  siginfo_t info{};
  waitid(P_PID, static_cast<id_t>(pid_), &info, WSTOPPED | WEXITED | WNOWAIT);
}

bool Process::is_running() const {
  siginfo_t info{};
  return pid_ != 0 &&
         waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) == 0 &&
         info.si_pid == 0;
}

int64_t Process::CpuNs() const {
  return pid_ != 0 ? lockbench::ProcessCpuNs(pid_) : 0;
}

int64_t Process::ResidentBytes() const {
  int64_t pages = 0;
  int64_t resident_pages = 0;
  std::ifstream(absl::StrCat("/proc/", pid_, "/statm")) >> pages >> resident_pages;
  return resident_pages * sysconf(_SC_PAGESIZE);
}

absl::Status RunCommand(std::vector<std::string> command, const std::filesystem::path& log) {
  std::vector<char*> words(command.size() + 1);
  for (size_t i = 0; i < command.size(); ++i) words[i] = command[i].data();
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, log.c_str(), O_WRONLY | O_APPEND, 0);
  posix_spawn_file_actions_adddup2(&files, STDOUT_FILENO, STDERR_FILENO);
  pid_t child = 0;
  char* environment[] = {nullptr};
  const int error = posix_spawn(&child, words[0], &files, nullptr, words.data(), environment);
  posix_spawn_file_actions_destroy(&files);
  errno = error;
  if (error != 0) return SystemError(command[0]);
  const Descriptor process(static_cast<int>(syscall(SYS_pidfd_open, child, 0)));
  pollfd exited{process.fd(), POLLIN, 0};
  if (process.is_open() && poll(&exited, 1, 30'000) != 1) kill(child, SIGKILL);
  int status = 0;
  waitpid(child, &status, 0);
  return status == 0 ? absl::OkStatus() : absl::UnavailableError(command[0] + " failed");
}

std::string FindProgram(const std::string& name) {
  const char* const folders = std::getenv("PATH");
  for (const absl::string_view folder : absl::StrSplit(absl::NullSafeStringView(folders), ':')) {
    const std::filesystem::path path = absl::StrCat(folder, "/", name);
    if (path.is_absolute() && access(path.c_str(), X_OK) == 0) return path;
  }
  return "";
}

}  // namespace lockd::compare
