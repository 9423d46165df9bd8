// Lockers: programs that lock and unlock a few names with CachedLock, SharedLockable and MultiLock.
//
//   SectionsExclude     Critical sections that hold their locks have no conflicting claims.
//   TreesExclude        A name and its child are held together only if both are read.
//   SectionsBeginHeld   The lock is held immediately after a successful lock call.
//   GatesAdmitHolders   A FenceGate admits every section that holds its lock.
//   ExplainIsTrue       A read shows every holder, the queue in order, and each waiter's blocker.
//   LocksComeBack       After faults and sections end, every program can acquire every lock.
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
    std::vector<Claim> claims;  // as requested, without the derived intents
    const DistributedLock* lock = nullptr;
    std::function<void()> unlock;
  };
  struct Locker {
    std::optional<BlockingSession> session;
    std::map<std::string, CachedLock> cached;
    std::optional<Section> section;
  };

  Claim DrawClaim();
  // Returns a claim on a child of one of the names, sometimes with a claim on its parent.
  std::vector<Claim> DrawTree();
  // May replace a lost session. Returns false if the locker has no session afterwards.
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
