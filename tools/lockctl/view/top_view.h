// Formats the output of `lockctl top`: the load of each node, and the locks with the most waiters.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_VIEW_TOP_VIEW_H_
#define LOCKD_TOOLS_LOCKCTL_VIEW_TOP_VIEW_H_

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "absl/status/status.h"
#include "client/calls/lock_pages.h"
#include "protocol/view/records.h"
#include "tools/cli/cluster_status.h"
#include "tools/cli/terminal.h"

namespace lockd::lockctl {

// Keeps the locks with the most waiters.
class ContendedLocks final : public PageTaker<LockRecord> {
 public:
  static constexpr size_t kKept = 20;

  absl::Status Add(std::vector<LockRecord> page) override;
  absl::Status StartOver() override;
  // Takes the result of the call that delivered the pages.
  void Finish(const absl::Status& status) { failure_ = status; }

  [[nodiscard]] const std::vector<LockRecord>& locks() const { return locks_; }
  [[nodiscard]] bool is_partial() const { return !failure_.ok(); }
  // Returns a line that explains why the list is partial, or "" if it is complete.
  [[nodiscard]] std::string Caveat() const;

 private:
  std::vector<LockRecord> locks_;  // Only locks with waiters, the most contended first.
  absl::Status failure_;
};

[[nodiscard]] nlohmann::ordered_json ToJson(const ContendedLocks& contended);
[[nodiscard]] std::string ToText(const ContendedLocks& contended, const cli::Screen& screen = {});

struct TopSample {
  std::chrono::steady_clock::time_point at;
  std::vector<cli::NodeReport> reports;
  ContendedLocks contended;
};

// Rates are computed from the difference between two samples.
struct TopView {
  TopSample before;
  TopSample now;
};

[[nodiscard]] nlohmann::ordered_json ToJson(const TopView& view);
// Returns at most `lines_max` lines, or all lines if it is 0.
[[nodiscard]] std::string ToText(const TopView& view, const cli::Screen& screen = {},
                                 size_t lines_max = 0);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_VIEW_TOP_VIEW_H_
