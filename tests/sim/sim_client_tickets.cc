// SimClient: session transfer from one process to the next.
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/client_messages.h"
#include "protocol/ticket_text.h"
#include "tests/sim/sim_client.h"

namespace lockd::sim {

bool SimClient::WriteTicket() {
  if (!is_up() || is_paused_ || is_finishing_ || is_closing_) return false;
  std::vector<Task> held(tasks_.size());
  for (size_t i = 0; i < tasks_.size(); ++i) {
    const Task& task = tasks_[i];
    if (task.token.is_zero() || !fsm_->IsHeld(task.operation, clock_.Now())) continue;
    held[i] = task;
    held[i].operation = client::OperationId(0);
    held[i].token = FencingToken(0);
    held[i].is_awaited = true;
    held[i].awaits_inner = false;
  }
  client::pb::SessionTicket ticket;
  if (!fsm_->WriteTicket(clock_.Now(), &ticket).empty()) {
    ScheduleTurn();
    return false;
  }
  Trace(absl::StrCat("writes down session ", ticket.session_id(), " with ", ticket.holds_size(),
                     " holds"));
  End();
  ticket_ = TicketText(ticket);
  tasks_ = std::move(held);
  return true;
}

void SimClient::TakeOverSession() {
  client::pb::SessionTicket ticket;
  LOCKD_CHECK(ReadTicketText(std::exchange(ticket_, {}), &ticket), "a ticket cannot be read");
  Trace(absl::StrCat("goes on with session ", ticket.session_id()));
  client::SessionConfig config = MakeConfig(ticket.ttl_ms(), ticket.grace_ms());
  config.cluster_id = ClusterId(ticket.cluster_id());
  StartMachine(std::move(config));
  is_taken_over_ = true;
  fsm_->TakeOver(clock_.Now(), ticket);
  for (size_t task = 0; task < tasks_.size(); ++task) {
    if (!tasks_[task].is_awaited) Think(task);
  }
  ScheduleTurn();
}

void SimClient::OnInherited(const client::AcquireDone& done) {
  for (size_t number = 0; number < tasks_.size(); ++number) {
    Task& task = tasks_[number];
    if (!task.is_awaited || task.last_token != done.grant.token) continue;
    // `spec` is null if the hold has already reached its maximum hold time.
    const client::AcquireSpec* const spec = fsm_->FindAsked(done.operation);
    LOCKD_CHECK(spec == nullptr || !task.claims.empty() || spec->name == task.lock,
                "TicketsAreTrue: client ", options_.host, " gets another lock than ", task.lock);
    task.is_awaited = false;
    task.operation = done.operation;
    task.token = done.grant.token;
    task.is_wanted = done.is_wanted;
    if (fsm_->IsHeld(task.operation, clock_.Now())) Look(task);
    Work(number);
    return;
  }
  LOCKD_CHECK(is_taken_over_, "an acquire of nobody completed");
  // The previous process was granted this lock but had not noticed yet.
  (void)fsm_->Release(clock_.Now(), done.operation);
  ScheduleTurn();
}

// While its session is alive, an unreleased hold ends only by its maximum hold time or an operator.
void SimClient::DropAwaited() {
  const bool has_operators =
      options_.swarm.has(Fault::kHoldRevoked) || options_.swarm.has(Fault::kHoldFreedNow);
  for (size_t number = 0; number < tasks_.size(); ++number) {
    const Task& task = tasks_[number];
    if (!task.is_awaited) continue;
    LOCKD_CHECK(task.has_maximum || has_operators, "HoldsAreHandedOver: client ", options_.host,
                " goes on with session ", fsm_->session_id(), " without its hold of token ",
                task.last_token);
    if (task.claims.empty()) options_.listener->OnHoldLost(*this, task.lock, task.last_token);
    EndTask(number);
  }
}

}  // namespace lockd::sim
