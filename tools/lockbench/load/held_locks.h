// HeldLocks: locks that are acquired before a measurement and held to its end, so that the state of
// the cluster is as large as one likes.
//
// They belong to sessions of their own, and their names are the prefix and a number from 0.
//
// Threading: loop only. Outlives the run of the io_context.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_HELD_LOCKS_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_HELD_LOCKS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include <lockd/client.h>
#include <lockd/session.h>
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "tools/lockbench/load/sessions.h"
#include "tools/lockbench/measure/meter.h"

namespace lockd::lockbench {

class HeldLocks {
 public:
  HeldLocks(Opener& opener, uint64_t count, std::string prefix);

  // Acquires all of them. `done` gets the first error.
  void Acquire(absl::AnyInvocable<void(absl::Status)> done);
  // Reports the locks of the sessions that have ended.
  void CountLosses(Meter::Time now, Meter& meter) const;
  // Closes the sessions, which frees the locks.
  void Close(absl::AnyInvocable<void()> done);

  [[nodiscard]] static uint64_t SessionsFor(uint64_t count) {
    return (count + kLocksPerSession - 1) / kLocksPerSession;
  }
  [[nodiscard]] uint64_t acquired() const { return locks_.size(); }

 private:
  static constexpr uint64_t kLocksPerSession = 100'000;
  static constexpr uint64_t kInFlightMax = 1'024;

  void OpenNext();
  void AcquireMore();
  void OnAcquired(AcquireResult result);
  void Finish(const absl::Status& status);

  Opener& opener_;
  const uint64_t count_;
  const std::string prefix_;
  std::vector<Session> sessions_;
  std::vector<DistributedLock> locks_;
  uint64_t asked_ = 0;
  absl::AnyInvocable<void(absl::Status)> acquired_;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_HELD_LOCKS_H_
