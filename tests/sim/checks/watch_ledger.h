// WatchLedger: compares the events that one watch delivers with the committed log.
//
//   WatchesFollowTheLog  Each event is the next change of a watched lock. No event is skipped,
//                        repeated, reordered or invented, whichever nodes serve the watch.
//   EntriesEndWhole      An event with `ends_entry` is the last event of its entry.
//   WatchesMissNothing   A watch resumes after an entry only if it has all events up to it.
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
  // Records the changes (server/state/lock_changes.h) of the next committed entry.
  void Applied(uint64_t index, absl::string_view changes);

  // Starts a watch of `name`, or of `prefix` if the name is empty, after a committed entry.
  void Begins(std::string name, std::string prefix, uint64_t after_index);
  // Not for events of kind kState.
  [[nodiscard]] std::string Delivered(const LockEvent& event);
  [[nodiscard]] std::string ResumesAfter(uint64_t index);

 private:
  struct Change {
    uint64_t index = 0;
    std::string name;
    std::string text;  // all fields, formatted
  };

  // Returns the next change that the watch must deliver, or nullptr if there is none yet.
  const Change* Due();

  std::vector<Change> changes_;
  size_t next_ = 0;  // earlier changes were delivered or are not watched
  std::string name_;
  std::string prefix_;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CHECKS_WATCH_LEDGER_H_
