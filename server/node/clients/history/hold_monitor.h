// HoldMonitor: measures waits and holds, counts locks and waiters, and finds the oldest holds, for
// each configured prefix. It also collects the markers of scheduled jobs.
//
// A name belongs to the longest prefix that it starts with. The empty prefix always exists.
//
// An index by age would cost time at every grant and memory for every hold. Instead, a slow scan
// passes over the holds again and again, and keeps the oldest few of each prefix. New holds are
// younger than those, so the result stays exact until all of them have ended. A report checks that
// they still exist: it may miss a hold until the next pass ends, but never shows an ended one.
//
// Elected leaders hold their locks for days, and would fill the list of the oldest holds. A node
// cannot recognize an election, but leaders usually publish a value. So holds with a value, those
// without, and those of known jobs each have their own list.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_HOLD_MONITOR_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_HOLD_MONITOR_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "protocol/base/policy.h"
#include "protocol/base/time.h"
#include "protocol/view/jobs.h"
#include "server/node/diagnostics.h"
#include "server/state/lock_changes.h"
#include "server/state/tables/tables.h"

namespace lockd::node {

[[nodiscard]] JobLock JobLockOf(const state::Tables& tables, absl::string_view name);

class HoldMonitor {
 public:
  static constexpr size_t kHoldsKept = 10;    // for each prefix and kind
  static constexpr size_t kJobsKept = 1'000;  // besides the expected ones
  static constexpr size_t kHoldsPerStep = 2'048;
  static constexpr int64_t kStepPauseMs = 20;
  static constexpr int64_t kPassPauseMs = 1'000;

  // Entries up to `replayed_through` were in the log at the start, and are not measured again.
  HoldMonitor(std::vector<std::string> prefixes, std::vector<std::string> expected_jobs,
              raft::Index replayed_through);

  void OnChange(raft::Index index, const state::LockChange& change);
  // Takes a step of the scan if one is due. Returns its work, counted in ordinary holds.
  size_t Scan(LocalTime now, const state::Tables& tables);
  [[nodiscard]] LocalTime NextWakeup() const { return next_step_at_; }
  // Restarts the scan, because a snapshot has put the holds into other slots.
  void OnStateReplaced();

  // Fills `prefixes`, `delayed_locks` and `longest_holds`. Of the kept holds that `rights` allow to read, the last
  // gets the kHoldsKept oldest of each kind, and the oldest of each prefix.
  void Report(const state::Tables& tables, const Rights& rights, Diagnostics* diagnostics) const;
  // Returns the jobs that the last complete pass found.
  [[nodiscard]] JobReport ReportJobs(const Rights& rights, WallTime now) const;

 private:
  enum Kind : uint8_t { kWithoutValue, kWithValue, kOfJob, kKinds };
  struct Kept {
    FencingToken first_token;  // orders holds by age, and reveals a reused slot
    state::HoldSlot slot;
  };
  using KeptByKind = std::array<std::vector<Kept>, kKinds>;
  struct Group {
    PrefixMetrics metrics;
    size_t parent = 0;             // the group of the longest prefix of this prefix
    KeptByKind oldest;             // from the last complete pass, oldest first
    KeptByKind candidates;         // the same from the current pass
    uint64_t next_held_locks = 0;  // in the current pass
    uint64_t next_waiters = 0;
  };

  [[nodiscard]] size_t GroupOf(absl::string_view name) const;
  // Returns its work.
  size_t StartPass(const state::Tables& tables);
  void CountLock(const state::Tables& tables, const state::LockRecord& lock);
  // These return their work beyond that for an ordinary hold.
  size_t ExamineHeld(absl::string_view name, const state::HoldRecord& hold, state::HoldSlot slot);
  size_t ExamineDelayed(absl::string_view name, const state::HoldRecord& hold,
                        const state::Tables& tables);

  const raft::Index replayed_through_;
  const std::vector<std::string> expected_jobs_;
  std::vector<Group> groups_;             // sorted by prefix
  std::shared_ptr<const JobTable> jobs_;  // from the last complete pass, or null
  std::unique_ptr<JobTable> next_jobs_;   // from the current pass; null between passes
  uint64_t delayed_locks_ = 0;            // in the last complete pass
  uint64_t next_delayed_locks_ = 0;
  uint32_t next_slot_ = 0;
  LocalTime next_step_at_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_HOLD_MONITOR_H_
