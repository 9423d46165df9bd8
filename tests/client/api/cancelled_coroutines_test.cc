// Interrupts a coroutine at each asynchronous call that involves a lock or a session, and at one
// read and one admin call, whose code the others share. Nothing may stay held or queued.
#include <gtest/gtest.h>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/system/system_error.hpp>
#include <chrono>
#include <cstdint>
#include <exception>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <lockd/async_election.h>
#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include <lockd/testing/fake_cluster.h>
#include "absl/strings/str_cat.h"
#include "protocol/base/random.h"

namespace lockd {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;

enum class Interruption : uint8_t { kCancelBefore, kCancelDuring, kDrop };

class InterruptedProgram {
 public:
  InterruptedProgram(int target, Interruption interruption, uint64_t seed)
      : target_(target), interruption_(interruption), random_(seed) {
    cluster_.Drive(context_);
  }

  // Returns false if the program has fewer calls than `target`.
  bool RunAndCheck() {
    // These outlive the coroutine, because the close of a session would hide a leak.
    client_.Acquire("kept", {}, [&](AcquireResult result) { kept_ = std::move(result.lock); });
    client_.OpenSession({}, [&](absl::StatusOr<Session> opened) { session_ = *std::move(opened); });
    cluster_.Advance({});
    cluster_.TakeLock("work/busy");
    cluster_.DelayAnswers(kDelay);
    asio::co_spawn(context_, Work(),
                   asio::bind_cancellation_slot(cancel_.slot(), [&](std::exception_ptr error) {
                     has_ended_ = true;
                     error_ = std::move(error);
                   }));
    if (interruption_ == Interruption::kCancelDuring) CancelSoon();
    EXPECT_TRUE(cluster_.AdvanceUntil([&] { return has_ended_; }, 1min));
    if (calls_ <= target_) {
      EXPECT_EQ(error_, nullptr);
    }
    cluster_.DelayAnswers(0ms);
    cluster_.Advance(10 * kDelay);

    BlockingClient observer(cluster_.client_options());
    // A ticket keeps its session on purpose. If it is unused, it must still work.
    if (!ticket_.empty()) std::ignore = observer.ResumeSession(ticket_);
    cluster_.Advance({});
    const std::vector<LockRecord> locks = observer.ListLocks("work/").value();
    EXPECT_EQ(locks.size(), 1U);
    EXPECT_EQ(observer.GetLock("work/busy")->waiters, 0U);
    EXPECT_EQ(observer.ListSessions()->size(), 3U);  // with that of TakeLock
    EXPECT_TRUE(kept_.held());
    return calls_ > target_;
  }

 private:
  static constexpr std::chrono::milliseconds kDelay{4};

  void CancelSoon() {
    cluster_.AdvanceUntil([&] { return calls_ > target_ || has_ended_; }, 1min);
    if (!has_ended_) cluster_.Advance(std::chrono::milliseconds(random_.Below(3 * kDelay.count())));
    if (!has_ended_) Cancel();
  }
  void Cancel() { cancel_.emit(asio::cancellation_type::terminal); }

  // Counts a call that has not started yet, and interrupts it if it is the target.
  template <typename Call>
  Call Step(Call call) {
    if (calls_++ != target_) return call;
    if (interruption_ == Interruption::kDrop) {
      throw boost::system::system_error(asio::error::operation_aborted);
    }
    if (interruption_ == Interruption::kCancelBefore) Cancel();
    // After a few handlers, the call has started, but its request may not have been sent.
    if (interruption_ == Interruption::kCancelDuring && random_.Chance(1, 2)) {
      CancelAfterHandlers(random_.Below(6));
    }
    return call;
  }
  void CancelAfterHandlers(uint64_t count) {
    asio::post(context_, [this, count] {
      if (count > 0) return CancelAfterHandlers(count - 1);
      if (!has_ended_) Cancel();
    });
  }

  template <typename Source>
  asio::awaitable<void> UseLocks(Source& source) {
    const AcquireOptions update{.mode = LockMode::kUpdate};
    const ConvertOptions convert;
    AcquireResult result = co_await Step(source.Acquire("work/a", update, asio::use_awaitable));
    (void)co_await Step(result.lock.Convert(LockMode::kExclusive, convert, asio::use_awaitable));
    co_await Step(result.lock.SetValue("value", asio::use_awaitable));
    co_await Step(result.lock.Release(asio::use_awaitable));

    // This request reserves its first name, and waits for the second until it is cancelled.
    const LockRequest both = LockRequest::For(
        {"work/a", "work/busy"}, {.wait = calls_ == target_ ? kWaitWithoutLimit : 5 * kDelay});
    result = co_await Step(source.Acquire(both, asio::use_awaitable));

    const AcquireOptions plain;
    result = co_await Step(source.Acquire("work/b", plain, asio::use_awaitable));
    co_await Step(result.lock.ReleaseUnused(asio::use_awaitable));

    auto acquire = Step(source.Acquire("work/c", plain, asio::deferred));
    result = co_await std::move(acquire)(asio::use_awaitable);
    auto release = Step(result.lock.Release(asio::deferred));
    co_await std::move(release)(asio::use_awaitable);
  }

  asio::awaitable<void> LoseALock() {
    const AcquireOptions plain;
    const WatchOptions one{.name = "work/d"};
    const ReadOptions read;
    const UnlockOptions unlock;
    const Watch watch = client_.Watch(one);
    const AcquireResult result =
        co_await Step(client_.Acquire("work/d", plain, asio::use_awaitable));
    std::ignore = co_await Step(watch.Next(5 * kDelay, asio::use_awaitable));
    std::ignore = co_await Step(client_.GetLock("work/d", read, asio::use_awaitable));
    if (calls_ != target_) client_.Unlock("work/d", unlock, [](const auto&) {});
    std::ignore = co_await Step(result.lock.WaitForLoss(asio::use_awaitable));
    std::ignore = co_await Step(client_.Unlock("work/d", unlock, asio::use_awaitable));
  }

  asio::awaitable<void> TransferASession() {
    const SessionOptions options;
    const auto session = co_await Step(client_.OpenSession(options, asio::use_awaitable));
    if (!session.ok()) co_return;
    const AcquireResult result = co_await Step(session->Acquire("work/e", 1s, asio::use_awaitable));
    const auto ticket = co_await Step(session->WriteTicket(asio::use_awaitable));
    ticket_ = ticket.value();
    auto resumed = co_await Step(client_.ResumeSession(ticket_, asio::use_awaitable));
    if (!resumed.ok()) co_return;
    resumed->locks.clear();
    std::ignore = co_await Step(resumed->session.Close(asio::use_awaitable));
  }

  asio::awaitable<void> Lead(const DistributedLock& lead) {
    co_await Step(lead.SetValue("leader", asio::use_awaitable));
  }

  asio::awaitable<void> Work() {
    // In Boost 1.81, co_spawn itself throws if a coroutine is cancelled and ends without suspending.
    co_await asio::post(context_, asio::use_awaitable);
    co_await UseLocks(client_);
    co_await UseLocks(session_);
    co_await LoseALock();
    co_await TransferASession();
    asio::awaitable<absl::Status> election = Step(RunElection(
        client_, "work/leader", {}, [this](const DistributedLock& lead) { return Lead(lead); }));
    std::ignore = co_await std::move(election);
  }

  const int target_;
  const Interruption interruption_;
  Random random_;
  int calls_ = 0;
  bool has_ended_ = false;
  std::exception_ptr error_;
  std::string ticket_;

  lockd::testing::FakeCluster cluster_;
  asio::cancellation_signal cancel_;
  asio::io_context context_;
  Client client_{context_, {.endpoints = cluster_.client_options().endpoints, .quiet = true}};
  Session session_;
  DistributedLock kept_;
};

void InterruptEachCall(Interruption interruption, uint64_t seed) {
  Random seeds(seed);
  int call = 0;
  for (;; ++call) {
    SCOPED_TRACE(absl::StrCat("seed ", seed, ", call ", call));
    if (!InterruptedProgram(call, interruption, seeds.Next()).RunAndCheck()) break;
  }
  EXPECT_EQ(call, 30);
}

TEST(CancelledCoroutine, LeavesNothingIfItReachesAnotherCall) {
  InterruptEachCall(Interruption::kCancelBefore, 0);
}

TEST(CancelledCoroutine, LeavesNothingOfTheCallInProgress) {
  for (uint64_t seed = 1; seed <= 20; ++seed) InterruptEachCall(Interruption::kCancelDuring, seed);
}

TEST(CancelledCoroutine, LeavesNothingOfACallThatNeverStarts) {
  InterruptEachCall(Interruption::kDrop, 0);
}

}  // namespace
}  // namespace lockd
