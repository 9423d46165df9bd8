// HoldMonitor: measures waits and holds, and finds the oldest holds, for each configured prefix.
//
// A name belongs to the longest prefix that it starts with. The empty prefix always exists.
//
// An index by age would cost time at every grant and memory for every hold. Instead, a slow scan
// passes over the holds again and again, and keeps the oldest few of each prefix. New holds are
// younger than those, so the result stays exact until all of them have ended. A report checks that
// they still exist: it may miss a hold until the next pass ends, but never shows an ended one.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HISTORY_HOLD_MONITOR_H_
#define LOCKD_SERVER_NODE_HISTORY_HOLD_MONITOR_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/policy.h"
#include "protocol/base/time.h"
#include "server/node/diagnostics.h"
#include "server/state/lock_changes.h"
#include "server/state/tables/tables.h"

namespace lockd::node {

class HoldMonitor {
 public:
  static constexpr size_t kHoldsKept = 10;  // for each prefix
  static constexpr size_t kHoldsPerStep = 2'048;
  static constexpr int64_t kStepPauseMs = 20;
  static constexpr int64_t kPassPauseMs = 1'000;

  // Entries up to `replayed_through` were in the log at the start, and are not measured again.
  HoldMonitor(std::vector<std::string> prefixes, raft::Index replayed_through);

  void OnChange(raft::Index index, const state::LockChange& change);
  // Takes a step of the scan if one is due. Returns the number of slots that it examined.
  size_t Scan(LocalTime now, const state::LockTable& locks);
  [[nodiscard]] LocalTime NextWakeup() const { return next_step_at_; }
  // Restarts the scan, because a snapshot has put the holds into other slots.
  void OnStateReplaced();

  // Fills `prefixes` and `longest_holds`. Of the kept holds that `rights` allow to read, the latter
  // gets the kHoldsKept oldest, and the oldest of each prefix.
  void Report(const state::Tables& tables, const Rights& rights, Diagnostics* diagnostics) const;

 private:
  struct Kept {
    FencingToken first_token;  // orders holds by age, and reveals a reused slot
    state::HoldSlot slot;
  };
  struct Group {
    PrefixMetrics metrics;
    size_t parent = 0;             // the group of the longest prefix of this prefix
    std::vector<Kept> oldest;      // from the last complete pass, oldest first
    std::vector<Kept> candidates;  // the same from the current pass
  };

  [[nodiscard]] size_t GroupOf(absl::string_view name) const;
  void Examine(const state::LockTable& locks, state::HoldSlot slot);

  const raft::Index replayed_through_;
  std::vector<Group> groups_;  // sorted by prefix
  uint32_t next_slot_ = 0;
  LocalTime next_step_at_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HISTORY_HOLD_MONITOR_H_
