// The dials of many sessions of one client, against the nodes of a FakeCluster.
#include <gtest/gtest.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include <lockd/testing/fake_cluster.h>
#include "absl/strings/string_view.h"
#include "client/net/environment.h"
#include "client/session/replies.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "protocol/opcode.h"
#include "tests/client/watched_environment.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

// Unlike real nodes, those of a FakeCluster offer no relay, so a session would not keep its
// connection to a follower while it dials the leader.
std::string WithOfferOfRelay(absl::string_view bytes) {
  FrameDecoder decoder(kClientFrameBytesMax);
  decoder.Feed(bytes);
  std::string result;
  for (FrameView frame; decoder.Next(&frame) == FrameDecoder::Result::kFrame;) {
    pb::ServerHello hello;
    if (frame.header.opcode == Opcode::kHello && client::Parse(frame, &hello)) {
      hello.set_features(hello.features() | kClientFeatureRelay);
      AppendFrame(result, frame.header, hello);
    } else {
      AppendFrame(result, frame.header, frame.payload);
    }
  }
  return result;
}

// With TLS, each dial costs a handshake. The sessions' next endpoint is the new leader in some
// rounds, and a follower in the others.
TEST(SessionLinks, ACrowdDialsAboutOncePerSessionAfterAFailover) {
  constexpr size_t kSessions = 400;
  testing::FakeCluster cluster(3);
  boost::asio::io_context context;
  WatchedEnvironment environment(WithOfferOfRelay);
  cluster.Drive(context);
  Client client(context, cluster.client_options());
  std::vector<Session> sessions;
  while (sessions.size() < kSessions) {
    const size_t before = sessions.size();
    client.OpenSession({.ttl = 1h}, [&](absl::StatusOr<Session> opened) {
      if (opened.ok()) sessions.push_back(*std::move(opened));
    });
    ASSERT_TRUE(cluster.AdvanceUntil([&] { return sessions.size() > before; }, 10s));
  }

  size_t dials_max = 0;
  for (int round = 0; round < 4; ++round) {
    cluster.Advance(5s);
    // The sessions learn of the crash only after the election.
    const std::vector<WatchedEnvironment::Dialled> open = environment.Open();
    for (const auto& one : open) one.tap->is_muted = true;
    cluster.KillLeader();
    cluster.Advance(2s);
    const size_t before = environment.dials();
    for (const auto& one : open) {
      one.tap->is_muted = false;
      WatchedEnvironment::Break(one);
    }
    context.restart();
    context.poll();
    // As in a busy loop, all first backoffs end in the same iteration.
    client::Environment::SetTime(AddMs(client::Environment::Now(), 20));
    cluster.Advance(5s);

    EXPECT_EQ(environment.Open().size(), kSessions) << "round " << round;
    dials_max = std::max(dials_max, environment.dials() - before);
    cluster.RestartNodes();
  }
  EXPECT_GT(dials_max, kSessions) << "no session has dialled a follower";
  EXPECT_LE(dials_max, kSessions * 11 / 10);
}

}  // namespace
}  // namespace lockd
