#include "server/node/clients/history/lock_tally.h"

namespace lockd::node {

void LockTally::OnChange(raft::Index index, const state::LockChange& change) {
  if (index <= replayed_through_) return;
  granted_ += change.kind == state::LockChangeKind::kGranted ? 1 : 0;
  released_ += change.kind == state::LockChangeKind::kReleased ? 1 : 0;
  lost_ += change.kind == state::LockChangeKind::kEnded ? 1 : 0;
}

void LockTally::FillMetrics(MetricValues* metrics) const {
  metrics->Set("locks_granted", granted_);
  metrics->Set("locks_released", released_);
  metrics->Set("locks_lost", lost_);
  metrics->Set("hold_ends_evicted", evicted_);
}

}  // namespace lockd::node
