// Tests of cancelling each call of the client, against a FakeCluster.
#include <gtest/gtest.h>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include <lockd/testing/fake_cluster.h>

namespace lockd {
namespace {

using namespace std::chrono_literals;

// Provides the completion token for one call, and stores its result.
template <typename Result>
struct CancellableCall {
  auto Token() {
    return boost::asio::bind_cancellation_slot(
        signal.slot(), std::function<void(Result)>([this](Result completed) {
          EXPECT_FALSE(result.has_value()) << "it completes twice";
          result.emplace(std::move(completed));
        }));
  }
  void Cancel() { signal.emit(boost::asio::cancellation_type::terminal); }

  boost::asio::cancellation_signal signal;
  std::optional<Result> result;
};

class Cancellation : public ::testing::Test {
 protected:
  Cancellation() { cluster_.Drive(context_); }

  // Cancels a call in progress, and returns its result without advancing the time.
  template <typename Result>
  Result CancelNow(CancellableCall<Result>& call) {
    EXPECT_FALSE(call.result.has_value()) << "it was done before";
    call.Cancel();
    cluster_.Advance({});
    return std::move(call.result).value();
  }
  // `start` makes a call with the token that it is given.
  template <typename Record, typename Start>
  bool EndsAtOnce(const Start& start) {
    CancellableCall<absl::StatusOr<Record>> call;
    start(call.Token());
    cluster_.Advance(100ms);
    return absl::IsCancelled(CancelNow(call).status());
  }
  Session Open() {
    CancellableCall<absl::StatusOr<Session>> call;
    client_.OpenSession({.ttl = 1h}, call.Token());
    cluster_.Advance(1s);
    return call.result.value().value();
  }
  DistributedLock Acquire(const Session& session) {
    CancellableCall<AcquireResult> call;
    session.Acquire("a", {}, call.Token());
    cluster_.Advance(1s);
    return std::move(call.result.value().lock);
  }
  std::string TicketOfAHolder() {
    const BlockingSession session = observer_.OpenSession({.ttl = 1h}).value();
    const AcquireResult held = session.Acquire("a");
    return session.WriteTicket().value();
  }
  size_t Sessions() { return observer_.ListSessions().value().size(); }

  lockd::testing::FakeCluster cluster_;
  boost::asio::io_context context_;
  Client client_{context_, cluster_.client_options()};
  BlockingClient observer_{cluster_.client_options()};
};

TEST_F(Cancellation, EndsAReadAtOnce) {
  cluster_.SetUnreachable(true);
  EXPECT_TRUE(EndsAtOnce<LockRecord>([&](auto token) { client_.GetLock("a", {}, token); }));
  EXPECT_TRUE(
      EndsAtOnce<std::vector<LockRecord>>([&](auto token) { client_.ListLocks("", {}, token); }));
  EXPECT_TRUE(
      EndsAtOnce<std::vector<SessionRecord>>([&](auto token) { client_.ListSessions({}, token); }));
  EXPECT_TRUE(EndsAtOnce<NodeStatus>(
      [&](auto token) { client_.GetStatus(client_.endpoints()[0], {}, token); }));
  EXPECT_TRUE(EndsAtOnce<Policy>([&](auto token) { client_.GetPolicy({}, token); }));
}

TEST_F(Cancellation, EndsACallOfAnOperatorAtOnce) {
  cluster_.SetUnreachable(true);
  EXPECT_TRUE(EndsAtOnce<UnlockRecord>([&](auto token) { client_.Unlock("a", {}, token); }));
  EXPECT_TRUE(EndsAtOnce<TransferRecord>(
      [&](auto token) { client_.TransferLeadership(NodeId(1), {}, token); }));
  for (const bool stale : {false, true}) {
    EXPECT_TRUE(EndsAtOnce<SnapshotRecord>([&](auto token) {
      client_.TakeSnapshot(client_.endpoints()[0], {.stale = stale}, token);
    }));
  }
}

TEST_F(Cancellation, OfAnOpenThatHasReachedNobodyOpensNothingLater) {
  const uint64_t index = observer_.GetLock("a").value().applied_index;
  CancellableCall<absl::StatusOr<Session>> call;
  client_.OpenSession({.ttl = 1h}, call.Token());
  EXPECT_TRUE(absl::IsCancelled(CancelNow(call).status()));
  cluster_.Advance(100ms);
  EXPECT_EQ(observer_.GetLock("a").value().applied_index, index);
}

// The hello and the reply to the open take 100 ms each. A leaked session would live for an hour.
TEST_F(Cancellation, OfAnOpenAtAnyMomentLeavesNoSession) {
  for (auto after = 0ms; after < 200ms; after += 30ms) {
    cluster_.DelayAnswers(100ms);
    CancellableCall<absl::StatusOr<Session>> call;
    client_.OpenSession({.ttl = 1h}, call.Token());
    cluster_.Advance(after);
    EXPECT_TRUE(absl::IsCancelled(CancelNow(call).status())) << after.count();
    cluster_.Advance(1s);
    cluster_.DelayAnswers(0ms);
    EXPECT_EQ(Sessions(), 0U) << after.count();
  }
}

TEST_F(Cancellation, ThatComesAfterTheOpenLeavesTheSessionAlone) {
  CancellableCall<absl::StatusOr<Session>> call;
  client_.OpenSession({}, call.Token());
  cluster_.Advance(1s);
  call.Cancel();
  cluster_.Advance(1s);
  EXPECT_EQ(call.result.value().value().state(), SessionState::kHealthy);
}

TEST_F(Cancellation, OfAResumeThatHasReachedNobodyLeavesTheTicketUnused) {
  const std::string ticket = TicketOfAHolder();
  CancellableCall<absl::StatusOr<ResumedSession>> call;
  client_.ResumeSession(ticket, call.Token());
  EXPECT_TRUE(absl::IsCancelled(CancelNow(call).status()));
  cluster_.Advance(1s);
  EXPECT_TRUE(observer_.ResumeSession(ticket).value().locks.at(0).held());
}

TEST_F(Cancellation, OfAResumeThatMayHaveUsedTheTicketIsIgnored) {
  const std::string ticket = TicketOfAHolder();
  cluster_.DelayAnswers(100ms);
  CancellableCall<absl::StatusOr<ResumedSession>> call;
  client_.ResumeSession(ticket, call.Token());
  cluster_.Advance(150ms);
  ASSERT_FALSE(call.result.has_value());
  call.Cancel();
  cluster_.Advance(1s);
  EXPECT_TRUE(call.result.value().value().locks.at(0).held());
}

TEST_F(Cancellation, OfACloseEndsOnlyTheWait) {
  const Session session = Open();
  cluster_.DelayAnswers(100ms);
  CancellableCall<absl::Status> call;
  session.Close(call.Token());
  EXPECT_TRUE(absl::IsCancelled(CancelNow(call)));
  cluster_.Advance(1s);
  EXPECT_EQ(session.state(), SessionState::kClosed);
  EXPECT_EQ(Sessions(), 0U);
}

TEST_F(Cancellation, OfANewValueEndsOnlyTheWait) {
  const DistributedLock lock = Acquire(Open());
  cluster_.DelayAnswers(100ms);
  CancellableCall<SetValueStatus> cancelled;
  lock.SetValue("first", cancelled.Token());
  EXPECT_EQ(CancelNow(cancelled), SetValueStatus::kCancelled);
  cluster_.Advance(1s);
  EXPECT_EQ(observer_.GetLock("a").value().holders.at(0).value, "first");

  CancellableCall<SetValueStatus> left_alone;
  lock.SetValue("second", left_alone.Token());
  cluster_.Advance(1s);
  EXPECT_EQ(left_alone.result, SetValueStatus::kDone);
}

}  // namespace
}  // namespace lockd
