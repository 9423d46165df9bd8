#include "tools/lockctl/view/lock_list.h"

#include <algorithm>
#include <iterator>
#include <nlohmann/json.hpp>
#include <ostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "tools/lockctl/view/lock_view.h"
#include "tools/lockctl/view/render.h"

namespace lockd::lockctl {
namespace {

// A list reply contains only the oldest hold of each lock, and the number of holds.
std::string OwnersOf(const LockRecord& lock, const cli::Screen& screen) {
  std::string first = cli::Shown(lock.owner_id, screen);
  if (lock.holds <= 1) return first;
  // The short form leaves room for the end of the owner if a terminal cuts the cell.
  return screen.columns > 0 ? absl::StrCat(first, " +", lock.holds - 1)
                            : absl::StrCat(first, " and ", lock.holds - 1, " more");
}

std::string ListedStatus(const LockRecord& lock) {
  if (lock.is_delayed) return "delayed";
  const HoldRecord first = FirstHold(lock);
  const std::string state = StateOf(first);
  if (state != "held") return lock.holds > 1 ? absl::StrCat("oldest ", state) : state;
  if (first.mode != LockMode::kPermits) return "held";
  return absl::StrCat("held (", lock.holds > 1 ? "oldest: " : "",
                      ShownMode(first.mode, first.permits, first.of), ")");
}

template <typename Record>
struct ListOf;

template <>
struct ListOf<LockRecord> {
  static constexpr char kEmpty[] = "no lock is held\n";
  static const std::string& Key(const LockRecord& lock) { return lock.lock_id; }
  static Table Head(const cli::Screen& screen) {
    return Table({"LOCK", "TOKEN", "OWNER", "SESSION", "SINCE", "WAITERS", "STATUS"}, screen,
                 {2, 0}, {3, 4, 1});
  }
  static std::vector<std::string> Row(const LockRecord& lock, const cli::Screen& screen) {
    if (!lock.held) {  // Its hand-over is deferred.
      return {cli::Shown(lock.lock_id, screen), "-",   "-", "-", "-",
              absl::StrCat(lock.waiters),       "free"};
    }
    return {cli::Shown(lock.lock_id, screen),
            absl::StrCat(lock.token),
            OwnersOf(lock, screen),
            absl::StrCat(lock.session_id),
            ShownTime(lock.timestamp),
            absl::StrCat(lock.waiters),
            ListedStatus(lock)};
  }
};

template <>
struct ListOf<SessionRecord> {
  static constexpr char kEmpty[] = "no session is open\n";
  static SessionId Key(const SessionRecord& session) { return session.session_id; }
  static Table Head(const cli::Screen& screen) {
    return Table({"SESSION", "OWNER", "TTL", "GRACE", "REMAINING", "HOLDS", "WAITERS", "PRINCIPAL",
                  "ADDRESS", "TLS"},
                 screen, {1, 7}, {3, 2, 8, 4, 6});
  }
  static std::vector<std::string> Row(const SessionRecord& session, const cli::Screen& screen) {
    return {absl::StrCat(session.session_id),
            cli::Shown(session.owner_id, screen),
            FormatDurationMs(session.ttl_ms),
            session.grace_ms == 0 ? "off" : FormatDurationMs(session.grace_ms),
            FormatDurationMs(session.remaining_ms),
            absl::StrCat(session.holds),
            absl::StrCat(session.waiters),
            session.principal.empty() ? "-" : cli::Shown(session.principal, screen),
            session.address.empty() ? "-" : EscapeName(session.address),
            !session.tls.has_value() ? "-"
            : *session.tls           ? "yes"
                                     : "no"};
  }
};

}  // namespace

template <typename Record>
PrintedList<Record>::PrintedList(std::ostream& out, bool json, const cli::Screen& screen,
                                 size_t sorted_max)
    : out_(out),
      json_(json),
      screen_(screen),
      sorted_max_(sorted_max),
      table_(ListOf<Record>::Head(screen)),
      empty_text_(ListOf<Record>::kEmpty) {}

template <typename Record>
absl::Status PrintedList<Record>::Add(std::vector<Record> page) {
  if (absl::Status complete = this->CheckComplete(); !complete.ok()) return complete;
  std::move(page.begin(), page.end(), std::back_inserter(records_));
  if (has_printed_ || records_.size() > sorted_max_) Write();
  return out_.good() ? absl::OkStatus() : absl::CancelledError("the output cannot be written");
}

template <typename Record>
absl::Status PrintedList<Record>::StartOver() {
  if (has_printed_) {
    return absl::UnavailableError(
        "the leader changed while the list was being printed; run the command again");
  }
  records_.clear();
  return absl::OkStatus();
}

template <typename Record>
void PrintedList<Record>::Write() {
  for (const Record& record : records_) {
    if (json_) {
      out_ << (has_printed_ ? ',' : '[') << ToJson(record).dump();
    } else {
      table_.Add(ListOf<Record>::Row(record, screen_));
    }
    has_printed_ = true;
  }
  if (!records_.empty() && !json_) out_ << table_.Take();
  if (!records_.empty() && records_.back().age.is_stale) {
    source_ =
        absl::StrCat("stale: ", ShownSource(records_.back().applied_index, records_.back().age));
  }
  records_.clear();
}

template <typename Record>
void PrintedList<Record>::End() {
  if (!has_printed_) {
    std::sort(records_.begin(), records_.end(), [](const Record& a, const Record& b) {
      return ListOf<Record>::Key(a) < ListOf<Record>::Key(b);
    });
  }
  Write();
  if (json_) {
    out_ << (has_printed_ ? "]\n" : "[]\n");
  } else if (!has_printed_) {
    out_ << empty_text_;
  } else {
    out_ << table_.Footnote();
    if (!source_.empty()) out_ << cli::Folded(source_, screen_) << '\n';
  }
}

template class PrintedList<LockRecord>;
template class PrintedList<SessionRecord>;

absl::Status PrincipalFilter::Add(std::vector<SessionRecord> page) {
  if (is_filtered()) next_->MarkFiltered();
  if (principal_.empty()) return next_->Add(std::move(page));
  std::erase_if(page,
                [this](const SessionRecord& session) { return session.principal != principal_; });
  return next_->Add(std::move(page));
}

}  // namespace lockd::lockctl
