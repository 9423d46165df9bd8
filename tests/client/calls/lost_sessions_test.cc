// Tests when a client gives back a lost session, and when it must not. The only node is down during
// each outage, so cluster time stands still, and no session expires within a test.
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include <lockd/blocking_client.h>
#include <lockd/cached_lock.h>
#include <lockd/leader_election.h>
#include <lockd/lockable.h>
#include <lockd/run_once.h>
#include "tests/client/blocking_fixture.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class GivingBack : public BlockingFixture {
 protected:
  GivingBack() {
    options_.session.ttl = 1min;
    options_.quiet = true;
    client_ = std::make_unique<BlockingClient>(options_);
  }

  void BeginOutage() {
    cluster_.KillLeader();
    cluster_.Advance(70s);
  }
  void EndOutage() {
    cluster_.RestartNodes();
    ASSERT_TRUE(observer_.GetLock("a").ok());
  }
  void Outage() {
    BeginOutage();
    EndOutage();
  }
  LockRecord Soon(const std::string& name) {
    cluster_.Advance(2s);
    return *observer_.GetLock(name);
  }
  bool StaysHeld(const std::string& name) {
    const LockRecord lock = Soon(name);
    return !lock.holders.empty() && !lock.holders.front().is_closed;
  }
  AcquireResult Acquire(Client& client) {
    std::optional<AcquireResult> result;
    client.Acquire("a", {.wait = 2s}, [&](AcquireResult done) { result = std::move(done); });
    cluster_.AdvanceUntil([&] { return result.has_value(); });
    return std::move(result).value();
  }

  ClientOptions options_ = cluster_.client_options();
};

TEST_F(GivingBack, ALoneClientSoonHasItsLockAgain) {
  AcquireResult lost = client_->Acquire("a");
  BeginOutage();
  lost.lock.Reset();
  cluster_.Advance(30s);
  EndOutage();
  const AcquireResult again = client_->Acquire("a", {.wait = 2s});
  ASSERT_TRUE(again.granted()) << again.ToStatus();
  EXPECT_EQ(again.lock.previous(), HoldEnd::kExpired);
}

TEST_F(GivingBack, WaitsForTheLastHoldAndKeepsTheDelays) {
  AcquireResult first = client_->Acquire("a", {.lock_delay = 1min});
  AcquireResult second = client_->Acquire("b", {.at_least = 1h});
  AcquireResult lost_earlier = client_->Acquire("c", {.max_hold = 30s});
  Outage();
  first.lock.Reset();
  second.lock.Release();
  EXPECT_TRUE(StaysHeld("c"));
  lost_earlier.lock.Reset();
  EXPECT_TRUE(Soon("c").holders.empty());
  for (const char* name : {"a", "b"}) EXPECT_TRUE(Soon(name).holders.at(0).is_closed) << name;
}

TEST_F(GivingBack, WaitsForAGuardEvenIfTheSessionIsClosed) {
  const BlockingSession session = *client_->OpenSession(options_.session);
  Lockable mutex(session, "a");
  std::unique_lock guard(mutex);
  Outage();
  session.Close().IgnoreError();
  EXPECT_TRUE(StaysHeld("a"));
  guard.unlock();
  EXPECT_FALSE(StaysHeld("a"));
}

TEST_F(GivingBack, WaitsForTheSectionOfACachedLockButNotForItsCache) {
  CachedLock idle(*client_, "a");
  CachedLock busy(*client_, "b");
  idle.lock();
  idle.unlock();
  std::unique_lock guard(busy);
  Outage();
  EXPECT_TRUE(StaysHeld("b"));
  guard.unlock();
  EXPECT_FALSE(StaysHeld("a"));
}

TEST_F(GivingBack, WaitsForTheFunctionsThatTheLibraryRuns) {
  int runs = 0;
  const auto work = [&](const DistributedLock& lock, const auto&...) {
    ++runs;
    Outage();
    EXPECT_FALSE(lock.held());
    EXPECT_TRUE(StaysHeld(lock.name()));
    return false;
  };
  EXPECT_TRUE(LeaderElection(*client_, "a").Run(1s, work).ok());
  EXPECT_FALSE(StaysHeld("a"));
  EXPECT_EQ(RunOnce(*client_, "b", 1h, work, {.session = options_.session}).status,
            RunOnceStatus::kFailed);
  EXPECT_FALSE(StaysHeld("b"));
  EXPECT_EQ(runs, 2);
}

TEST_F(GivingBack, NeverFollowsATicketOrATakeOver) {
  const BlockingSession session = *client_->OpenSession(options_.session);
  AcquireResult result = session.Acquire("a");
  const std::string ticket = *session.WriteTicket();
  Outage();
  result.lock.Reset();
  ASSERT_TRUE(StaysHeld("a"));

  BlockingResumedSession resumed = client_->ResumeSession(ticket).value();
  Outage();
  resumed.locks.clear();
  EXPECT_TRUE(StaysHeld("a"));
}

TEST_F(GivingBack, AGrantThatTheProgramNeverSawCountsAsUnused) {
  const BlockingSession session = *client_->OpenSession(options_.session);
  ASSERT_EQ(session.Acquire("earlier").lock.Release(), ReleaseStatus::kReleased);
  cluster_.TakeLock("a");
  session.async().Acquire("a", {.at_least = 23h}, [](const AcquireResult& result) {
    EXPECT_EQ(result.status, AcquireStatus::kSessionLost);
  });
  cluster_.Advance(1s);
  cluster_.SetUnreachable(true);
  cluster_.GiveBack("a");
  BeginOutage();
  cluster_.SetUnreachable(false);
  EndOutage();
  EXPECT_TRUE(Soon("a").holders.empty());
  EXPECT_EQ(Soon("a").previous, HoldEnd::kReleased);
}

TEST_F(GivingBack, AnUnconfirmedReleaseKeepsItsAtLeast) {
  AcquireResult result = client_->Acquire("a", {.at_least = 1h});
  cluster_.KillLeader();
  result.lock.Reset();
  cluster_.Advance(70s);
  EndOutage();
  EXPECT_TRUE(Soon("a").holders.at(0).is_closed);
}

TEST_F(GivingBack, AnUnconfirmedCloseIsRepeated) {
  const BlockingSession session = *client_->OpenSession(options_.session);
  AcquireResult result = session.Acquire("a", {.lock_delay = 1min});
  cluster_.KillLeader();
  result.lock.Reset();
  EXPECT_TRUE(absl::IsDeadlineExceeded(session.Close()));
  EndOutage();
  EXPECT_TRUE(Soon("a").holders.empty());
}

TEST_F(GivingBack, AnUnconfirmedCloseDoesNotReleaseAGrantThatTheProgramNeverSaw) {
  const BlockingSession session = *client_->OpenSession(options_.session);
  AcquireResult other = session.Acquire("b");
  const AcquireResult overdue = rival_.Acquire("a", {.max_hold = 2s});
  session.async().Acquire("a", {}, [](const AcquireResult& result) { EXPECT_FALSE(result); });
  cluster_.Advance(1s);
  cluster_.SetUnreachable(true);
  cluster_.Advance(2s);
  cluster_.KillLeader();
  other.lock.Reset();
  EXPECT_TRUE(absl::IsDeadlineExceeded(session.Close()));
  cluster_.SetUnreachable(false);
  EndOutage();
  EXPECT_TRUE(Soon("a").holders.empty());
  EXPECT_EQ(Soon("a").previous, HoldEnd::kExpired);
}

TEST_F(GivingBack, DoesNotDelayTheDestructor) {
  AcquireResult result = client_->Acquire("a");
  BeginOutage();
  result.lock.Reset();
  cluster_.Advance(1s);
  const BootClock::time_point before = BootClock::now();
  client_.reset();
  EXPECT_EQ(BootClock::now(), before);
}

TEST_F(GivingBack, DoesNotKeepAnIoContextRunning) {
  boost::asio::io_context context;
  cluster_.Drive(context);
  const auto is_out_of_work = [&] {
    context.restart();
    context.poll();
    return context.stopped();
  };
  Client client(context, options_);
  AcquireResult result = Acquire(client);
  EXPECT_FALSE(is_out_of_work());
  BeginOutage();
  result.lock.Reset();
  EXPECT_TRUE(is_out_of_work());
  EXPECT_EQ(Acquire(client).status, AcquireStatus::kUnavailable);
  cluster_.Advance(options_.session.operation_timeout.value_or(kDefaultTimeout));
  EXPECT_TRUE(is_out_of_work());
  EndOutage();
  EXPECT_TRUE(Acquire(client).granted());
}

}  // namespace
}  // namespace lockd
