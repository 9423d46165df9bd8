// The public interface over real sockets, against one real node.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/strand.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <boost/asio/write.hpp>
#include <string>
#include <thread>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "protocol/lock.pb.h"
#include "tests/client/loopback_node.h"

namespace lockd {
namespace {

namespace asio = boost::asio;
using asio::use_awaitable;
using namespace std::chrono_literals;

// Runs a coroutine to its end on a loop of its own.
template <typename Coroutine>
void RunToEnd(asio::io_context& context, Coroutine coroutine) {
  bool done = false;
  auto finished = [&](const std::exception_ptr& error) {
    done = true;
    if (error) std::rethrow_exception(error);
  };
  asio::co_spawn(context, std::move(coroutine), finished);
  while (!done && context.run_one() > 0) {
  }
  ASSERT_TRUE(done);
}

asio::awaitable<void> LockAndUnlock(Client& client) {
  // Named first: g++ 12 destroys an aggregate with a string twice when it is made in a co_await.
  const SessionOptions options{.owner_id = "me"};
  absl::StatusOr<Session> session = co_await client.OpenSession(options, use_awaitable);
  EXPECT_TRUE(session.ok()) << session.status();
  if (!session.ok()) co_return;
  EXPECT_EQ(session->state(), SessionState::kHealthy);
  EXPECT_FALSE(session->id().is_zero());
  AcquireResult first = co_await session->Acquire("a", {}, use_awaitable);
  EXPECT_TRUE(first.granted()) << first.ToStatus();
  EXPECT_TRUE(first.lock.held());
  EXPECT_EQ(first.lock.name(), "a");
  EXPECT_GT(first.lock.safe_until(), BootClock::now() + 5s);
  EXPECT_FALSE(first.lock.lost().stop_requested());

  AcquireResult second = co_await session->Acquire("a", {.wait = kTry}, use_awaitable);
  EXPECT_EQ(second.status, AcquireStatus::kBusy);
  EXPECT_FALSE(second.lock.held());

  const FencingToken token = first.lock.token();
  const ReleaseStatus released = co_await first.lock.Release(use_awaitable);
  EXPECT_EQ(released, ReleaseStatus::kReleased);
  EXPECT_FALSE(first.lock.held());
  AcquireResult third = co_await session->Acquire("a", {}, use_awaitable);
  EXPECT_GT(third.lock.token(), token);
  const absl::Status closed = co_await session->Close(use_awaitable);
  EXPECT_TRUE(closed.ok()) << closed;
  EXPECT_FALSE(third.lock.held());
  EXPECT_TRUE(third.lock.lost().stop_requested());
  EXPECT_EQ(session->state(), SessionState::kLost);
}

TEST(Rim, LocksAndUnlocksInACoroutine) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  RunToEnd(context, LockAndUnlock(client));
}

asio::awaitable<void> HandOver(Client& client) {
  const SessionOptions options;
  absl::StatusOr<Session> one = co_await client.OpenSession(options, use_awaitable);
  absl::StatusOr<Session> two = co_await client.OpenSession(options, use_awaitable);
  AcquireResult held = co_await one->Acquire("a", {}, use_awaitable);
  {
    DistributedLock goes_out_of_scope = std::move(held.lock);
    EXPECT_FALSE(held.lock.held());
    EXPECT_TRUE(goes_out_of_scope.held());
  }
  AcquireResult next = co_await two->Acquire("a", {.wait = 5s}, use_awaitable);
  EXPECT_TRUE(next.granted()) << next.ToStatus();
}

asio::awaitable<void> CountTo50UnderALock(Client& client, int* count) {
  const SessionOptions options;
  absl::StatusOr<Session> session = co_await client.OpenSession(options, use_awaitable);
  for (int i = 0; i < 50 && session.ok(); ++i) {
    AcquireResult result = co_await session->Acquire("count", {}, use_awaitable);
    *count += result.granted() ? 1 : 0;
    co_await result.lock.Release(use_awaitable);
  }
}

TEST(Rim, SeveralThreadsMayRunTheIoContext) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  int count = 0;
  for (int i = 0; i < 8; ++i) {
    asio::co_spawn(asio::make_strand(context), CountTo50UnderALock(client, &count), asio::detached);
  }
  std::vector<std::jthread> threads(4);
  for (std::jthread& thread : threads) thread = std::jthread([&context] { context.run(); });
  threads.clear();  // joins
  EXPECT_EQ(count, 400);
}

TEST(Rim, TheDestructorOfALockReleasesIt) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  RunToEnd(context, HandOver(client));
}

asio::awaitable<void> CancelAWait(Client& client) {
  const SessionOptions options;
  absl::StatusOr<Session> session = co_await client.OpenSession(options, use_awaitable);
  AcquireResult held = co_await session->Acquire("a", {}, use_awaitable);
  asio::cancellation_signal signal;
  AcquireStatus status = AcquireStatus::kGranted;
  auto on_done = [&status](AcquireResult result) { status = result.status; };
  session->Acquire("a", {}, asio::bind_cancellation_slot(signal.slot(), on_done));
  AcquireResult other = co_await session->Acquire("b", {}, use_awaitable);
  EXPECT_TRUE(other.granted());
  signal.emit(asio::cancellation_type::terminal);
  AcquireResult after = co_await session->Acquire("c", {}, use_awaitable);
  EXPECT_TRUE(after.granted());
  EXPECT_EQ(status, AcquireStatus::kCancelled);
  co_await held.lock.Release(use_awaitable);
  AcquireResult again = co_await session->Acquire("a", {.wait = kTry}, use_awaitable);
  EXPECT_TRUE(again.granted()) << "the cancelled wait holds it: " << again.ToStatus();
}

TEST(Rim, ACancelledWaitLeavesNothingHeld) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  RunToEnd(context, CancelAWait(client));
}

asio::awaitable<void> Reconnect(Client& client, LoopbackNode& node) {
  const SessionOptions options;
  absl::StatusOr<Session> session = co_await client.OpenSession(options, use_awaitable);
  AcquireResult held = co_await session->Acquire("a", {}, use_awaitable);
  for (int i = 0; i < 5; ++i) {
    node.DropConnections();
    AcquireResult other = co_await session->Acquire("b", {.wait = 5s}, use_awaitable);
    EXPECT_TRUE(other.granted()) << other.ToStatus();
    const ReleaseStatus released = co_await other.lock.Release(use_awaitable);
    EXPECT_EQ(released, ReleaseStatus::kReleased);
  }
  EXPECT_TRUE(held.lock.held());
}

TEST(Rim, ReconnectsDoNotShow) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  RunToEnd(context, Reconnect(client, node));
}

asio::awaitable<void> ReadEverything(Client& client, const std::string& address) {
  // Named first: g++ 12 destroys an aggregate with a string twice when it is made in a co_await.
  const SessionOptions options{.owner_id = "me"};
  absl::StatusOr<Session> session = co_await client.OpenSession(options, use_awaitable);
  AcquireResult held = co_await session->Acquire("x/2", {}, use_awaitable);
  AcquireResult also = co_await session->Acquire("x/1", {}, use_awaitable);
  AcquireResult other = co_await session->Acquire("y", {}, use_awaitable);

  absl::StatusOr<LockRecord> lock = co_await client.GetLock("x/2", {}, use_awaitable);
  EXPECT_TRUE(lock.ok()) << lock.status();
  if (!lock.ok()) co_return;
  EXPECT_TRUE(lock->held);
  EXPECT_EQ(lock->lock_id, "x/2");
  EXPECT_EQ(lock->owner_id, "me");
  EXPECT_EQ(lock->token, held.lock.token());
  EXPECT_EQ(lock->session_id, session->id());
  EXPECT_GT(lock->applied_index, 0u);

  absl::StatusOr<LockRecord> unused = co_await client.GetLock("never", {}, use_awaitable);
  EXPECT_TRUE(unused.ok() && !unused->held);

  absl::StatusOr<std::vector<LockRecord>> list = co_await client.ListLocks("x/", {}, use_awaitable);
  EXPECT_TRUE(list.ok()) << list.status();
  if (!list.ok() || list->size() != 2u) {
    ADD_FAILURE() << "not two locks";
    co_return;
  }
  EXPECT_EQ((*list)[0].lock_id, "x/1");
  EXPECT_EQ((*list)[1].lock_id, "x/2");

  absl::StatusOr<std::vector<SessionRecord>> sessions =
      co_await client.ListSessions({.stale = true}, use_awaitable);
  EXPECT_TRUE(sessions.ok() && sessions->size() == 1u);
  if (sessions.ok() && !sessions->empty()) {
    EXPECT_EQ(sessions->front().holds, 3u);
  }

  absl::StatusOr<NodeStatus> status = co_await client.GetStatus(address, {}, use_awaitable);
  EXPECT_TRUE(status.ok()) << status.status();
  if (status.ok()) {
    EXPECT_EQ(status->role, "leader");
  }
}

TEST(Rim, ReadsNeedNoSession) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  RunToEnd(context, ReadEverything(client, node.address()));
}

asio::awaitable<void> ChangeTheMembers(Client& client) {
  const MemberChange add{.action = MemberAction::kAdd, .node_id = {}, .peer_address = "node-b:1"};
  absl::StatusOr<ChangeMembersRecord> added = co_await client.ChangeMembers(add, {}, use_awaitable);
  EXPECT_TRUE(added.ok()) << added.status();
  if (!added.ok()) co_return;
  EXPECT_EQ(added->status, ChangeMembersStatus::kDone);
  EXPECT_EQ(added->node_id, NodeId(2));
  EXPECT_EQ(added->members.size(), 2u);
  EXPECT_EQ(added->members.back().role, MemberRole::kLearner);
  EXPECT_FALSE(added->members.back().was_seen);
  // As after an answer that was lost.
  absl::StatusOr<ChangeMembersRecord> found = co_await client.ChangeMembers(add, {}, use_awaitable);
  EXPECT_TRUE(found.ok() && found->status == ChangeMembersStatus::kDone);
  EXPECT_TRUE(found.ok() && found->node_id == NodeId(2));

  const MemberChange remove{.action = MemberAction::kRemove, .node_id = NodeId(2)};
  absl::StatusOr<ChangeMembersRecord> removed =
      co_await client.ChangeMembers(remove, {}, use_awaitable);
  EXPECT_TRUE(removed.ok() && removed->status == ChangeMembersStatus::kDone);
  EXPECT_TRUE(removed.ok() && removed->members.size() == 1u);
  absl::StatusOr<ChangeMembersRecord> again =
      co_await client.ChangeMembers(remove, {}, use_awaitable);
  EXPECT_TRUE(again.ok() && again->status == ChangeMembersStatus::kNoSuchMember);

  const MemberChange nowhere{
      .action = MemberAction::kAdd, .node_id = {}, .peer_address = "no port"};
  absl::StatusOr<ChangeMembersRecord> refused =
      co_await client.ChangeMembers(nowhere, {}, use_awaitable);
  EXPECT_EQ(refused.status().code(), absl::StatusCode::kInvalidArgument) << refused.status();
}

TEST(Rim, MembersAreAddedOnceAndRemovedOnce) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  RunToEnd(context, ChangeTheMembers(client));
}

asio::awaitable<void> ChangeTheSettings(Client& client) {
  absl::StatusOr<std::vector<Setting>> before = co_await client.GetSettings({}, use_awaitable);
  EXPECT_TRUE(before.ok()) << before.status();
  if (!before.ok()) co_return;
  std::vector<Setting> expected = *before;
  std::vector<Setting> changes;
  for (Setting& setting : expected) {
    if (setting.name != "locks_max" && setting.name != "waiters_max") continue;
    setting.value = 77;
    changes.push_back(setting);
  }
  EXPECT_EQ(changes.size(), 2u);
  absl::StatusOr<std::vector<Setting>> after =
      co_await client.ChangeSettings(changes, {}, use_awaitable);
  EXPECT_TRUE(after.ok()) << after.status();
  EXPECT_EQ(after.value_or(changes), expected);
  after = co_await client.GetSettings({}, use_awaitable);
  EXPECT_EQ(after.value_or(changes), expected);

  changes.back().value = 0;
  after = co_await client.ChangeSettings(changes, {}, use_awaitable);
  EXPECT_TRUE(absl::IsInvalidArgument(after.status())) << after.status();
  EXPECT_THAT(std::string(after.status().message()), ::testing::HasSubstr("is 0, must be in 1.."));
}

TEST(Rim, SettingsAreReadAndChanged) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  RunToEnd(context, ChangeTheSettings(client));
}

// Answers as a node does that knows no request.
void AnswerWithoutRequests(const FrameView& frame, std::string* answers) {
  FrameHeader header = frame.header;
  header.flags = kFlagReply;
  if (header.opcode == Opcode::kHello) {
    pb::ServerHello hello;
    hello.set_magic(kClientMagic);
    hello.set_version(kProtocolVersionMax);
    hello.set_feature_level(6);
    hello.set_node_id(1);
    hello.mutable_leader()->set_node_id(1);
    AppendFrame(*answers, header, hello);
  } else {
    pb::Reason reason;
    reason.set_code(pb::ERROR_CODE_PROTOCOL);
    reason.set_cause(pb::ERROR_CAUSE_UNKNOWN_OPCODE);
    AppendFrame(*answers, {.opcode = Opcode::kReason, .flags = 0, .group = {}, .request_id = 0},
                reason);
  }
}

asio::awaitable<void> ServeWithoutRequests(asio::ip::tcp::socket socket) {
  FrameDecoder decoder(kClientFrameBytesMax);
  std::array<char, 4'096> buffer;
  for (;;) {
    const size_t count = co_await socket.async_read_some(asio::buffer(buffer), use_awaitable);
    decoder.Feed(absl::string_view(buffer.data(), count));
    std::string answers;
    FrameView frame;
    while (decoder.Next(&frame) == FrameDecoder::Result::kFrame)
      AnswerWithoutRequests(frame, &answers);
    co_await asio::async_write(socket, asio::buffer(answers), use_awaitable);
  }
}

asio::awaitable<void> AcceptWithoutRequests(asio::ip::tcp::acceptor& acceptor) {
  for (;;) {
    asio::ip::tcp::socket socket = co_await acceptor.async_accept(use_awaitable);
    asio::co_spawn(acceptor.get_executor(), ServeWithoutRequests(std::move(socket)),
                   asio::detached);
  }
}

asio::awaitable<void> AskForNews(Client& client) {
  const ReadOptions patient{.timeout = 1h};  // it must not be needed
  absl::StatusOr<std::vector<Setting>> settings =
      co_await client.GetSettings(patient, use_awaitable);
  const MemberChange update{
      .action = MemberAction::kUpdate, .node_id = NodeId(1), .peer_address = "a:1"};
  absl::StatusOr<ChangeMembersRecord> updated =
      co_await client.ChangeMembers(update, patient, use_awaitable);
  for (const absl::Status& status : {settings.status(), updated.status()}) {
    EXPECT_TRUE(absl::IsUnimplemented(status)) << status;
    EXPECT_THAT(std::string(status.message()),
                ::testing::HasSubstr("this node runs an older version"));
  }
}

TEST(Rim, ANodeThatDoesNotKnowARequestIsNamedAtOnce) {
  asio::io_context context;
  asio::ip::tcp::acceptor acceptor(context, {asio::ip::address_v4::loopback(), 0});
  asio::co_spawn(context, AcceptWithoutRequests(acceptor), asio::detached);
  Client client(context,
                {.endpoints = {"127.0.0.1:" + std::to_string(acceptor.local_endpoint().port())}});
  RunToEnd(context, AskForNews(client));
}

asio::awaitable<void> CopyTheState(Client& client, std::string endpoint, LoopbackNode& node) {
  const SessionOptions options;
  absl::StatusOr<Session> session = co_await client.OpenSession(options, use_awaitable);
  EXPECT_TRUE(session.ok()) << session.status();
  std::vector<AcquireResult> held;
  held.reserve(80);
  for (int i = 0; i < 80; ++i) {
    held.push_back(
        co_await session->Acquire(std::to_string(i) + std::string(1'000, 'x'), {}, use_awaitable));
  }
  const absl::StatusOr<SnapshotRecord> taken =
      co_await client.TakeSnapshot(endpoint, {}, use_awaitable);
  EXPECT_TRUE(taken.ok()) << taken.status();
  if (!taken.ok()) co_return;
  EXPECT_GT(taken->index, 0u);
  EXPECT_EQ(taken->node_id, NodeId(1));
  EXPECT_FALSE(taken->cluster_id.is_zero());
  EXPECT_EQ(taken->digest.size(), 32u);
  EXPECT_EQ(taken->locks, 80u);
  std::string content;
  uint64_t first_piece = 0;
  Client::SnapshotSink keep = [&](absl::string_view piece) {
    if (content.empty()) {
      first_piece = piece.size();
      node.DropConnections();  // it goes on over the next one
    }
    content.append(piece.data(), piece.size());
    return absl::OkStatus();
  };
  absl::Status read =
      co_await client.ReadSnapshot(endpoint, *taken, std::move(keep), {}, use_awaitable);
  EXPECT_TRUE(read.ok()) << read;
  EXPECT_EQ(content.size(), taken->bytes);
  EXPECT_LT(first_piece, taken->bytes);

  Client::SnapshotSink refuse = [](absl::string_view) { return absl::CancelledError("enough"); };
  read = co_await client.ReadSnapshot(endpoint, *taken, std::move(refuse), {}, use_awaitable);
  EXPECT_TRUE(absl::IsCancelled(read)) << read;
  SnapshotRecord other = *taken;
  other.index += 1;
  Client::SnapshotSink forget = [](absl::string_view) { return absl::OkStatus(); };
  read = co_await client.ReadSnapshot(endpoint, other, std::move(forget), {}, use_awaitable);
  EXPECT_TRUE(absl::IsNotFound(read)) << read;
  // More comes than there should be; and as much, but something else.
  for (const uint64_t bytes : {taken->bytes - 1, first_piece}) {
    other = *taken;
    other.bytes = bytes;
    Client::SnapshotSink take_all = [](absl::string_view) { return absl::OkStatus(); };
    read = co_await client.ReadSnapshot(endpoint, other, std::move(take_all), {}, use_awaitable);
    EXPECT_TRUE(absl::IsDataLoss(read)) << read;
  }
}

TEST(Rim, ASnapshotIsTakenAndReadOut) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  RunToEnd(context, CopyTheState(client, node.address(), node));
}

TEST(Rim, ASnapshotOfANodeThatDoesNotAnswerIsUnavailable) {
  LoopbackNode node;
  asio::io_context context;
  Client client(context, At(node));
  node.Freeze();
  for (const bool stale : {false, true}) {
    SnapshotOptions options;
    options.stale = stale;
    if (stale) {
      options.take_timeout = 200ms;
    } else {
      options.timeout = 200ms;
    }
    absl::StatusOr<SnapshotRecord> taken = SnapshotRecord();
    client.TakeSnapshot(node.address(), options,
                        [&](absl::StatusOr<SnapshotRecord> result) { taken = std::move(result); });
    context.restart();
    context.run();
    EXPECT_TRUE(absl::IsUnavailable(taken.status())) << stale << ": " << taken.status();
  }
}

// A node that is loading its state: it greets, refuses everything, and names another as the leader.
asio::awaitable<void> PointElsewhere(asio::ip::tcp::acceptor& acceptor, std::string leader) {
  asio::ip::tcp::socket socket = co_await acceptor.async_accept(use_awaitable);
  FrameDecoder decoder(kClientFrameBytesMax);
  std::array<char, 4'096> buffer;
  for (;;) {
    const size_t count = co_await socket.async_read_some(asio::buffer(buffer), use_awaitable);
    decoder.Feed(absl::string_view(buffer.data(), count));
    std::string answers;
    FrameView frame;
    while (decoder.Next(&frame) == FrameDecoder::Result::kFrame) {
      FrameHeader header = frame.header;
      header.flags = kFlagReply;
      pb::ServerHello hello;
      hello.set_magic(kClientMagic);
      hello.set_version(kProtocolVersionMax);
      hello.set_feature_level(6);
      pb::Error error;
      error.set_code(pb::ERROR_CODE_UNAVAILABLE);
      error.set_message("this node is loading its state");
      error.mutable_leader()->set_node_id(1);
      error.mutable_leader()->set_client_address(leader);
      if (header.opcode == Opcode::kHello) {
        AppendFrame(answers, header, hello);
      } else {
        header.flags |= kFlagError;
        AppendFrame(answers, header, error);
      }
    }
    co_await asio::async_write(socket, asio::buffer(answers), use_awaitable);
  }
}

TEST(Rim, WhatIsAskedOfOneNodeIsAskedOfNoOther) {
  LoopbackNode leader;
  asio::io_context context;
  asio::ip::tcp::acceptor acceptor(context, {asio::ip::address_v4::loopback(), 0});
  asio::co_spawn(context, PointElsewhere(acceptor, leader.address()), asio::detached);
  const std::string address = "127.0.0.1:" + std::to_string(acceptor.local_endpoint().port());
  Client client(context, At(leader));
  absl::Status read;
  size_t pieces = 0;
  Client::SnapshotSink sink = [&pieces](absl::string_view) {
    ++pieces;
    return absl::OkStatus();
  };
  SnapshotRecord snapshot;
  snapshot.bytes = 10;
  client.ReadSnapshot(address, snapshot, std::move(sink), {.timeout = 300ms},
                      [&](absl::Status status) {
                        read = std::move(status);
                        context.stop();
                      });
  context.run();
  // The leader would have said that it has no such snapshot.
  EXPECT_TRUE(absl::IsUnavailable(read)) << read;
  EXPECT_EQ(pieces, 0u);
}

asio::awaitable<void> MeetNobody(Client& client) {
  const SessionOptions options{.operation_timeout = 200ms};
  absl::StatusOr<Session> session = co_await client.OpenSession(options, use_awaitable);
  EXPECT_EQ(session.status().code(), absl::StatusCode::kUnavailable) << session.status();
  absl::StatusOr<LockRecord> lock = co_await client.GetLock("a", {.timeout = 200ms}, use_awaitable);
  EXPECT_EQ(lock.status().code(), absl::StatusCode::kUnavailable) << lock.status();
}

TEST(Rim, NobodyThereIsUnavailableInTime) {
  asio::io_context context;
  Client client(context, {.endpoints = {"127.0.0.1:1"}});
  RunToEnd(context, MeetNobody(client));
}

TEST(Rim, WrongOptionsAreSaidInWords) {
  BlockingClient no_endpoints({.endpoints = {}});
  EXPECT_EQ(no_endpoints.OpenSession().status().code(), absl::StatusCode::kInvalidArgument);
  BlockingClient wrong({.endpoints = {"no port"}});
  EXPECT_EQ(wrong.GetLock("a").status().code(), absl::StatusCode::kInvalidArgument);
}

TEST(Rim, AnEmptyLockIsNotHeldAndReleasesNothing) {
  DistributedLock none;
  EXPECT_FALSE(none.held());
  EXPECT_TRUE(none.lost().stop_requested());
  EXPECT_EQ(none.token(), FencingToken(0));
  EXPECT_EQ(none.Release(asio::use_future).get(), ReleaseStatus::kNotHeld);
}

// What is pending when a loop is thrown away is thrown away with it, without a leak or a crash.
TEST(Rim, ALoopMayEndInTheMiddleOfEverything) {
  LoopbackNode node;
  bool was_granted = false;
  {
    asio::io_context context;
    Client client(context, At(node));
    auto work = [&](absl::StatusOr<Session> session) {
      ASSERT_TRUE(session.ok()) << session.status();
      auto on_granted = [&was_granted](AcquireResult result) { was_granted = result.granted(); };
      session->Acquire("a", {}, on_granted);
      auto keep = [held = *session](AcquireResult) {};
      session->Acquire("b", {}, std::move(keep));
      session->Acquire("b", {}, [](AcquireResult) {});
    };
    client.OpenSession({}, work);
    while (!was_granted && context.run_one() > 0) {
    }
  }
  EXPECT_TRUE(was_granted);
}

}  // namespace
}  // namespace lockd
