// Seeded random programs over the public API. They share, nest, move, drop and cancel handles, call
// from callbacks, pass extreme durations, and destroy objects in any order, while sessions are
// lost. No sections may overlap without a reported loss, no call may hang, and nothing may stay
// held at the end.
//
//   LOCKD_FIRST_SEED=17 LOCKD_SEED_COUNT=1 client_cluster_test --gtest_filter='Misuse*'
//
// A seed fixes the steps. Threads that wake at the same simulated time still run in any order.
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <cstdio>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <system_error>
#include <utility>
#include <variant>
#include <vector>

#include <lockd/cached_lock.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include <lockd/testing/fake_cluster.h>
#include "protocol/base/random.h"
#include "tests/client/api/section_oracle.h"
#include "tests/support/search_seed.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;
using AnyDuration = std::chrono::duration<double>;

// A mutex of any type.
struct TestMutex {
  template <typename Source>
  TestMutex(Source& source, uint64_t kind, const std::string& name) : names{name} {
    if (kind == 0) {
      names = {"a", "b"};
      mutex.emplace<MultiLock>(source, LockRequest::For(names).claims);
    } else if (kind == 1) {
      mutex.emplace<CachedLock>(source, name);
    } else {
      mutex.emplace<SharedLockable>(source, name);
    }
  }

  template <typename Function>
  auto Visit(const Function& function) {
    if (auto* multi = std::get_if<MultiLock>(&mutex)) return function(*multi);
    if (auto* cached = std::get_if<CachedLock>(&mutex)) return function(*cached);
    return function(std::get<SharedLockable>(mutex));
  }
  // Without `wait`, calls lock(), which may throw.
  bool Lock(bool is_shared, std::optional<AnyDuration> wait, const std::stop_token& stop) {
    if (is_shared) {
      auto& shared = std::get<SharedLockable>(mutex);
      return wait ? shared.try_lock_shared_for(*wait, stop) : shared.lock_shared_or_stop(stop);
    }
    return Visit(
        [&](auto& any) { return wait ? any.try_lock_for(*wait, stop) : any.lock_or_stop(stop); });
  }
  const DistributedLock* hold() {
    return Visit([](auto& any) { return &any.distributed_lock(); });
  }

  std::vector<std::string> names;
  std::variant<std::monostate, SharedLockable, MultiLock, CachedLock> mutex;
};

// A thread of the program. It is the callback thread of an otherwise unused client, because
// FakeCluster::Advance waits until such a thread has finished or is blocked in lockd.
struct Actor {
  struct Guard {
    std::shared_ptr<TestMutex> mutex;
    uint64_t section;
    uint64_t faults_before;
  };

  void Start(std::function<void()> action) {
    is_busy = true;
    thread.async().GetLock("", {}, [this, action = std::move(action)](const auto&) mutable {
      std::exchange(action, nullptr)();
      is_busy = false;
    });
  }

  std::vector<Guard> guards;  // used only by the actor
  std::atomic<bool> is_busy{false};
  std::stop_source stop;
  BootClock::time_point due;                 // the current action must have returned by then
  BlockingClient thread{{.endpoints = {}}};  // its calls fail at once
};

// A plain lock that any thread or callback may give up.
class SharedHold {
 public:
  SharedHold(SectionOracle& oracle, DistributedLock lock, uint64_t faults_before)
      : oracle_(oracle), faults_before_(faults_before), lock_(std::move(lock)) {
    section_ = oracle_.Enter(
        {&lock_, nullptr, lock_.names(), lock_.mode() == LockMode::kShared, faults_before});
  }
  // Ends the section. The result is empty after the first call.
  DistributedLock Take() {
    const std::scoped_lock guard(mutex_);
    if (section_ != 0) oracle_.Leave(std::exchange(section_, 0));
    return std::move(lock_);
  }
  [[nodiscard]] uint64_t faults_before() const { return faults_before_; }

 private:
  SectionOracle& oracle_;
  const uint64_t faults_before_;
  std::mutex mutex_;
  DistributedLock lock_;
  uint64_t section_ = 0;
};

class RandomProgram {
 public:
  explicit RandomProgram(uint64_t seed) : random_(seed), oracle_(seed) {
    for (auto& client : clients_) client = NewClient();
    for (BlockingSession& session : sessions_) session = NewSession();
    for (auto& mutex : mutexes_) mutex = NewMutex();
  }

  // Returns the number of sections that were entered.
  uint64_t Run(int steps) {
    for (int i = 0; i < steps; ++i) {
      Step();
      cluster_.Advance(Draw(8) == 0 ? 700ms : 0ms);
      for (const Actor& actor : actors_) {
        if (actor.is_busy && BootClock::now() > actor.due) oracle_.Fail("a call is overdue");
      }
      if (Draw(3) == 0) oracle_.CompareWithCluster(observer_, DrawName());
    }
    Finish();
    return oracle_.entries();
  }

 private:
  // ---- Random values. Only the test's thread draws them.

  uint64_t Draw(uint64_t bound) { return random_.Below(bound); }
  template <typename Container>
  auto& Pick(Container& container) {
    return container[Draw(container.size())];
  }
  std::string DrawName() { return Draw(3) == 0 ? "b" : "a"; }
  AnyDuration DrawWait() {
    const std::array<AnyDuration, 8> waits = {
        0s, 0s, 1ns, 0.3s, 2s, -1s, std::chrono::hours::min(), std::chrono::hours::max()};
    return Pick(waits);
  }
  LockRequest DrawRequest() {
    const AcquireOptions options{.wait = TimeToWait(DrawWait()),
                                 .mode = Draw(2) == 0 ? LockMode::kShared : LockMode::kExclusive,
                                 .wants_notice = true};
    if (Draw(4) == 0) return LockRequest::For({"a", "b"}, options);
    return LockRequest::For(DrawName(), options);
  }

  std::unique_ptr<BlockingClient> NewClient() {
    return std::make_unique<BlockingClient>(cluster_.client_options());
  }
  BlockingSession NewSession() { return Pick(clients_)->OpenSession().value(); }
  std::shared_ptr<TestMutex> NewMutex() {
    const uint64_t kind = Draw(4);
    const std::string name = DrawName();
    if (Draw(3) != 0) return std::make_shared<TestMutex>(*Pick(clients_), kind, name);
    return std::make_shared<TestMutex>(Pick(sessions_), kind, name);
  }

  // ---- Steps

  void Step() {
    const uint64_t choice = Draw(100);
    Actor& actor = Pick(actors_);
    if (choice < 6) return InjectFault();
    if (choice < 9) return void(Pick(mutexes_) = NewMutex());
    if (choice < 12) return void(Pick(sessions_) = NewSession());
    if (choice < 16 && uses_plain_locks_) return AcquireAsynchronously();
    if (choice < 20) return CancelAsynchronousCalls();
    if (actor.is_busy) {
      if (Draw(3) == 0) actor.stop.request_stop();
      return;
    }
    actor.stop = std::stop_source();
    if (Draw(20) == 0) actor.stop.request_stop();
    SetDue(actor, 0ms);
    if (choice < 50) return LockMutex(actor);
    if (choice < 78 || !uses_plain_locks_) {
      return actor.Start([&, index = Draw(8)] { Unlock(actor, index); });
    }
    if (choice < 86) return Acquire(actor);
    GiveUpOrMoveAHold(actor);
  }

  // A try may open two sessions and wait for two replies, each for the operation timeout.
  static void SetDue(Actor& actor, std::chrono::milliseconds wait) {
    actor.due =
        wait == kWaitWithoutLimit ? BootClock::time_point::max() : BootClock::now() + wait + 21s;
  }

  void LockMutex(Actor& actor) {
    const std::shared_ptr<TestMutex> mutex = Pick(mutexes_);
    const bool is_shared = Draw(3) != 0 && std::holds_alternative<SharedLockable>(mutex->mutex);
    const std::optional<AnyDuration> wait = Draw(3) == 0 ? std::nullopt : std::optional(DrawWait());
    SetDue(actor, wait ? TimeToWait(*wait) : kWaitWithoutLimit);
    actor.Start([=, this, &actor, stop = actor.stop.get_token()] {
      uint64_t faults = oracle_.faults();
      for (const Actor::Guard& outer : actor.guards) {
        if (outer.mutex == mutex) faults = std::min(faults, outer.faults_before);
      }
      try {
        if (!mutex->Lock(is_shared, wait, stop)) return;
      } catch (const std::system_error& error) {
        if (error.code() == std::errc::invalid_argument) oracle_.Fail(error.what());
        return;
      }
      const uint64_t section =
          oracle_.Enter({mutex->hold(), mutex.get(), mutex->names, is_shared, faults});
      actor.guards.push_back({mutex, section, faults});
    });
  }

  // Guards end in any order, as those of std::unique_lock may.
  void Unlock(Actor& actor, uint64_t index) {
    if (actor.guards.empty()) return;
    std::swap(actor.guards[index % actor.guards.size()], actor.guards.back());
    const Actor::Guard guard = std::move(actor.guards.back());
    actor.guards.pop_back();
    oracle_.Leave(guard.section);
    guard.mutex->Visit([](auto& any) { any.unlock(); });
  }

  void Acquire(Actor& actor) {
    const LockRequest request = DrawRequest();
    SetDue(actor, request.options.wait);
    actor.Start([=, this, session = Pick(sessions_), stop = actor.stop.get_token()] {
      const uint64_t faults = oracle_.faults();
      Keep(session, session.Acquire(request, stop), faults);
    });
  }

  // The handler makes a blocking call.
  void AcquireAsynchronously() {
    const BlockingSession session = Pick(sessions_);
    auto handler = [this, session, faults = oracle_.faults()](AcquireResult result) {
      if (result) session.SetValue(result.lock, "value");
      Keep(session, std::move(result), faults);
    };
    session.async().Acquire(DrawRequest(), boost::asio::bind_cancellation_slot(
                                               signals_.emplace_back().slot(), std::move(handler)));
  }
  void CancelAsynchronousCalls() {
    for (auto& signal : signals_) {
      if (!signal.slot().has_handler()) continue;
      signal.emit(boost::asio::cancellation_type::terminal);
      cluster_.Advance(0ms);  // a handler clears its slot, which must not race with the next emit
    }
  }

  // Starts a section. Callbacks that block may end it: when the lock is lost, or for every second
  // lock when it is wanted.
  void Keep(const BlockingSession& session, AcquireResult result, uint64_t faults) {
    if (result.status == AcquireStatus::kInvalid) oracle_.Fail(result.message);
    if (!result) return;
    const std::stop_token lost = result.lock.lost();
    const std::stop_token wanted =
        result.lock.token().value() % 2 == 0 ? result.lock.wanted() : std::stop_token();
    const auto hold = std::make_shared<SharedHold>(oracle_, std::move(result.lock), faults);
    std::list<std::stop_callback<std::function<void()>>> callbacks;
    callbacks.emplace_back(wanted, [=] { session.Release(hold->Take()); });
    callbacks.emplace_back(lost, [=, this] {
      const uint64_t faults_now = oracle_.faults();
      hold->Take().Release();
      AcquireResult again = session.Acquire("a", 100ms);
      if (again) SharedHold(oracle_, std::move(again.lock), faults_now).Take();
    });
    const std::scoped_lock guard(holds_mutex_);
    holds_.push_back(hold);
    callbacks_.splice(callbacks_.end(), callbacks);
  }

  std::shared_ptr<SharedHold> PopHold() {
    const std::scoped_lock guard(holds_mutex_);
    if (holds_.empty()) return nullptr;
    std::shared_ptr<SharedHold> hold = std::move(holds_.front());
    holds_.pop_front();
    return hold;
  }

  // The session need not be the one that owns the lock, and the lock may be empty.
  void GiveUpOrMoveAHold(Actor& actor) {
    actor.Start([this, how = Draw(5), session = Pick(sessions_), stop = actor.stop.get_token()] {
      const std::shared_ptr<SharedHold> hold = PopHold();
      if (hold == nullptr) return;
      DistributedLock lock = hold->Take();
      if (how == 0) {
        session.ReleaseOrStop(std::move(lock), stop);
      } else if (how == 1) {
        lock.Release();
        lock.Release();
      } else if (how == 2) {
        lock.Release([](ReleaseStatus) {});
        lock.SetValue("late", [](SetValueStatus) {});
      } else if (how == 3 && lock.held()) {
        const auto moved =
            std::make_shared<SharedHold>(oracle_, std::move(lock), hold->faults_before());
        const std::scoped_lock guard(holds_mutex_);
        holds_.push_back(moved);
      }
    });
  }

  void InjectFault() {
    oracle_.OnFault();
    const uint64_t kind = Draw(6);
    if (kind == 0) {
      Pick(sessions_).Close().IgnoreError();
    } else if (kind == 1) {
      Pick(clients_) = NewClient();
    } else if (kind == 2) {
      cluster_.SetUnreachable(true);
      cluster_.Advance(Draw(2) == 0 ? 2s : 12s);
      cluster_.SetUnreachable(false);
      cluster_.Advance(11s);  // a session that has missed keep-alives recovers or ends
    } else {
      const uint64_t index = Draw(8);
      const std::string name = DrawName();
      const std::vector<HoldRecord> holders = observer_.GetLock(name).value().holders;
      if (!holders.empty()) {
        const HoldRecord& holder = holders[index % holders.size()];
        if (kind == 3) {
          observer_.Unlock(name, {.token = holder.token}).IgnoreError();
        } else {
          cluster_.EndSession(holder.session_id);
        }
      }
    }
    cluster_.Advance(0ms);
    oracle_.OnFault();
  }

  // ---- The end

  void AwaitActors() {
    cluster_.Advance(0ms);
    for (Actor& actor : actors_) {
      if (!cluster_.AdvanceUntil([&] { return !actor.is_busy; }, 10s)) oracle_.Fail("a call hangs");
    }
  }

  void Finish() {
    CancelAsynchronousCalls();
    for (Actor& actor : actors_) actor.stop.request_stop();
    AwaitActors();
    // Closing a session would hide what it has leaked, so the clients usually go last.
    if (Draw(4) == 0) {
      oracle_.OnFault();
      for (auto& client : clients_) client.reset();
    }
    for (Actor& actor : actors_) {
      actor.Start([&] {
        while (!actor.guards.empty()) Unlock(actor, 0);
      });
    }
    AwaitActors();
    cluster_.Advance(11s);  // A destroyed client leaves the holds of other threads to expire.
    while (const std::shared_ptr<SharedHold> hold = PopHold()) hold->Take();
    mutexes_.clear();
    cluster_.Advance(2s);
    for (const char* name : {"a", "b"}) {
      const LockRecord record = observer_.GetLock(name).value();
      if (!record.holders.empty() || record.waiters > 0) oracle_.Fail("a lock is left behind");
    }
    if (Draw(2) == 0) sessions_ = {};
    for (auto& client : clients_) client.reset();
    cluster_.Advance(0ms);
  }

  lockd::testing::FakeCluster cluster_;
  Random random_;
  SectionOracle oracle_;
  std::list<boost::asio::cancellation_signal> signals_;
  std::mutex holds_mutex_;
  std::list<std::shared_ptr<SharedHold>> holds_;
  std::list<std::stop_callback<std::function<void()>>> callbacks_;
  BlockingClient observer_{cluster_.client_options()};
  std::array<Actor, 3> actors_;
  std::array<std::unique_ptr<BlockingClient>, 2> clients_;
  std::array<BlockingSession, 2> sessions_;
  // Programs that use fewer features share each object more often.
  const bool uses_plain_locks_ = Draw(2) == 0;
  std::vector<std::shared_ptr<TestMutex>> mutexes_{1 + Draw(3)};
};

TEST(Misuse, RandomProgramsNeverRunWithoutTheirLock) {
  const uint64_t first = NumberFromEnvironment("LOCKD_FIRST_SEED", 1);
  const uint64_t count = NumberFromEnvironment("LOCKD_SEED_COUNT", 24);
  uint64_t sections = 0;
  for (uint64_t seed = first; seed < first + count && !HasFailure(); ++seed) {
    // Printed first, so that it also appears after a crash.
    std::fprintf(stderr, "seed %s\n", std::to_string(seed).c_str());
    sections += RandomProgram(seed).Run(120);
  }
  EXPECT_GT(sections, count) << "the programs hardly ever get a lock";
}

}  // namespace
}  // namespace lockd
