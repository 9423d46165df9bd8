// Acquirer opens a session and waits for the lock. If the session is lost during the wait, it opens
// another one and queues again, until the time given by --wait is over.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_ACQUIRER_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_ACQUIRER_H_

#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <optional>

#include <lockd/boot_clock.h>
#include <lockd/client.h>
#include "tools/lockctl/command.h"
#include "tools/lockctl/lock/hold.h"
#include "tools/lockctl/lock/lock_arguments.h"
#include "tools/lockctl/lock/wait_report.h"

namespace lockd::lockctl {

class Acquirer {
 public:
  // If the command must not run, `failure` is the exit status, and the reason has been printed. The
  // callback has to release `hold` in either case.
  using Done = std::function<void(Hold hold, std::optional<int> failure)>;

  Acquirer(boost::asio::io_context& context, Client& client, const Arguments& arguments,
           const LockArguments& lock, Done done);

  // May be called again after `done` has run.
  void Start();
  // Gives up because of a signal. Returns an exit status if lockctl should exit at once. Otherwise
  // `done` runs when the request has been withdrawn.
  [[nodiscard]] std::optional<int> Cancel(int signal);

 private:
  void OpenSession();
  void OnOpened(absl::StatusOr<Session> opened);
  // Returns what remains of --wait, or kTry if nothing does.
  [[nodiscard]] std::chrono::milliseconds TimeLeft() const;
  void Acquire();
  void OnAcquired(AcquireResult result);
  void OnSessionLost();
  // Reports who holds the lock, and finishes without it.
  void GiveUp();
  void Fail(const absl::Status& status, int exit_status);
  void Finish(std::optional<int> failure);

  Client& client_;
  const Arguments& arguments_;
  const LockArguments& lock_;
  const Done done_;
  WaitReport wait_report_;
  boost::asio::cancellation_signal cancel_acquire_;

  Hold hold_;
  std::optional<BootClock::time_point> waits_since_;
  int cancelled_by_ = 0;  // a signal
  bool is_giving_up_ = false;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_ACQUIRER_H_
