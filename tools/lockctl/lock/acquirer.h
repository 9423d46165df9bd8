// Acquirer waits for the lock (client/calls/lock_wait.h), reports on that wait, and turns its result
// into an exit status.
//
// The first connection must succeed within --timeout. If --timeout is not given, but --wait or
// --again is, Acquirer instead keeps trying to connect for as long as it may wait for the lock.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_ACQUIRER_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_ACQUIRER_H_

#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>

#include <lockd/boot_clock.h>
#include <lockd/client.h>
#include "client/calls/lock_wait.h"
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
  // Continues the wait for a `hold` that an outage has kept from being used. `done` runs again when
  // the hold is healthy, or after a new wait if its session is lost.
  void Resume(Hold hold);
  // Returns true if --wait is not over. `done` must have run with a lock.
  [[nodiscard]] bool has_time_left() const { return TimeLeft() != kTry; }
  // Gives up because of a signal. Returns an exit status if lockctl should exit at once. Otherwise
  // `done` runs when the request has been withdrawn.
  [[nodiscard]] std::optional<int> Cancel(int signal);
  [[nodiscard]] bool is_cancelling() const { return cancelled_by_ != 0; }
  // Returns for how long a grant blocks the lock if lockctl never learns of it.
  [[nodiscard]] std::chrono::milliseconds unconfirmed_ttl() const {
    return confirm_within_.count() > 0 ? confirm_within_ : lock_.session.ttl;
  }

 private:
  void MakeSource();
  void Wait();
  bool OnSetback(const absl::Status& why);
  void OnRequest(const Session& session);
  void OnWaited(internal::WaitResult result);
  void OnUnopened(const internal::WaitResult& result);
  // Returns what remains of --wait: kTry if the time is over, or kWaitWithoutLimit if there is no
  // limit.
  [[nodiscard]] std::chrono::milliseconds TimeLeft() const;
  void OnAcquired(const AcquireResult& result);
  void TryAgainLater();
  void FinishWhenHealthy();
  void OnTimedOut();
  // Finishes without the lock. Unless --quiet is given, it first reports who holds the lock.
  void GiveUp();
  void Fail(const absl::Status& status, int exit_status);
  void Finish(std::optional<int> failure);
  // Runs `step` after `delay`, or finishes if Cancel has been called by then.
  void After(std::chrono::milliseconds delay, void (Acquirer::*step)());

  Client& client_;
  const Arguments& arguments_;
  const LockArguments& lock_;
  const Done done_;
  WaitReport wait_report_;
  boost::asio::cancellation_signal cancel_acquire_;
  boost::asio::steady_timer pause_;

  std::shared_ptr<internal::SessionSource> source_;
  Hold hold_;
  ClusterId cluster_id_;  // If not zero, later sessions must be in this cluster.
  // The time from which --wait is counted. Nullopt while the first connection is in progress and is
  // limited by --timeout instead.
  std::optional<BootClock::time_point> waits_since_;
  absl::Status connect_error_;  // OK unless a failed open is being repeated
  std::chrono::milliseconds retry_pause_{0};
  std::chrono::milliseconds confirm_within_{0};  // zero unless a lease asks for a confirmation
  bool is_request_pending_ = false;
  bool has_requested_early_ = false;  // with the open, so a grant is possible without a session
  int cancelled_by_ = 0;              // a signal
  bool is_giving_up_ = false;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_ACQUIRER_H_
