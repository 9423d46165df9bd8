// lockbench's options, percentiles, costs and report.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "tools/lockbench/command_line.h"
#include "tools/lockbench/descriptors.h"
#include "tools/lockbench/latency_recorder.h"
#include "tools/lockbench/measure/meter.h"
#include "tools/lockbench/report.h"
#include "tools/lockbench/server_cost.h"
#include "tools/lockbench/verdict.h"

namespace lockd::lockbench {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using Json = nlohmann::ordered_json;

// ---- Options

ParsedCommandLine ParseWords(std::vector<std::string> words) {
  words.insert(words.begin(), "lockbench");
  std::vector<const char*> argv;
  argv.reserve(words.size());
  for (const std::string& word : words) argv.push_back(word.c_str());
  return ParseCommandLine(static_cast<int>(argv.size()), argv.data());
}

Arguments Parsed(const std::vector<std::string>& words) {
  const ParsedCommandLine parsed = ParseWords(words);
  const auto* arguments = std::get_if<Arguments>(&parsed);
  EXPECT_NE(arguments, nullptr) << std::get<cli::Ending>(parsed).text;
  return arguments == nullptr ? Arguments{} : *arguments;
}

TEST(LockbenchCommandLine, HasDefaultsThatFitTogether) {
  const Arguments all = Parsed({});
  EXPECT_EQ(all.workload, Workload::kUncontended);
  EXPECT_EQ(all.in_flight, 64u);
  EXPECT_EQ(all.connections, 8u);
  EXPECT_EQ(all.keys, 1024u);
  EXPECT_EQ(Parsed({"--in-flight", "1"}).connections, 1u);
  EXPECT_EQ(Parsed({"--workload", "contended"}).keys, 1u);
}

TEST(LockbenchCommandLine, TakesAllOptions) {
  const Arguments all = Parsed({"--workload", "contended", "--connections", "3", "--in-flight", "5",
                                "--keys", "7", "--seconds", "9", "--warmup", "0s", "--json",
                                "--endpoints", "a:1", "--held", "11", "--snapshot"});
  EXPECT_EQ(all.workload, Workload::kContended);
  EXPECT_EQ(all.connections, 3u);
  EXPECT_EQ(all.in_flight, 5u);
  EXPECT_EQ(all.keys, 7u);
  EXPECT_EQ(all.seconds, 9u);
  EXPECT_EQ(all.warmup, std::chrono::milliseconds(0));
  EXPECT_TRUE(all.json);
  EXPECT_EQ(all.held, 11u);
  EXPECT_TRUE(all.snapshot);
  EXPECT_THAT(all.client.endpoints, ElementsAre("a:1"));
  EXPECT_EQ(all.client.client_name, "lockbench");
}

TEST(LockbenchCommandLine, DefaultsFollowTheKindOfLoad) {
  EXPECT_EQ(Parsed({"--rate", "10"}).in_flight, 1'024u);
  EXPECT_EQ(Parsed({"--rate", "10", "--connections", "5000"}).in_flight, 5'000u);
  EXPECT_EQ(Parsed({"--connections", "5000"}).in_flight, 64u);
  EXPECT_EQ(Parsed({"--zipf", "0.99"}).workload, Workload::kContended);
  EXPECT_EQ(Parsed({"--zipf", "0.99"}).keys, 1'000u);
  EXPECT_EQ(Parsed({"--readers", "90"}).workload, Workload::kContended);
  EXPECT_EQ(Parsed({"--locks-per-request", "128"}).keys, 64 * 128u);
  EXPECT_TRUE(Parsed({"--interval", "100ms"}).timeline);
  EXPECT_EQ(Parsed({"--workload", "cached"}).in_flight, 1u);
  EXPECT_EQ(Parsed({"--workload", "cached", "--connections", "3"}).in_flight, 3u);
  EXPECT_EQ(Parsed({"--workload", "cached", "--in-flight", "3"}).connections, 1u);
}

TEST(LockbenchCommandLine, DefaultsFollowTheRateAndTheHold) {
  const Arguments all = Parsed({"--rate", "500", "--hold", "1s..5s"});
  EXPECT_EQ(all.in_flight, 1'024u + 2 * 1'500);
  EXPECT_EQ(all.warmup, std::chrono::seconds(6));
  EXPECT_EQ(all.client.session.ttl, kDefaultTtl);
  EXPECT_EQ(Parsed({"--rate", "100000", "--hold", "5s"}).in_flight, kInFlightMax);
  EXPECT_EQ(Parsed({"--rate", "500", "--hold", "5s", "--keys", "2000"}).in_flight, 2'000u);
  EXPECT_EQ(Parsed({"--api", "a:1", "--hold", "9s"}).client.session.ttl, std::chrono::seconds(19));
  EXPECT_TRUE(Parsed({"--max-p99", "50ms"}).check);
}

TEST(LockbenchCommandLine, ThreadsShareOneConnectionByDefault) {
  const Arguments all = Parsed({"--threads", "16"});
  EXPECT_EQ(all.in_flight, 16u);
  EXPECT_EQ(all.connections, 1u);
  EXPECT_EQ(Parsed({"--threads", "16", "--connections", "4"}).connections, 4u);
  EXPECT_EQ(Parsed({"--threads", "3", "--workload", "cached"}).in_flight, 3u);
  EXPECT_THAT(ToText(all, Measurement{}), HasSubstr("uncontended, 16 threads on 1 "));
}

TEST(LockbenchCommandLine, TakesEveryExampleOfItsHelp) {
  const std::string help = std::get<cli::Ending>(ParseWords({"--help"})).text;
  int examples = 0;
  for (const absl::string_view line : absl::StrSplit(help, '\n')) {
    if (!absl::StartsWith(line, "  lockbench --")) continue;
    const std::vector<std::string> columns = absl::StrSplit(line, "  ");
    const std::vector<std::string> words = absl::StrSplit(columns[1], ' ');
    Parsed({words.begin() + 1, words.end()});
    ++examples;
  }
  EXPECT_GE(examples, 10);
  EXPECT_THAT(help, HasSubstr("--target lockbench-compare\n"));
  EXPECT_THAT(help, HasSubstr("lockbench compare --help"));
}

TEST(LockbenchCommandLine, MistakesAreExplainedInOneLine) {
  struct Row {
    std::vector<std::string> words;
    std::vector<std::string> said;
  };
  const std::vector<Row> rows = {
      {{"--workload", "heavy"}, {"--workload", "\"heavy\"", "uncontended, contended"}},
      {{"--connections", "0"}, {"--connections", "1..10000"}},
      {{"--in-flight", "70000"}, {"--in-flight", "70000", "1..65536"}},
      {{"--keys", "x"}, {"--keys", "\"x\"", "whole number"}},
      {{"--keys", "3", "--in-flight", "4"}, {"--keys", "4..", "contended"}},
      {{"--seconds", "0"}, {"--seconds", "1..86400"}},
      {{"--held", "20000000"}, {"--held", "0..10000000"}},
      {{"--endpoints", "a:"}, {"--endpoints", "\"a:\""}},
      {{"extra"}, {"extra", "lockbench --help"}},
      {{"--rate", "0"}, {"--rate", "0.001..10000000"}},
      {{"--rate", "nan"}, {"--rate", "\"nan\"", "0.001..10000000"}},
      {{"--rate", "10000000.5"}, {"--rate", "0.001..10000000"}},
      {{"--zipf", "nan"}, {"--zipf", "\"nan\"", "0.01..4"}},
      {{"--zipf", "5"}, {"--zipf", "0.01..4"}},
      {{"--readers", "101"}, {"--readers", "0..100"}},
      {{"--locks-per-request", "129"}, {"--locks-per-request", "1..128"}},
      {{"--hold", "5s..1s"}, {"--hold", "shorter hold first"}},
      {{"--hold", "50..200ms"}, {"--hold", "50", "1ms..10m"}},
      {{"--hold", "1s.."}, {"--hold", "1ms..10m"}},
      {{"--ttl", "500ms"}, {"--ttl", "1s..1h"}},
      {{"--rate", "5", "--arrivals", "poisson"}, {"--arrivals", "even, random"}},
      // Flags that contradict each other.
      {{"--arrivals", "random"}, {"--arrivals needs --rate"}},
      {{"--hold", "1s..10s"}, {"--hold", "--seconds"}},
      {{"--api", "a:1", "--hold", "2s", "--ttl", "2s"}, {"--ttl", "not renewed"}},
      {{"--workload", "idle", "--max-p99", "1s"}, {"--max-p99", "idle"}},
      {{"--backlog", "1s"}, {"--backlog needs --rate"}},
      {{"--zipf", "1", "--workload", "uncontended"}, {"--zipf", "uncontended"}},
      {{"--readers", "5", "--workload", "uncontended"}, {"--readers", "uncontended"}},
      {{"--zipf", "1", "--keys", "1"}, {"--zipf", "--keys"}},
      {{"--locks-per-request", "4", "--keys", "255"}, {"--keys", "256.."}},
      {{"--locks-per-request", "4", "--keys", "3", "--workload", "contended"}, {"--keys", "4.."}},
      {{"--workload", "cached", "--rate", "5"}, {"--rate", "cached"}},
      {{"--workload", "cached", "--timeline"}, {"--timeline", "cached"}},
      {{"--workload", "cached", "--in-flight", "257"}, {"--in-flight", "1..256"}},
      {{"--workload", "cached", "--keys", "1001"}, {"--keys", "1..1000"}},
      {{"--acquire"}, {"--acquire", "--threads"}},
      {{"--threads", "0"}, {"--threads", "1..1024"}},
      {{"--threads", "2", "--in-flight", "2"}, {"--in-flight", "--threads"}},
      {{"--threads", "2", "--rate", "5"}, {"--rate", "--threads"}},
      {{"--threads", "2", "--readers", "5"}, {"--readers", "--threads"}},
      {{"--threads", "2", "--locks-per-request", "2"}, {"--locks-per-request", "--threads"}},
      {{"--threads", "2", "--timeline"}, {"--timeline", "--threads"}},
      {{"--threads", "4", "--keys", "3"}, {"--keys", "4.."}},
      {{"--threads", "257", "--workload", "cached"}, {"--threads", "1..256"}},
      {{"--workload", "http"}, {"needs --api"}},
      {{"--api", "nowhere"}, {"--api", "nowhere"}},
      {{"--api", "me:a,b@c:1"}, {"--api", "password"}},
      {{"--api", ","}, {"--api", "empty"}},
      {{"--api", "a:1", "--workload", "session"}, {"--api", "session"}},
      {{"--api", "a:1", "--workload", "contended"}, {"--api", "contended"}},
      {{"--workload", "session", "--rate", "5"}, {"--rate", "session"}},
      {{"--workload", "session", "--in-flight", "257"}, {"--in-flight", "1..256"}},
      {{"--workload", "try", "--hold", "1s"}, {"--hold", "try"}},
      {{"--workload", "read", "--zipf", "1"}, {"--zipf", "read"}},
      {{"--workload", "idle", "--in-flight", "1"}, {"--in-flight", "idle"}},
      {{"--prefix", std::string(201, 'a')}, {"--prefix", "0..200"}},
      {{"--prefix", "\\"}, {"--prefix"}},
      {{"--hold", "2s", "--seconds", "2"}, {"--hold", "--seconds"}},
      {{"--interval", "10ms", "--seconds", "3600"}, {"--interval", "36ms or more"}},
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(::testing::PrintToString(row.words));
    const ParsedCommandLine parsed = ParseWords(row.words);
    const auto* ending = std::get_if<cli::Ending>(&parsed);
    ASSERT_NE(ending, nullptr);
    EXPECT_EQ(ending->exit_status, 2);
    EXPECT_EQ(std::count(ending->text.begin(), ending->text.end(), '\n'), 1) << ending->text;
    for (const std::string& said : row.said) EXPECT_THAT(ending->text, HasSubstr(said));
  }
}

TEST(LockbenchDescriptors, TheNumberOfConnectionsThatIsAdvisedFits) {
  EXPECT_THAT(CheckDescriptors(Parsed({"--connections", "5000", "--endpoints", "a:1"}), 1'024),
              HasSubstr("may open 1024; raise the hard limit (ulimit -Hn), or use at most 993"));
  EXPECT_EQ(CheckDescriptors(Parsed({"--connections", "993", "--endpoints", "a:1"}), 1'024), "");
  EXPECT_NE(CheckDescriptors(Parsed({"--connections", "994", "--endpoints", "a:1"}), 1'024), "");
}

// ---- Percentiles

TEST(LatencyRecorder, PercentilesAreThoseOfTheSamples) {
  LatencyRecorder recorder;
  for (int64_t us = 1'000; us >= 1; --us) recorder.Record(us * 1'000 + 999);
  const LatencySummary summary = recorder.Summarize();
  EXPECT_EQ(summary.count, 1'000u);
  EXPECT_EQ(summary.p50_us, 500);
  EXPECT_EQ(summary.p90_us, 900);
  EXPECT_EQ(summary.p99_us, 990);
  EXPECT_EQ(summary.p999_us, 999);
  EXPECT_EQ(summary.max_us, 1'000);
}

TEST(LatencyRecorder, OneSampleIsEveryPercentile) {
  LatencyRecorder recorder;
  recorder.Record(7'000);
  const LatencySummary summary = recorder.Summarize();
  EXPECT_EQ(summary.p50_us, 7);
  EXPECT_EQ(summary.p999_us, 7);
  EXPECT_EQ(summary.max_us, 7);
}

TEST(LatencyRecorder, SamplesBeyondTheCountersAreExactToo) {
  constexpr int64_t kFirstWithoutCounter = LatencyRecorder::kCounters;
  LatencyRecorder recorder;
  recorder.Record((kFirstWithoutCounter + 30) * 1'000);
  recorder.Record((kFirstWithoutCounter - 1) * 1'000);
  recorder.Record(kFirstWithoutCounter * 1'000);
  recorder.Record((kFirstWithoutCounter + 20) * 1'000);
  const LatencySummary summary = recorder.Summarize();
  EXPECT_EQ(summary.p50_us, kFirstWithoutCounter);
  EXPECT_EQ(summary.p90_us, kFirstWithoutCounter + 30);
  EXPECT_EQ(summary.max_us, kFirstWithoutCounter + 30);
}

TEST(LatencyRecorder, ASampleCanCountManyTimes) {
  LatencyRecorder recorder;
  recorder.Record(1'000, 50);
  recorder.Record(5'000'000'000, 49);
  recorder.Record(6'000'000'000);
  const LatencySummary summary = recorder.Summarize();
  EXPECT_EQ(summary.p50_us, 1);
  EXPECT_EQ(summary.p99_us, 5'000'000);
  EXPECT_EQ(summary.max_us, 6'000'000);
  recorder.Clear();
  EXPECT_EQ(recorder.count(), 0u);
}

TEST(LatencyRecorder, ForgetsWhatIsCleared) {
  LatencyRecorder recorder;
  recorder.Record(5'000'000'000);
  recorder.Record(5'000);
  recorder.Clear();
  EXPECT_EQ(recorder.Summarize().count, 0u);
  recorder.Record(3'000);
  EXPECT_EQ(recorder.Summarize().max_us, 3);
}

// ---- What the nodes have spent

cli::NodeReport Node(uint64_t node_id, uint64_t cpu_us) {
  NodeStatus status;
  status.node_id = NodeId(node_id);
  status.process_cpu_us = cpu_us;
  status.rss_bytes = 100;
  status.longest_turn_cpu_us = 10 * node_id;
  status.longest_turn_wall_us = 20 * node_id;
  return {"", NodeId(node_id), status};
}
cli::NodeReport SilentNode(uint64_t node_id) {
  return {"", NodeId(node_id), absl::UnavailableError("")};
}

TEST(ServerCost, IsTheSumOverAllNodesForEach1000Cycles) {
  const ServerCost cost = ComputeServerCost({{Node(1, 100), Node(2, 1'000)}, 10'000},
                                            {{Node(1, 40'100), Node(2, 21'000)}, 12'000});
  EXPECT_DOUBLE_EQ(cost.cpu_s_per_1000.value(), 0.03);
  EXPECT_EQ(cost.rss_bytes, 200u);
  EXPECT_EQ(cost.longest_turn_cpu_us, 20u);
  EXPECT_EQ(cost.longest_turn_wall_us, 40u);
}

TEST(ServerCost, IsUnknownWhenANodeIsSilent) {
  const ClusterLook before = {{Node(1, 100), Node(2, 100)}, 0};
  const ServerCost cost = ComputeServerCost(before, {{Node(1, 200), SilentNode(2)}, 10});
  EXPECT_EQ(cost.cpu_s_per_1000, std::nullopt);
  EXPECT_EQ(cost.rss_bytes, std::nullopt);
  EXPECT_EQ(cost.longest_turn_cpu_us, std::nullopt);
}

TEST(ServerCost, ProcessorTimeIsUnknownWithoutAComparableLookBefore) {
  const ClusterLook after = {{Node(1, 200), Node(2, 200)}, 10};
  const std::vector<ClusterLook> befores = {
      {{}, 0},                             // no answer yet
      {{Node(1, 100)}, 0},                 // a node that joined since
      {{Node(1, 100), SilentNode(2)}, 0},  // silent then
      {{Node(1, 100), Node(2, 201)}, 0},   // restarted since
      {{Node(1, 100), Node(2, 0)}, 0},     // does not know its time
      {{Node(1, 100), Node(2, 100)}, 10},  // no cycle
  };
  for (const ClusterLook& before : befores) {
    const ServerCost cost = ComputeServerCost(before, after);
    EXPECT_EQ(cost.cpu_s_per_1000, std::nullopt);
    EXPECT_EQ(cost.rss_bytes, 200u);
  }
}

TEST(ServerCost, CommitsAreThoseOfTheLeaderAndBytesTheMeanOfTheNodes) {
  const auto node = [](uint64_t node_id, uint64_t commit_index, uint64_t written_bytes) {
    cli::NodeReport report = Node(node_id, 100);
    report.status->commit_index = commit_index;
    if (written_bytes > 0) report.status->metrics = {{"process_written_bytes", written_bytes}};
    return report;
  };
  ClusterLook before = {{node(1, 50, 1'000), node(2, 40, 1'000)}, 0};
  ClusterLook after = {
      {node(1, 70, 2'000), node(2, 69, 4'000)}, 10, before.time + std::chrono::seconds(4)};
  Measurement measurement;
  measurement.server = ComputeServerCost(before, after);
  const Json json = ToJson(Parsed({}), measurement);
  EXPECT_EQ(json["commits_per_cycle"], 2);
  EXPECT_EQ(json["commits_per_s"], 5);
  EXPECT_EQ(json["written_bytes_per_cycle"], 200);
  EXPECT_EQ(json["written_bytes_per_s"], 500);

  before.nodes[1] = node(2, 40, 0);  // a node that cannot read its counters
  after.nodes[1] = node(2, 69, 0);
  after.cycles = 0;
  measurement.server = ComputeServerCost(before, after);
  EXPECT_THAT(ToText(Parsed({}), measurement),
              HasSubstr("commits: 5.00/s\nbytes written by a node: unknown\n"));
}

// ---- Report

TEST(LockbenchReport, HasAllKeysAndNullForWhatIsUnknown) {
  const Json json = ToJson(Parsed({}), Measurement{});
  for (const char* key :
       {"target", "workload", "connections", "in_flight", "keys", "seconds", "cycles_per_s",
        "errors", "acquire_us", "release_us", "server_cpu_s_per_1000", "server_rss_bytes"}) {
    EXPECT_TRUE(json.contains(key)) << key;
  }
  for (const char* step : {"acquire_us", "release_us"}) {
    for (const char* key : {"p50", "p90", "p99", "p999", "max"}) {
      EXPECT_TRUE(json[step].contains(key)) << key;
      EXPECT_TRUE(json[step][key].is_null()) << key;
    }
  }
  EXPECT_TRUE(json["server_cpu_s_per_1000"].is_null());
  EXPECT_TRUE(json["server_rss_bytes"].is_null());
  EXPECT_TRUE(json["server_longest_turn_cpu_us"].is_null());
  EXPECT_TRUE(json["snapshot"].is_null());
  EXPECT_EQ(json["cycles_per_s"], 0);
}

TEST(LockbenchReport, ShowsRatesOverTheTimeThatWasMeasured) {
  Measurement measurement;
  measurement.elapsed_s = 4;
  measurement.release.count = 1'000;
  measurement.release.p50_us = 12;
  measurement.client_cpu_s = 0.5;
  measurement.server.cpu_s_per_1000 = 0.25;
  const Json json = ToJson(Parsed({}), measurement);
  EXPECT_EQ(json["cycles_per_s"], 250);
  EXPECT_EQ(json["release_us"]["p50"], 12);
  EXPECT_EQ(json["server_cpu_s_per_1000"], 0.25);
  EXPECT_EQ(json["client_cpu_s_per_1000"], 0.5);
  EXPECT_THAT(ToText(Parsed({}), measurement), HasSubstr("250/s"));
}

TEST(LockbenchReport, CountsWhatEndedInASnapshotAndShowsItByItself) {
  Measurement measurement;
  measurement.elapsed_s = 4;
  measurement.release.count = 1'000;
  measurement.release.p99_us = 12;
  measurement.snapshot.emplace();
  measurement.snapshot->elapsed_s = 1.5;
  measurement.snapshot->bytes = 3 << 20;
  measurement.snapshot->release.count = 200;
  measurement.snapshot->release.p99_us = 34;
  const Json json = ToJson(Parsed({}), measurement);
  EXPECT_EQ(json["cycles"], 1'200);
  EXPECT_EQ(json["cycles_per_s"], 300);
  EXPECT_EQ(json["release_us"]["p99"], 12);
  EXPECT_EQ(json["snapshot"]["release_us"]["p99"], 34);
  EXPECT_EQ(json["snapshot"]["content_bytes"], 3 << 20);
  EXPECT_THAT(ToText(Parsed({}), measurement), HasSubstr("a snapshot of 3 MiB, in 1.5 s"));
}

TEST(LockbenchReport, LeavesOutWhatTheWorkloadDoesNotHave) {
  const Json json = ToJson(Parsed({}), Measurement{});
  for (const char* key :
       {"zipf", "first_error", "two_owners", "hand_over_us", "read_acquire_us", "write_acquire_us",
        "cached_grants", "open_loop", "timeline", "threads"}) {
    EXPECT_TRUE(json.at(key).is_null()) << key;
  }
  EXPECT_THAT(ToText(Parsed({}), Measurement{}), Not(HasSubstr("hand-over")));
}

TEST(LockbenchReport, SaysWhenLockbenchItselfWasLate) {
  Measurement measurement;
  measurement.client_lag = std::chrono::milliseconds(99);
  EXPECT_THAT(ToText(Parsed({}), measurement), Not(HasSubstr("late")));
  measurement.client_lag = std::chrono::milliseconds(640);
  EXPECT_THAT(ToText(Parsed({}), measurement), HasSubstr("itself was up to 640 ms late"));
  EXPECT_EQ(ToJson(Parsed({}), measurement)["client_longest_lag_us"], 640'000);
}

TEST(LockbenchReport, SaysWhetherTheRateWasKept) {
  struct Row {
    uint64_t completed;
    uint64_t dropped;
    uint64_t errors;
    bool is_kept;
    uint64_t unfinished;
  };
  const std::vector<Row> rows = {
      {10'000, 0, 0, true, 0},      //
      {9'950, 0, 0, true, 50},      // under way at the end
      {9'800, 0, 0, false, 200},    // falling behind, though nothing is dropped yet
      {9'999, 1, 0, false, 0},      //
      {5'000, 0, 5'000, false, 0},  // failures are no work done
  };
  const Arguments arguments = Parsed({"--rate", "1000"});
  for (const Row& row : rows) {
    SCOPED_TRACE(row.completed);
    Measurement measurement;
    measurement.elapsed_s = 10;
    measurement.schedule = {.due = 10'000, .dropped = row.dropped};
    measurement.grants = measurement.release.count = row.completed;
    measurement.errors = row.errors;
    const Json json = ToJson(arguments, measurement)["open_loop"];
    EXPECT_EQ(json["kept"], row.is_kept);
    EXPECT_EQ(json["unfinished"], row.unfinished);
    EXPECT_THAT(ToText(arguments, measurement),
                HasSubstr(row.is_kept ? "1000/s was kept" : "1000/s was NOT kept"));
  }
}

TEST(LockbenchReport, ShowsTheRateAsItWasGiven) {
  for (const char* const rate : {"0.001", "0.0167", "0.2", "2.5", "200", "1234567", "10000000"}) {
    const Arguments arguments = Parsed({"--rate", rate});
    EXPECT_EQ(ToJson(arguments, Measurement())["open_loop"]["rate_per_s"].dump(), rate);
    Measurement run;
    for (run.grants = 0; run.grants < 2; ++run.grants) {
      EXPECT_THAT(RateVerdict(arguments, run), HasSubstr(absl::StrCat("rate of ", rate, "/s was")));
    }
  }
}

TEST(LockbenchReport, ALowRateOfCyclesIsNotRoundedToZero) {
  Measurement run;
  run.elapsed_s = 100;
  run.release.count = 2;
  EXPECT_THAT(ToText(Arguments(), run), HasSubstr("cycles     0.02/s"));
  EXPECT_EQ(ToJson(Arguments(), run)["cycles_per_s"], 0.02);
}

TEST(LockbenchReport, LatenciesHaveReadableUnits) {
  const std::pair<int64_t, const char*> rows[] = {
      {0, "0 us"},         {999, "999 us"},     {1'000, "1.00 ms"},    {9'996, "10.0 ms"},
      {312'400, "312 ms"}, {999'600, "1.00 s"}, {4'700'000, "4.70 s"}, {600'000'000, "600 s"}};
  for (const auto& [us, text] : rows) EXPECT_EQ(FormatLatency(us), text);
}

// ---- Verdicts

// Returns a run of an open loop, with commits of 1 ms.
Measurement RunOf(const Arguments& arguments, uint64_t missing, uint64_t queued = 0) {
  Measurement run;
  run.elapsed_s = static_cast<double>(arguments.seconds);
  run.schedule.due = static_cast<uint64_t>(run.elapsed_s * arguments.rate);
  run.grants = run.release.count = run.schedule.due - missing;
  run.release.p50_us = 1'000;
  run.open = {.count = missing, .queued = queued};
  run.schedule.backlog = missing - std::min(missing, arguments.in_flight);
  return run;
}

TEST(LockbenchVerdict, NamesWhatLimitedTheRate) {
  struct Row {
    const char* flags;
    uint64_t missing;
    uint64_t queued;
    Limit limit;
  };
  const std::vector<Row> rows = {
      {"--rate 100 --hold 5s", 1, 0, Limit::kNone},
      {"--rate 100 --hold 5s", 470, 0, Limit::kCluster},  // frozen for less than a hold
      {"--rate 500 --hold 5s --in-flight 1024", 2'950, 0, Limit::kClients},
      {"--rate 5000 --in-flight 1", 45'000, 0, Limit::kClients},
      {"--rate 1000000", 8'000'000, 0, Limit::kCluster},
      // A queue can be long by chance, but only while its name passes on.
      {"--rate 7 --hold 100ms --workload contended --seconds 20", 10, 10, Limit::kNone},
      {"--rate 7 --hold 100ms --workload contended --seconds 20", 10, 0, Limit::kCluster},
      {"--rate 150 --hold 5s --workload contended --keys 1000 --seconds 60", 775, 775,
       Limit::kNone},
      // Pauses of the cluster, or the longest of several readers, make these queues grow without end.
      {"--rate 4 --hold 200ms --workload contended --seconds 30", 32, 32, Limit::kQueues},
      {"--rate 5 --hold 50ms..2s --readers 90 --seconds 60", 66, 66, Limit::kQueues},
      // This run is too short to tell such a queue from one that is still filling.
      {"--rate 150 --hold 5s --workload contended --keys 1000", 775, 775, Limit::kQueues},
      {"--rate 500 --hold 50ms --zipf 0.99", 1'500, 1'000, Limit::kName},
      {"--rate 100 --hold 5s --zipf 0.99 --keys 100000", 250, 250, Limit::kName},
      {"--rate 1000 --hold 1s --zipf 0.5 --keys 100000", 6, 6, Limit::kName},  // under 1% of all
      {"--rate 5000 --workload contended", 40'000, 1'023, Limit::kName},       // by its hand-overs
      {"--rate 500 --hold 50ms --readers 100", 1, 0, Limit::kNone},
      {"--rate 500 --hold 50ms --readers 90", 1'000, 990, Limit::kName},
      {"--rate 200 --hold 50ms --workload contended --keys 100 --locks-per-request 8", 900, 800,
       Limit::kQueues},
  };
  for (const Row& row : rows) {
    const Arguments arguments = Parsed(absl::StrSplit(row.flags, ' '));
    const Measurement run = RunOf(arguments, row.missing, row.queued);
    EXPECT_STREQ(NameOf(LimitOfRate(arguments, run)), NameOf(row.limit)) << row.flags;
    EXPECT_EQ(absl::StrContains(RateVerdict(arguments, run), "the cluster was the limit"),
              row.limit == Limit::kCluster);
  }
}

TEST(LockbenchVerdict, DoesNotBlameTheClusterForItsOwnLackOfCpu) {
  const Arguments arguments = Parsed({"--rate", "1000"});
  Measurement late = RunOf(arguments, 900);
  late.client_stalled = std::chrono::seconds(1);
  late.schedule.dropped = late.errors = late.lost_sessions = 5;
  EXPECT_EQ(LimitOfRate(arguments, late), Limit::kLockbench);
  Measurement busy = RunOf(arguments, 900);
  busy.client_cpu_s = 9.5;
  EXPECT_EQ(LimitOfRate(arguments, busy), Limit::kLockbench);
}

// A session is renewed after a third of its TTL, so a pause of 7 s can end one of 10 s.
TEST(LockbenchVerdict, ClaimsNoLengthForThePauseThatEndedSessions) {
  const Arguments arguments = Parsed({"--rate", "100"});
  Measurement run = RunOf(arguments, 700);
  run.lost_sessions = 3;
  EXPECT_THAT(RateVerdict(arguments, run),
              HasSubstr("the TTL was the limit: 3 sessions were not renewed within 10s;"));
}

TEST(LockbenchVerdict, DoesNotBlameTheClusterForAPolicy) {
  const Arguments arguments = Parsed({"--rate", "1000"});
  Measurement denied = RunOf(arguments, 10'000);
  denied.was_denied = true;
  EXPECT_THAT(RateVerdict(arguments, denied), HasSubstr("pass a --prefix"));
}

TEST(LockbenchVerdict, AShortPauseAtTheEndCountsOnlyIfTheClusterStaysDown) {
  const Arguments arguments = Parsed({"--rate", "1000"});
  Measurement run = RunOf(arguments, 500);
  run.least_shortfall = 2;
  EXPECT_EQ(LimitOfRate(arguments, run), Limit::kNone);
  run.final_read = absl::UnavailableError("");
  EXPECT_EQ(LimitOfRate(arguments, run), Limit::kCluster);
}

TEST(LockbenchVerdict, ADistantIdleClusterNeedsMoreClients) {
  const Arguments arguments = Parsed({"--rate", "10000"});
  Measurement run = RunOf(arguments, 49'000);
  run.release.p50_us = 100'000;
  run.server.cpu_s_per_1000 = 0.02;
  EXPECT_EQ(LimitOfRate(arguments, run), Limit::kClients);
}

TEST(LockbenchVerdict, AnEarlierOutageIsNotBlamedOnAShortQueue) {
  const Arguments arguments = Parsed({"--rate", "70", "--hold", "10ms", "--workload", "contended"});
  Measurement run = RunOf(arguments, 200);
  run.schedule.dropped = 198;
  run.open = {.count = 2, .queued = 2};
  EXPECT_EQ(LimitOfRate(arguments, run), Limit::kCluster);
}

TEST(LockbenchVerdict, AP99NeedsAHundredGrants) {
  const auto report = [](const Arguments& arguments) {
    return ToText(arguments, RunOf(arguments, 0));
  };
  EXPECT_THAT(report(Parsed({"--rate", "9", "--max-p99", "1s"})),
              HasSubstr("FAILED: a p99 needs 100 grants, but the run had 90"));
  EXPECT_THAT(report(Parsed({"--rate", "10", "--max-p99", "1s"})), HasSubstr("the check passed"));
  EXPECT_THAT(report(Parsed({"--rate", "9", "--check"})), HasSubstr("the check passed"));
}

TEST(LockbenchVerdict, AcquiresDuringASnapshotCountLikeAllOthers) {
  const Arguments arguments = Parsed({"--snapshot", "--max-p99", "50ms"});
  const auto failures = [&arguments](int slow, Meter::Duration latency) {
    Meter meter(arguments);
    meter.Begin({});
    for (int i = 0; i < 1'000; ++i) {
      meter.set_is_in_snapshot(i < 20);
      meter.Granted({}, i < slow ? latency : std::chrono::milliseconds(1), LockMode::kExclusive);
      meter.Released({}, {});
    }
    Measurement run;
    run.snapshot.emplace();
    meter.Summarize(&run);
    return FailedChecks(arguments, run);
  };
  for (const std::chrono::milliseconds latency :
       {std::chrono::milliseconds(51), std::chrono::milliseconds(2'000)}) {
    EXPECT_THAT(failures(10, latency), ElementsAre());
    EXPECT_THAT(failures(11, latency), ElementsAre("the p99 of acquires is above 50ms"));
  }
}

TEST(LockbenchVerdict, EachFailureFailsTheCheck) {
  const Arguments arguments = Parsed({"--rate", "100", "--max-p99", "50ms"});
  Measurement healthy = RunOf(arguments, 0);
  healthy.acquire.p99_us = 50'000;
  EXPECT_THAT(ToText(arguments, healthy), HasSubstr("the check passed\n"));
  const std::pair<void (*)(Measurement&), const char*> rows[] = {
      {[](Measurement& run) { run.grants = 900; }, "the rate was not kept"},
      {[](Measurement& run) { run.errors = 2; }, "2 cycles failed"},
      {[](Measurement& run) { run.errors = run.lost_locks = 3; }, "3 locks were lost"},
      {[](Measurement& run) { run.lost_sessions = 4; }, "4 sessions were lost with a TTL of 10s"},
      {[](Measurement& run) { run.release.count = 0; }, "no cycle completed"},
      {[](Measurement& run) { ++run.acquire.p99_us; }, "the p99 of acquires is above 50ms"},
      {[](Measurement& run) { run.final_read = absl::UnavailableError(""); },
       "the cluster was unavailable at the end"},
      {[](Measurement& run) { run.was_interrupted = true; }, "the run was interrupted"}};
  for (const auto& [spoil, why] : rows) {
    Measurement run = healthy;
    spoil(run);
    EXPECT_THAT(FailedChecks(arguments, run), ElementsAre(why));
    EXPECT_EQ(ToJson(arguments, run)["check"]["passed"], false);
    EXPECT_THAT(FailedChecks(Parsed({"--rate", "100"}), run), ElementsAre());
  }
}

TEST(LockbenchReport, ShowsGapsAndChangesOfTheLeader) {
  using std::chrono::milliseconds;
  Interval interval;
  interval.from = milliseconds(1'500);
  interval.length = milliseconds(500);
  interval.cycles = 21;
  interval.events = {{milliseconds(1'600), {NodeEvent::Kind::kSilent, NodeId(1)}},
                     {milliseconds(1'700), {NodeEvent::Kind::kNewLeader, NodeId(2), 7}}};
  Measurement measurement;
  measurement.timeline = {{interval}, {{milliseconds(1'550), milliseconds(120), true}}};

  EXPECT_EQ(ToText(interval),
            "    1.50        42       0               -         -         -  "
            "node 1 does not answer; node 2 is the new leader in term 7\n");
  EXPECT_THAT(ToText(Parsed({"--timeline"}), measurement),
              HasSubstr("120.0 ms from 1.550 s\nleader changes:\n  seen at 1.7 s: node 2"));
  const Json json = ToJson(Parsed({"--timeline"}), measurement)["timeline"];
  EXPECT_EQ(json["leader_changes"], 1);
  EXPECT_EQ(json["gaps"].dump(), R"([{"from_s":1.55,"length_s":0.12,"ended":true}])");
  EXPECT_EQ(json["events"][1].dump(),
            R"({"at_s":1.7,"event":"new_leader","node_id":"2","term":"7"})");
  EXPECT_EQ(json["intervals"][0]["cycles"], 21);
}

}  // namespace
}  // namespace lockd::lockbench
