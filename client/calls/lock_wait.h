// The one wait for a lock. Acquire on both clients, the mutexes, elections, scheduled jobs, the C
// library and lockctl all use it, and it alone decides which errors are final.
//
//            no session                 opened
//   start ──────────────► opening ──────────────► requesting ──► granted, busy, timed out, ...
//                          ▲   │ a setback            │
//                          └───┴──────────────────────┘ the session is lost
//
// A setback is a lost session, or a failed open that may succeed later. The wait continues after it
// with its original limit, but never in another cluster, where the lock would be free while its
// holder still runs.
//
// Threading: any thread may start a wait. Its functions and `done` run on the loop.
#ifndef LOCKD_CLIENT_CALLS_LOCK_WAIT_H_
#define LOCKD_CLIENT_CALLS_LOCK_WAIT_H_

#include <boost/asio/cancellation_signal.hpp>
#include <functional>
#include <memory>

#include <lockd/distributed_lock.h>
#include <lockd/lock_request.h>
#include <lockd/session.h>
#include "absl/status/status.h"
#include "client/calls/session_source.h"

namespace lockd::internal {

struct WaitTerms {
  ClusterId cluster{};  // if zero, the first session sets it
  // The wait may continue in another cluster, such as one that was restored from a backup.
  bool may_change_cluster = false;
  // Until a source has opened a session, its endpoints may be wrong. By default, a wait without a
  // limit therefore tries for only the operation timeout. With this, it keeps trying, and a short
  // limit does not cut the first open off.
  bool trusts_endpoints = false;
  // The limit and `trusts_endpoints` apply only from the first open session on.
  bool starts_when_open = false;
  // The request does not queue, so it may end with kBusy before the limit.
  bool is_poll = false;
  // The wait ends with kGranted and no lock as soon as a session is open.
  bool only_opens = false;
  // Receives each setback: Aborted for a lost session. If it returns false, the wait ends.
  std::function<bool(const absl::Status& why)> on_setback{};
  // If set, the request travels with the open if the hello allows that, and this is called when
  // it does. From then on, a cancellation waits for the open. The source must serve no other wait.
  std::function<void()> on_early_request{};
  // Called whenever the request is queued in an open session.
  std::function<void(const Session& session)> on_request{};
};

struct WaitResult {
  [[nodiscard]] absl::Status ToStatus() const {
    return open_error.ok() ? acquired.ToStatus() : open_error;
  }
  // Returns the result of a client's Acquire, in which kUnavailable means that a retry can succeed.
  [[nodiscard]] AcquireResult ToResult() && {
    if (is_final && acquired.status == AcquireStatus::kUnavailable)
      acquired.status = AcquireStatus::kInvalid;
    return std::move(acquired);
  }

  AcquireResult acquired;
  Session
      session{};  // the one that has given the result; empty after a setback, and closed after an early refusal
  absl::Status open_error{};    // set if the wait has ended without a session
  bool is_final = false;        // another wait would fail in the same way
  bool may_be_granted = false;  // with `open_error`: an early request has got no reply
  ClusterId cluster{};          // for WaitTerms::cluster, to continue the wait
};

// Returns the result for a client that was destroyed, or belongs to the parent process.
[[nodiscard]] WaitResult ClientHasEnded();

// `request.options.wait` is the limit. `request.on_deadlock` runs on the loop, at most once.
void StartWait(std::shared_ptr<SessionSource> source, LockRequest request, WaitTerms terms,
               boost::asio::cancellation_slot slot, Completion<WaitResult> done);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_LOCK_WAIT_H_
