#include "tools/lockctl/lock/wait_report.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "client/calls/principal_calls.h"
#include "protocol/base/environment.h"
#include "protocol/base/text.h"
#include "protocol/view/blockers.h"
#include "tools/lockctl/lock/holds_around.h"
#include "tools/lockctl/lock/messages.h"
#include "tools/lockctl/view/lock_view.h"

namespace lockd::lockctl {
namespace {

using std::chrono::milliseconds;

// Most waits end before the first report. Later reports are infrequent, because each one costs the
// leader a read.
constexpr milliseconds kFirstReport{500};
constexpr milliseconds kNextReport{5'000};
constexpr milliseconds kReportTimeout{3'000};  // enough for a TLS connection to a distant node
constexpr uint32_t kQueueRead = 100;           // Servers return no more.

std::string Environment(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string ShowBefore(uint64_t before) {
  if (before == 0) return "";
  return absl::StrCat("; up to ", before, before == 1 ? " request is" : " requests are",
                      " ahead in the queue");
}

std::string ShownMoment(int64_t wall_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(wall_ms), absl::UTCTimeZone());
}

bool HasEnded(const HoldRecord* hold) {
  return hold->is_closed || hold->is_restored;
}

std::string ShowDelay(const HoldRecord& hold) {
  return absl::StrCat(
      "delayed until ", ShownMoment(hold.expiration_time),
      hold.is_restored ? " by its holder before a restore, " : " by its last holder, ",
      ShownOwner(hold.owner_id, hold.session_id));
}

// Describes what a request for `mode` waits for. `blockers` are among the listed holds of `lock`.
std::string ShowBlockers(const LockRecord& lock, std::vector<const HoldRecord*> blockers,
                         LockMode mode) {
  const bool has_unlisted = lock.holds > lock.holders.size();
  std::string by_count = absl::StrCat("blocked by ", lock.holds, " holds");
  if (blockers.empty()) {
    return has_unlisted && mode == LockMode::kPermits ? by_count : "requested by earlier waiters";
  }
  // Any hold of a full semaphore makes room when it ends. Incompatible holds must all end.
  const HoldRecord* const oldest = blockers.front();
  if (AreCompatible(oldest->mode, mode) && HasEnded(oldest)) return ShowDelay(*oldest);
  if (std::ranges::all_of(blockers, HasEnded)) {
    if (has_unlisted) return by_count;
    return ShowDelay(*std::ranges::max(blockers, {}, &HoldRecord::expiration_time));
  }
  std::erase_if(blockers, HasEnded);
  const HoldRecord& first = *blockers.front();
  const size_t others = blockers.size() - 1;
  return absl::StrCat(
      first.is_reserved ? "reserved by " : "held by ", ShownOwner(first.owner_id, first.session_id),
      " since ", ShownMoment(first.timestamp),
      others > 0 ? absl::StrCat(" and by ", has_unlisted ? "at least " : "", others, " more") : "");
}

std::vector<Claim> Ascending(std::vector<Claim> claims) {
  std::sort(claims.begin(), claims.end(),
            [](const Claim& a, const Claim& b) { return a.name < b.name; });
  return claims;
}

// Returns the index of the first claim whose name an enclosing lockctl holds, or nullopt if there
// is none. LOCKD_LOCKS has one name on each line.
std::optional<size_t> FindLockedAround(const std::vector<Claim>& claims) {
  const std::vector<std::string> around = absl::StrSplit(Environment(kEnvLocks), '\n');
  for (size_t i = 0; i < claims.size(); ++i) {
    const std::string name = EscapeName(claims[i].name);
    if (std::find(around.begin(), around.end(), name) != around.end()) return i;
  }
  return std::nullopt;
}

// Waiters beyond the part of the queue that the record shows count as present.
bool HasPresentWaiter(const LockRecord& lock) {
  return lock.waiters > lock.queue.size() ||
         !std::ranges::all_of(lock.queue, &WaiterRecord::is_absent);
}

}  // namespace

WaitReport::WaitReport(boost::asio::io_context& context, Client& client, std::vector<Claim> claims,
                       bool is_wanted)
    : client_(client),
      claims_(Ascending(std::move(claims))),
      is_wanted_(is_wanted),
      locked_around_(FindLockedAround(claims_)),
      sessions_around_(SessionsAround()),
      timer_(context) {}

void WaitReport::Begin(SessionId session) {
  session_ = session;
  if (std::exchange(is_waiting_, true)) return;
  pause_ = milliseconds(0);
  GoTo(locked_around_.value_or(0));
  if (locked_around_.has_value()) {
    Ask();
  } else if (is_wanted_ || !sessions_around_.empty()) {
    AskLater();
  }
}

void WaitReport::End() {
  is_waiting_ = false;
  timer_.cancel();
}

void WaitReport::AskLater() {
  pause_ = std::clamp(2 * pause_, kFirstReport, kNextReport);
  timer_.expires_after(pause_);
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (!error && is_waiting_) Ask();
  });
}

void WaitReport::Ask() {
  PeekLock(client_, claims_[at_].name, OptionsOfRead(),
           [this](const absl::StatusOr<LockRecord>& lock) { OnAnswer(lock); });
}

ReadOptions WaitReport::OptionsOfRead() const {
  // The queue shows which of several names is blocked, and NestedWait::kBehindWaiter. An exclusive
  // request for one name needs neither, because any enclosing hold blocks it directly.
  const bool needs_queue = claims_.size() > 1 ||
                           (!sessions_around_.empty() && claims_[at_].mode != LockMode::kExclusive);
  return {.timeout = kReportTimeout, .queue_max = needs_queue ? kQueueRead : 0};
}

std::string WaitReport::ShownName() const {
  return EscapeName(claims_[at_].name);
}

void WaitReport::GoTo(size_t claim) {
  at_ = claim;
  before_.reset();
}

void WaitReport::OnAnswer(const absl::StatusOr<LockRecord>& lock) {
  if (!is_waiting_) return;
  if (lock.ok() && IsReserved(*lock) && at_ + 1 < claims_.size()) {
    GoTo(at_ + 1);
    Ask();
    return;
  }
  // The read has its own connection, and can overtake the grant.
  const auto is_own = [this](const HoldRecord& hold) { return hold.session_id == session_; };
  const bool is_held = lock.ok() && (lock->held || lock->restore_delay_until != 0) &&
                       std::ranges::none_of(lock->holders, is_own);
  if (is_held) {
    // The count of waiters includes this request.
    const uint64_t others = std::max<uint64_t>(lock->waiters, 1) - 1;
    before_ = std::min(before_.value_or(others), others);
  }
  const bool is_stuck = is_held && NestedWaitAt(*lock) != NestedWait::kNone;
  if (is_held && (is_wanted_ || is_stuck)) {
    const bool is_next = *before_ == 0 && !is_stuck;
    const std::string text = absl::StrCat("waiting for ", ShownName(), ", ", HolderOf(*lock),
                                          is_next ? "; next in the queue" : "");
    if (text != said_) PrintMessage(text);
    said_ = text;
  }
  // The enclosing lockctl does not block the request, so the report continues with the first name.
  if (lock.ok() && at_ == locked_around_ && at_ > 0 && !is_stuck) GoTo(0);
  if (!absl::IsPermissionDenied(lock.status()) && (is_wanted_ || !is_stuck)) AskLater();
}

void WaitReport::Describe(Description done) {
  if (claims_.size() > 1) GoTo(locked_around_.value_or(0));
  DescribeFrom(std::move(done), /*only_nested=*/at_ > 0);
}

void WaitReport::DescribeFrom(Description done, bool only_nested) {
  PeekLock(client_, claims_[at_].name, OptionsOfRead(),
           [this, only_nested, done = std::move(done)](const absl::StatusOr<LockRecord>& lock) {
             const bool is_nested = lock.ok() && NestedWaitAt(*lock) != NestedWait::kNone;
             if (only_nested && !is_nested) {
               GoTo(0);
               return DescribeFrom(done);
             }
             const bool is_blocked =
                 lock.ok() && (!BlockersOf(*lock).empty() || HasPresentWaiter(*lock));
             if (lock.ok() && !is_blocked && at_ + 1 < claims_.size()) {
               GoTo(at_ + 1);
               DescribeFrom(done);
               return;
             }
             if (is_blocked) before_ = std::min(before_.value_or(lock->waiters), lock->waiters);
             done(ShownName(), is_blocked ? HolderOf(*lock) : "held by another client");
           });
}

bool WaitReport::IsReserved(const LockRecord& lock) const {
  return std::any_of(lock.holders.begin(), lock.holders.end(), [this](const HoldRecord& hold) {
    return hold.is_reserved && hold.session_id == session_;
  });
}

std::vector<const HoldRecord*> WaitReport::BlockersOf(const LockRecord& lock) const {
  const Claim& claim = claims_[at_];
  return BlockingHolders(lock, {claim.mode, claim.permits, claim.of, session_});
}

WaitReport::NestedWait WaitReport::NestedWaitAt(const LockRecord& lock) const {
  // Only the holds of enclosing lockctl processes matter, because all others end sooner or later.
  LockRecord lasting;
  for (const HoldRecord& hold : lock.holders) {
    if (!hold.is_closed && sessions_around_.contains(hold.session_id)) {
      lasting.holders.push_back(hold);
    }
  }
  if (!BlockersOf(lasting).empty()) return NestedWait::kDirect;

  std::vector<LockMode> stuck_modes;  // of the earlier requests that cannot be granted
  const auto is_behind_stuck_request = [&stuck_modes](LockMode mode) {
    return std::any_of(stuck_modes.begin(), stuck_modes.end(), [mode](LockMode earlier) {
      return !AreCompatible(earlier, mode) || mode == LockMode::kPermits;
    });
  };
  bool is_queued = lock.waiters > lock.queue.size();  // It may be beyond the part that is shown.
  for (const WaiterRecord& waiter : lock.queue) {
    if (waiter.session_id == session_) {
      is_queued = true;
      break;
    }
    if (waiter.is_absent) continue;
    if (is_behind_stuck_request(waiter.mode) ||
        !BlockingHolders(lasting, {waiter.mode, waiter.permits, waiter.of}).empty()) {
      stuck_modes.push_back(waiter.mode);
    }
  }
  return is_queued && is_behind_stuck_request(claims_[at_].mode) ? NestedWait::kBehindWaiter
                                                                 : NestedWait::kNone;
}

std::string WaitReport::HolderOf(const LockRecord& lock) const {
  const NestedWait nested = NestedWaitAt(lock);
  if (nested != NestedWait::kNone) {
    return absl::StrCat(
        nested == NestedWait::kDirect ? "held by" : "queued behind a request that waits for",
        " an enclosing lockctl, which keeps the lock until its command ends; this is a deadlock if "
        "that command waits for this lockctl, so take the lock only once");
  }
  if (lock.restore_delay_until != 0) {
    return absl::StrCat("delayed until ", ShownMoment(lock.restore_delay_until),
                        " by a restore (see lockctl health)");
  }
  const Claim& claim = claims_[at_];
  const uint64_t size = SizeFor(lock, {claim.mode, claim.permits, claim.of, session_});
  return absl::StrCat(ShowBlockers(lock, BlockersOf(lock), claim.mode),
                      size < claim.of ? absl::StrCat("; a holder has given --of ", size) : "",
                      ShowBefore(before_.value_or(0)));
}

}  // namespace lockd::lockctl
