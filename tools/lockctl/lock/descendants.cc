#include "tools/lockctl/lock/descendants.h"

#include <csignal>
#include <map>
#include <vector>

#include "absl/functional/function_ref.h"
#include "protocol/base/system.h"

namespace lockd::lockctl {
namespace {

// Visits parents before their children. If `visit` returns false, the children are skipped.
void VisitDescendants(pid_t root, absl::FunctionRef<bool(const sys::ProcessEntry&)> visit) {
  std::multimap<pid_t, sys::ProcessEntry> by_parent;
  for (const sys::ProcessEntry& process : sys::VisibleProcesses(root)) {
    by_parent.emplace(process.parent, process);
  }
  std::vector<pid_t> parents = {root};
  while (!parents.empty()) {
    const auto [first, last] = by_parent.equal_range(parents.back());
    parents.pop_back();
    for (auto child = first; child != last; ++child) {
      if (visit(child->second)) parents.push_back(child->second.pid);
    }
    by_parent.erase(first, last);  // The list is no snapshot, so a reused pid could form a cycle.
  }
}

std::vector<pid_t> RunningInOrder(pid_t root, const std::set<pid_t>& spared) {
  std::vector<pid_t> found;
  VisitDescendants(root, [&](const sys::ProcessEntry& process) {
    if (spared.contains(process.pid)) return false;
    if (!process.is_zombie) found.push_back(process.pid);
    return true;
  });
  return found;
}

}  // namespace

std::set<pid_t> Descendants(pid_t root, const std::set<pid_t>& spared) {
  const std::vector<pid_t> found = RunningInOrder(root, spared);
  return {found.begin(), found.end()};
}

std::vector<sys::ProcessEntry> DescendantsInOrder(pid_t root) {
  std::vector<sys::ProcessEntry> found;
  VisitDescendants(root, [&](const sys::ProcessEntry& process) {
    found.push_back(process);
    return true;
  });
  return found;
}

void KillDescendants(pid_t root, const std::set<pid_t>& spared) {
  // A process of another user could start new ones for ever.
  constexpr int kRoundsMax = 100;
  std::set<pid_t> killed;
  for (int round = 0; round < kRoundsMax; ++round) {
    const size_t count_before = killed.size();
    // Children die first, because the kernel continues a stopped process group that loses its parent.
    // The STOP keeps a script from starting its next step meanwhile.
    const std::vector<pid_t> job = RunningInOrder(root, spared);
    for (const pid_t pid : job) kill(pid, SIGSTOP);
    for (auto pid = job.rbegin(); pid != job.rend(); ++pid) {
      if (kill(*pid, SIGKILL) == 0) killed.insert(*pid);
    }
    if (killed.size() == count_before) return;
  }
}

std::vector<sys::ProcessEntry> SignalledDescendants(pid_t root) {
  std::vector<sys::ProcessEntry> found;
  VisitDescendants(root, [&](const sys::ProcessEntry& process) {
    found.push_back(process);
    return process.name != "lockctl";
  });
  return found;
}

std::set<pid_t> RecipientsOutside(pid_t group, pid_t root) {
  std::map<pid_t, pid_t> groups;
  for (const sys::ProcessEntry& process : SignalledDescendants(root)) {
    if (process.group != group) groups.emplace(process.pid, process.group);
  }
  // A signal to a group also reaches members that have just started. However, a group may include
  // unrelated processes unless its leader is a descendant.
  std::set<pid_t> recipients;
  for (const auto& [pid, leader] : groups)
    recipients.insert(groups.contains(leader) ? -leader : pid);
  return recipients;
}

}  // namespace lockd::lockctl
