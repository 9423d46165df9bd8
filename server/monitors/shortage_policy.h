// ShortagePolicy decides what happens if the system lacks the resources for a call on the data
// directory. Storage takes a file that it cannot open or read for damaged, so it must not see such a
// failure. The call waits instead.
//
// While the node starts, the wait is limited. A running node waits for as long as it takes, like for
// a disk that hangs, and reports `disk_stalled`. It does not wait for disk space, because it frees
// space itself by abandoning a snapshot.
//
// Threading: any (locked).
#ifndef LOCKD_SERVER_MONITORS_SHORTAGE_POLICY_H_
#define LOCKD_SERVER_MONITORS_SHORTAGE_POLICY_H_

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "protocol/base/mutex.h"

namespace lockd {

class ShortagePolicy {
 public:
  using GiveUp = std::function<void(const std::string& message)>;  // does not return

  ShortagePolicy(std::chrono::milliseconds start_timeout, GiveUp give_up)
      : give_up_(std::move(give_up)), start_wait_left_(start_timeout) {}

  void OnStarted();
  // Makes every wait give up, so that it does not delay the stop.
  void OnStopping();
  // See storage::OnShortage.
  bool Wait(int error, const std::string& path);

 private:
  const GiveUp give_up_;
  Mutex mutex_;
  CondVar stop_requested_;
  bool is_stopping_ ABSL_GUARDED_BY(mutex_) = false;
  // Empty once the node has started.
  std::optional<std::chrono::milliseconds> start_wait_left_ ABSL_GUARDED_BY(mutex_);
  std::chrono::steady_clock::time_point next_warning_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace lockd

#endif  // LOCKD_SERVER_MONITORS_SHORTAGE_POLICY_H_
