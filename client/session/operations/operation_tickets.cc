// The holds of a session go to another process, and come back to life there.
#include "client/session/operations/operations.h"
#include "client/session/operations/ticket.h"
#include "client/session/request_encoder.h"
#include "protocol/lock.pb.h"
#include "protocol/ticket.pb.h"

namespace lockd::client {
namespace {

// Earlier than anything that this process has sent.
constexpr LocalTime kLongAgo{INT64_MIN / 2};

// Both count the ends of holds in the same order.
static_assert(static_cast<int>(HoldEnd::kReleased) == pb::HOLD_END_UNSPECIFIED &&
              static_cast<int>(HoldEnd::kUnknown) == pb::HOLD_END_UNKNOWN);

}  // namespace

bool Operations::WriteTo(pb::SessionTicket* ticket) const {
  for (const Operation& hold : operations_) {
    const bool is_released = hold.phase == Phase::kReleasing && !hold.abandoned && !hold.is_unused;
    if (hold.phase != Phase::kHeld && !is_released) continue;
    if (!hold.conversion.is_zero()) return false;
    if (is_released) {
      ticket->add_released_acquire_ids(hold.sequence.value());
      continue;
    }
    pb::TicketHold& written = *ticket->add_holds();
    FillAsked(hold.asked, written.mutable_request());
    written.mutable_request()->clear_value();  // the server has it
    written.mutable_request()->mutable_mutation()->set_sequence(hold.sequence.value());
    pb::Grant& grant = *written.mutable_grant();
    grant.set_token(hold.grant.token.value());
    grant.set_fence_floor(hold.grant.fence_floor.value());
    grant.set_granted_time_ms(hold.granted_at.value());
    grant.set_hold_deadline_ms(hold.ends_at.value());
    grant.set_previous(static_cast<pb::HoldEnd>(hold.grant.previous));
    grant.set_is_wanted(hold.is_wanted);
  }
  for (const Sequence acquire : left_to_server_) ticket->add_ending_acquire_ids(acquire.value());
  ticket->set_sequence(window_.last().value());
  return true;
}

void Operations::ReadFrom(const pb::SessionTicket& ticket) {
  window_ = RequestWindow(Sequence(ticket.sequence()));
  for (const pb::TicketHold& written : ticket.holds()) {
    Operation& hold = NewOperation(LocalTime(0));
    hold.phase = Phase::kHeld;
    ++hold_count_;
    hold.asked = AskedOf(written.request());
    hold.sequence = Sequence(written.request().mutation().sequence());
    by_sequence_[hold.sequence] = hold.id;
    SetGrant(hold, written.grant());
  }
  for (const uint64_t acquire : ticket.released_acquire_ids()) ReleaseById(Sequence(acquire));
  for (const uint64_t acquire : ticket.ending_acquire_ids()) {
    left_to_server_.push_back(Sequence(acquire));
  }
}

// Attached, and told which of the holds are no more: the rest is held from now on.
void Operations::OnTakenOver() {
  for (Operation& hold : operations_) {
    if (hold.phase != Phase::kHeld) continue;
    if (!hold.ends_at.is_zero()) {
      hold.hold_deadline = context_.lease.HoldDeadline(kLongAgo, hold.granted_at, hold.ends_at);
      SetTimer(hold, hold.hold_deadline);
    }
    Complete(hold, AcquireStatus::kGranted, "", 0);
  }
}

}  // namespace lockd::client
