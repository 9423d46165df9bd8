// Tests the output of `lockctl top`.
#include "tools/lockctl/view/top_view.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <vector>

namespace lockd::lockctl {
namespace {

using ::testing::HasSubstr;
using namespace std::chrono_literals;

LockRecord LockWithWaiters(const std::string& name, uint64_t waiters) {
  LockRecord lock;
  lock.lock_id = name;
  lock.waiters = waiters;
  lock.held = true;
  lock.token = FencingToken(7);
  lock.session_id = SessionId(5);
  lock.owner_id = "web-1.example.org:4711";
  return lock;
}

cli::NodeReport NodeAt(uint64_t node, uint64_t applied_index, uint64_t cpu_us) {
  NodeStatus status;
  status.node_id = status.leader_id = NodeId(node);
  status.role = "leader";
  status.cluster_name = "demo";
  status.applied_index = applied_index;
  status.process_cpu_us = cpu_us;
  status.rss_bytes = 40 << 20;
  return {"10.0.0." + std::to_string(node) + ":7420", NodeId(node), status};
}

TopView TwoSecondsOf(const cli::NodeReport& before, const cli::NodeReport& now) {
  TopView view;
  view.now.at = view.before.at + 2s;
  view.before.reports = {before};
  view.now.reports = {now};
  return view;
}

TEST(ContendedLocks, KeepsThoseWithTheMostWaiters) {
  ContendedLocks locks;
  for (uint64_t page = 0; page < 3; ++page) {
    std::vector<LockRecord> records = {LockWithWaiters("none", 0)};
    for (uint64_t i = 1; i <= 10; ++i) {
      records.push_back(LockWithWaiters("n" + std::to_string(page), i * 10 + page));
    }
    EXPECT_TRUE(locks.Add(records).ok());
  }
  ASSERT_EQ(locks.locks().size(), ContendedLocks::kKept);
  EXPECT_EQ(locks.locks().front().waiters, 102u);
  EXPECT_EQ(locks.locks().back().waiters, 41u);
  EXPECT_FALSE(locks.is_partial());
  EXPECT_TRUE(locks.StartOver().ok());
  EXPECT_TRUE(locks.locks().empty());
}

TEST(ContendedLocks, ShowsNoHolderWhileAHandOverIsDeferred) {
  LockRecord lock;
  lock.lock_id = "free";
  lock.waiters = 3;
  ContendedLocks locks;
  EXPECT_TRUE(locks.Add({lock}).ok());
  EXPECT_THAT(ToText(locks), HasSubstr("no client"));
  EXPECT_TRUE(ToJson(locks)[0]["session_id"].is_null());
  EXPECT_TRUE(ToJson(locks)[0]["owner_id"].is_null());
}

TEST(ContendedLocks, AFailedReadIsNotShownAsAnEmptyList) {
  TopView view;
  view.now.contended.Finish(absl::DeadlineExceededError("timed out"));
  EXPECT_EQ(ToText(view.now.contended), "cannot read the locks: timed out\n");
  EXPECT_EQ(ToJson(view)["locks_partial"], true);
}

TEST(TopView, TwoMeasurementsMakeRates) {
  const TopView view = TwoSecondsOf(NodeAt(1, 1'000, 0), NodeAt(1, 3'000, 500'000));
  const nlohmann::ordered_json node = ToJson(view)["nodes"][0];
  EXPECT_EQ(node["entries_per_s"], 1'000);
  EXPECT_EQ(node["cpu_percent"], 25);
  EXPECT_THAT(ToText(view), HasSubstr("demo: 0 sessions, 0 locks, 0 waiters; node 1 leads\n"));
  EXPECT_THAT(ToText(view), HasSubstr("no lock has waiters\n"));
}

TEST(TopView, ANodeThatHasJustAnsweredHasNoRates) {
  TopView view = TwoSecondsOf(NodeAt(1, 1'000, 0), NodeAt(2, 3'000, 0));
  EXPECT_TRUE(ToJson(view)["nodes"][0]["entries_per_s"].is_null());
  view.now.reports = {{"10.0.0.3:7420", NodeId(3), absl::UnavailableError("refused")}};
  EXPECT_THAT(ToText(view), HasSubstr("no answer at 10.0.0.3:7420"));
}

TEST(TopView, FitsIntoASmallTerminal) {
  TopView view = TwoSecondsOf(NodeAt(1, 1'000, 0), NodeAt(1, 3'000, 0));
  std::vector<LockRecord> locks;
  for (uint64_t i = 0; i < 30; ++i) {
    locks.push_back(LockWithWaiters(std::string(70, 'x') + std::to_string(i), 100 + i));
  }
  EXPECT_TRUE(view.now.contended.Add(locks).ok());
  const std::string text = ToText(view, {.shows_unicode = false, .columns = 80}, 23);
  EXPECT_EQ(std::count(text.begin(), text.end(), '\n'), 23);
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    EXPECT_LE(cli::ColumnsOf(line), 80u) << line;
  }
}

}  // namespace
}  // namespace lockd::lockctl
