// HoldLedger: compares what a hold's owner is told with the committed log.
//
//   PreviousIsTold  A grant reports how the previous hold ended, as recorded in the log.
//   ValuesAreSet    A value that is confirmed to the owner is the hold's last value in the log.
//   WantedIsTrue    The owner sees its hold as wanted only if the log has marked it.
//   WantedIsTold    Even if the push is lost, the owner sees the mark once it has the reply to a
//                   keep-alive or attach sent after the mark. Otherwise a cached lock could keep
//                   other clients waiting forever.
//
// The oracle checks the log itself. All times are true simulated time, in nanoseconds.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SIM_CHECKS_HOLD_LEDGER_H_
#define LOCKD_TESTS_SIM_CHECKS_HOLD_LEDGER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include <lockd/outcomes.h>
#include "protocol/base/ids.h"
#include "server/state/command.h"
#include "server/state/types.h"

namespace lockd::sim {

class HoldLedger {
 public:
  using Id = std::pair<SessionId, Sequence>;  // of the acquire

  // Records a committed entry. `batch` is null if the entry has no commands.
  void Applied(const state::Batch* batch, const state::ApplyResult& result, int64_t real_ns);

  [[nodiscard]] std::string ToldPrevious(const Id& id, HoldEnd previous) const;
  [[nodiscard]] std::string ToldValue(const Id& id, const std::string& value) const;
  // The owner must still hold the lock and have the reply to a renewal sent at `sent_real_ns`.
  [[nodiscard]] std::string ToldWanted(const Id& id, bool is_wanted, int64_t sent_real_ns) const;

 private:
  struct Logged {
    state::HoldEnd previous = state::HoldEnd::kReleased;
    std::string value;
    std::optional<int64_t> wanted_ns;
  };

  void NoteOutcome(const Id& id, const state::AcquireResult& outcome, int64_t real_ns);
  void NoteWanted(const Id& id, int64_t real_ns);
  [[nodiscard]] Id FirstIdOf(const Id& id) const;
  [[nodiscard]] Logged Find(const Id& id) const;

  std::map<Id, Logged> holds_;  // omits holds that have only default values
  std::map<Id, Id> first_ids_;  // a conversion changes a hold's id but keeps its mark
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CHECKS_HOLD_LEDGER_H_
