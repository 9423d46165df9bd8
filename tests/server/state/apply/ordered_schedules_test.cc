// Clients that acquire names in ascending order never deadlock, under any schedule and with any mix
// of modes, single-name requests and multi-name requests.

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/base/random.h"
#include "tests/server/state/driver.h"

namespace lockd::state {
namespace {

constexpr size_t kNames = 6;
constexpr uint64_t kPermitsOf = 3;

// Sends the requests of its plan one by one, and then releases all holds.
struct Worker {
  Client client;
  std::vector<std::vector<Claim>> plan;
  size_t next = 0;
  std::vector<Sequence> held{};
  std::optional<Sequence> waiting{};
};

class Schedule {
 public:
  explicit Schedule(uint64_t seed) : random_(seed) {
    d_.Do(Bootstrap{ClusterId(5), 2, Settings{}, {{NodeId(1), "p:1", "c:1", Incarnation(1)}}});
    for (int i = 0; i < 8; ++i) workers_.push_back({.client = d_.Open(), .plan = NewPlan()});
  }

  // Runs `plans` plans, and returns true if all of them finish.
  bool Run(int plans) {
    while (plans > 0) {
      std::vector<Worker*> ready;
      for (Worker& worker : workers_) {
        if (!worker.waiting.has_value()) ready.push_back(&worker);
      }
      if (ready.empty()) return false;
      Worker& worker = *ready[random_.Below(ready.size())];
      if (worker.next < worker.plan.size()) {
        Take(worker);
      } else if (!worker.held.empty()) {
        GiveBack(worker);
      } else {
        worker.plan = NewPlan();
        worker.next = 0;
        --plans;
      }
    }
    return true;
  }

 private:
  std::vector<std::vector<Claim>> NewPlan() {
    std::vector<std::vector<Claim>> plan;
    bool is_begun = false;
    for (size_t i = 0; i < kNames; ++i) {
      if (random_.Below(2) == 0) continue;
      if (!is_begun || random_.Below(2) == 0) plan.emplace_back();
      is_begun = true;
      plan.back().push_back(NewClaim(i));
    }
    return plan;
  }
  // The last names are semaphores.
  Claim NewClaim(size_t number) {
    std::string name(1, static_cast<char>('a' + number));
    if (number + 2 >= kNames) {
      return {std::move(name), LockMode::kPermits, random_.Between(1, kPermitsOf), kPermitsOf};
    }
    constexpr LockMode kModes[] = {LockMode::kExclusive,       LockMode::kShared,
                                   LockMode::kUpdate,          LockMode::kIntentShared,
                                   LockMode::kIntentExclusive, LockMode::kSharedIntentExclusive};
    return {std::move(name), kModes[random_.Below(std::size(kModes))]};
  }

  void Take(Worker& worker) {
    const AcquireResult result = d_.Ask(worker.client, worker.plan[worker.next++], kWaitForever);
    const Sequence acquire = worker.client.last;
    if (result.kind == kGranted) {
      worker.held.push_back(acquire);
    } else {
      EXPECT_EQ(result.kind, kQueued);
      worker.waiting = acquire;
    }
  }

  void GiveBack(Worker& worker) {
    const Sequence acquire = worker.held.back();
    worker.held.pop_back();
    d_.Do(Release{worker.client.NextHead(), "", FencingToken(0), acquire});
    for (const AcquireDone& done : d_.EventsOf<AcquireDone>()) {
      EXPECT_EQ(done.result.kind, kGranted);
      const auto granted =
          std::find_if(workers_.begin(), workers_.end(),
                       [&done](const Worker& other) { return other.client.id == done.session; });
      ASSERT_NE(granted, workers_.end());
      EXPECT_EQ(granted->waiting, done.acquire);
      granted->waiting.reset();
      granted->held.push_back(done.acquire);
      granted->client.acknowledged = {done.acquire};
    }
  }

  Driver d_;
  Random random_;
  std::vector<Worker> workers_;
};

TEST(OrderedSchedules, NobodyGetsStuckWhoTakesNamesInOrder) {
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    SCOPED_TRACE(seed);
    ASSERT_TRUE(Schedule(seed).Run(/*plans=*/60)) << "all wait for each other";
  }
}

}  // namespace
}  // namespace lockd::state
