#include "tools/lockctl/lock/freezer.h"

#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <ctime>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "tools/lockctl/lock/descendants.h"
#include "tools/lockctl/lock/guard.h"

namespace lockd::lockctl {
namespace {

// A stopped thread wakes for some microseconds, inside the kernel, when a tracer attaches or leaves.
constexpr std::chrono::milliseconds kCpuTimeAtRestMax{10};

// Returns zero if the process is gone.
std::chrono::nanoseconds CpuTimeOf(pid_t pid) {
  clockid_t clock{};
  timespec time{};
  if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &time) != 0) return {};
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

// These programs share the code that relays a pseudo-terminal. If their child is stopped and
// continued, they stop relaying, and can miss its exit.
bool HangsAfterThaw(const sys::ProcessEntry& process) {
  return (process.name == "script" || process.name == "su" || process.name == "runuser") &&
         sys::HasTerminalMaster(process.pid);
}

absl::Status CheckFreezable(const sys::ProcessEntry& process) {
  if (process.is_zombie) return absl::OkStatus();
  // At the thaw, its command would run before it could learn whether its own lock has survived.
  if (process.name == kGuardName) {
    return absl::FailedPreconditionError("a nested lockctl holds another lock");
  }
  if (HangsAfterThaw(process)) {
    return absl::FailedPreconditionError(absl::StrCat("process ", process.pid, " (", process.name,
                                                      ") relays a terminal and would hang"));
  }
  if (kill(process.pid, 0) == 0 || errno != EPERM) return absl::OkStatus();
  return absl::PermissionDeniedError(absl::StrCat(
      "process ", process.pid, " (", EscapeName(process.name), ") belongs to another user"));
}

}  // namespace

absl::StatusOr<Freezer> Freezer::Freeze(pid_t guard, pid_t command, BootClock::time_point until) {
  const std::vector<sys::ProcessEntry> job = DescendantsInOrder(guard);
  const bool has_just_ended = kill(command, 0) != 0 && errno == ESRCH;
  if (!has_just_ended && std::ranges::count(job, command, &sys::ProcessEntry::pid) == 0) {
    return absl::NotFoundError("the command is not listed in /proc");
  }
  Freezer freezer(guard, command);
  for (const sys::ProcessEntry& process : job) {
    if (absl::Status freezable = CheckFreezable(process); !freezable.ok()) return freezable;
    freezer.members_[process.pid].was_stopped_before =
        sys::ActivityOf(process.pid) == sys::Activity::kStopped;
  }
  // Parents stop first and continue last. A shell that saw its child as suspended would go on with the
  // next step.
  for (const sys::ProcessEntry& process : job) {
    while (process.parent != guard && BootClock::now() < until &&
           sys::ActivityOf(process.parent) > sys::Activity::kBlocked) {
      poll(nullptr, 0, 1);
    }
    kill(process.pid, SIGSTOP);
  }
  kill(-command, SIGSTOP);  // This also reaches a child that is being forked.
  return freezer;
}

absl::Status Freezer::Check(bool must_rest) {
  bool have_all_stopped = true;
  for (auto& [pid, member] : members_) {
    if (member.is_gone) continue;  // Its id may belong to another process by now.
    const sys::Activity activity = sys::ActivityOf(pid);
    member.is_gone = activity == sys::Activity::kGone;
    have_all_stopped = have_all_stopped && activity == sys::Activity::kStopped;
    if (member.cpu_time_at_rest.has_value()) {
      if (activity == sys::Activity::kBlocked || activity == sys::Activity::kSleeping ||
          CpuTimeOf(pid) > *member.cpu_time_at_rest + kCpuTimeAtRestMax) {
        return absl::AbortedError(absl::StrCat("another process continued process ", pid));
      }
    } else if (must_rest && activity > sys::Activity::kHeld) {
      return absl::AbortedError(absl::StrCat("process ", pid, " did not stop"));
    } else if (must_rest || activity == sys::Activity::kStopped) {
      member.cpu_time_at_rest = CpuTimeOf(pid);
    }
  }
  // One search can miss a process whose parent has just ended without leaving a zombie.
  if (have_all_stopped && quiet_searches_ >= 2) return absl::OkStatus();
  const absl::StatusOr<bool> has_changed = StopNewcomers();
  if (!has_changed.ok()) return has_changed.status();
  quiet_searches_ = have_all_stopped && !*has_changed ? quiet_searches_ + 1 : 0;
  return must_rest && *has_changed ? absl::AbortedError("it kept starting processes")
                                   : absl::OkStatus();
}

// A process that forks and exits can be faster than the search. It then leaves a zombie, or the
// guard reaps it.
absl::StatusOr<bool> Freezer::StopNewcomers() {
  const size_t members_before = members_.size();
  const uint64_t reaped_before = sys::ReapingCounterOf(guard_);
  for (const sys::ProcessEntry& process : DescendantsInOrder(guard_)) {
    if (!members_.try_emplace(process.pid).second) continue;
    if (absl::Status freezable = CheckFreezable(process); !freezable.ok()) return freezable;
    kill(process.pid, SIGSTOP);
  }
  return members_.size() != members_before || sys::ReapingCounterOf(guard_) != reaped_before;
}

void Freezer::Thaw() const {
  const auto stays_stopped = [this](const sys::ProcessEntry& process) {
    const auto member = members_.find(process.pid);
    return member != members_.end() && member->second.was_stopped_before;
  };
  const std::vector<sys::ProcessEntry> job = DescendantsInOrder(guard_);
  const bool continues_group = std::ranges::count(job, command_, &sys::ProcessEntry::group) > 0 &&
                               std::ranges::none_of(job, [&](const sys::ProcessEntry& process) {
                                 return process.group == command_ && stays_stopped(process);
                               });
  for (auto process = job.rbegin(); process != job.rend(); ++process) {
    const bool goes_with_group = continues_group && process->group == command_;
    if (!goes_with_group && !stays_stopped(*process)) kill(process->pid, SIGCONT);
  }
  if (continues_group) kill(-command_, SIGCONT);
}

void Freezer::Kill() const {
  KillDescendants(guard_);
}

}  // namespace lockd::lockctl
