#include "tests/conformance/adapters/cpp_load.h"

#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <future>
#include <latch>
#include <memory>
#include <stop_token>
#include <thread>
#include <utility>

#include <lockd/leader_election.h>
#include <lockd/lock_view.h>
#include <lockd/lockable.h>
#include <lockd/run_once.h>
#include <lockd/shard_set.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "protocol/base/check.h"

namespace lockd::conformance {
namespace {

constexpr int kHoldsInFlight = 256;

// A member of a ShardSet that runs until its destruction.
class Member {
 public:
  Member(BlockingClient& client, const LoadSpec& spec, const std::string& address)
      : shards_(client, {.prefix = spec.request.claims[0].name,
                         .shards = spec.count,
                         .address = address,
                         .on_acquired = [this](const Shard&) { Add(1); },
                         .on_give_up = [this](const Shard&) { Add(-1); },
                         .session = spec.session}),
        thread_([this](const std::stop_token& stop) {
          const absl::Status ended = shards_.Run(stop);
          LOCKD_CHECK(ended.ok(), ended.ToString());
        }) {}

  void AwaitShards(int64_t count) {
    std::unique_lock guard(mutex_);
    wanted_ = count;
    has_wanted_.wait(guard, [this] { return owned_ == wanted_; });
  }

 private:
  void Add(int change) {
    const std::scoped_lock guard(mutex_);
    owned_ += change;
    if (owned_ == wanted_) has_wanted_.notify_one();
  }

  std::mutex mutex_;
  std::condition_variable has_wanted_;
  int64_t owned_ = 0;
  int64_t wanted_ = 0;
  ShardSet shards_;
  std::jthread thread_;
};

}  // namespace

Load::Load(LoadSpec spec) : spec_(std::move(spec)) {}

void Load::Start(BlockingClient& client) {
  if (spec_.operation == "hold") return Start(client.async());
  const uint32_t threads = spec_.operation == "shards" ? 1 : spec_.count;
  for (uint32_t i = 0; i < threads; ++i) std::thread([this, &client] { Work(client); }).detach();
}

void Load::Start(Client& client) {
  if (spec_.operation == "hold") {
    for (int i = 0; i < kHoldsInFlight; ++i) Hold(client);
  } else if (spec_.operation == "list") {
    List(client);
  } else {
    LOCKD_CHECK(spec_.operation == "guard", "unknown operation: ", spec_.operation);
    for (uint32_t i = 0; i < spec_.count; ++i) Cycle(client);
  }
}

void Load::Resume(uint32_t count) {
  std::unique_lock guard(mutex_);
  passes_left_ = count - 1;
  const std::function<void()> next = std::exchange(paused_, nullptr);
  guard.unlock();
  next();
}

void Load::Pass(size_t items, std::function<void()> next) {
  std::unique_lock guard(mutex_);
  if (passes_left_ == 0) {
    paused_ = std::move(next);
    return Reach(items);
  }
  --passes_left_;
  guard.unlock();
  next();
}

void Load::Pass(size_t items) {
  const auto resumed = std::make_shared<std::promise<void>>();
  Pass(items, [resumed] { resumed->set_value(); });
  resumed->get_future().wait();
}

void Load::Reach(size_t number) const {
  spec_.emit(absl::StrCat("reached ", spec_.id, " ", number));
}

void Load::CountLeader() {
  const std::scoped_lock guard(mutex_);
  if (++leaders_seen_ % spec_.count == 0) Reach(spec_.count);
}

void Load::Check(const absl::Status& status) const {
  if (status.ok()) return;
  spec_.emit(absl::StrCat("failed ", spec_.id, " error ", status.ToString()));
  std::_Exit(1);
}

void Load::Work(BlockingClient& client) {
  const std::string& operation = spec_.operation;
  if (operation == "observe") return Observe(client);
  if (operation == "shards") return MoveShards(client);
  if (operation == "follow") {
    const LockView view(client,
                        {.prefix = name(), .on_change = [this](const HolderChange& change) {
                           if (change.kind == HolderChange::Kind::kAdded && change.name == name())
                             CountLeader();
                         }});
    std::latch(1).wait();
  }
  if (operation == "mutex") {
    for (Lockable mutex(client, name(), spec_.session);;) {
      const std::scoped_lock guard(mutex);
      Pass();
    }
  }
  for (uint64_t round = 0;; ++round) {
    if (operation == "guard") {
      const AcquireResult result = client.Acquire(spec_.request);
      Check(result.ToStatus());
      Pass();
    } else if (operation == "election") {
      const auto step = [this](const DistributedLock&, const std::stop_token&) {
        Pass();
        return false;
      };
      Check(LeaderElection(client, name(), {.session = spec_.session}).Run({}, step));
    } else if (operation == "once") {
      RunOnce(client, round);
    } else {
      ReadState(client);
    }
  }
}

void Load::RunOnce(BlockingClient& client, uint64_t period) {
  const PeriodOptions options{
      .period = std::to_string(period), .keep = std::chrono::hours(1), .session = spec_.session};
  const auto job = [this](const DistributedLock&, const std::string&) {
    Pass();
    return true;
  };
  const PeriodResult result = RunOncePerPeriod(client, name(), options, job);
  if (result.status != PeriodStatus::kRan) Check(absl::InternalError(result.message));
}

void Load::ReadState(BlockingClient& client) {
  size_t items = 0;
  if (spec_.operation == "list") {
    const absl::StatusOr<std::vector<LockRecord>> locks = client.ListLocks(name());
    Check(locks.status());
    items = locks->size();
  } else if (spec_.operation == "view") {
    const LockView view(client, {.prefix = name()});
    Check(view.WaitUntilLoaded());
    items = view.All().size();
  } else {
    LOCKD_CHECK(spec_.operation == "watch", "unknown operation: ", spec_.operation);
    const BlockingWatch watch = client.Watch({.prefix = name()});
    for (bool is_complete = false; !is_complete; ++items) {
      const absl::StatusOr<LockEvent> event = watch.Next();
      Check(event.status());
      is_complete = event->ends_entry;
    }
  }
  Pass(items);
}

void Load::Observe(BlockingClient& client) {
  for (const BlockingWatch watch = client.Watch({.name = name()});;) {
    const absl::StatusOr<LockEvent> event = watch.Next();
    Check(event.status());
    if (event->kind == LockEventKind::kState || event->kind == LockEventKind::kGranted)
      CountLeader();
  }
}

void Load::MoveShards(BlockingClient& client) {
  for (Member first(client, spec_, "first");;) {
    first.AwaitShards(spec_.count);
    Pass(spec_.count);
    Member second(client, spec_, "second");
    second.AwaitShards(spec_.count / 2);
    first.AwaitShards(spec_.count / 2);
  }
}

void Load::Cycle(Client& client) {
  client.Acquire(spec_.request, [this, &client](AcquireResult result) {
    Check(result.ToStatus());
    Pass(1, [this, &client, lock = std::make_shared<DistributedLock>(std::move(result.lock))] {
      *lock = {};
      Cycle(client);
    });
  });
}

void Load::List(Client& client) {
  client.ListLocks(name(), ReadOptions(),
                   [this, &client](const absl::StatusOr<std::vector<LockRecord>>& locks) {
                     Check(locks.status());
                     Pass(locks->size(), [this, &client] { List(client); });
                   });
}

void Load::Hold(Client& client) {
  std::unique_lock guard(mutex_);
  if (holds_started_ == spec_.count) return;
  const std::string number = std::to_string(holds_started_++);
  guard.unlock();
  LockRequest request = spec_.request;
  for (Claim& claim : request.claims) claim.name = absl::StrReplaceAll(claim.name, {{"#", number}});
  client.Acquire(std::move(request), [this, &client](AcquireResult result) {
    Check(result.ToStatus());
    {
      const std::scoped_lock holds_guard(mutex_);
      holds_.push_back(std::move(result.lock));
      if (holds_.size() == spec_.count) Reach(holds_.size());
    }
    Hold(client);
  });
}

}  // namespace lockd::conformance
