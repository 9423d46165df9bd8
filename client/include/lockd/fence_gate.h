// FenceGate: the check by which a resource refuses writes from an earlier holder of its lock.
//
// A lock cannot stop a holder that was paused while somebody else got the lock. Only the resource
// can, by checking the token that comes with every write. Put one gate in front of the resource,
// and ask it before each request:
//
//   gate.Admit(token)                                  an exclusive lock
//   gate.Admit(token, lock.mode(), lock.fence_floor()) any other, such as of readers or permits
//
// A request is refused when its token is
//
//   below one that was seen in a mode that excludes its own (the table in lock_mode.h): of the two,
//   only the later one can have the lock
//   below the largest fence floor seen: the smallest token among the holds of the lock when this
//   one was granted
//
// So a live holder is never refused. A holder that is gone is refused as soon as the gate has seen
// one that could not have the lock beside it. Where several can hold the lock, its place may go to
// one that could: another reader, or whoever gets its permit. Then it may pass until the gate knows
// that no older holder is left, from a request that was granted after that. An exclusive lock has
// no such gap.
//
// The gate remembers admitted requests. Refused ones change nothing. It forgets everything when its
// process ends. So if the resource outlives the process, store largest_token(), last_exclusive()
// and floor() with the data, in the same transaction, and pass them to the constructor.
//
// Header-only; needs only the standard library, <lockd/base/ids.h> and <lockd/lock_mode.h>.
//
// Threading: pure value; one thread at a time. Do the check and the write together, under the
// resource's own lock.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_FENCE_GATE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_FENCE_GATE_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include <lockd/base/ids.h>
#include <lockd/lock_mode.h>

namespace lockd {

class FenceGate {
 public:
  FenceGate() = default;
  FenceGate(FencingToken largest_token, FencingToken last_exclusive, FencingToken floor)
      : largest_token_(largest_token), floor_(floor) {
    LatestIn(LockMode::kExclusive) = last_exclusive;
  }

  // Whether the request is admitted. `mode`: how its lock is held, also if the request only reads.
  // `fence_floor`: that of the grant; 0 when the request does not carry it.
  [[nodiscard]] bool Admit(FencingToken token, LockMode mode = LockMode::kExclusive,
                           FencingToken fence_floor = FencingToken(0)) {
    if (token.is_zero() || token < std::max(floor_, fence_floor)) return false;
    if (mode == LockMode::kExclusive && token < largest_token_) return false;
    for (size_t other = 0; other < latest_.size(); ++other) {
      const bool is_excluded = !AreCompatible(mode, static_cast<LockMode>(other));
      if (is_excluded && token < latest_.at(other)) return false;
    }
    LatestIn(mode) = std::max(LatestIn(mode), token);
    largest_token_ = std::max(largest_token_, token);
    floor_ = std::max(floor_, fence_floor);
    return true;
  }

  [[nodiscard]] FencingToken largest_token() const { return largest_token_; }
  [[nodiscard]] FencingToken last_exclusive() const {
    return latest_.at(static_cast<size_t>(LockMode::kExclusive));
  }
  [[nodiscard]] FencingToken floor() const { return floor_; }

 private:
  FencingToken& LatestIn(LockMode mode) { return latest_.at(static_cast<size_t>(mode)); }

  std::array<FencingToken, kLockModes.size()> latest_;  // by mode
  FencingToken largest_token_;  // of all modes, also before the gate was made anew
  FencingToken floor_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_FENCE_GATE_H_
