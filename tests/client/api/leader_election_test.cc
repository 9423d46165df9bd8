// Elections over real sockets, against one real node.
#include <lockd/leader_election.h>

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <condition_variable>
#include <csignal>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tests/client/loopback_node.h"
#include "tests/client/other_process.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class Election : public ::testing::Test {
 protected:
  std::string LeaderValue() {
    const absl::StatusOr<std::optional<HoldRecord>> leader = election_.Leader();
    EXPECT_TRUE(leader.ok()) << leader.status();
    return leader.ok() && leader->has_value() ? (*leader)->value : "nobody";
  }
  // Makes another candidate lead until the result is released.
  DistributedLock LeadElsewhere() {
    other_ = *client_.OpenSession();
    return std::move(other_.Acquire("leader").lock);
  }
  void WaitForACandidate() {
    while (client_.GetLock("leader")->waiters == 0) std::this_thread::yield();
  }

  LoopbackNode node_;
  BlockingClient client_{At(node_)};
  BlockingSession other_;
  LeaderElection election_{client_, "leader", {.value = "here"}};
};

TEST_F(Election, TheLeaderHasAValueThatOthersReadUntilItResigns) {
  EXPECT_EQ(LeaderValue(), "nobody");
  EXPECT_FALSE(election_.leads());
  int steps = 0;
  const absl::Status ended =
      election_.Run(0ms, [&](const DistributedLock& lead, const std::stop_token& over) {
        EXPECT_TRUE(lead.held() && election_.leads() && !over.stop_requested());
        EXPECT_EQ(LeaderValue(), steps == 0 ? "here" : "there");
        EXPECT_EQ(election_.Proclaim("there"), SetValueStatus::kDone);
        EXPECT_EQ(election_.Proclaim(std::string(5'000, 'x')), SetValueStatus::kLimit);
        return ++steps < 2;
      });
  EXPECT_TRUE(ended.ok()) << ended;
  EXPECT_EQ(steps, 2);
  EXPECT_FALSE(election_.leads());
  EXPECT_EQ(LeaderValue(), "nobody");
}

TEST_F(Election, AValueProclaimedByACandidateIsShownWhenItIsElected) {
  DistributedLock elsewhere = LeadElsewhere();
  std::string shown;
  std::thread candidate([&] {
    const absl::Status ended =
        election_.Run(0ms, [&](const DistributedLock&, const std::stop_token&) {
          shown = LeaderValue();
          return false;
        });
    EXPECT_TRUE(ended.ok()) << ended;
  });
  WaitForACandidate();
  EXPECT_EQ(election_.Proclaim("there"), SetValueStatus::kNotHeld);
  EXPECT_EQ(LeaderValue(), "");
  other_.Release(std::move(elsewhere));
  candidate.join();
  EXPECT_EQ(shown, "there");
}

TEST_F(Election, AStopEndsTheWaitOfACandidate) {
  const DistributedLock elsewhere = LeadElsewhere();
  std::jthread candidate([&](const std::stop_token& stop) {
    const auto step = [](const DistributedLock&, const std::stop_token&) {
      ADD_FAILURE() << "two lead";
      return false;
    };
    EXPECT_TRUE(election_.Run(0ms, step, stop).ok());
  });
  WaitForACandidate();
  candidate.request_stop();
  candidate.join();
  EXPECT_EQ(client_.GetLock("leader")->waiters, 0u);
  EXPECT_TRUE(elsewhere.held());
}

TEST_F(Election, AStopEndsAStepAndAPauseAndResigns) {
  for (const bool is_in_step : {true, false}) {
    std::stop_source stop;
    std::mutex mutex;
    std::condition_variable_any never;
    const auto step = [&](const DistributedLock& /*lead*/, const std::stop_token& over) {
      stop.request_stop();
      if (is_in_step) {
        std::unique_lock<std::mutex> guard(mutex);
        never.wait(guard, over, [] { return false; });
      }
      return true;
    };
    EXPECT_TRUE(election_.Run(24h, step, stop.get_token()).ok());
    EXPECT_EQ(LeaderValue(), "nobody");
  }
}

TEST_F(Election, AStepThatThrowsResigns) {
  const auto step = [](const DistributedLock&, const std::stop_token&) -> bool {
    throw std::runtime_error("the disk is full");
  };
  EXPECT_THROW(election_.Run(0ms, step).IgnoreError(), std::runtime_error);
  EXPECT_FALSE(election_.leads());
  EXPECT_EQ(LeaderValue(), "nobody");
}

TEST_F(Election, WhoHasLostItsSessionIsACandidateAgain) {
  std::vector<absl::Status> losses;
  LeaderElection election(client_, "leader",
                          {.session = {.ttl = 1s},
                           .retry_pause = 0ms,
                           .on_retry = [&](const absl::Status& why) { losses.push_back(why); }});
  std::vector<FencingToken> terms;
  std::mutex mutex;
  std::condition_variable_any never;
  const absl::Status ended =
      election.Run(0ms, [&](const DistributedLock& lead, const std::stop_token& over) {
        terms.push_back(lead.token());
        if (terms.size() == 2) return false;
        node_.Freeze();
        std::unique_lock<std::mutex> guard(mutex);
        never.wait(guard, over, [] { return false; });
        EXPECT_FALSE(election.leads());
        node_.Thaw();
        return true;
      });
  EXPECT_TRUE(ended.ok()) << ended;
  ASSERT_EQ(terms.size(), 2u);
  EXPECT_LT(terms[0], terms[1]);
  ASSERT_FALSE(losses.empty());
  EXPECT_EQ(losses.front().code(), absl::StatusCode::kAborted) << losses.front();
}

TEST_F(Election, WhatCanNeverSucceedIsNotTriedAgain) {
  LeaderElection nameless(client_, "");
  const auto step = [](const DistributedLock&, const std::stop_token&) { return false; };
  EXPECT_EQ(nameless.Run(0ms, step).code(), absl::StatusCode::kInvalidArgument);
}

// The process is paused at the end of a step, and resumes after another candidate is elected.
TEST(ElectionOfProcesses, ALeaderThatWasPausedTakesNoStepAfterItsDeadline) {
  OtherProcess other([](const std::string& address) {
    int steps = 0;
    BlockingClient client(ClientOptions{.endpoints = {address}});
    LeaderElection paused(
        client, "leader",
        {.session = {.ttl = 1s}, .on_retry = [&](const absl::Status&) { _exit(steps); }});
    paused
        .Run(0ms,
             [&](const DistributedLock&, const std::stop_token&) {
               if (++steps == 2) raise(SIGSTOP);
               return true;
             })
        .IgnoreError();
  });
  LoopbackNode node;
  const pid_t child = other.Start(node.address());
  int status = 0;
  ASSERT_EQ(waitpid(child, &status, WUNTRACED), child);
  ASSERT_TRUE(WIFSTOPPED(status)) << status;
  BlockingClient client(At(node));
  LeaderElection election(client, "leader");
  const absl::Status ended =
      election.Run(0ms, [&](const DistributedLock& lead, const std::stop_token&) {
        kill(child, SIGCONT);
        EXPECT_EQ(waitpid(child, &status, 0), child);
        EXPECT_TRUE(lead.held());
        return false;
      });
  EXPECT_TRUE(ended.ok()) << ended;
  EXPECT_TRUE(WIFEXITED(status)) << status;
  EXPECT_EQ(WEXITSTATUS(status), 2);
}

}  // namespace
}  // namespace lockd
