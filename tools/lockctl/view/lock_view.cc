#include "tools/lockctl/view/lock_view.h"

#include <algorithm>
#include <cstddef>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/view/blockers.h"
#include "protocol/view/json.h"
#include "tools/lockctl/view/render.h"
#include "tools/lockctl/view/table.h"

namespace lockd::lockctl {
namespace {

// If `is_brief`, identifies a holder only by its token, which the list of holders explains.
std::string ShownBlocker(const Blocker& blocker, bool is_brief, const cli::Screen& screen) {
  if (blocker.waiter != nullptr) return absl::StrCat("position ", blocker.position);
  if (blocker.holder == nullptr) return "";
  const HoldRecord& holder = *blocker.holder;
  if (is_brief && !holder.is_reserved) return absl::StrCat("token ", holder.token);
  const std::string owner = ShownOwner(holder.owner_id, holder.session_id, screen);
  return holder.is_reserved ? absl::StrCat("reserved by ", owner)
                            : absl::StrCat(owner, ", token ", holder.token);
}

// Returns a line that explains a delayed, revoked or reserved hold, or an empty string for any
// other hold.
std::string Remark(const HoldRecord& hold, const cli::Screen& screen) {
  if (hold.is_closed) {
    return absl::StrCat("The hold with token ", hold.token,
                        " has ended, but delays the lock until ", ShownTime(hold.expiration_time),
                        " (--at-least, --lock-delay).\n");
  }
  if (hold.is_restored) {
    return absl::StrCat("The hold with token ", hold.token,
                        " is from before a restore, and delays the lock until ",
                        ShownTime(hold.expiration_time), ".\n");
  }
  if (hold.is_revoked) {
    return absl::StrCat("An operator has revoked the hold with token ", hold.token,
                        ". The lock is released when its owner confirms the loss, or at ",
                        ShownTime(hold.expiration_time), " at the latest.\n");
  }
  if (!hold.is_reserved) return "";
  return absl::StrCat("The lock is reserved for ",
                      ShownOwner(hold.owner_id, hold.session_id, screen),
                      ", whose request is still waiting for another lock.\n");
}

// Returns the name of the reason why a hold ended, with its explanation.
std::string ShownEnd(HoldEnd end) {
  const HoldEndRow& row = kHoldEnds.at(static_cast<size_t>(end));
  return absl::StrCat(row.name, row.explanation.empty() ? "" : ": ", row.explanation);
}

std::string ShownHold(const HoldRecord& hold, const cli::Screen& screen) {
  std::string text =
      absl::StrCat("owner     ", cli::Shown(hold.owner_id, screen),                           //
                   "\ntoken     ", hold.token.is_zero() ? "none" : absl::StrCat(hold.token),  //
                   "\nmode      ", ShownMode(hold.mode, hold.permits, hold.of),               //
                   "\nsession   ", hold.session_id,                                           //
                   "\nsince     ", ShownTime(hold.timestamp),                                 //
                   "\nexpires   ", ShownTime(hold.expiration_time),
                   hold.is_closed || hold.is_revoked ? "" : " unless it is renewed", "\n");
  if (!hold.value.empty()) {
    absl::StrAppend(&text, "value     ", cli::Shown(hold.value, screen), "\n");
  }
  return text;
}

std::string ShownHolders(const LockRecord& lock, const cli::Screen& screen) {
  const bool has_values = std::any_of(lock.holders.begin(), lock.holders.end(),
                                      [](const HoldRecord& hold) { return !hold.value.empty(); });
  std::vector<std::string> head = {"TOKEN", "MODE", "OWNER", "SESSION", "SINCE"};
  if (has_values) head.emplace_back("VALUE");
  Table table(std::move(head), screen,
              has_values ? std::vector<size_t>{5, 2} : std::vector<size_t>{2}, {3, 4});
  for (const HoldRecord& hold : lock.holders) {
    std::vector<std::string> row = {hold.token.is_zero() ? "none" : absl::StrCat(hold.token),
                                    ShownMode(hold.mode, hold.permits, hold.of),
                                    cli::Shown(hold.owner_id, screen),
                                    absl::StrCat(hold.session_id), ShownTime(hold.timestamp)};
    if (!hold.value.empty()) row.push_back(cli::Shown(hold.value, screen));
    table.Add(std::move(row));
  }
  std::string text = absl::StrCat("\n", table.Take());
  if (lock.holds > lock.holders.size()) {
    absl::StrAppend(&text, "and ", lock.holds - lock.holders.size(), " more\n");
  }
  return text + table.Footnote();
}

// Rounds waits of one second or more down to whole seconds.
std::string ShownWait(int64_t ms) {
  constexpr int64_t kSecondMs = 1'000;
  return FormatDurationMs(ms < kSecondMs ? ms : ms - ms % kSecondMs);
}

Table QueueTable(const LockRecord& lock, bool is_brief, const cli::Screen& screen) {
  Table table({"POSITION", "MODE", "WAITING", "OWNER", "BLOCKED BY"}, screen, {3, 4});
  for (size_t i = 0; i < lock.queue.size(); ++i) {
    const WaiterRecord& waiter = lock.queue[i];
    table.Add({absl::StrCat(i + 1),
               absl::StrCat(waiter.is_convert ? "convert to " : "",
                            ShownMode(waiter.mode, waiter.permits, waiter.of)),
               ShownWait(waiter.waiting_ms), ShownOwner(waiter.owner_id, waiter.session_id, screen),
               waiter.is_absent ? "absent: passed over"
                                : ShownBlocker(BlockerOf(lock, i), is_brief, screen)});
  }
  return table;
}

std::string ShownQueue(const LockRecord& lock, const cli::Screen& screen) {
  if (lock.queue.empty()) return "";
  const bool is_brief = !QueueTable(lock, /*is_brief=*/false, screen).Fits();
  std::string text = absl::StrCat("\n", QueueTable(lock, is_brief, screen).Take());
  if (lock.waiters > lock.queue.size()) {
    absl::StrAppend(&text, "and ", lock.waiters - lock.queue.size(), " more\n");
  }
  return text;
}

std::string ShownLastEnds(const LockRecord& lock, const cli::Screen& screen) {
  if (lock.last_ends.empty()) return "";
  Table table({"LAST ENDS", "TOKEN", "MODE", "OWNER", "LOG ENTRY"}, screen, {3}, {4});
  for (const EndRecord& end : lock.last_ends) {
    table.Add({std::string(ToString(end.reason)), absl::StrCat(end.token),
               ShownMode(end.mode, end.permits), ShownOwner(end.owner_id, end.session_id, screen),
               absl::StrCat(end.index)});
  }
  std::string text = absl::StrCat("\n", table.Take());
  text += table.Footnote();
  // Warn only if missing events could lie before or between the rows.
  if (lock.last_ends.back().index <= lock.last_ends_after_index) {
    absl::StrAppend(&text, "Ends up to log entry ", lock.last_ends_after_index,
                    " may be missing.\n");
  }
  return text;
}

}  // namespace

std::string ShownMode(LockMode mode, uint64_t permits, uint64_t of) {
  if (mode != LockMode::kPermits) return std::string(ToString(mode));
  const bool is_one = (of == 0 ? permits : of) == 1;
  return absl::StrCat(permits, of == 0 ? "" : absl::StrCat(" of ", of),
                      is_one ? " permit" : " permits");
}

std::string ShownOwner(const std::string& owner_id, SessionId session_id,
                       const cli::Screen& screen) {
  return owner_id.empty() ? absl::StrCat("session ", session_id) : cli::Shown(owner_id, screen);
}

std::string ToText(const LockRecord& lock, const cli::Screen& screen) {
  std::string text = absl::StrCat("lock      ", cli::Shown(lock.lock_id, screen), "\nstatus    ",
                                  StatusOf(lock), "\n");
  const bool has_several = lock.holders.size() > 1;
  if (has_several) absl::StrAppend(&text, "holders   ", lock.holds, "\n");
  if (lock.held && !has_several) absl::StrAppend(&text, ShownHold(FirstHold(lock), screen));
  if (const uint64_t permits = PermitsListed(lock); permits > 0) {
    absl::StrAppend(&text, "permits   ", lock.holds > lock.holders.size() ? "more than " : "",
                    permits, " in use\n");
  }
  absl::StrAppend(&text, "waiters   ", lock.waiters, "\n");
  if (lock.previous != HoldEnd::kReleased) {
    text += cli::Folded(absl::StrCat("previous  ", ShownEnd(lock.previous), "\n"), screen);
  }
  if (lock.age.is_stale) {
    absl::StrAppend(&text, "stale     ", ShownSource(lock.applied_index, lock.age), "\n");
  }
  if (has_several) absl::StrAppend(&text, ShownHolders(lock, screen));
  for (const HoldRecord& hold : lock.holders) text += cli::Folded(Remark(hold, screen), screen);
  if (lock.restore_delay_until != 0) {
    text +=
        cli::Folded(absl::StrCat("A restore delays all locks until ",
                                 ShownTime(lock.restore_delay_until), " (see lockctl health).\n"),
                    screen);
  }
  return text;
}

std::string ToText(const ExplainedLock& explained, const cli::Screen& screen) {
  return absl::StrCat(ToText(explained.lock, screen), ShownQueue(explained.lock, screen),
                      ShownLastEnds(explained.lock, screen));
}

}  // namespace lockd::lockctl
