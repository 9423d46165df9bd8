#include "client/net/warnings.h"

#include <poll.h>
#include <unistd.h>

#include <climits>
#include <exception>

#include <lockd/boot_clock.h>
#include "absl/strings/str_cat.h"
#include "client/net/uncancellable.h"
#include "protocol/base/text.h"

namespace lockd::internal {

void PrintWarning(absl::string_view text) {
  const client::Uncancellable uncancellable;
  // A writable pipe takes PIPE_BUF bytes at once.
  const std::string line = absl::StrCat("lockd: ", text).substr(0, PIPE_BUF - 1) + "\n";
  pollfd output{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  if (poll(&output, 1, 0) != 1 || output.revents != POLLOUT) return;
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, line.data(), line.size());
}

void Warnings::Warn(const std::string& text) const {
  if (!on_warning_) return PrintWarning(text);
  PostCallback(context_, [on_warning = on_warning_, text] {
    try {
      on_warning(text);
    } catch (const std::exception&) {  // The caller may be the destructor of a lock.
      PrintWarning(text);
    }
  });
}

void Warnings::WarnOfLongWait(absl::string_view name) const {
  {
    const MutexLock lock(&mutex_);
    if (const LocalTime now = BootClock::Read(); now >= repeat_at_) {
      awaited_.clear();
      repeat_at_ = AddMs(now, 60'000);
    }
    if (!awaited_.emplace(name).second) return;
  }
  WarnUnlessQuiet(
      absl::StrCat("still waiting for ", QuoteForLog(name),
                   " after 10 s, which this client itself holds; if the holder waits for "
                   "this request, that is a deadlock"));
}

}  // namespace lockd::internal
