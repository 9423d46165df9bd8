#include "tests/sim/checks/hold_ledger.h"

#include <cstddef>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "server/state/lock_changes.h"
#include "tests/sim/checks/applied_acquire.h"

namespace lockd::sim {
namespace {

std::string HoldText(const HoldLedger::Id& id) {
  return absl::StrCat("hold ", id.second, " of session ", id.first);
}

}  // namespace

void HoldLedger::Applied(const state::Batch* batch, const state::ApplyResult& result,
                         int64_t real_ns) {
  absl::string_view changes = result.changes;
  state::LockChange change;
  while (state::NextLockChange(&changes, &change)) {
    if (change.kind == state::LockChangeKind::kConverted) {
      const Id first = FirstIdOf({change.session, change.converts});
      first_ids_[{change.session, change.acquire}] = first;
    }
    const bool sets_value =
        change.kind == state::LockChangeKind::kValue ||
        (change.kind == state::LockChangeKind::kGranted && !change.value.empty());
    if (sets_value) holds_[{change.session, change.acquire}].value = std::string(change.value);
  }
  for (size_t i = 0; batch != nullptr && i < result.results.size(); ++i) {
    const std::optional<AppliedAcquire> acquire = AcquireIn(batch->commands[i], result.results[i]);
    if (acquire) NoteOutcome(acquire->id, *acquire->reply, real_ns);
  }
  for (const state::Event& event : result.events) {
    const auto* const done = std::get_if<state::AcquireDone>(&event);
    if (done != nullptr) NoteOutcome({done->session, done->acquire}, done->result, real_ns);
    const auto* const mark = std::get_if<state::HoldMarked>(&event);
    if (mark != nullptr && !mark->is_revoked) NoteWanted({mark->session, mark->acquire}, real_ns);
  }
}

void HoldLedger::NoteOutcome(const Id& id, const state::AcquireResult& outcome, int64_t real_ns) {
  if (outcome.kind != state::AcquireOutcomeKind::kGranted) return;
  const state::Grant& grant = outcome.grant;
  if (grant.previous != state::HoldEnd::kReleased) holds_[id].previous = grant.previous;
  if (grant.is_wanted) NoteWanted(id, real_ns);
}

void HoldLedger::NoteWanted(const Id& id, int64_t real_ns) {
  std::optional<int64_t>& since = holds_[FirstIdOf(id)].wanted_ns;
  if (!since.has_value()) since = real_ns;
}

HoldLedger::Id HoldLedger::FirstIdOf(const Id& id) const {
  const auto found = first_ids_.find(id);
  return found == first_ids_.end() ? id : found->second;
}

HoldLedger::Logged HoldLedger::Find(const Id& id) const {
  const auto found = holds_.find(id);
  return found == holds_.end() ? Logged() : found->second;
}

std::string HoldLedger::ToldPrevious(const Id& id, HoldEnd previous) const {
  const state::HoldEnd logged = Find(id).previous;
  if (previous == logged) return "";
  return absl::StrCat("PreviousIsTold: ", HoldText(id), " follows an end of kind ",
                      static_cast<int>(logged), ", and its owner is told ",
                      static_cast<int>(previous));
}

std::string HoldLedger::ToldValue(const Id& id, const std::string& value) const {
  const std::string logged = Find(id).value;
  if (value == logged) return "";
  return absl::StrCat("ValuesAreSet: ", HoldText(id), " has the value \"", logged,
                      "\", and its owner is told \"", value, "\"");
}

std::string HoldLedger::ToldWanted(const Id& id, bool is_wanted, int64_t sent_real_ns) const {
  const std::optional<int64_t> since = Find(FirstIdOf(id)).wanted_ns;
  if (is_wanted && !since.has_value()) {
    return absl::StrCat("WantedIsTrue: nobody wants ", HoldText(id));
  }
  if (!is_wanted && since.has_value() && *since < sent_real_ns) {
    return absl::StrCat("WantedIsTold: ", HoldText(id), " is wanted since ", *since,
                        " ns, and the answer to a renewal of ", sent_real_ns, " ns did not say so");
  }
  return "";
}

}  // namespace lockd::sim
