// SimClient: nested locks. Clients that acquire them in different orders deadlock, and the cluster
// must report that to one of them.
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/sim_client.h"
#include "tests/support/acquire_options.h"

namespace lockd::sim {

void SimClient::BeginNested(size_t number) {
  constexpr uint64_t kNames = 3;
  Task& task = tasks_[number];
  const Task& outer = tasks_[kOuterTask];
  const bool is_inner = number == kInnerTask;
  if (!is_inner && tasks_[kInnerTask].is_busy) return Think(number);  // from before a loss
  if (options_.omitted_operations.Contains((*options_.operations)++)) {
    EndTask(number);
    return;
  }
  LockRequest request;
  const uint64_t first = random_.Below(kNames);
  const uint64_t count = is_inner && random_.Chance(1, 4) ? 2 : 1;
  for (uint64_t i = 0; i < count; ++i) {
    request.claims.push_back({absl::StrCat("nest-", (first + i) % kNames),
                              random_.Chance(1, 4) ? LockMode::kShared : LockMode::kExclusive, 0,
                              0});
  }
  // Most requests wait forever, so that an undetected deadlock stalls the run.
  request.options =
      client::OptionsOfMs(random_.Chance(1, 4) ? static_cast<int64_t>(random_.Between(100, 5'000))
                                               : client::kWaitForever,
                          0);
  if (is_inner) request.waited_for_by = {{fsm_->session_id().value(), outer.acquire.value()}};
  ++counts_.acquires;
  task.is_busy = true;
  task.claims = request.claims;
  task.operation = fsm_->Acquire(clock_.Now(), client::MakeAcquireSpec(std::move(request)));
  Trace(absl::StrCat("asks for ", task.claims[0].name, is_inner ? " within " : "",
                     is_inner ? outer.claims[0].name : "", " as ", task.operation));
  MaybeCancel(task.operation);
  ScheduleTurn();
}

bool SimClient::MaybeNest(Task& outer) {
  const bool is_outer = &outer == &tasks_[kOuterTask];
  if (!is_outer || outer.has_nested || is_finishing_ || tasks_[kInnerTask].is_busy) return false;
  outer.has_nested = true;
  outer.awaits_inner = true;
  BeginNested(kInnerTask);
  return true;
}

void SimClient::OnInnerEnded() {
  if (!std::exchange(tasks_[kOuterTask].awaits_inner, false)) return;
  Work(kOuterTask);
}

}  // namespace lockd::sim
