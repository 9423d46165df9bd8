// RunWhileHeld repeats a step of work for as long as a lock is held.
//
//   lockd::AcquireResult result = client.Acquire("compaction");
//   lockd::RunWhileHeld(result.lock, 1s, [&](const std::stop_token& over) {
//     storage.Compact(next, result.lock.token());
//     return true;                                                    // false ends the loop
//   });
//
// A paused process may resume after another client has acquired the lock, and its timers may fire
// before it is notified of the loss. So this function checks held() right before each step. If the
// process is paused within a step, only the resource can reject its late writes, so send the
// fencing token with every write.
//
// LeaderElection (leader_election.h) works in the same way. With coroutines, check `lock.held()`
// after each wait, as examples/server.cc does.
//
// Threading: any. The steps run in the calling thread.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_RUN_WHILE_HELD_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_RUN_WHILE_HELD_H_

#include <chrono>
#include <functional>
#include <stop_token>

#include <lockd/distributed_lock.h>
#include <lockd/time_to_wait.h>

namespace lockd {

// Calls `step` at once, and again `pause` after each call returns. Returns true if `step` returns
// false or `stop` is requested, even if the lock was lost meanwhile. Otherwise returns false once
// the lock is lost. A loss or a stop request ends a pause and stops the token `over`, which a long
// step should check. The lock is not released.
// For a pause of another duration type, see time_to_wait.h.
bool RunWhileHeld(const DistributedLock& lock, std::chrono::milliseconds pause,
                  const std::function<bool(const std::stop_token& over)>& step,
                  const std::stop_token& stop = {});

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_RUN_WHILE_HELD_H_
