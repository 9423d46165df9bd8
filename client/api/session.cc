#include <lockd/session.h>

#include "client/driver/session_core.h"
#include "client/driver/validity.h"
#include "protocol/base/check.h"

namespace lockd {

SessionId Session::id() const {
  return SessionId(owner()->core()->validity()->session_id.load(std::memory_order_relaxed));
}

ClusterId Session::cluster_id() const {
  return owner()->core()->validity()->cluster_id;
}

SessionState Session::state() const {
  internal::SessionValidityState& validity = *owner()->core()->validity();
  const SessionState state = validity.state.load(std::memory_order_acquire);
  return state == SessionState::kHealthy ? validity.StateAt(BootClock::Read()) : state;
}

SessionValidity Session::validity() const {
  internal::SessionValidityState& validity = *owner()->core()->validity();
  SessionValidity current;
  current.last_answer =
      BootClock::ToTimePoint(LocalTime(validity.last_answer_ns.load(std::memory_order_relaxed)));
  if (validity.IsValid(BootClock::Read())) {
    current.safe_until = BootClock::ToTimePoint(validity.deadline.Get());
  }
  return current;
}

std::stop_token Session::lost() const {
  internal::SessionValidityState& validity = *owner()->core()->validity();
  return internal::TokenOf(validity.lost, !validity.IsValid(BootClock::Read()));
}

std::stop_token Session::jeopardy() const {
  return owner()->core()->validity()->JeopardyToken(BootClock::Read());
}

const std::shared_ptr<internal::SessionOwner>& Session::owner() const {
  LOCKD_CHECK(owner_ != nullptr, "a call on a session that is empty or was moved from");
  return owner_;
}

}  // namespace lockd
