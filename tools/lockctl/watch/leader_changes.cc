#include "tools/lockctl/watch/leader_changes.h"

#include "protocol/base/check.h"

namespace lockd::lockctl {

bool LeaderChanges::IsChange(const LockEvent& event) {
  switch (event.kind) {
    case LockEventKind::kState:
      if (!event.starts_over && !token_.is_zero()) return false;  // shares the lock with the leader
      token_ = event.token;
      session_ = event.session_id;
      return true;
    case LockEventKind::kGranted:
      if (!token_.is_zero()) return false;  // shares the lock with the leader
      token_ = event.token;
      session_ = event.session_id;
      return true;
    case LockEventKind::kConverted:
      if (event.session_id == session_) token_ = event.token;
      return false;
    case LockEventKind::kValue:
      return event.token == token_;
    case LockEventKind::kReleased:
    case LockEventKind::kEnded:
      if (event.token != token_) return false;
      token_ = FencingToken(0);
      session_ = SessionId(0);
      return true;
    case LockEventKind::kQueued:
    case LockEventKind::kLeft:
      return false;
  }
  LOCKD_UNREACHABLE("event ", static_cast<int>(event.kind));
}

}  // namespace lockd::lockctl
