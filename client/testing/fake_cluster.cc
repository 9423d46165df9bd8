#include <lockd/testing/fake_cluster.h>

#include <map>
#include <optional>
#include <utility>

#include <lockd/client.h>
#include <lockd/session.h>
#include "absl/status/statusor.h"
#include "client/net/boot_timer.h"
#include "client/testing/fake_environment.h"
#include "protocol/base/check.h"
#include "protocol/base/local_clock.h"

namespace lockd::testing {

using client::Environment;
using std::chrono::milliseconds;

namespace {

// Twice the longest TTL or lock-delay, each of which can block a lock for an hour.
constexpr int64_t kTimeoutMs = 2 * 3'600'000;
constexpr int64_t kStopMsMax = 3'600'000;

}  // namespace

// The competing client behind TakeLock and WantLock. It is an ordinary client, except that
// DelayAnswers and SetUnreachable do not affect it.
class FakeCluster::OtherClient {
 public:
  OtherClient(FakeEnvironment& environment, ClientOptions options)
      : environment_(environment), client_(context_, std::move(options)) {
    environment_.Drive(context_);
    environment_.Exempt(context_);
    SessionOptions of_session{.owner_id = "somebody else", .ttl = std::chrono::hours(1)};
    absl::StatusOr<Session> opened = Await<absl::StatusOr<Session>>(
        [&](auto done) { client_.OpenSession(std::move(of_session), std::move(done)); });
    LOCKD_CHECK(opened.ok(), opened.status().ToString());
    session_ = *std::move(opened);
  }

  void Take(const std::string& name) {
    if (locks_.contains(name)) return;
    std::optional<AcquireResult> result;
    session_.Acquire(name, {}, [&](AcquireResult acquired) { result = std::move(acquired); });
    environment_.SettleAfterFault();
    // A holder may still be reconnecting to a new leader, or the name may be delayed (at_least,
    // lock_delay). When the lock becomes free, an earlier waiter may get it first, so the loop
    // repeats.
    for (int64_t pause_ms = 10; !result.has_value(); pause_ms *= 2) {
      LOCKD_CHECK(pause_ms < kTimeoutMs, "TakeLock: ", name, " has not become free within hours");
      while (!result.has_value() && EndHoldersOf(name)) environment_.SettleAfterFault();
      environment_.AdvanceIfNeeded([&] { return result.has_value(); },
                                   AddMs(Environment::Now(), pause_ms));
    }
    LOCKD_CHECK(result->granted(), result->ToStatus().ToString());
    locks_[name] = std::move(result->lock);
  }

  void Try(const std::string& name) {
    AcquireResult result = Await<AcquireResult>(
        [&](auto done) { session_.Acquire(name, {.wait = kTry}, std::move(done)); });
    if (result.granted()) {
      Await<ReleaseStatus>([&](auto done) { result.lock.ReleaseUnused(std::move(done)); });
    }
    environment_.SettleAfterFault();
  }

  void GiveBack(const std::string& name) {
    const auto lock = locks_.extract(name);
    if (lock.empty()) return;
    Await<ReleaseStatus>([&](auto done) { lock.mapped().Release(std::move(done)); });
  }

 private:
  void Await(const std::function<bool()>& condition) {
    LOCKD_CHECK(environment_.AdvanceIfNeeded(condition, AddMs(Environment::Now(), kTimeoutMs)),
                "the FakeCluster does not respond; check that a majority of its nodes is running");
  }
  template <typename Result, typename Start>
  Result Await(Start start) {
    std::optional<Result> result;
    start([&result](Result answer) { result = std::move(answer); });
    Await([&] { return result.has_value(); });
    return *std::move(result);
  }

  // Ends the sessions of the other holders. Returns false if none was ended.
  bool EndHoldersOf(const std::string& name) {
    const auto record = Await<absl::StatusOr<LockRecord>>(
        [&](auto done) { client_.GetLock(name, {}, std::move(done)); });
    LOCKD_CHECK(record.ok(), record.status().ToString());
    bool has_ended = false;
    for (const HoldRecord& hold : record->holders) {
      if (hold.is_closed || hold.session_id == session_.id()) continue;
      has_ended |= environment_.EndSession(hold.session_id);
    }
    return has_ended;
  }

  FakeEnvironment& environment_;
  boost::asio::io_context context_;
  Client client_;
  Session session_;
  std::map<std::string, DistributedLock> locks_;
};

class FakeCluster::Impl {
 public:
  explicit Impl(size_t nodes) : environment(std::make_shared<FakeEnvironment>(nodes)) {
    LOCKD_CHECK(nodes > 0, "a FakeCluster needs at least one node");
    LOCKD_CHECK(Environment::Get() == nullptr, "only one FakeCluster can exist at a time");
    Environment::SetTime(LocalClock::Now());
    Environment::Set(environment.get());
    AwaitLeader();
  }
  ~Impl() {
    // A thread that was declared before the cluster could otherwise wait for the time for ever.
    LOCKD_CHECK(environment->spawned_threads().HaveEnded(),
                "a thread of FakeCluster::Spawn still runs; join or destroy it before the cluster");
    other_client_state.reset();
    environment->DropConnections();
    Environment::Set(nullptr);
    Environment::SetTime(LocalTime(0));
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  std::string AwaitLeader() {
    std::string leader;
    const auto has_leader = [&] {
      leader = environment->WithNodes([](Nodes& nodes) { return nodes.leader(); });
      return !leader.empty();
    };
    LOCKD_CHECK(environment->AdvanceIfNeeded(has_leader, AddMs(Environment::Now(), kTimeoutMs)),
                "the FakeCluster has no leader; check that a majority of its nodes is running");
    return leader;
  }

  ClientOptions client_options() {
    return {.endpoints = environment->WithNodes([](Nodes& nodes) { return nodes.addresses(); })};
  }

  OtherClient& other_client() {
    if (!other_client_state.has_value()) {
      ClientOptions options = client_options();
      options.quiet = true;
      other_client_state.emplace(*environment, std::move(options));
    }
    return *other_client_state;
  }

  const std::shared_ptr<FakeEnvironment> environment;
  std::optional<OtherClient> other_client_state;
};

FakeCluster::FakeCluster(size_t nodes) : impl_(std::make_unique<Impl>(nodes)) {}

FakeCluster::~FakeCluster() = default;

ClientOptions FakeCluster::client_options() const {
  return impl_->client_options();
}

void FakeCluster::Advance(milliseconds time) {
  AdvanceUntil([] { return false; }, time);
}

bool FakeCluster::AdvanceUntil(const std::function<bool()>& condition, milliseconds time_max) {
  return impl_->environment->AdvanceUntil(
      condition, AddMs(Environment::Now(), client::Saturated(time_max).count()));
}

void FakeCluster::Drive(boost::asio::io_context& context) {
  impl_->environment->Drive(context);
}

FakeCluster::Thread FakeCluster::Start(absl::AnyInvocable<void(std::stop_token)> function) {
  Thread thread;
  thread.environment_ = impl_->environment;
  thread.ended_ = std::stop_source();
  SpawnedThreads& all = impl_->environment->spawned_threads();
  all.Add();
  thread.thread_ = std::jthread(
      [&all, run = std::move(function), ended = thread.ended_](std::stop_token stop) mutable {
        all.Enter();
        run(std::move(stop));
        run = nullptr;  // The destructors of its captures may wait inside lockd.
        ended.request_stop();
        all.Leave();
      });
  return thread;
}

FakeCluster::Thread::~Thread() {
  if (!joinable()) return;
  request_stop();
  environment_->Sleep([this] { return ended_.stop_requested(); },
                      AddMs(Environment::Now(), kStopMsMax));
  LOCKD_CHECK(ended_.stop_requested(),
              "a thread of FakeCluster::Spawn has ignored its stop token for an hour of simulated "
              "time; if it waits for a lock, first end the outage or give that lock back");
  thread_.join();
}

FakeCluster::Thread& FakeCluster::Thread::operator=(Thread&& other) noexcept {
  Thread old(std::move(other));
  std::swap(environment_, old.environment_);
  ended_.swap(old.ended_);
  thread_.swap(old.thread_);
  return *this;
}

void FakeCluster::Thread::join() {
  if (joinable() && !ended_.stop_requested())
    environment_->OnWait([this] { return ended_.stop_requested(); });
  thread_.join();
}

void FakeCluster::TakeLock(const std::string& name) {
  impl_->other_client().Take(name);
}

void FakeCluster::GiveBack(const std::string& name) {
  impl_->other_client().GiveBack(name);
}

void FakeCluster::WantLock(const std::string& name) {
  impl_->other_client().Try(name);
}

void FakeCluster::EndSession(SessionId session) {
  // A client that is looking for a new leader must attach first. If the cluster is unreachable, the
  // session must expire instead.
  const auto has_ended = [&] { return impl_->environment->EndSession(session); };
  impl_->environment->SettleAfterFault();
  if (!has_ended()) AdvanceUntil(has_ended);
  impl_->environment->SettleAfterFault();
}

void FakeCluster::DelayAnswers(milliseconds delay) {
  impl_->environment->SetDelay(client::Saturated(delay).count());
}

void FakeCluster::SetUnreachable(bool is_unreachable) {
  impl_->environment->SetUnreachable(is_unreachable);
  impl_->environment->SettleAfterFault();
}

void FakeCluster::KillLeader() {
  const std::string leader = impl_->AwaitLeader();
  impl_->environment->WithNodes([&](Nodes& nodes) {
    nodes.Kill(leader);
    return true;
  });
  impl_->environment->SettleAfterFault();
}

void FakeCluster::RestartNodes() {
  impl_->environment->WithNodes([](Nodes& nodes) {
    nodes.RestartDead();
    return true;
  });
}

}  // namespace lockd::testing
