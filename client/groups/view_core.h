// ViewCore keeps a HolderTable up to date from a watch, for LockView and for the members of a
// ShardSet. It loads each state into a second table, and shows that only when it is consistent.
//
// Threading: loop only, except for the const functions.
#ifndef LOCKD_CLIENT_GROUPS_VIEW_CORE_H_
#define LOCKD_CLIENT_GROUPS_VIEW_CORE_H_

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <lockd/boot_clock.h>
#include <lockd/lock_view.h>
#include <lockd/watch.h>
#include "absl/status/status.h"
#include "client/calls/client_shared.h"
#include "client/calls/watch_core.h"
#include "client/groups/holder_table.h"
#include "client/net/boot_timer.h"
#include "protocol/base/mutex.h"

namespace lockd::internal {

// The pause after an error, before a view or a ShardSet tries again.
inline constexpr std::chrono::milliseconds kRetryPause{1'000};

class ViewCore : public std::enable_shared_from_this<ViewCore> {
 public:
  // Receives new changes, or the error of an attempt. It may call Stop.
  using Listener = std::function<void(absl::StatusOr<std::vector<HolderChange>> changes)>;

  ViewCore(std::shared_ptr<ClientShared> shared, const WatchOptions& options, Listener listener);

  void Start() { Step(); }
  void Stop();
  // Completes when the table is loaded, or with the next error.
  void AwaitLoaded(Completion<absl::Status> done);

  // Returns `read(table)`.
  template <typename Read>
  auto WithTable(const Read& read) const ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock lock(&mutex_);
    return read(table_);
  }
  [[nodiscard]] std::chrono::milliseconds age() const ABSL_LOCKS_EXCLUDED(mutex_);
  [[nodiscard]] const std::shared_ptr<ClientShared>& shared() const { return shared_; }

 private:
  void Step();
  void OnStep(const absl::Status& status);
  void OnError(const absl::Status& error);
  // Applies the events of the last step, and returns the changes of `table_`.
  std::vector<HolderChange> TakeEvents() ABSL_LOCKS_EXCLUDED(mutex_);
  void Complete(const absl::Status& status);

  const std::shared_ptr<ClientShared> shared_;
  const std::string subject_;
  const std::shared_ptr<WatchCore> watch_;
  const Listener listener_;
  client::BootTimer pause_;
  std::optional<client::HolderTable> loading_;
  std::vector<LockEvent> entry_;  // the events of a log entry that is not complete yet
  std::vector<Completion<absl::Status>> waiting_;
  bool is_loaded_ = false;
  bool has_warned_ = false;
  absl::Status end_;  // why the view has stopped

  mutable Mutex mutex_;
  client::HolderTable table_;  // Only the loop writes it, under the mutex.
  std::optional<BootClock::time_point> current_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_GROUPS_VIEW_CORE_H_
