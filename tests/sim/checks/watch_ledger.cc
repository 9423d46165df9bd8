#include "tests/sim/checks/watch_ledger.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "server/state/lock_changes.h"
#include "tests/sim/checks/state_words.h"

namespace lockd::sim {
namespace {

std::string ChangeText(uint64_t index, const state::LockChange& change) {
  return absl::StrCat("{entry ", index, " ", change.name, " kind ", static_cast<int>(change.kind),
                      " session ", change.session, " acquire ", change.acquire, " token ",
                      change.token, " mode ", static_cast<int>(change.mode), " permits ",
                      change.permits, " owner ", change.owner_id, " value ", change.value, " end ",
                      static_cast<int>(change.end), " converts ", change.converts, "}");
}

std::string ChangeText(const LockEvent& event) {
  state::LockChange change;
  change.kind = StateKindOf(event.kind);
  change.name = event.lock_id;
  change.session = event.session_id;
  change.acquire = Sequence(event.acquire_id);
  change.token = event.token;
  change.mode = event.mode;
  change.permits = event.permits;
  change.owner_id = event.owner_id;
  change.value = event.value;
  change.end = event.reason;
  change.converts = Sequence(event.converts_acquire_id);
  return ChangeText(event.index, change);
}

}  // namespace

void WatchLedger::Applied(uint64_t index, absl::string_view changes) {
  state::LockChange change;
  while (state::NextLockChange(&changes, &change)) {
    changes_.push_back({index, std::string(change.name), ChangeText(index, change)});
  }
}

void WatchLedger::Begins(std::string name, std::string prefix, uint64_t after_index) {
  name_ = std::move(name);
  prefix_ = std::move(prefix);
  const auto first = std::partition_point(
      changes_.begin(), changes_.end(),
      [after_index](const Change& change) { return change.index <= after_index; });
  next_ = static_cast<size_t>(first - changes_.begin());
}

const WatchLedger::Change* WatchLedger::Due() {
  for (; next_ < changes_.size(); ++next_) {
    const Change& change = changes_[next_];
    if (name_.empty() ? absl::StartsWith(change.name, prefix_) : change.name == name_) {
      return &change;
    }
  }
  return nullptr;
}

std::string WatchLedger::Delivered(const LockEvent& event) {
  const std::string text = ChangeText(event);
  const Change* const due = Due();
  if (due == nullptr || due->text != text) {
    return absl::StrCat("WatchesFollowTheLog: a watch delivers ", text, " where the log has ",
                        due == nullptr ? "nothing" : due->text);
  }
  ++next_;
  const Change* const next = Due();
  if (!event.ends_entry || next == nullptr || next->index != event.index) return "";
  return absl::StrCat("EntriesEndWhole: ", next->text, " follows the last event of its entry");
}

std::string WatchLedger::ResumesAfter(uint64_t index) {
  const Change* const due = Due();
  if (due == nullptr || due->index > index) return "";
  return absl::StrCat("WatchesMissNothing: a watch goes on after entry ", index, " without ",
                      due->text);
}

}  // namespace lockd::sim
