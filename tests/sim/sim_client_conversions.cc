// SimClient: converts holds from one mode to another.
#include <array>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "tests/sim/sim_client.h"

namespace lockd::sim {

bool SimClient::MaybeConvert(Task& task) {
  constexpr std::array kModes = {LockMode::kExclusive, LockMode::kExclusive, LockMode::kShared,
                                 LockMode::kUpdate, LockMode::kIntentShared};
  const bool is_possible = options_.swarm.converts_holds && task.claims.size() == 1 &&
                           task.claims[0].mode != LockMode::kPermits;
  if (!is_possible || !random_.Chance(1, 2)) return false;
  const LockMode mode = kModes[random_.Below(kModes.size())];
  const auto wait_ms = static_cast<int64_t>(random_.Chance(1, 4) ? 0 : random_.Between(1, 2'000));
  task.conversion = fsm_->Convert(clock_.Now(), task.operation, mode,
                                  {.wait = std::chrono::milliseconds(wait_ms)});
  Trace(absl::StrCat("converts ", task.claims[0].name, " to ", ToString(mode), " as ",
                     task.conversion));
  MaybeCancel(task.conversion);
  ScheduleTurn();
  return true;
}

void SimClient::OnChanged(const client::HoldChanged& changed) {
  size_t number = 0;
  Task* const task = TaskOf(changed.hold, &number);
  if (task == nullptr || task->token.is_zero()) return;
  task->claims.at(0).mode = changed.mode;
  task->token = task->last_token = changed.grant.token;
  task->fence_floor = changed.grant.fence_floor;
}

void SimClient::OnConverted(const client::ConvertDone& done) {
  Trace(absl::StrCat("conversion ", done.conversion, " ends as ", static_cast<int>(done.status)));
  for (size_t number = 0; number < tasks_.size(); ++number) {
    Task& task = tasks_[number];
    if (!task.is_busy || task.conversion != done.conversion) continue;
    task.conversion = client::OperationId(0);
    if (fsm_->IsHeld(task.operation, clock_.Now())) Look(task);
    Work(number);
    return;
  }
}

}  // namespace lockd::sim
