// Tests temporary network partitions in which packets are dropped and no connection is closed, as
// when a cable is pulled. TCP retransmits with exponential backoff (0.2 s, 0.4 s, ... 12.8 s), so a
// connection that was cut for 16 s stays silent until 25 s, and the nodes have to replace it. The
// last tests cover one-way loss, partial loss and high latency.
//
// To measure other cuts:
//   LOCKD_CUTS_MS=1000,8000,16000,40000 build/release/bin/faults_test --gtest_filter='Lost*'
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "protocol/base/check.h"
#include "tests/e2e/load.h"
#include "tests/e2e/machines.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

// Recovery takes at most 1 s on an idle machine. Old connections would need 9 s after a 16 s cut.
constexpr milliseconds kSoon{4'000};

std::vector<int64_t> CutsMs() {
  const char* const asked = std::getenv("LOCKD_CUTS_MS");
  std::vector<int64_t> cuts_ms;
  for (const absl::string_view each :
       absl::StrSplit(asked != nullptr ? asked : "1000,16000", ',')) {
    LOCKD_CHECK(absl::SimpleAtoi(each, &cuts_ms.emplace_back()), "LOCKD_CUTS_MS: ", each);
  }
  return cuts_ms;
}

// Runs one node per machine, and a client that holds a lock.
class ThreeMachines : public ::testing::Test {
 protected:
  explicit ThreeMachines(milliseconds delay = {}) : machines_(3, delay) {}

  void SetUp() override {
    cluster_.set_more_flags({"--tls", "optional"});
    for (size_t node = 0; node < cluster_.size(); ++node) {
      cluster_.set_host(node, Machines::Address(node));
    }
    for (size_t node = 0; node < cluster_.size(); ++node) Start(node);
    cluster_.WaitForLeader();
    cluster_.WaitUntilAlike();
    client_.emplace(cluster_.client_options());
    auto session = client_->OpenSession({.ttl = 4 * kPatience});
    ASSERT_TRUE(session.ok()) << session.status();
    session_ = *std::move(session);
    held_ = session_.Acquire("kept");
    ASSERT_TRUE(held_.granted()) << held_.ToStatus();
    leader_ = cluster_.WaitForLeader();
  }

  void Start(size_t node) {
    machines_.On(node, [&] { cluster_.Start(node); });
  }
  void ExpectNothingIsLost() {
    EXPECT_TRUE(held_.lock.held());
    const auto record = client_->GetLock("kept");
    ASSERT_TRUE(record.ok()) << record.status();
    EXPECT_EQ(record->token, held_.lock.token());
  }

  Machines machines_;
  Cluster cluster_{3};
  std::optional<BlockingClient> client_;
  BlockingSession session_;
  AcquireResult held_;
  size_t leader_ = 0;
};

// The parameter is how long the cut lasts.
class LostPackets : public ThreeMachines, public ::testing::WithParamInterface<int64_t> {
 protected:
  // Isolates the given number of nodes after the leader. Returns when they are reachable again.
  void CutOff(size_t nodes) {
    const auto end = Clock::now() + milliseconds(GetParam());
    for (size_t i = 1; i <= nodes; ++i) machines_.Cut((leader_ + i) % cluster_.size());
    if (nodes == 1) {
      EXPECT_EQ(session_.Acquire("during the cut").status, AcquireStatus::kGranted);
    }
    std::this_thread::sleep_until(end);
    machines_.HealAll();
    healed_at_ = Clock::now();
  }
  void ExpectSoon(const char* what) const {
    const auto after = std::chrono::duration_cast<milliseconds>(Clock::now() - healed_at_);
    std::cout << "[ measured ] " << what << " " << after.count() << " ms after a cut of "
              << GetParam() << " ms\n";
    EXPECT_LT(after, kSoon) << what;
  }

  Clock::time_point healed_at_;
};

TEST_P(LostPackets, ANodeThatWasCutOffSoonHasTheLogAgain) {
  CutOff(1);
  cluster_.WaitUntilAlike();
  ExpectSoon("all nodes were alike");
  ExpectNothingIsLost();
}

// The node that was cut off is needed for a majority right away.
TEST_P(LostPackets, ANodeThatWasCutOffSoonElectsTheNextLeader) {
  CutOff(1);
  cluster_.Kill(leader_);
  cluster_.WaitForLeader();
  ExpectSoon("a leader served");
  ExpectNothingIsLost();
}

// Two nodes form a majority once they reconnect.
TEST_P(LostPackets, NodesThatHadAllLostEachOtherSoonElectALeader) {
  CutOff(2);
  cluster_.Kill(leader_);
  cluster_.WaitForLeader();
  ExpectSoon("a leader served");
  EXPECT_EQ(session_.Acquire("afterwards").status, AcquireStatus::kGranted);
  ExpectNothingIsLost();
  Start(leader_);
  cluster_.WaitUntilAlike();
}

INSTANTIATE_TEST_SUITE_P(Cut, LostPackets, ::testing::ValuesIn(CutsMs()),
                         [](const auto& test) { return absl::StrCat("For", test.param, "Ms"); });

class OneWayCut : public ThreeMachines {
 protected:
  // The client can still reach the old leader, but must move to the new one.
  void ExpectLeaderToBeReplaced(Machines::Direction direction) {
    machines_.CutOneWay(leader_, direction);
    EXPECT_TRUE(Eventually([&] { return cluster_.WaitForLeader() != leader_; }));
    EXPECT_EQ(session_.Acquire("during the cut", {.wait = kPatience}).status,
              AcquireStatus::kGranted);
    machines_.HealAll();
    cluster_.WaitUntilAlike();
    ExpectNothingIsLost();
  }
};

TEST_F(OneWayCut, ALeaderThatNobodyHearsIsReplaced) {
  ExpectLeaderToBeReplaced(Machines::Direction::kFrom);
}

// The leader's heartbeats arrive until TCP stalls for lack of acknowledgements.
TEST_F(OneWayCut, ALeaderThatHearsNobodyIsReplaced) {
  ExpectLeaderToBeReplaced(Machines::Direction::kTo);
}

using LossyNetwork = ThreeMachines;

TEST_F(LossyNetwork, CostsTimeAndNoLock) {
  Load load(cluster_, /*clients=*/4, /*locks=*/2);
  ASSERT_TRUE(load.Goes(10));
  machines_.Lose(/*percent=*/5);
  EXPECT_TRUE(Eventually([&] { return machines_.CountDroppedPackets() >= 30; }));
  EXPECT_TRUE(load.Goes(20));
  machines_.HealAll();
  load.Stop();
  EXPECT_EQ(load.failures(), 0u);
  cluster_.WaitUntilAlike();
  ExpectNothingIsLost();
}

// A round trip between nodes takes 80 ms, as across a continent.
class SlowNetwork : public ThreeMachines {
 protected:
  static constexpr milliseconds kDelay{20};
  SlowNetwork() : ThreeMachines(kDelay) {}
};

TEST_F(SlowNetwork, ServesAndElectsWithDefaultFlags) {
  const auto since = Clock::now();
  EXPECT_EQ(session_.Acquire("far away").status, AcquireStatus::kGranted);
  // The path is one link to the leader, two more to a follower, and back. Delays are rounded.
  EXPECT_GE(Clock::now() - since, 6 * (kDelay - milliseconds(1)));
  cluster_.Kill(leader_);
  cluster_.WaitForLeader();
  EXPECT_EQ(session_.Acquire("afterwards", {.wait = kPatience}).status, AcquireStatus::kGranted);
  ExpectNothingIsLost();
}

}  // namespace
}  // namespace lockd::e2e
