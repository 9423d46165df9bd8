#include "tools/lockctl/watch/leader_changes.h"

#include "protocol/base/check.h"

namespace lockd::lockctl {

std::optional<LockEvent> LeaderChanges::ChangeOf(LockEvent event) {
  const bool is_exclusive = event.mode == LockMode::kExclusive;
  const LockEvent no_leader{.index = event.index,
                            .lock_id = event.lock_id,
                            .starts_over = event.starts_over,
                            .ends_entry = event.ends_entry,
                            .cluster_id = event.cluster_id};
  if (event.starts_over) values_.clear();
  switch (event.kind) {
    case LockEventKind::kState:
    case LockEventKind::kGranted:
      if (!event.value.empty()) values_[event.session_id] = event.value;
      if (!is_exclusive && !event.starts_over) return std::nullopt;
      token_ = is_exclusive ? event.token : FencingToken();
      return is_exclusive ? event : no_leader;
    case LockEventKind::kConverted: {
      const bool had_leader = !token_.is_zero();
      token_ = is_exclusive ? event.token : FencingToken();
      if (had_leader == is_exclusive) return std::nullopt;
      event.value = values_[event.session_id];
      event.kind = LockEventKind::kGranted;
      return is_exclusive ? event : no_leader;
    }
    case LockEventKind::kValue:
      values_[event.session_id] = event.value;
      if (event.token != token_) return std::nullopt;
      return event;
    case LockEventKind::kReleased:
    case LockEventKind::kEnded:
      values_.erase(event.session_id);
      if (event.token != token_) return std::nullopt;
      token_ = FencingToken();
      return event;
    case LockEventKind::kQueued:
    case LockEventKind::kLeft:
      return std::nullopt;
  }
  LOCKD_UNREACHABLE("event ", static_cast<int>(event.kind));
}

}  // namespace lockd::lockctl
