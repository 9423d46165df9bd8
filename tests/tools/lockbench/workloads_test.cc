// lockbench against real nodes: each workload for a second, and runs through outages.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "tests/support/cluster.h"
#include "tests/support/process.h"

namespace lockd::e2e {
namespace {

using ::testing::HasSubstr;
using Json = nlohmann::json;
using testing::Words;

Process StartBench(const Cluster& cluster, Words words,
                   const testing::ProcessOptions& options = {}) {
  words.insert(words.begin(),
               {"--endpoints", cluster.endpoints(), "--seconds", "1", "--warmup", "0s", "--json"});
  return Process::Start("lockbench", words, options);
}

Json ReportOf(Process& bench) {
  EXPECT_EQ(bench.Await(), 0) << bench.error();
  return Json::parse(bench.output());
}

class Workloads : public ::testing::Test {
 protected:
  Workloads() {
    cluster_.StartAllAlike();
    cluster_.WaitForLeader();
  }

  Json Measure(const Words& words) {
    Process bench = StartBench(cluster_, words);
    Json report = ReportOf(bench);
    EXPECT_GT(report["cycles"], 0);
    EXPECT_EQ(report["errors"], 0) << report["first_error"];
    return report;
  }

  // Returns the log entries and the cycles of a whole run. The report's own figure has rough edges,
  // because the load continues while lockbench asks for the status.
  std::pair<uint64_t, uint64_t> CommitsAndCycles(const Words& words) {
    BlockingClient client(cluster_.client_options());
    const uint64_t before = client.GetStatus(cluster_.endpoint(0))->commit_index;
    const Json report = Measure(words);
    EXPECT_TRUE(report["commits_per_cycle"].is_number());
    return {client.GetStatus(cluster_.endpoint(0))->commit_index - before,
            report["cycles"].get<uint64_t>()};
  }

  const std::string api_ = absl::StrCat("127.0.0.1:", PickPort());
  Cluster cluster_{1, {"--api-listen", api_}};
};

TEST_F(Workloads, AnOpenLoopDoesNoMoreThanIsDue) {
  const Json report = Measure({"--rate", "50"});
  const Json& loop = report["open_loop"];
  EXPECT_NEAR(loop["due"].get<double>(), 50 * report["elapsed_s"].get<double>(), 1.1);
  EXPECT_LE(report["cycles"], loop["due"].get<int>() + 2) << "with those of the warm-up";
  EXPECT_GT(report["cycles"], 10);
  EXPECT_EQ(loop["dropped"], 0);
}

TEST_F(Workloads, ARateThatIsNotKeptIsToldAndItsBacklogCountsAsLatency) {
  Process bench = StartBench(
      cluster_, {"--rate", "1000", "--in-flight", "1", "--hold", "10ms", "--backlog", "100ms"});
  const Json report = ReportOf(bench);
  EXPECT_EQ(report["open_loop"]["kept"], false);
  EXPECT_GT(report["open_loop"]["dropped"], 700);
  EXPECT_LE(report["open_loop"]["backlog_us"]["max"], 100'000);
  EXPECT_GE(report["acquire_us"]["p90"], 99'000);
  EXPECT_THAT(bench.error(), HasSubstr("the rate of 1000/s was NOT kept"));
}

TEST_F(Workloads, AHandOverIsShorterThanTheWholeWait) {
  const Json report = Measure({"--workload", "contended", "--in-flight", "8", "--hold", "1ms"});
  EXPECT_GT(report["hand_overs"], 0);
  EXPECT_LT(report["hand_over_us"]["p50"], report["acquire_us"]["p50"].get<int>() / 2);
  EXPECT_EQ(report["two_owners"], 0);
}

TEST_F(Workloads, CyclesCountThatHaveQueuedSinceTheWarmUp) {
  Measure({"--workload", "contended", "--in-flight", "500", "--hold", "10ms", "--warmup", "100ms"});
}

TEST_F(Workloads, NothingIsHandedOverWhenNobodyWaits) {
  EXPECT_EQ(Measure({"--workload", "contended", "--in-flight", "1"})["hand_overs"], 0);
}

TEST_F(Workloads, ZipfKeysCollideWhereEvenKeysWouldNot) {
  const Json report = Measure({"--zipf", "2", "--keys", "1000000", "--in-flight", "8"});
  EXPECT_GT(report["hand_overs"], report["cycles"].get<int>() / 4);
}

TEST_F(Workloads, ReadersHoldTogether) {
  const Json report = Measure({"--readers", "100", "--in-flight", "32", "--hold", "100ms"});
  EXPECT_GT(report["cycles_per_s"], 20) << "one after the other they would make 10";
  EXPECT_EQ(report["writes"], 0);
}

TEST_F(Workloads, ReadersAndWritersOfSeveralLocksExcludeEachOther) {
  const Json report = Measure({"--readers", "50", "--locks-per-request", "3", "--keys", "8",
                               "--in-flight", "8", "--hold", "1ms"});
  EXPECT_GT(report["reads"], 0);
  EXPECT_GT(report["writes"], 0);
  EXPECT_EQ(report["two_owners"], 0);
}

TEST_F(Workloads, ARequestTakesAllItsLocks) {
  Process bench = StartBench(cluster_, {"--locks-per-request", "5", "--in-flight", "1", "--hold",
                                        "10s", "--seconds", "600"});
  BlockingClient client(cluster_.client_options());
  EXPECT_TRUE(Eventually([&] {
    const auto locks = client.ListLocks("b");
    return locks.ok() && locks->size() == 5;
  }));
}

TEST_F(Workloads, ThreadsHoldTheirOwnLocksInOneSession) {
  Process bench = StartBench(cluster_, {"--threads", "5", "--hold", "10s", "--seconds", "600"});
  BlockingClient client(cluster_.client_options());
  EXPECT_TRUE(Eventually([&] {
    const auto locks = client.ListLocks("b");
    return locks.ok() && locks->size() == 5 &&
           std::all_of(locks->begin(), locks->end(), [&](const LockRecord& lock) {
             return lock.session_id == locks->front().session_id;
           });
  }));
}

TEST_F(Workloads, ThreadsHandALockOver) {
  const Json report =
      Measure({"--threads", "4", "--connections", "2", "--workload", "contended", "--hold", "1ms"});
  EXPECT_EQ(report["threads"], 4);
  EXPECT_GT(report["hand_overs"], 0);
  EXPECT_EQ(report["two_owners"], 0);
}

TEST_F(Workloads, ThreadsHandALockOverWithAcquire) {
  const Json report =
      Measure({"--threads", "4", "--acquire", "--workload", "contended", "--hold", "1ms"});
  EXPECT_EQ(report["acquire"], true);
  EXPECT_GT(report["hand_overs"], 0);
  EXPECT_EQ(report["two_owners"], 0);
}

TEST_F(Workloads, ACachedLockNeedsTheClusterOnlyWhenItIsWanted) {
  const Json alone = Measure({"--workload", "cached", "--in-flight", "2"});
  EXPECT_LE(alone["cached_grants"], 1);
  const Json in_turns = Measure({"--workload", "cached", "--connections", "2", "--hold", "1ms"});
  EXPECT_GT(in_turns["cached_grants"], 2);
  EXPECT_EQ(in_turns["two_owners"], 0);
}

TEST_F(Workloads, ACycleCommitsTwiceAndATryAtLeastOnce) {
  const std::pair<Words, uint64_t> rows[] = {{{"--workload", "session"}, 2},
                                             {{"--api", api_, "--prefix", "\"\\x5c\\xff"}, 2},
                                             {{"--api", api_, "--workload", "try"}, 1}};
  for (const auto& [words, commits_min] : rows) {
    const auto [commits, cycles] = CommitsAndCycles(words);
    EXPECT_GE(commits, commits_min * cycles) << words.back();
  }
}

TEST_F(Workloads, TriesAndReadsHaveNoRelease) {
  for (const Words& words :
       {Words{"--workload", "try", "--in-flight", "2"}, Words{"--workload", "read"},
        Words{"--workload", "read", "--api", api_, "--prefix", "a &/../"}}) {
    const Json report = Measure(words);
    EXPECT_GT(report["acquire_us"]["p50"], 0);
    EXPECT_TRUE(report["release_us"]["p50"].is_null());
  }
}

TEST_F(Workloads, EachCycleOfAShortLivedProgramHasANewSession) {
  Process bench = StartBench(cluster_, {"--workload", "session", "--hold", "100ms", "--prefix",
                                        "mine/", "--seconds", "600"});
  EXPECT_THAT(bench.AwaitError("s, p99 "), HasSubstr("cycles/s, p50 "));
  BlockingClient client(cluster_.client_options());
  std::set<SessionId> sessions;
  EXPECT_TRUE(Eventually([&] {
    const auto locks = client.ListLocks("mine/b");
    if (locks.ok() && !locks->empty()) sessions.insert(locks->front().session_id);
    return sessions.size() == 3;
  }));
}

TEST_F(Workloads, AnIdleHolderThatLosesItsLockFailsTheRun) {
  Process quiet = StartBench(cluster_, {"--workload", "idle", "--connections", "1"});
  EXPECT_TRUE(ReportOf(quiet)["commits_per_s"].is_number());

  Process bench =
      StartBench(cluster_, {"--workload", "idle", "--connections", "2", "--seconds", "600"});
  ASSERT_NE(bench.AwaitError("0 errors"), "");
  BlockingClient client(cluster_.client_options());
  const auto locks = client.ListLocks("b");
  ASSERT_TRUE(locks.ok() && locks->size() == 2);
  EXPECT_NE(locks->front().session_id, locks->back().session_id);
  ASSERT_TRUE(client.EndSession(locks->front().session_id).ok());
  ASSERT_NE(bench.AwaitError("1 errors"), "");
  bench.Signal(SIGINT);
  EXPECT_EQ(bench.Await(), 3);
}

TEST_F(Workloads, AnInterruptedPreparationLeavesNoLocks) {
  Process bench =
      StartBench(cluster_, {"--workload", "idle", "--connections", "50", "--seconds", "600"});
  BlockingClient client(cluster_.client_options());
  ASSERT_TRUE(Eventually([&] { return !client.ListLocks("").value().empty(); }));
  bench.Signal(SIGINT);
  bench.Await();
  EXPECT_EQ(client.ListLocks("").value().size(), 0u);
}

TEST_F(Workloads, AWrongAddressOfTheApiFailsAtTheStart) {
  Process bench = StartBench(cluster_, {"--api", absl::StrCat(api_, ",", cluster_.endpoint(0))});
  EXPECT_EQ(bench.Await(), 3);
  EXPECT_THAT(bench.error(), HasSubstr("--api " + cluster_.endpoint(0)));
}

TEST_F(Workloads, AsManyConnectionsWorkAsTheLimitOfDescriptorsIsSaidToAllow) {
  Process refused = StartBench(cluster_, {"--connections", "5000"}, {.descriptors_max = 512});
  EXPECT_EQ(refused.Await(), 2);
  EXPECT_THAT(refused.error(), HasSubstr("use at most 481\n"));
  Process bench = StartBench(cluster_, {"--connections", "481", "--in-flight", "481", "--timeline"},
                             {.descriptors_max = 512});
  const Json report = ReportOf(bench);
  EXPECT_EQ(report["errors"], 0);
  EXPECT_GT(report["server_rss_bytes"], 0) << "no descriptor was left to ask for the status";
}

TEST(Outage, IsReportedIfItLastsToTheEnd) {
  Cluster cluster(1);
  cluster.StartAllAlike();
  Process bench = StartBench(cluster, {"--threads", "2", "--hold", "50ms", "--seconds", "600"});
  BlockingClient client(cluster.client_options());
  ASSERT_TRUE(Eventually([&] {
    const auto locks = client.ListLocks("b");
    return locks.ok() && !locks->empty();
  }));
  cluster.Kill(0);
  bench.Signal(SIGINT);
  EXPECT_NE(bench.AwaitError("unavailable at the end"), "");
  EXPECT_EQ(bench.Await(), 3);
}

TEST(Outage, TheTimelineShowsAKilledLeaderAndItsReturn) {
  Cluster cluster(3);
  cluster.StartAllAlike();
  Process bench = StartBench(cluster, {"--rate", "200", "--interval", "100ms", "--seconds", "600"});
  ASSERT_NE(bench.AwaitError("leads in term"), "");
  const size_t leader = cluster.WaitForLeader();
  const std::string node = absl::StrCat("node ", leader + 1);
  cluster.Kill(leader);
  const std::string row = bench.AwaitError("is the new leader");
  ASSERT_NE(row, "");
  ASSERT_NE(bench.AwaitError(node + " does not answer"), "");
  cluster.Start(leader);
  ASSERT_NE(bench.AwaitError(node + " answers again"), "");
  ASSERT_NE(bench.AwaitError(absl::StrFormat("%8.2f ", std::stod(row) + 2)), "");  // a later row
  bench.Signal(SIGINT);

  const Json report = ReportOf(bench);
  const Json& timeline = report["timeline"];
  EXPECT_GE(timeline["leader_changes"], 1);
  const auto change =
      std::find_if(timeline["events"].begin(), timeline["events"].end(),
                   [](const Json& event) { return event["event"] == "new_leader"; });
  ASSERT_NE(change, timeline["events"].end());
  uint64_t cycles = 0;
  uint64_t cycles_afterwards = 0;
  for (const Json& interval : timeline["intervals"]) {
    cycles += interval["cycles"].get<uint64_t>();
    if (interval["from_s"] < change->at("at_s")) continue;
    cycles_afterwards += interval["cycles"].get<uint64_t>();
  }
  EXPECT_EQ(report["cycles"], cycles);
  EXPECT_GT(cycles_afterwards, 0u);
  // A cycle was due at most 5 ms into the longest gap, and has waited for the rest of it.
  const Json& gap = timeline["gaps"][0];
  EXPECT_EQ(gap["ended"], true);
  EXPECT_GE(report["acquire_us"]["max"], gap["length_s"].get<double>() * 1e6 - 5'002);
}

TEST(Outage, CachedThreadsThatWaitForADeadClusterEndOnCtrlC) {
  Cluster cluster(1);
  cluster.StartAllAlike();
  Process bench = StartBench(
      cluster, {"--workload", "cached", "--connections", "2", "--ttl", "1m", "--seconds", "600"});
  ASSERT_NE(bench.AwaitError("cycles/s"), "");
  cluster.Kill(0);
  bench.Signal(SIGINT);
  EXPECT_EQ(bench.Await(milliseconds(25'000)), 3) << "before their sessions expire";
}

}  // namespace
}  // namespace lockd::e2e
