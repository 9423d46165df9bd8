#include "tools/lockctl/lock/process_group.h"

#include <dirent.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <fstream>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace lockd::lockctl {
namespace {

// A process whose main thread has exited has the state Z too, but its other threads still run.
bool IsZombie(pid_t pid) {
  std::ifstream status(absl::StrCat("/proc/", pid, "/status"));
  bool has_state_z = false;
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("State:\tZ")) has_state_z = true;
    if (line == "Threads:\t1") return has_state_z;
  }
  return false;
}

// Returns true if all members of the group are zombies. Returns false if /proc shows no member at
// all, because /proc may be missing or may hide processes.
bool HasOnlyZombies(pid_t group) {
  DIR* const processes = opendir("/proc");
  if (processes == nullptr) return false;
  bool has_only_zombies = false;
  while (const dirent* const entry = readdir(processes)) {
    pid_t pid = 0;
    if (!absl::SimpleAtoi(entry->d_name, &pid) || getpgid(pid) != group) continue;
    has_only_zombies = IsZombie(pid);
    if (!has_only_zombies) break;
  }
  closedir(processes);
  return has_only_zombies;
}

bool HasChildIn(pid_t group) {
  siginfo_t info{};
  return waitid(P_PGID, static_cast<id_t>(group), &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

}  // namespace

GroupState StateOfGroup(pid_t group) {
  const int error = kill(-group, 0) == 0 ? 0 : errno;
  // kill() also counts zombies. They can stay for ever if their parent has left the group.
  if (error == ESRCH || (!HasChildIn(group) && HasOnlyZombies(group))) return GroupState::kEmpty;
  return error == EPERM ? GroupState::kOnlyOtherUsers : GroupState::kRunning;
}

}  // namespace lockd::lockctl
