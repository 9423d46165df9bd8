// The pure parts of `lockbench compare`. resume.sh and profiles.sh run the program itself.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/bench/compare/plan.h"
#include "tests/bench/compare/profiles.h"
#include "tests/bench/compare/report/charts.h"
#include "tests/bench/compare/report/manual.h"
#include "tests/bench/compare/report/page.h"
#include "tests/bench/compare/report/plots.h"
#include "tests/bench/compare/report/tables.h"
#include "tests/bench/compare/results.h"

namespace lockd::compare {
namespace {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

constexpr char kRate[] = "cycles_per_s";

Settings OneRound(std::vector<Kind> kinds, Workload workload) {
  return {.kinds = std::move(kinds),
          .builds = {{}},
          .workloads = {workload},
          .in_flight = {8},
          .rounds = 1};
}

// Returns "ROUND:LOAD:TARGET " for each step.
std::string Turns(const std::vector<Step>& steps) {
  std::string text;
  for (const Step& step : steps) {
    absl::StrAppend(&text, step.round, ":", step.load, ":", step.target.Name(), " ");
  }
  return text;
}

// One value for each round.
void Add(Results& results, const Point& point, const std::string& figure,
         const std::vector<double>& values) {
  for (size_t i = 0; i < values.size(); ++i) {
    results.measurements.push_back({point, i + 1, {{figure, values[i]}}});
  }
}

Point At64(const std::string& target) {
  return {"uncontended", 64, target};
}

TEST(ComparePlan, TargetsTakeTurnsAndAnotherGoesFirstInEachRound) {
  Settings settings = OneRound({Kind::kCeiling, Kind::kRedis}, Workload::kUncontended);
  settings.in_flight = {1, 8};
  settings.rounds = 2;
  EXPECT_EQ(Turns(Plan(settings)),
            "1:1:ceiling 1:1:redis 1:8:ceiling 1:8:redis "
            "2:1:redis 2:1:ceiling 2:8:redis 2:8:ceiling ");
}

TEST(ComparePlan, EachBuildOfLockdIsATarget) {
  Settings settings = OneRound({Kind::kLockd, Kind::kEtcd}, Workload::kUncontended);
  settings.builds = {{"old", "a"}, {"new", "b"}};
  EXPECT_EQ(Turns(Plan(settings)), "1:8:lockd@old 1:8:lockd@new 1:8:etcd ");
}

TEST(ComparePlan, LockdRunsEveryWorkloadOnceWithTheDriverThatCan) {
  const std::vector<Kind> both = {Kind::kLockd, Kind::kLockdRaw};
  EXPECT_EQ(Turns(Plan(OneRound(both, Workload::kRenewal))), "1:100000:lockd-raw ");
  EXPECT_EQ(Turns(Plan(OneRound({Kind::kLockd}, Workload::kTurns))), "1:1000000:lockd-raw ");
  EXPECT_EQ(Turns(Plan(OneRound({Kind::kLockdRaw}, Workload::kFreeze))), "1:0:lockd ");
  EXPECT_EQ(Turns(Plan(OneRound({Kind::kCeiling}, Workload::kKill))), "");
}

TEST(ComparePlan, TheEstimateCountsEverySecondOfEveryStep) {
  Settings settings = OneRound({Kind::kCeiling, Kind::kLockd}, Workload::kUncontended);
  const uint64_t before = EstimatedSeconds(Plan(settings), settings);
  settings.measured += std::chrono::seconds(10);
  EXPECT_EQ(EstimatedSeconds(Plan(settings), settings), before + 20);
  EXPECT_EQ(EstimatedSeconds({}, settings), 0);
}

TEST(ComparePlan, AProfileSkipsWhatItCannotDelay) {
  Settings settings = OneRound({Kind::kLockd, Kind::kRedis}, Workload::kRate);
  settings.workloads.push_back(Workload::kFreeze);
  settings.profiles = {Profile::kSlowDisks};
  EXPECT_EQ(Turns(Plan(settings)), "1:1500:lockd 1:1500:redis ");
  settings.profiles = {Profile::kSlowNetwork};
  EXPECT_EQ(Turns(Plan(settings)), "1:1500:lockd ");
}

TEST(ComparePlan, TheShortRunMeasuresEveryCellOfItsTableAndNothingElse) {
  const Settings settings{
      .kinds = {Kind::kLockd}, .builds = {{"old"}, {"new"}}, .is_short_run = true, .rounds = 1};
  Results results;
  for (const Step& step : Plan(settings)) {
    results.measurements.push_back(
        {PointOf(step), 1, {{kRate, 1}, {"acquire_p50_us", 1}, {"hand_over_p50_us", 1}}});
  }
  const Table table = RatiosTable(results);
  ASSERT_EQ(table.size(), 1 + 14);
  ASSERT_EQ(table[0][2], "lockd@new");
  for (size_t row = 1; row < table.size(); ++row) EXPECT_THAT(table[row][2], StartsWith("1"));
  for (size_t i = 0; i < results.measurements.size(); ++i) {
    Results fewer = results;
    fewer.measurements.erase(fewer.measurements.begin() + static_cast<ptrdiff_t>(i));
    EXPECT_NE(RatiosTable(fewer), table) << "step " << i << " is not needed";
  }
}

TEST(ComparePlan, FiveShortRoundsOfTheRatiosWithTwoBuildsFitInSixMinutes) {
  const Settings settings{.kinds = {Kind::kLockd},
                          .builds = {{"old"}, {"new"}},
                          .is_short_run = true,
                          .warm_up = std::chrono::milliseconds(200),
                          .measured = std::chrono::milliseconds(800)};
  EXPECT_LE(EstimatedSeconds(Plan(settings), settings), 360);
}

TEST(ComparePlan, WaitAofNeedsManyCallersWithTheirOwnConnections) {
  EXPECT_EQ(Turns(Plan(OneRound({Kind::kValkeyReplicated}, Workload::kThreads))),
            "1:16:valkey-replicated 1:256:valkey-replicated ");
  EXPECT_EQ(Turns(Plan(OneRound({Kind::kValkeyReplicated}, Workload::kPipelined))), "");
}

TEST(ComparePlan, OnlyLockdAndEtcdHaveACommand) {
  EXPECT_EQ(Turns(Plan(OneRound({Kind::kLockdRaw, Kind::kRedis, Kind::kEtcd, Kind::kPostgres},
                                Workload::kCommand))),
            "1:1:lockd 1:1:etcd ");
}

TEST(ComparePlan, PostgresHasNeitherSessionsNorSyncs) {
  EXPECT_EQ(Turns(Plan(OneRound({Kind::kPostgres}, Workload::kKeepAlive))), "");
  Settings settings = OneRound({Kind::kPostgres}, Workload::kRate);
  settings.profiles = {Profile::kNone, Profile::kSlowDisks};
  EXPECT_EQ(Turns(Plan(settings)), "1:1500:postgresql ");
}

TEST(ComparePlan, SingleNodesAndRestartsHaveTheirOwnServers) {
  const Step three{Workload::kThreads, 1, {Kind::kLockd}};
  const Step single{Workload::kThreads, 1, {Kind::kLockdSingle}};
  const Step restart{Workload::kRestart, 1, {Kind::kLockdRaw}};
  EXPECT_NE(single.ServersName(), three.ServersName());
  EXPECT_FALSE(restart.CanShareServersWith(three));
  EXPECT_FALSE(three.CanShareServersWith(restart));
}

TEST(CompareManual, ShowsEveryStepOfTheFiguresRun) {
  Results results;
  for (const Step& step : Plan({.builds = {{}}, .is_figures_run = true, .rounds = 1})) {
    results.measurements.push_back({PointOf(step),
                                    1,
                                    {{kRate, 1},
                                     {"hand_over_p50_us", 1},
                                     {"command_p50_us", 1},
                                     {"server_cpu_percent", 1},
                                     {"first_lock_ms", 1}}});
  }
  const auto parts = ManualParts(results);
  EXPECT_THAT(parts.at("api"), Not(HasSubstr("–")));
  EXPECT_THAT(parts.at("headline"), Not(HasSubstr("?")));
  EXPECT_THAT(parts.at("chart"), HasSubstr(">ZooKeeper, 3 nodes<"));
  EXPECT_THAT(parts.at("chart"), HasSubstr(">PostgreSQL, not durable<"));
  EXPECT_THAT(parts.at("command"), HasSubstr("| etcd, 3 nodes | 1 |"));
  EXPECT_THAT(parts.at("losses"), HasSubstr("no such result"));
  for (size_t i = 0; i < results.measurements.size(); ++i) {
    Results fewer = results;
    fewer.measurements.erase(fewer.measurements.begin() + static_cast<ptrdiff_t>(i));
    EXPECT_TRUE(ManualParts(fewer) != parts) << "step " << i << " is not needed";
  }
}

TEST(CompareManual, LossesAreLowerRatesAndHigherCosts) {
  Results results;
  Add(results, {"threads", 1, "lockd-single"}, kRate, {4, 5, 20});
  Add(results, {"threads", 1, "valkey"}, kRate, {10, 10, 10});
  Add(results, {"threads", 1, "etcd"}, kRate, {1, 1, 1});
  Add(results, {"threads", 16, "lockd-single"}, kRate, {20});
  Add(results, {"threads", 16, "valkey"}, kRate, {10});
  Add(results, {"contended", 16, "lockd"}, "hand_over_p50_us", {30});
  Add(results, {"contended", 16, "redis"}, "hand_over_p50_us", {10});
  Add(results, {"contended", 16, "etcd"}, "hand_over_p50_us", {90});
  const auto parts = ManualParts(results);
  EXPECT_EQ(parts.at("wins"),
            "| figure | services | ratio |\n"
            "| --- | --- | --- |\n"
            "| blocking rate | lockd, 1 node / Valkey, 1 node | 2 with 16 threads |\n"
            "| hand-over time | lockd, 3 nodes / etcd, 3 nodes | 0.333 with 16 waiters |\n");
  EXPECT_EQ(parts.at("losses"),
            "| figure | services | ratio |\n"
            "| --- | --- | --- |\n"
            "| blocking rate | lockd, 1 node / Valkey, 1 node | 0.5 with 1 thread |\n"
            "| hand-over time | lockd, 3 nodes / Redis, 1 node | 3 with 16 waiters |\n");
}

TEST(CompareProfiles, ServersThatEvadeTheDelayAreRejected) {
  constexpr Held kFast{10, 100'000};
  constexpr Held kSlow{10, 80'000'000};
  using enum Profile;
  const struct {
    Profile profile;
    Observed observed;
    int64_t p50_us;
    const char* error;
  } rows[] = {
      {kNone, {}, 1, ""},
      {kSlowLeader, {{kFast, kSlow, kFast}, 1}, 500, ""},
      {kSlowLeader, {{kSlow, kFast, kFast}, 1}, 500, "node 2 were held for less than 8000 us"},
      {kSlowLeader, {{kSlow}, 0}, 500, "a commit needs 8000 us"},  // a single node has no majority
      {kSlowDisks, {{kSlow, kSlow, kSlow}}, 3'000, ""},
      {kSlowDisks, {{kSlow, kSlow, {}}}, 3'000, "no sync of node 3"},
      {kSerialDisks, {{kSlow, kSlow, kSlow}}, 2'999, "a commit needs 3000 us"},
      {kSlowNetwork, {.traffic = kSlow}, 2'000, ""},
      {kSlowNetwork, {}, 2'000, "no traffic"},
      {kSlowNetwork, {.traffic = kSlow}, 1'999, "a commit needs 2000 us"},
  };
  for (const auto& [profile, observed, p50_us, error] : rows) {
    const absl::Status status = CheckDelays(profile, observed, p50_us);
    EXPECT_EQ(status.ok(), *error == '\0') << status;
    EXPECT_THAT(std::string(status.message()), HasSubstr(error));
  }
}

TEST(CompareResume, OnlyWhatIsMissingIsLeft) {
  Settings settings = OneRound({Kind::kCeiling, Kind::kRedis}, Workload::kUncontended);
  settings.rounds = 2;
  Results results;
  Add(results, {"uncontended", 8, "redis"}, kRate, {1});
  Add(results, {"uncontended", 8, "ceiling", "slow-disks"}, kRate, {1, 1});
  Add(results, {"keepalive", 8, "ceiling"}, kRate, {1, 1});
  EXPECT_EQ(Turns(StepsLeft(Plan(settings), results)), "1:8:ceiling 2:8:redis 2:8:ceiling ");
}

TEST(CompareResume, OtherConditionsAreRefusedByName) {
  Settings settings = OneRound({Kind::kLockd}, Workload::kUncontended);
  const Conditions before = ConditionsOf(settings);
  EXPECT_TRUE(CheckSame(before, before).ok());
  settings.kinds.push_back(Kind::kRedis);
  EXPECT_EQ(CheckSame(before, ConditionsOf(settings)).message(),
            "--targets was lockd and is now lockd,redis");
  EXPECT_EQ(CheckSame({{"a", "1"}}, {}).message(), "a was 1 and is now absent");
  EXPECT_EQ(CheckSame({}, {{"a", "1"}}).message(), "a was absent and is now 1");
}

TEST(CompareResults, MediansOfOddAndEvenCounts) {
  Results results;
  Add(results, At64("lockd"), kRate, {30, 1'000, 10});
  Add(results, At64("redis"), kRate, {4, 1, 2, 9});
  const Spread odd = SpreadOf(results, At64("lockd"), kRate).value();
  EXPECT_EQ(std::vector({odd.min, odd.median, odd.max}), std::vector({10.0, 30.0, 1'000.0}));
  EXPECT_EQ(SpreadOf(results, At64("redis"), kRate).value().median, 3);
  EXPECT_FALSE(SpreadOf(results, At64("etcd"), kRate).has_value());
  EXPECT_FALSE(SpreadOf(results, At64("lockd"), "another").has_value());
}

TEST(CompareResults, RatiosAreTakenWithinEachRound) {
  Results results;
  Add(results, At64("lockd"), kRate, {5, 100, 60, 7, 7});
  Add(results, At64("ceiling"), kRate, {10, 200, 30, 0});
  const Spread ratio = RatioOf(results, At64("lockd"), kRate, At64("ceiling")).value();
  EXPECT_EQ(ratio.median, 0.5);
  EXPECT_EQ(ratio.max, 2);
  EXPECT_FALSE(RatioOf(results, At64("lockd"), kRate, At64("redis")).has_value());
}

TEST(CompareResults, JsonIsReadBackAsItWas) {
  Results results{"a \"b\"\n\\", "2026-01-02", {{"machine", "µ"}}};
  Add(results, At64("lockd"), kRate, {1.0 / 3, 1e9});
  Add(results, {"rate", 1'500, "etcd", "slow-disks"}, kRate, {1});
  EXPECT_TRUE(ResultsFromJson(ToJson(results)).value() == results);
  EXPECT_TRUE(ResultsFromJson(ToJson({.command = "not UTF-8: \xff"})).ok());
}

TEST(CompareResults, OtherJsonIsRefused) {
  for (const char* text : {"", "[]", "{}", R"({"command": 1})", R"({"command": "cut)"}) {
    EXPECT_FALSE(ResultsFromJson(text).ok()) << text;
  }
}

TEST(CompareResults, CsvQuotesWhereItMust) {
  Results results;
  Add(results, At64("lockd"), kRate, {1'234'567.5});
  Add(results, At64("a,\"b\""), kRate, {2});
  EXPECT_EQ(ToCsv(results),
            "workload,load,target,round,figure,value,profile\n"
            "uncontended,64,lockd,1,cycles_per_s,1234567.5,none\n"
            "uncontended,64,\"a,\"\"b\"\"\",1,cycles_per_s,2,none\n");
}

TEST(CompareReport, Numbers) {
  const std::pair<double, const char*> rows[] = {
      {0, "0"},         {0.0625, "0.0625"}, {17.54, "17.5"},         {99.96, "100"},
      {999.6, "1,000"}, {-1'234, "-1,234"}, {1'000'000, "1,000,000"}};
  for (const auto& [value, text] : rows) EXPECT_EQ(FormatNumber(value), text);
}

TEST(CompareReport, RatiosAreShownOnlyWhereMeasured) {
  Results results;
  Add(results, At64("ceiling"), kRate, {100});
  Add(results, At64("lockd-raw"), kRate, {85});
  Add(results, At64("lockd"), kRate, {60});
  Add(results, {"freeze", 0, "lockd"}, "first_lock_ms", {2'017});
  EXPECT_EQ(ToMarkdown(RatiosTable(results)),
            "| figure | lockd | lockd-raw |\n"
            "| --- | --- | --- |\n"
            "| rate against the ceiling, 64 in flight | 0.6 | 0.85 |\n");
  EXPECT_THAT(ToMarkdown(results), ContainsRegex("## freeze[^#]*2,017"));
}

TEST(CompareReport, RatiosUnderAProfileHaveTheirOwnBaselines) {
  constexpr char kP50[] = "acquire_p50_us";
  Results results;
  Add(results, {"uncontended", 1, "lockd"}, kP50, {1});
  Add(results, {"uncontended", 1, "lockd", "zero-delay"}, kP50, {500});
  Add(results, {"uncontended", 1, "lockd", "slow-leader"}, kP50, {9'000});
  Add(results, {"uncontended", 1, "lockd", "slow-disks"}, kP50, {4'000});
  Add(results, {"rate", 1'500, "lockd", "slow-disks"}, kP50, {4'400});
  EXPECT_EQ(ToMarkdown(RatiosTable(results)),
            "| figure | lockd |\n"
            "| --- | --- |\n"
            "| acquire p50 with a slow leader against a healthy one | 18 |\n"
            "| acquire p50 on slow disks, 1,500 a second against one client | 1.1 |\n");
  EXPECT_THAT(ToMarkdown(results), ContainsRegex("## uncontended, slow-leader[^#]*8 ms[^#]*9,000"));
  EXPECT_THAT(ToHtml(results), HasSubstr("<h2>rate, slow-disks</h2>"));
}

TEST(CompareReport, FurtherBuildsAreAlsoShownAgainstTheFirst) {
  Results results;
  Add(results, At64("lockd@old"), kRate, {10, 20});
  Add(results, At64("lockd@a|b"), kRate, {20, 40});
  EXPECT_EQ(ToMarkdown(ChartTable(results, ChartsOf(results).at(0))),
            "| cycles a second | 64 in flight |\n"
            "| --- | --- |\n"
            "| lockd@old | 15 (10–20) |\n"
            "| lockd@a\\|b | 30 (20–40) |\n"
            "| lockd@a\\|b / lockd@old | 2 |\n");
}

TEST(CompareReport, TheCaptionAdmitsMissingRounds) {
  Results results;
  Add(results, At64("lockd"), kRate, {1, 1, 1});
  EXPECT_THAT(Caption(results), HasSubstr("Medians of 3 rounds"));
  Add(results, At64("redis"), kRate, {1, 1});
  EXPECT_THAT(Caption(results), HasSubstr("Medians of 2 to 3 rounds"));
}

TEST(CompareReport, EveryWorkloadHasATable) {
  for (const absl::string_view workload : kWorkloadNames) {
    Results results{"the command", "2026-01-02", {{"machine", "an abacus"}}};
    for (const char* figure : {kRate, "hand_overs_per_s", "server_cpu_percent", "keep_alives_per_s",
                               "first_lock_ms", "longest_turn_cpu_us", "command_p50_us"}) {
      Add(results, {std::string(workload), 1, "lockd"}, figure, {1});
    }
    EXPECT_THAT(
        ToMarkdown(results),
        ContainsRegex(absl::StrCat("## ", workload, ".*2026-01-02 with an abacus.*the command")));
  }
}

TEST(ComparePage, TextStaysText) {
  const std::string evil = "<img src=x onerror=\"a&'b\">";
  Results results{evil, evil, {{"machine", evil}}};
  Add(results, {"freeze", 0, "lockd@" + evil}, "first_lock_ms", {1});
  for (const uint64_t load : {1u, 8u, 64u})
    Add(results, {"uncontended", load, "lockd@" + evil}, kRate, {1});
  const std::string html = ToHtml(results);
  EXPECT_THAT(html, HasSubstr("&lt;img src=x onerror=&quot;a&amp;&#39;b&quot;&gt;"));
  EXPECT_THAT(html, Not(HasSubstr("<img")));
}

TEST(ComparePage, LoadsNothing) {
  Results results;
  Add(results, At64("lockd"), kRate, {1, 2});
  EXPECT_THAT(ToHtml(results), HasSubstr("<svg"));
  EXPECT_THAT(ToHtml(results), Not(ContainsRegex("://|src=|href=|url\\(|@import|<script")));
}

TEST(ComparePage, PlotsSurviveZerosGapsAndEqualValues) {
  for (const double value : {0.0, -5.0, 1.0, 1e9}) {
    const Spread spread{value, value, value};
    Chart chart{"w", "f", "about", "title", "unit", {1, 8, 64}, {{"lockd", {spread, {}, spread}}}};
    EXPECT_THAT(Plot(chart, {"lockd"}), Not(ContainsRegex("nan|inf")));
    chart.loads.pop_back();
    EXPECT_THAT(Plot(chart, {"lockd"}), Not(ContainsRegex("nan|inf")));
  }
}

}  // namespace
}  // namespace lockd::compare
