// Releaser ends a hold in the way that fits the outcome of the command, and closes the session.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_RELEASER_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_RELEASER_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <functional>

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
    // The command has not run, so --at-least does not apply.
    kUnused,
    // The command has succeeded under `once` or --until-done. Writes the period's marker, or
    // delays the lock for the rest of --at-least.
    kMarkDone,
    // The command was stopped because of --max-hold. Lets the cluster end the hold, because after a
    // release the next holder would see "released" instead of "max_hold".
    kExpire,
  };
  // `ok` is false if kMarkDone has failed.
  using Done = std::function<void(bool ok)>;

  Releaser(boost::asio::io_context& context, Client& client, const Arguments& arguments,
           const LockArguments& lock, Done done);

  // May be called again after `done` has run.
  void Start(Hold hold, Mode mode);

 private:
  void MarkDone();
  void Mark(LockRequest request, const char* why_busy);
  void AwaitExpiry();
  void CheckExpiryIn(BootClock::duration delay);
  void OnLockRead(const absl::StatusOr<LockRecord>& lock);
  void CloseSession(bool ok);

  Client& client_;
  const Arguments& arguments_;
  const LockArguments& lock_;
  const Done done_;
  boost::asio::steady_timer timer_;
  Hold hold_;
  DistributedLock done_mark_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_RELEASER_H_
