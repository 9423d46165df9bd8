// Warnings passes a client's warnings to ClientOptions::on_warning, or else prints them on stderr.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_WARNINGS_H_
#define LOCKD_CLIENT_NET_WARNINGS_H_

#include <atomic>
#include <chrono>
#include <functional>
#include <set>
#include <string>

#include <lockd/detail/completion.h>
#include <lockd/options.h>
#include "absl/strings/string_view.h"
#include "protocol/base/mutex.h"
#include "protocol/base/time.h"

namespace lockd::internal {

// How long a call waits for a hold of its own client before it warns or reports a deadlock.
inline constexpr std::chrono::milliseconds kLongWait{10'000};

// Prints one line. Drops it if stderr is full or closed, because keep-alives must not wait for it.
void PrintWarning(absl::string_view text);

class Warnings {
 public:
  Warnings() = default;
  // `context` says where `on_warning` runs. This object does not keep it alive.
  Warnings(const ClientOptions& options, const CompletionContext& context)
      : is_quiet_(options.quiet),
        on_warning_(options.on_warning),
        context_{.io = {}, .background = context.background, .handlers = context.handlers} {}

  void Warn(const std::string& text) const;
  void WarnUnlessQuiet(const std::string& text) const {
    if (!is_quiet_) Warn(text);
  }
  // For the end of the execution context, when the objects of `on_warning` may be gone.
  void PrintUnlessQuiet(absl::string_view text) const {
    if (!is_quiet_) PrintWarning(text);
  }
  // Warns of each name once a minute, however many requests wait for it.
  void WarnOfLongWait(absl::string_view name) const;
  // Warns only once, however many sessions meet a node that is too old.
  void WarnOfVersion(const std::string& text) const {
    if (!has_warned_of_version_.exchange(true)) Warn(text);
  }

 private:
  bool is_quiet_ = false;
  std::function<void(const std::string&)> on_warning_;
  CompletionContext context_;
  mutable std::atomic<bool> has_warned_of_version_{false};

  mutable Mutex mutex_;
  mutable std::set<std::string> awaited_ ABSL_GUARDED_BY(mutex_);  // in recent warnings
  mutable LocalTime repeat_at_ ABSL_GUARDED_BY(mutex_){0};
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_NET_WARNINGS_H_
