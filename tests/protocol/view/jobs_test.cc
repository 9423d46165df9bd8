#include "protocol/view/jobs.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace lockd {
namespace {

constexpr int64_t kHourMs = 3'600'000;

// Markers are written in the order of the list. Each has its hour and how many hours it is kept.
struct WrittenMarker {
  const char* name;
  int64_t hour;
  int64_t keep_hours = 72;
};

// Returns the state of the only job, and checks that the order of the scan does not matter.
std::string StateOfJob(const std::vector<WrittenMarker>& markers, int64_t hour,
                       int64_t within_hours = 0) {
  std::vector<size_t> order;
  for (size_t i = 0; i < markers.size(); ++i) order.push_back(i);
  std::string state;
  do {
    JobTable table(0);
    table.Expect("a");
    for (const size_t i : order) {
      const WrittenMarker& marker = markers[i];
      table.Add(ParseMarkerName(marker.name).value(),
                {FencingToken(i + 1), marker.hour * kHourMs,
                 (marker.hour + marker.keep_hours) * kHourMs});
    }
    const std::string found(
        ToString(table.jobs().at(0).StateAt(hour * kHourMs, within_hours * kHourMs)));
    EXPECT_TRUE(state.empty() || state == found);
    state = found;
  } while (std::next_permutation(order.begin(), order.end()));
  return state;
}

TEST(Jobs, AMarkerIsSplitAtItsLastSeparator) {
  const std::pair<const char*, const char*> cases[] = {{"a/done/1", "a done 1"},
                                                       {"a/b/failed/2030/01", "a/b failed 2030/01"},
                                                       {"a/failed/done/1", "a/failed done 1"},
                                                       {"a/done/failed/1", "a/done failed 1"},
                                                       {"a/done/1/done/", "a done 1/done/"},
                                                       {"a//done//", "a/ done /"},
                                                       {"a/failed", ""},
                                                       {"a/done/", ""},
                                                       {"/done/1", ""},
                                                       {"done/1", ""},
                                                       {"a/undone/1", ""},
                                                       {"", ""}};
  for (const auto& [name, expected] : cases) {
    const std::optional<MarkerName> parts = ParseMarkerName(name);
    EXPECT_EQ(parts
                  ? absl::StrCat(parts->job, parts->is_failure ? " failed " : " done ", parts->key)
                  : "",
              expected)
        << name;
  }
}

TEST(Jobs, TheNewestMarkerDecides) {
  EXPECT_EQ(StateOfJob({}, 0), "missing");
  EXPECT_EQ(StateOfJob({{"a/failed/1", 0}}, 1), "failed");
  EXPECT_EQ(StateOfJob({{"a/failed/1", 0}, {"a/done/1", 1}}, 2), "done");
  EXPECT_EQ(StateOfJob({{"a/failed/1", 0}, {"a/done/2", 24}}, 25), "done");
  EXPECT_EQ(StateOfJob({{"a/failed/1", 0}, {"a/done/1", 1}, {"a/failed/2", 24}}, 25), "failed");
  EXPECT_EQ(StateOfJob({{"a/done/1", 0}, {"a/failed/2", 24}}, 40), "failed");
  // The clock of the second leader is behind.
  EXPECT_EQ(StateOfJob({{"a/done/1", 5}, {"a/failed/2", 4}}, 6), "failed");
}

TEST(Jobs, ALateFailureDoesNotUndoTheSuccessOfItsPeriod) {
  EXPECT_EQ(StateOfJob({{"a/done/1", 0}, {"a/failed/1", 1}}, 2), "done");
}

TEST(Jobs, ABackfillDoesNotHideAFailure) {
  EXPECT_EQ(StateOfJob({{"a/failed/2", 0}, {"a/done/1", 1}}, 2), "failed");
  EXPECT_EQ(StateOfJob({{"a/failed/2", 0}, {"a/done/2", 1}, {"a/done/1", 2}}, 3), "done");
  EXPECT_EQ(StateOfJob({{"a/failed/9", 0}, {"a/done/10", 1}}, 2), "done");
}

TEST(Jobs, AJobIsMissingSoonAfterItsNextPeriod) {
  const std::vector<WrittenMarker> daily = {{"a/done/1", 0}, {"a/done/2", 24}};
  EXPECT_EQ(StateOfJob(daily, 24 + 26), "done");
  EXPECT_EQ(StateOfJob(daily, 24 + 27), "missing");
  EXPECT_EQ(StateOfJob(daily, 24 + 27, /*within_hours=*/30), "done");
  EXPECT_EQ(StateOfJob(daily, 24 + 2, /*within_hours=*/1), "missing");
  EXPECT_EQ(StateOfJob({{"a/done/2030-01", 0, 744}}, 743), "done");
  EXPECT_EQ(StateOfJob({{"a/done/2030-01", 0, 744}}, 745), "missing");
}

TEST(Jobs, ALongKeepDoesNotHideAJobThatHasStopped) {
  std::vector<WrittenMarker> runs = {
      {"a/done/1", 0, 744}, {"a/done/2", 24, 744}, {"a/done/3", 48, 744}, {"a/done/4", 72, 744}};
  EXPECT_EQ(StateOfJob(runs, 72 + 26), "done");
  EXPECT_EQ(StateOfJob(runs, 72 + 27), "missing");
  runs.push_back({"a/done/5", 144, 744});  // after a weekend
  EXPECT_EQ(StateOfJob(runs, 144 + 79), "done");
  EXPECT_EQ(StateOfJob(runs, 144 + 80), "missing");
}

TEST(Jobs, AFullTableStillUpdatesItsJobs) {
  JobTable table(1);
  table.Expect("expected");
  table.Expect("expected");
  const auto add = [&table](const char* name) {
    table.Add(ParseMarkerName(name).value(), {FencingToken(1), 0, kHourMs});
  };
  add("first/done/1");
  EXPECT_TRUE(table.is_complete());
  for (const char* name : {"second/done/1", "first/failed/2", "expected/done/1"}) add(name);
  EXPECT_FALSE(table.is_complete());
  ASSERT_EQ(table.jobs().size(), 2U);
  EXPECT_TRUE(table.jobs()[0].last_success.has_value());
  EXPECT_TRUE(table.jobs()[1].last_failure.has_value());
}

}  // namespace
}  // namespace lockd
