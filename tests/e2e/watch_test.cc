// Tests watches and forced unlocks across a failover, with real processes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/e2e/raw_connection.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

// Sends one request at a time to one node.
class Asker {
 public:
  explicit Asker(uint16_t port) : connection_(port) {
    pb::ClientHello hello = MakeHello();
    hello.set_features(kClientFeatureMarks);
    EXPECT_TRUE(connection_.SendFrame(Opcode::kHello, 0, hello));
    EXPECT_TRUE(connection_.ReadMessage<pb::ServerHello>(Opcode::kHello).has_value());
  }
  template <typename Reply, typename Request>
  Reply Ask(Opcode opcode, const Request& request) {
    EXPECT_TRUE(connection_.SendFrame(opcode, ++last_id_, request));
    const std::optional<Reply> reply = connection_.ReadMessage<Reply>(opcode);
    EXPECT_TRUE(reply.has_value()) << "no answer to a " << OpcodeName(opcode);
    return reply.value_or(Reply());
  }

 private:
  RawConnection connection_;
  uint32_t last_id_ = 0;
};

// Polls until the given number of events has arrived.
std::vector<pb::LockEvent> Watch(Asker& node, size_t count, pb::WatchRequest* place) {
  std::vector<pb::LockEvent> events;
  const auto deadline = Clock::now() + kPatience;
  while (events.size() < count && Clock::now() < deadline) {
    const auto reply = node.Ask<pb::WatchReply>(Opcode::kWatch, *place);
    EXPECT_FALSE(reply.is_gone());
    events.insert(events.end(), reply.events().begin(), reply.events().end());
    place->set_after_index(reply.through_index());
    place->set_after_events(reply.through_events());
  }
  return events;
}

TEST(Watching, GoesOnAtAnotherNodeAfterAFailoverAndSeesAnOperatorsUnlock) {
  Cluster cluster(3);
  const size_t leader = cluster.StartAllAlike();
  const size_t follower = (leader + 1) % 3;
  pb::WatchRequest place;
  place.set_prefix("jobs/");
  place.set_wait_ms(1'000);
  {
    Asker client(cluster.client_port(leader));
    const auto now = client.Ask<pb::WatchReply>(Opcode::kWatch, place);
    place.set_after_index(now.through_index());
    pb::OpenSessionRequest open;
    open.set_nonce("0123456789abcdef");
    open.set_ttl_ms(600'000);
    open.set_owner_id("worker-7");
    pb::AcquireRequest acquire;
    acquire.mutable_mutation()->set_session_id(
        client.Ask<pb::OpenSessionReply>(Opcode::kOpenSession, open).session_id());
    acquire.mutable_mutation()->set_sequence(1);
    acquire.set_name("jobs/7");
    acquire.set_mode(pb::LOCK_MODE_EXCLUSIVE);
    ASSERT_EQ(client.Ask<pb::AcquireReply>(Opcode::kAcquire, acquire).result(),
              pb::ACQUIRE_RESULT_GRANTED);
    const std::vector<pb::LockEvent> events = Watch(client, 1, &place);
    ASSERT_EQ(events.size(), 1u);
    EXPECT_EQ(events[0].kind(), pb::LOCK_EVENT_KIND_GRANTED);
    EXPECT_EQ(events[0].owner_id(), "worker-7");
  }
  cluster.Kill(leader);
  const size_t next = cluster.WaitForLeader();

  Asker operators(cluster.client_port(next));
  pb::UnlockRequest unlock;
  unlock.set_name("jobs/7");
  unlock.set_is_now(true);
  unlock.set_by("root@ops-1");
  unlock.set_reason("two\nlines");
  EXPECT_EQ(operators.Ask<pb::UnlockReply>(Opcode::kUnlock, unlock).result(),
            pb::UNLOCK_RESULT_FREED);
  Asker watcher(cluster.client_port(follower));
  const std::vector<pb::LockEvent> events = Watch(watcher, 1, &place);
  ASSERT_EQ(events.size(), 1u);
  EXPECT_EQ(events[0].kind(), pb::LOCK_EVENT_KIND_ENDED);
  EXPECT_EQ(events[0].reason(), pb::HOLD_END_REVOKED);
  EXPECT_TRUE(Eventually([&] {
    return cluster.ReadLog(next).find("an operator unlocks \"jobs/7\"") != std::string::npos;
  }));
  EXPECT_TRUE(cluster.AwaitLog(next, R"(by "root@ops-1", because "two\x0alines")"));
}

}  // namespace
}  // namespace lockd::e2e
