#include "tools/lockctl/lock/wait_report.h"

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "protocol/base/text.h"
#include "protocol/view/in_the_way.h"
#include "tools/lockctl/view/lock_view.h"

namespace lockd::lockctl {
namespace {

using std::chrono::milliseconds;

// Most waits are shorter and need no word. Then each wait costs the leader a read now and again.
constexpr milliseconds kFirstReport{500};
constexpr milliseconds kNextReport{5'000};
constexpr ReadOptions kReportRead{.timeout = milliseconds(1'000)};

std::string Environment(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string ShowBefore(uint64_t before) {
  if (before == 0) return "";
  return absl::StrCat("; up to ", before, before == 1 ? " other is" : " others are",
                      " before this one");
}

std::string ShownMoment(int64_t wall_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixMillis(wall_ms), absl::UTCTimeZone());
}

std::vector<Claim> Ascending(std::vector<Claim> claims) {
  std::sort(claims.begin(), claims.end(),
            [](const Claim& a, const Claim& b) { return a.name < b.name; });
  return claims;
}

// LOCKD_LOCKS has the names, a line each. Older versions set only LOCKD_LOCK.
std::optional<size_t> FindLockedAround(const std::vector<Claim>& claims) {
  std::vector<std::string> around = absl::StrSplit(Environment("LOCKD_LOCKS"), '\n');
  around.push_back(Environment("LOCKD_LOCK"));
  for (size_t i = 0; i < claims.size(); ++i) {
    const std::string name = EscapeName(claims[i].name);
    if (std::find(around.begin(), around.end(), name) != around.end()) return i;
  }
  return std::nullopt;
}

}  // namespace

WaitReport::WaitReport(boost::asio::io_context& context, Client& client, std::vector<Claim> claims,
                       bool is_wanted)
    : client_(client),
      claims_(Ascending(std::move(claims))),
      is_wanted_(is_wanted),
      locked_around_(FindLockedAround(claims_)),
      timer_(context) {}

void WaitReport::Begin(SessionId session) {
  is_waiting_ = true;
  session_ = session;
  GoTo(locked_around_.value_or(0));
  if (locked_around_.has_value()) {
    Ask();
  } else if (is_wanted_) {
    AskIn(kFirstReport);
  }
}

void WaitReport::End() {
  is_waiting_ = false;
  timer_.cancel();
}

void WaitReport::AskIn(milliseconds pause) {
  timer_.expires_after(pause);
  timer_.async_wait([this](const boost::system::error_code& error) {
    if (!error && is_waiting_) Ask();
  });
}

void WaitReport::Ask() {
  client_.GetLock(claims_[at_].name, kReportRead,
                  [this](const absl::StatusOr<LockRecord>& lock) { OnAnswer(lock); });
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
  const bool is_held = lock.ok() && lock->held;
  if (is_held) {
    // This one is among the waiters.
    const uint64_t others = std::max<uint64_t>(lock->waiters, 1) - 1;
    before_ = std::min(before_.value_or(others), others);
  }
  if (is_held && (is_wanted_ || IsHeldAround(*lock))) {
    const bool is_next = *before_ == 0 && !IsHeldAround(*lock);
    const std::string text = absl::StrCat("waiting for ", ShownName(), ", ", HolderOf(*lock),
                                          is_next ? "; this one is next" : "");
    if (text != said_) std::cerr << "lockctl: " << text << '\n';
    said_ = text;
  }
  // The one around it is not in the way: on with the name that it waits at first.
  if (lock.ok() && at_ == locked_around_ && at_ > 0 && !IsHeldAround(*lock)) GoTo(0);
  if (is_wanted_ || !lock.ok()) AskIn(kNextReport);
}

void WaitReport::Describe(Description done) {
  if (claims_.size() > 1) GoTo(0);
  DescribeFrom(std::move(done));
}

void WaitReport::DescribeFrom(Description done) {
  client_.GetLock(claims_[at_].name, kReportRead,
                  [this, done = std::move(done)](const absl::StatusOr<LockRecord>& lock) {
                    const bool is_in_the_way =
                        lock.ok() && (!InTheWay(*lock).empty() || lock->waiters > 0);
                    if (lock.ok() && !is_in_the_way && at_ + 1 < claims_.size()) {
                      GoTo(at_ + 1);
                      DescribeFrom(done);
                      return;
                    }
                    if (is_in_the_way)
                      before_ = std::min(before_.value_or(lock->waiters), lock->waiters);
                    done(ShownName(), is_in_the_way ? HolderOf(*lock) : "held by another");
                  });
}

bool WaitReport::IsReserved(const LockRecord& lock) const {
  return std::any_of(lock.holders.begin(), lock.holders.end(), [this](const HoldRecord& hold) {
    return hold.is_reserved && hold.session_id == session_;
  });
}

std::vector<const HoldRecord*> WaitReport::InTheWay(const LockRecord& lock) const {
  const Claim& claim = claims_[at_];
  return HoldersInTheWay(lock, {claim.mode, claim.permits, claim.of});
}

bool WaitReport::IsHeldAround(const LockRecord& lock) const {
  if (!locked_around_.has_value()) return false;
  const std::string around = Environment("LOCKD_SESSION");
  const std::vector<const HoldRecord*> holders = InTheWay(lock);
  return std::any_of(holders.begin(), holders.end(), [&around](const HoldRecord* hold) {
    return !hold->is_closed && around == absl::StrCat(hold->session_id);
  });
}

std::string WaitReport::HolderOf(const LockRecord& lock) const {
  if (IsHeldAround(lock)) {
    return "held by the lockctl around this one, which waits for its command to end: as long as "
           "that waits for this one, nobody gets any further";
  }
  const std::string before = ShowBefore(before_.value_or(0));
  const std::vector<const HoldRecord*> holders = InTheWay(lock);
  if (holders.empty()) return absl::StrCat("wanted by others who came first", before);
  const HoldRecord& first = *holders.front();
  const std::string owner = ShownOwner(first.owner_id, first.session_id);
  if (first.is_closed) {
    return absl::StrCat("delayed until ", ShownMoment(first.expiration_time),
                        " by its last holder, ", owner, before);
  }
  return absl::StrCat(
      first.is_reserved ? "reserved by " : "held by ", owner, " since ",
      ShownMoment(first.timestamp),
      holders.size() > 1 ? absl::StrCat(" and by ", holders.size() - 1, " more") : "", before);
}

}  // namespace lockd::lockctl
