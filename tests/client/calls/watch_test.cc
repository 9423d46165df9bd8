// Tests of watches and operator calls over sockets, against scripted nodes.
#include <lockd/watch.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/awaitable.hpp>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/deferred.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "protocol/lock.pb.h"
#include "tests/client/scripted_node.h"

namespace lockd {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using namespace std::chrono_literals;

// A leader that sends prepared replies. If it has none for a request, it does not reply, like a
// node that has no events.
class WatchServer {
 public:
  explicit WatchServer(asio::io_context& context)
      : context_(context), acceptor_(context, {asio::ip::address_v4::loopback(), 0}) {
    asio::co_spawn(context_, Accept(), asio::detached);
  }

  [[nodiscard]] std::string address() const {
    return "127.0.0.1:" + std::to_string(acceptor_.local_endpoint().port());
  }
  // Stops accepting connections, and closes the open ones.
  void Die() {
    acceptor_.close();
    for (const std::shared_ptr<tcp::socket>& socket : sockets_) socket->close();
  }

  uint64_t cluster_id = 1;
  bool is_down = false;        // If set, the node closes new connections.
  bool is_cut_off = false;     // If set, the node knows no leader, and has no events.
  bool is_stopped = false;     // If set, the node does not even report its status.
  std::string leader_address;  // If set, the node is a follower, and its hello names this leader.
  std::vector<uint64_t> wanted_cluster_ids;  // from the hellos of the clients
  int refused = 0;                           // connections
  int requests = 0;                          // not counting hellos
  std::deque<pb::WatchReply> events;
  pb::GetLockReply lock;
  std::optional<pb::UnlockReply> unlock;
  std::vector<pb::WatchRequest> watched;  // the requests
  std::vector<pb::UnlockRequest> unlocked;
  std::function<void()> on_unanswered = [] {};

 private:
  asio::awaitable<void> Accept() {
    for (;;) {
      auto [error, socket] = co_await acceptor_.async_accept(asio::as_tuple(asio::deferred));
      if (error) co_return;
      if (is_down) {
        ++refused;
        continue;
      }
      sockets_.push_back(std::make_shared<tcp::socket>(std::move(socket)));
      asio::co_spawn(context_, Serve(sockets_.back()), asio::detached);
    }
  }

  asio::awaitable<void> Serve(std::shared_ptr<tcp::socket> socket) {
    FrameDecoder decoder(kClientFrameBytesMax);
    std::array<char, 4'096> buffer;
    for (;;) {
      auto [error, count] =
          co_await socket->async_read_some(asio::buffer(buffer), asio::as_tuple(asio::deferred));
      if (error) co_return;
      decoder.Feed(absl::string_view(buffer.data(), count));
      std::string answers;
      FrameView frame;
      while (decoder.Next(&frame) == FrameDecoder::Result::kFrame) {
        if (!Answer(frame, &answers)) on_unanswered();
      }
      co_await asio::async_write(*socket, asio::buffer(answers), asio::as_tuple(asio::deferred));
    }
  }

  bool Answer(const FrameView& frame, std::string* answers) {
    FrameHeader header = frame.header;
    header.flags = kFlagReply;
    const auto size = static_cast<int>(frame.payload.size());
    if (header.opcode != Opcode::kHello) ++requests;
    switch (header.opcode) {
      case Opcode::kHello: {
        pb::ClientHello of_client;
        EXPECT_TRUE(of_client.ParseFromArray(frame.payload.data(), size));
        wanted_cluster_ids.push_back(of_client.cluster_id());
        pb::ServerHello hello;
        hello.set_magic(kClientMagic);
        hello.set_version(kProtocolVersionMax);
        hello.set_feature_level(6);
        hello.set_cluster_id(cluster_id);
        hello.set_node_id(1);
        if (!leader_address.empty()) {
          hello.mutable_leader()->set_node_id(2);
          hello.mutable_leader()->set_client_address(leader_address);
        }
        AppendFrame(*answers, header, hello);
        return true;
      }
      case Opcode::kGetLock:
        AppendFrame(*answers, header, lock);
        return true;
      case Opcode::kWhoAmI: {
        pb::WhoAmIReply who;
        who.set_may_read(true);
        AppendFrame(*answers, header, who);
        return true;
      }
      case Opcode::kWatch:
        EXPECT_TRUE(watched.emplace_back().ParseFromArray(frame.payload.data(), size));
        if (is_cut_off) {
          AppendFrame(*answers, header, pb::WatchReply());
          return true;
        }
        if (events.empty()) return false;
        AppendFrame(*answers, header, events.front());
        events.pop_front();
        return true;
      case Opcode::kStatus: {
        if (is_stopped) return false;
        pb::StatusReply status;
        status.set_leader_id(is_cut_off ? 0 : 1);
        AppendFrame(*answers, header, status);
        return true;
      }
      case Opcode::kUnlock:
        EXPECT_TRUE(unlocked.emplace_back().ParseFromArray(frame.payload.data(), size));
        if (!unlock.has_value()) return false;
        AppendFrame(*answers, header, *unlock);
        return true;
      case Opcode::kPing:  // A call sends one if its reply is late, as on a busy machine.
        return true;
      default:
        ADD_FAILURE() << "opcode " << static_cast<int>(header.opcode);
        return false;
    }
  }

  asio::io_context& context_;
  tcp::acceptor acceptor_;
  std::vector<std::shared_ptr<tcp::socket>> sockets_;
};

pb::GetLockReply LockAt(uint64_t index, uint64_t token) {
  pb::GetLockReply reply;
  reply.mutable_stamp()->set_applied_index(index);
  reply.mutable_lock()->set_lock_id("a");
  if (token == 0) return reply;
  reply.mutable_lock()->set_status(pb::LOCK_STATUS_HELD);
  reply.mutable_lock()->set_token(token);
  reply.mutable_lock()->add_holds()->set_token(token);
  return reply;
}

pb::WatchReply GrantAt(uint64_t index) {
  pb::WatchReply reply;
  reply.mutable_stamp()->set_applied_index(index);
  reply.set_through_index(index);
  pb::LockEvent& event = *reply.add_events();
  event.set_index(index);
  event.set_kind(pb::LOCK_EVENT_KIND_GRANTED);
  event.set_lock_id("a");
  event.set_token(index);
  return reply;
}

pb::WatchReply NothingUntil(uint64_t index) {
  pb::WatchReply reply;
  reply.mutable_stamp()->set_applied_index(index);
  reply.set_through_index(index);
  return reply;
}

// Returns the token of the next event, such as "7", or the name of the error.
std::string NextOf(asio::io_context& context, const Watch& watch,
                   std::chrono::milliseconds wait = kWaitWithoutLimit) {
  std::string text;
  watch.Next(wait, [&text](const absl::StatusOr<LockEvent>& event) {
    text = event.ok() ? std::to_string(event->token.value())
                      : absl::StatusCodeToString(event.status().code());
  });
  while (text.empty() && context.run_one() > 0) {
  }
  return text;
}

TEST(Watch, BeginsWithTheLockAsItIsAndGoesOnFromThere) {
  asio::io_context context;
  WatchServer node(context);
  node.lock = LockAt(40, 7);
  node.events = {GrantAt(44), NothingUntil(50), GrantAt(51)};
  Client client(context, {.endpoints = {node.address()}});
  const Watch watch = client.Watch({.name = "a"});
  EXPECT_EQ(NextOf(context, watch), "7");
  EXPECT_EQ(NextOf(context, watch), "44");
  EXPECT_EQ(NextOf(context, watch), "51");
  ASSERT_EQ(node.watched.size(), 3u);
  EXPECT_EQ(node.watched[0].after_index(), 40u);
  EXPECT_EQ(node.watched[1].after_index(), 44u);
  EXPECT_EQ(node.watched[2].after_index(), 50u);
}

TEST(Watch, GoesOnAtAnotherNodeWhenItsOwnDies) {
  asio::io_context context;
  WatchServer one(context);
  WatchServer two(context);
  Client client(context, {.endpoints = {one.address(), two.address()}});
  const Watch watch = client.Watch({.name = "a", .after_index = 4});
  one.events = two.events = {GrantAt(5)};
  EXPECT_EQ(NextOf(context, watch), "5");
  WatchServer& first = one.events.empty() ? one : two;
  WatchServer& second = one.events.empty() ? two : one;
  second.events = {GrantAt(6)};
  first.on_unanswered = [&first] { first.Die(); };
  EXPECT_EQ(NextOf(context, watch), "6");
  EXPECT_EQ(second.watched.back().after_index(), 5u);
}

TEST(Watch, LeavesANodeThatIsStoppedOrCutOff) {
  for (const bool is_cut_off : {false, true}) {
    asio::io_context context;
    WatchServer one(context);
    WatchServer two(context);
    Client client(context, {.endpoints = {one.address(), two.address()}});
    const Watch watch = client.Watch({.name = "a", .after_index = 4});
    one.events = two.events = {GrantAt(5)};
    EXPECT_EQ(NextOf(context, watch), "5");
    WatchServer& first = one.events.empty() ? one : two;
    WatchServer& second = one.events.empty() ? two : one;
    second.events = {GrantAt(6)};
    first.is_cut_off = is_cut_off;
    first.is_stopped = !is_cut_off;
    EXPECT_EQ(NextOf(context, watch, 8s), "6");
    EXPECT_GT(second.watched.back().wait_ms(), 0u) << "it left before the poll was over";
  }
}

TEST(Watch, TellsThatNothingHasHappened) {
  asio::io_context context;
  WatchServer node(context);
  node.events = {NothingUntil(5), GrantAt(6)};
  Client client(context, {.endpoints = {node.address()}});
  const Watch watch = client.Watch({.name = "a", .after_index = 4});
  EXPECT_EQ(NextOf(context, watch, 0ms), "DEADLINE_EXCEEDED");
  EXPECT_EQ(NextOf(context, watch, 0ms), "6");
}

TEST(Watch, ACancelledWaitLosesNoEvent) {
  asio::io_context context;
  WatchServer node(context);
  Client client(context, {.endpoints = {node.address()}});
  const Watch watch = client.Watch({.name = "a", .after_index = 4});
  asio::cancellation_signal signal;
  node.on_unanswered = [&signal] { signal.emit(asio::cancellation_type::terminal); };
  std::optional<absl::Status> ended;
  watch.Next(asio::bind_cancellation_slot(
      signal.slot(), [&ended](const absl::StatusOr<LockEvent>& event) { ended = event.status(); }));
  while (!ended.has_value() && context.run_one() > 0) {
  }
  EXPECT_TRUE(absl::IsCancelled(*ended)) << *ended;
  node.events = {GrantAt(5)};
  EXPECT_EQ(NextOf(context, watch), "5");
}

TEST(Watch, EndsWithItsHandle) {
  asio::io_context context;
  WatchServer node(context);
  Client client(context, {.endpoints = {node.address()}});
  std::optional<Watch> watch = client.Watch({.name = "a", .after_index = 4});
  node.on_unanswered = [&] {
    watch.reset();
    node.Die();
  };
  std::optional<absl::Status> ended;
  watch->Next([&ended](const absl::StatusOr<LockEvent>& event) { ended = event.status(); });
  context.run();  // nothing is left to wait for
  ASSERT_TRUE(ended.has_value());
  EXPECT_TRUE(absl::IsCancelled(*ended)) << *ended;
}

TEST(Watch, OneNextAtATimeAndOneKindOfNames) {
  asio::io_context context;
  WatchServer node(context);
  Client client(context, {.endpoints = {node.address()}});
  const Watch watch = client.Watch({.name = "a", .after_index = 4});
  bool is_asked = false;
  node.on_unanswered = [&is_asked] { is_asked = true; };
  watch.Next([](const absl::StatusOr<LockEvent>&) {});
  while (!is_asked && context.run_one() > 0) {
  }
  EXPECT_EQ(NextOf(context, watch), "FAILED_PRECONDITION");
  const Watch both = client.Watch({.name = "a", .prefix = "b"});
  EXPECT_EQ(NextOf(context, both), "INVALID_ARGUMENT");
}

TEST(Watch, IsUnavailableWhenNobodyAnswers) {
  asio::io_context context;
  Client client(context, {.endpoints = {"127.0.0.1:1"}});
  const Watch watch = client.Watch({.name = "a", .after_index = 4, .timeout = 100ms});
  EXPECT_EQ(NextOf(context, watch), "UNAVAILABLE");
}

TEST(Watch, BlocksInAProgramWithoutALoop) {
  asio::io_context context;
  WatchServer node(context);
  node.lock = LockAt(40, 0);
  node.events = {GrantAt(44)};
  std::jthread thread([&context] { context.run(); });
  {
    BlockingClient client({.endpoints = {node.address()}});
    const BlockingWatch watch = client.Watch({.name = "a"});
    const absl::StatusOr<LockEvent> state = watch.Next();
    ASSERT_TRUE(state.ok()) << state.status();
    EXPECT_TRUE(state->token.is_zero());
    const absl::StatusOr<LockEvent> granted = watch.Next(30s);
    ASSERT_TRUE(granted.ok()) << granted.status();
    EXPECT_EQ(granted->token, FencingToken(44));
  }
  context.stop();
}

// ---- Operators

// A repeated request must not end the hold of the next holder.
TEST(Unlock, NamesTheOnlyHoldByItsToken) {
  asio::io_context context;
  WatchServer node(context);
  node.lock = LockAt(40, 7);
  node.unlock.emplace().set_result(pb::UNLOCK_RESULT_FREED);
  Client client(context, {.endpoints = {node.address()}});
  std::optional<UnlockStatus> status;
  client.Unlock("a", {.now = true, .reason = "why"},
                [&status](const absl::StatusOr<UnlockRecord>& record) {
                  ASSERT_TRUE(record.ok()) << record.status();
                  status = record->status;
                });
  while (!status.has_value() && context.run_one() > 0) {
  }
  EXPECT_EQ(status, UnlockStatus::kFreed);
  ASSERT_EQ(node.unlocked.size(), 1u);
  EXPECT_EQ(node.unlocked[0].name(), "a");
  EXPECT_EQ(node.unlocked[0].token(), 7u);
  EXPECT_TRUE(node.unlocked[0].is_now());
  EXPECT_EQ(node.unlocked[0].reason(), "why");
  EXPECT_NE(node.unlocked[0].by(), "");
}

TEST(Unlock, CanBeCancelled) {
  asio::io_context context;
  WatchServer node(context);
  Client client(context, {.endpoints = {node.address()}});
  asio::cancellation_signal signal;
  node.on_unanswered = [&signal] { signal.emit(asio::cancellation_type::terminal); };
  std::optional<absl::Status> ended;
  client.Unlock("a", {.token = FencingToken(7)},
                asio::bind_cancellation_slot(signal.slot(),
                                             [&ended](const absl::StatusOr<UnlockRecord>& record) {
                                               ended = record.status();
                                             }));
  while (!ended.has_value() && context.run_one() > 0) {
  }
  EXPECT_TRUE(absl::IsCancelled(*ended)) << *ended;
}

// ---- Cluster ids

// The only endpoint is a follower in cluster 1. The address that it gives for its leader leads to a
// node of cluster 2, which does not check the cluster id in the client's hello.
class OtherCluster : public ::testing::Test {
 protected:
  static constexpr std::chrono::milliseconds kTimeout{500};

  OtherCluster() {
    foreign_.cluster_id = 2;
    follower_.leader_address = foreign_.address();
  }

  // Returns a completion handler whose result ExpectRefusal checks.
  auto Done() {
    return [this](const auto& result) { status_ = StatusOf(result); };
  }
  void ExpectRefusal() {
    while (!status_.has_value() && context_.run_one() > 0) {
    }
    const absl::Status status = std::exchange(status_, std::nullopt).value();
    EXPECT_TRUE(absl::IsUnavailable(status)) << status;
    EXPECT_THAT(std::string(status.message()),
                ::testing::HasSubstr(foreign_.address() +
                                     ": this node belongs to cluster 2, but the client expects 1"));
    EXPECT_EQ(foreign_.requests, 0);
    EXPECT_THAT(foreign_.wanted_cluster_ids, ::testing::Each(1u));
  }

  asio::io_context context_;
  WatchServer follower_{context_};
  WatchServer foreign_{context_};
  Client client_{context_, {.endpoints = {follower_.address()}}};

 private:
  static absl::Status StatusOf(const absl::Status& status) { return status; }
  template <typename Value>
  static absl::Status StatusOf(const absl::StatusOr<Value>& result) {
    return result.status();
  }

  std::optional<absl::Status> status_;
};

TEST_F(OtherCluster, GetsNoRead) {
  client_.GetLock("a", {.timeout = kTimeout}, Done());
  ExpectRefusal();
}

TEST_F(OtherCluster, GetsNoAdminCall) {
  client_.Unlock("a", {.timeout = kTimeout}, Done());
  ExpectRefusal();
  client_.ChangeMembers({.action = MemberAction::kRemove, .node_id = NodeId(3)},
                        {.timeout = kTimeout}, Done());
  ExpectRefusal();
}

TEST_F(OtherCluster, IsNotAskedForTheIndexOfASnapshot) {
  client_.TakeSnapshot(follower_.address(), {.timeout = kTimeout}, Done());
  ExpectRefusal();
}

TEST_F(OtherCluster, IsNotAskedForTheContentOfASnapshot) {
  SnapshotRecord snapshot;
  snapshot.cluster_id = ClusterId(1);
  snapshot.bytes = 1;
  client_.ReadSnapshot(
      foreign_.address(), snapshot, [](absl::string_view) { return absl::OkStatus(); },
      {.timeout = kTimeout}, Done());
  ExpectRefusal();
}

TEST_F(OtherCluster, DoesNotSupplyTheInitialStateOfAWatch) {
  const Watch watch = client_.Watch({.name = "a", .timeout = kTimeout});
  watch.Next(Done());
  ExpectRefusal();
}

// An index in the log of one cluster means nothing in another.
TEST(Watch, FailsAndThenStartsOverWhenTheEndpointLeadsToAnotherCluster) {
  asio::io_context context;
  WatchServer node(context);
  node.lock = LockAt(40, 7);
  node.events = {GrantAt(44)};
  Client client(context, {.endpoints = {node.address()}});
  const Watch watch = client.Watch({.name = "a", .timeout = 1s});
  EXPECT_EQ(NextOf(context, watch), "7");
  node.cluster_id = 2;
  EXPECT_EQ(NextOf(context, watch), "UNAVAILABLE");
  EXPECT_TRUE(node.watched.empty());
  node.lock = LockAt(50, 9);
  EXPECT_EQ(NextOf(context, watch), "9");
}

// With one endpoint, neither open knows a cluster when it starts.
TEST(ConcurrentOpens, OnlyOneSucceedsIfTheyReachDifferentClusters) {
  ScriptedNode balancer;
  balancer.AnswerForManyClusters();
  asio::io_context context;
  Client client(context, {.endpoints = {balancer.address()}});
  std::vector<absl::StatusOr<Session>> opened;
  for (int i = 0; i < 2; ++i) {
    client.OpenSession({.ttl = 1min, .operation_timeout = 1min},
                       [&](absl::StatusOr<Session> each) { opened.push_back(std::move(each)); });
  }
  while (opened.size() < 2 && context.run_one() > 0) {
  }
  ASSERT_EQ(opened.size(), 2u);
  EXPECT_TRUE(opened[0].ok()) << opened[0].status();
  EXPECT_TRUE(absl::IsFailedPrecondition(opened[1].status())) << opened[1].status();
  EXPECT_THAT(std::string(opened[1].status().message()),
              ::testing::HasSubstr("each of which would grant the same lock"));
}

// Three endpoints. At the first call, all are down.
class LateEndpoints : public ::testing::Test {
 protected:
  LateEndpoints() {
    Lead({0, 0, 0});
    EXPECT_EQ(Read(), "UNAVAILABLE");
  }

  // Sets the cluster of each endpoint; 0 means that it is down.
  void Lead(const std::array<uint64_t, 3>& clusters) {
    for (size_t i = 0; i < nodes_.size(); ++i) {
      nodes_[i].is_down = clusters[i] == 0;
      nodes_[i].cluster_id = clusters[i];
      // A restored cluster can have a shorter log.
      nodes_[i].lock = LockAt(40 - clusters[i], clusters[i]);
    }
  }
  // Returns the id of the cluster that has replied, or the name of the error.
  std::string Read() {
    const auto is_down = [](const WatchServer& node) { return node.is_down; };
    const std::chrono::milliseconds timeout = std::ranges::all_of(nodes_, is_down) ? 20ms : 400ms;
    return NextOf(context_, client_.Watch({.name = "a", .timeout = timeout}));
  }
  // Repeats a read that is expected to succeed, because a busy machine can miss the timeout.
  std::string ReadUntilReply() {
    std::string reply = Read();
    for (int i = 0; i < 50 && reply == "UNAVAILABLE"; ++i) reply = Read();
    return reply;
  }
  void FailOneCall() {
    Lead({0, 0, 0});
    EXPECT_EQ(Read(), "UNAVAILABLE");
  }

  asio::io_context context_;
  std::array<WatchServer, 3> nodes_{WatchServer(context_), WatchServer(context_),
                                    WatchServer(context_)};
  Client client_{context_,
                 {.endpoints = {nodes_[0].address(), nodes_[1].address(), nodes_[2].address()},
                  .backoff_min = 1ms}};
};

TEST_F(LateEndpoints, CannotMoveTheClientToAnotherCluster) {
  Lead({1, 0, 0});
  EXPECT_EQ(ReadUntilReply(), "1");
  FailOneCall();
  Lead({0, 2, 2});
  EXPECT_EQ(Read(), "UNAVAILABLE");
  EXPECT_EQ(nodes_[1].requests + nodes_[2].requests, 0);
}

TEST_F(LateEndpoints, TheFirstReplySelectsTheClusterIfTheProbeHasFoundNone) {
  std::optional<absl::Status> status;
  client_.GetLock("a", {.timeout = 30s},
                  [&](const absl::StatusOr<LockRecord>& lock) { status = lock.status(); });
  // The first three connections belong to the probe.
  const auto count = [this] { return nodes_[0].refused + nodes_[1].refused + nodes_[2].refused; };
  for (const int before = count(); count() < before + 5;) context_.run_one();
  Lead({1, 0, 0});
  while (!status.has_value()) context_.run_one();
  EXPECT_TRUE(status->ok()) << *status;
  Lead({0, 2, 0});
  EXPECT_EQ(Read(), "UNAVAILABLE");
}

TEST_F(LateEndpoints, TheClientFollowsARestoreAtTheSameAddresses) {
  Lead({1, 0, 0});
  EXPECT_EQ(ReadUntilReply(), "1");
  FailOneCall();
  Lead({2, 2, 0});
  EXPECT_EQ(ReadUntilReply(), "2");
}

}  // namespace
}  // namespace lockd
