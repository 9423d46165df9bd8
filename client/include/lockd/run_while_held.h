// RunWhileHeld: work that only the holder of a lock may do, in steps.
//
//   lockd::AcquireResult result = session->Acquire("compaction");
//   lockd::RunWhileHeld(result.lock, 1s, [&](const std::stop_token& over) {
//     storage.Compact(next, result.lock.token());
//     return true;                                                    // false: enough
//   });
//
// A process can be paused at any moment and go on when somebody else has the lock. Its own timers
// may then run before anything has told it of the loss. So this looks at the lock right before each
// step, not only when it is told. What a step writes after a pause, only the resource can refuse:
// send the token.
//
// The leader of an election works in the same way, see leader_election.h. With coroutines, look at
// `lock.held()` after each wait, see examples/leader.cc.
//
// Threading: any; the steps run in the calling thread.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_RUN_WHILE_HELD_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_RUN_WHILE_HELD_H_

#include <chrono>
#include <functional>
#include <stop_token>

#include <lockd/distributed_lock.h>

namespace lockd {

// Calls `step` at once, and again each time `pause` has passed after its end. Returns false when
// the lock is lost, and true when `step` has returned false or `stop` is requested; a pause ends
// then, too. A step that takes long is to end when a stop is requested of its argument, which both
// of them do. The lock is not released.
bool RunWhileHeld(const DistributedLock& lock, std::chrono::milliseconds pause,
                  const std::function<bool(const std::stop_token& over)>& step,
                  const std::stop_token& stop = {});

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_RUN_WHILE_HELD_H_
