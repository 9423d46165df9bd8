// WatchLedger: the changes of the committed log, against the events that one watch delivers.
//
//   WatchesFollowTheLog  each event is the next change of a watched lock: none is left out,
//                        repeated, out of order or invented, whichever nodes were asked
//   EntriesEndWhole      no event of its entry follows one with `ends_entry`
//   WatchesMissNothing   a watch goes on after an entry only when it has all events up to there
//
// Threading: pure value.
#ifndef LOCKD_TESTS_SIM_CHECKS_WATCH_LEDGER_H_
#define LOCKD_TESTS_SIM_CHECKS_WATCH_LEDGER_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/view/records.h"

namespace lockd::sim {

class WatchLedger {
 public:
  // The next entry is committed, with these changes (server/state/lock_changes.h).
  void Applied(uint64_t index, absl::string_view changes);

  // From now on the watch is of this name, or without one of this prefix, after a committed entry.
  void Begins(std::string name, std::string prefix, uint64_t after_index);
  // Not for events of kind kState.
  [[nodiscard]] std::string Delivered(const LockEvent& event);
  [[nodiscard]] std::string ResumesAfter(uint64_t index);

 private:
  struct Change {
    uint64_t index = 0;
    std::string name;
    std::string text;  // all that it says
  };

  // The next one that the watch must deliver. Null: none yet.
  const Change* Due();

  std::vector<Change> changes_;
  size_t next_ = 0;  // the watch is done with those before
  std::string name_;
  std::string prefix_;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CHECKS_WATCH_LEDGER_H_
