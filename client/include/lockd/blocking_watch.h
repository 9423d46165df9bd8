// BlockingWatch is the blocking form of Watch (watch.h): a stream of the events of one lock, or of
// all locks with a prefix.
//
//   const lockd::BlockingWatch watch = client.Watch({.prefix = "orders/"});
//   absl::StatusOr<lockd::LockEvent> event = watch.Next();
//
// Threading: as watch.h describes.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_WATCH_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_WATCH_H_

#include <chrono>
#include <stop_token>

#include "absl/status/statusor.h"

#include <lockd/options.h>
#include <lockd/records.h>
#include <lockd/watch.h>

namespace lockd {

class BlockingWatch {
 public:
  // Creates an empty handle, like one that was moved from. Next aborts the process.
  BlockingWatch() = default;

  // Blocks until the next event. Returns DeadlineExceeded if there is none within `wait`, and
  // Cancelled after a stop request. The watch remains usable in both cases.
  [[nodiscard]] absl::StatusOr<LockEvent> Next(
      std::chrono::milliseconds wait = kWaitWithoutLimit) const {
    return NextOrStop(wait, {});
  }
  [[nodiscard]] absl::StatusOr<LockEvent> NextOrStop(std::chrono::milliseconds wait,
                                                     const std::stop_token& stop) const;
  [[nodiscard]] absl::StatusOr<LockEvent> NextOrStop(const std::stop_token& stop) const {
    return NextOrStop(kWaitWithoutLimit, stop);
  }
  [[nodiscard]] const Watch& async() const { return watch_; }

 private:
  friend class BlockingClient;
  Watch watch_;
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_BLOCKING_WATCH_H_
