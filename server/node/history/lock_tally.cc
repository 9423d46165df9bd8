#include "server/node/history/lock_tally.h"

#include "server/node/requests/lock_wire.h"

namespace lockd::node {

void LockTally::Count(raft::Index index, const state::LockChange& change) {
  if (change.kind == state::LockChangeKind::kEnded) {
    // Those of before the start, too: they are as interesting as ever.
    FillEvent(index, change, &last_lost_.emplace_back());
    if (last_lost_.size() > kLostKept) last_lost_.pop_front();
  }
  if (index <= known_through_) return;
  granted_ += change.kind == state::LockChangeKind::kGranted ? 1 : 0;
  released_ += change.kind == state::LockChangeKind::kReleased ? 1 : 0;
  lost_ += change.kind == state::LockChangeKind::kEnded ? 1 : 0;
}

void LockTally::Show(MetricValues* metrics) const {
  metrics->Set("locks_granted", granted_);
  metrics->Set("locks_released", released_);
  metrics->Set("locks_lost", lost_);
}

}  // namespace lockd::node
