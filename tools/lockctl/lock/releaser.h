// Releaser ends a hold in the way that fits the outcome of the command, and closes the session.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_RELEASER_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_RELEASER_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <functional>
#include <optional>

#include <lockd/boot_clock.h>
#include <lockd/client.h>
#include "tools/lockctl/command.h"
#include "tools/lockctl/lock/hold.h"
#include "tools/lockctl/lock/lock_arguments.h"

namespace lockd::lockctl {

class Releaser {
 public:
  enum class Mode : uint8_t {
    kRelease,
    // A signal has killed the command, or lockctl has stopped it. The next holder sees "unknown".
    kCutOff,
    // The command has not run, so --at-least does not apply, and a crash stays on record.
    kUnused,
    // The command has succeeded under `once` or --until-done. Writes the period's marker, or
    // delays the lock for the rest of --at-least.
    kMarkDone,
    // The command was stopped because of --max-hold. Lets the cluster end the hold, because after a
    // release the next holder would see "released" instead of "max_hold".
    kExpire,
  };
  using Done = std::function<void()>;

  Releaser(boost::asio::io_context& context, Client& client, const Arguments& arguments,
           const LockArguments& lock, Done done);

  // May be called again after `done` has run.
  // With `has_failed`, `once` first writes the marker of a failed run.
  void Start(Hold hold, Mode mode, bool has_failed = false);
  // Closes the session in the background. `mode` must be kCutOff or kUnused.
  static void Drop(Hold hold, Mode mode);
  // Returns an exit status while kMarkDone has not succeeded.
  [[nodiscard]] std::optional<int> failure() const { return failure_; }

 private:
  void MarkFailure(Mode mode);
  void End(Mode mode);
  void MarkDone();
  // Keeps trying during an outage, for as long as the lock is held.
  void Mark(const LockRequest& request, const char* why_busy);
  void AwaitExpiry();
  void CheckExpiryIn(BootClock::duration delay);
  void OnLockRead(const absl::StatusOr<LockRecord>& lock);
  void CloseSession();

  Client& client_;
  const Arguments& arguments_;
  const LockArguments& lock_;
  const Done done_;
  boost::asio::steady_timer timer_;
  Hold hold_;
  DistributedLock mark_;  // held until the session is closed
  std::optional<int> failure_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_RELEASER_H_
