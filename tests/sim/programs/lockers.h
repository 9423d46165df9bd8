// Lockers: programs that lock and unlock a few names with CachedLock, SharedLockable and MultiLock.
//
//   SectionsExclude     sections that are held have no claims that conflict
//   TreesExclude        nor claims on a name and on its child, unless both read
//   SectionsBeginHeld   right after a lock the section is held
//   GatesAdmitHolders   a FenceGate refuses no section that is held
//   ExplainIsTrue       a read shows each holder, the queue in order, and what each one waits for
//   LocksComeBack       without faults and sections, everybody gets every lock
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_PROGRAMS_LOCKERS_H_
#define LOCKD_TESTS_SIM_PROGRAMS_LOCKERS_H_

#include <array>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <lockd/cached_lock.h>
#include <lockd/fence_gate.h>
#include "tests/sim/programs/stage.h"

namespace lockd::sim {

class Lockers {
 public:
  explicit Lockers(Stage& stage) : stage_(stage) {}

  void Step();
  void Check();
  void Finish();

 private:
  struct Section {
    std::vector<Claim> claims;  // as the program means them
    const DistributedLock* lock = nullptr;
    std::function<void()> unlock;
  };
  struct Locker {
    std::optional<BlockingSession> session;
    std::map<std::string, CachedLock> cached;
    std::optional<Section> section;
  };

  Claim DrawClaim();
  // A child of one of the names, with that name or without.
  std::vector<Claim> DrawTree();
  // Opens another session if its own is lost. False: it has none.
  bool Revive(Locker& locker);
  void Lock(Locker& locker, std::chrono::milliseconds wait);
  void Unlock(Locker& locker);
  void Explain(const std::string& name);
  void TakeAway(const std::string& name);
  void CheckChildren(const Locker& holder, const Claim& parent) const;
  [[nodiscard]] std::vector<FencingToken> HeldAt(const std::string& name) const;

  Stage& stage_;
  std::array<Locker, 4> lockers_;
  std::map<std::string, FenceGate> gates_;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_PROGRAMS_LOCKERS_H_
