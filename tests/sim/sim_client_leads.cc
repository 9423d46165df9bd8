// SimClient: long-lived holds. It caches locks as CachedLock does, and proclaims values as the
// winner of an election does.
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "tests/sim/sim_client.h"

namespace lockd::sim {

// Each client caches mainly its own name, which other clients request occasionally.
void SimClient::MaybeCacheOrCampaign(size_t number, AcquireOptions* options) {
  if (!options_.swarm.caches_and_elects) return;
  Task& task = tasks_[number];
  const uint64_t names = options_.swarm.clients;
  task.is_cached = number == kCachingTask;
  if (task.is_cached) {
    options->wants_notice = true;
    options->max_hold = {};
    if (random_.Chance(3, 4)) task.lock = absl::StrCat("cached-", options_.host.value() % names);
    return;
  }
  if (random_.Chance(1, 4)) task.lock = absl::StrCat("cached-", random_.Below(names));
  if (random_.Chance(1, 3)) task.value = absl::StrCat("candidate ", random_.Next());
}

// Does not wait for the reply, so the next value or the release may follow immediately.
void SimClient::MaybeProclaim(const Task& task) {
  if (task.value.empty() || !random_.Chance(1, 2)) return;
  std::string value = absl::StrCat("leader ", random_.Next());
  const client::OperationId change = fsm_->SetValue(clock_.Now(), task.operation, value);
  Trace(absl::StrCat("proclaims ", value, " at ", task.lock, " as ", change));
  proclaimed_[change] = {IdOf(task), std::move(value)};
  ScheduleTurn();
}

void SimClient::OnProclaimed(const client::SetValueDone& done) {
  const auto change = proclaimed_.extract(done.change);
  LOCKD_CHECK(!change.empty(), "a change of a value completed that nobody waits for");
  if (options_.holds == nullptr || done.status != SetValueStatus::kDone) return;
  const std::string broken = options_.holds->ToldValue(change.mapped().hold, change.mapped().value);
  LOCKD_CHECK(broken.empty(), broken);
}

void SimClient::CheckGrant(const Task& task, const client::Grant& grant) const {
  if (options_.holds == nullptr) return;
  std::string broken = options_.holds->ToldPrevious(IdOf(task), grant.previous);
  if (broken.empty()) broken = options_.holds->ToldValue(IdOf(task), task.value);
  LOCKD_CHECK(broken.empty(), broken);
}

void SimClient::CheckWanted() const {
  if (options_.holds == nullptr) return;
  for (const Task& task : tasks_) {
    if (task.token.is_zero() || !fsm_->IsHeld(task.operation, clock_.Now())) continue;
    const std::string broken =
        options_.holds->ToldWanted(IdOf(task), task.is_wanted, RenewalSentAt());
    LOCKD_CHECK(broken.empty(), broken);
  }
}

}  // namespace lockd::sim
