#include "tools/lockctl/lock/stop_advice.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "tools/lockctl/lock/stop_times.h"

namespace lockd::lockctl {
namespace {

std::string FlagWithValue(const char* flag, std::chrono::milliseconds value) {
  return absl::StrCat(flag, " ", FormatDurationMs(value.count()));
}

std::string LimitingFlag(const SessionFlags& session) {
  const std::chrono::milliseconds window = OutageWindow(session);
  return FlagWithValue(window < session.ttl ? "--grace" : "--ttl", window);
}

// Returns the flags that make `window` the outage window.
std::string FlagsForWindow(const SessionFlags& session, std::chrono::milliseconds window) {
  std::vector<std::string> flags;
  if (session.ttl < window) flags.push_back(FlagWithValue("--ttl", window));
  if (session.grace.count() > 0 && session.grace < window) {
    flags.push_back(FlagWithValue("--grace", window));
  }
  return absl::StrJoin(flags, " ");
}

}  // namespace

std::chrono::milliseconds OutageWindow(const SessionFlags& session) {
  return session.grace.count() > 0 ? std::min(session.ttl, session.grace) : session.ttl;
}

std::vector<std::string> StartNotices(const LockArguments& lock) {
  std::vector<std::string> notices;
  const SessionFlags& session = lock.session;
  const std::chrono::milliseconds window = OutageWindow(session);
  const std::chrono::milliseconds given = lock.has_ttl ? session.ttl : session.grace;
  if (lock.has_ttl != lock.has_grace && given > window) {
    notices.push_back(
        absl::StrCat("note: the default ", LimitingFlag(session),
                     " stops the command after an outage of ", FormatDurationMs(window.count() / 2),
                     ", despite ", FlagWithValue(lock.has_ttl ? "--ttl" : "--grace", given),
                     "; add ", FlagsForWindow(session, given), " to tolerate a longer one"));
  }
  const std::chrono::milliseconds max_hold = lock.acquire.max_hold;
  if (max_hold.count() > 0 && !FitsInMaxHold(lock.kill_after, max_hold)) {
    notices.push_back(absl::StrCat("note: ", FlagWithValue("--kill-after", lock.kill_after),
                                   " does not fit into ", FlagWithValue("--max-hold", max_hold),
                                   ", so the command gets TERM only just before the end"));
  }
  return notices;
}

std::string OutageAdvice(const SessionFlags& session) {
  const std::chrono::milliseconds window = OutageWindow(session);
  const std::chrono::milliseconds better =
      std::min(std::max({session.ttl, session.grace, 4 * window}), kSessionTimeMax);
  std::string cause =
      absl::StrCat("the cluster did not reply within half of ", LimitingFlag(session));
  if (better == window) return cause;
  return absl::StrCat(cause, "; ", FlagsForWindow(session, better), " would allow up to ",
                      FormatDurationMs(better.count() / 2), ", and --pause even more");
}

std::string PauseAdvice(const SessionFlags& session, std::chrono::nanoseconds pause) {
  return absl::StrCat("lockctl itself was paused for up to ",
                      FormatDurationMs(std::chrono::ceil<std::chrono::milliseconds>(pause).count()),
                      ", which is too long for ", LimitingFlag(session),
                      "; look for SIGSTOP, a suspend or an overloaded machine");
}

}  // namespace lockd::lockctl
