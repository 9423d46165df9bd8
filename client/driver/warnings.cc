#include "client/driver/warnings.h"

#include <poll.h>
#include <unistd.h>

#include <climits>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"

namespace lockd::internal {

void PrintWarning(absl::string_view text) {
  // A writable pipe takes PIPE_BUF bytes at once.
  const std::string line = absl::StrCat("lockd: ", text).substr(0, PIPE_BUF - 1) + "\n";
  pollfd output{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  if (poll(&output, 1, 0) != 1 || output.revents != POLLOUT) return;
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, line.data(), line.size());
}

void WarnOfLongWait(absl::string_view name) {
  PrintWarning(absl::StrCat("still waiting for ", QuoteForLog(name),
                            " after 10 s, which this client itself holds; if the holder waits for "
                            "this request, that is a deadlock"));
}

void WarnOfLoss(HoldState& hold) {
  constexpr uint64_t kLinesPerSessionMax = 10;
  SessionValidityState& session = *hold.validity;
  if (session.is_quiet || session.is_ended_by_program || hold.is_loss_logged.exchange(true)) return;
  const char* cause = "the maximum hold time has passed";
  if (hold.is_revoked) {
    cause = client::kUnlockedByOperator;
  } else if (session.deadline.Get().is_zero()) {
    const uint64_t earlier = session.holds_lost_with_session++;
    if (earlier == kLinesPerSessionMax) PrintWarning("lost more locks of the same session");
    if (earlier >= kLinesPerSessionMax) return;
    cause = "its session was not renewed in time, or was ended by the cluster";
  }
  PrintWarning(absl::StrCat("lost the lock ", QuoteForLog(hold.asked.name), ": ", cause));
}

}  // namespace lockd::internal
