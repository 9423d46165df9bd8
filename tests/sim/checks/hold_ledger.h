// HoldLedger: what the committed log says of each hold, against what its owner is told.
//
//   PreviousIsTold  a grant tells the owner how the hold before it ended, as the log has it
//   ValuesAreSet    when the owner is told that its hold has a value, it is the last in the log
//   WantedIsTrue    the owner hears that its hold is wanted only if the log has marked it
//   WantedIsTold    the owner knows of the mark once a keep-alive or attach that it sent after the
//                   mark is answered, whatever became of the push. A cached lock would otherwise
//                   keep others waiting for ever
//
// The oracle checks that the log itself is right. All times are real (simulated) nanoseconds.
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

  // An entry is committed. `batch` is null if it has no commands.
  void Applied(const state::Batch* batch, const state::ApplyResult& result, int64_t real_ns);

  [[nodiscard]] std::string ToldPrevious(const Id& id, HoldEnd previous) const;
  [[nodiscard]] std::string ToldValue(const Id& id, const std::string& value) const;
  // The owner still holds it, and has the answer to a renewal that it sent at this time.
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

  std::map<Id, Logged> holds_;  // without those of which there is nothing to say
  std::map<Id, Id> first_ids_;  // a conversion gives a hold another id, and its mark stays
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CHECKS_HOLD_LEDGER_H_
