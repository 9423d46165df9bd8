// Tests the HTTP pages against a fake node.
#include "server/http/site.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <exception>
#include <functional>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "protocol/client_messages.h"
#include "server/http/samples.h"

namespace lockd::http {
namespace {

using ::testing::HasSubstr;
using Json = nlohmann::json;

class SiteTest : public ::testing::Test {
 protected:
  Response Get(const std::string& target, SiteOptions options = {}) {
    NodeQuerier querier(
        &io_, &io_,
        [this](const node::Credentials&, Opcode opcode, const std::string& request,
               const std::function<void(QueryResult)>& done) {
          if (is_silent_) return;
          ++asked_;
          done(AnswerTo(opcode, request));
        },
        std::chrono::milliseconds(is_silent_ ? 1 : 60'000));
    Site site(&querier, std::move(options));
    std::optional<Response> response;
    boost::asio::co_spawn(io_, site.Respond({"GET", target}),
                          [&response](const std::exception_ptr& error, Response got) {
                            EXPECT_EQ(error, nullptr);
                            response = std::move(got);
                          });
    io_.restart();
    io_.run();
    return response.value_or(Response{.status = 0, .body = "no response"});
  }

  QueryResult AnswerTo(Opcode opcode, const std::string& request) {
    if (!refusal_.ok()) return {.reply = refusal_, .diagnostics = {}};
    if (opcode == Opcode::kStatus) return {.reply = status_.SerializeAsString(), .diagnostics = {}};
    pb::ListLocksRequest wanted;
    EXPECT_TRUE(wanted.ParseFromString(request));
    EXPECT_TRUE(wanted.stale());
    // The node returns locks in table order, here with the last name first.
    pb::ListLocksReply reply;
    uint64_t at = wanted.cursor();
    for (; at < names_.size() && reply.locks_size() < static_cast<int>(wanted.count_max()); ++at) {
      pb::LockRecord* const lock = reply.add_locks();
      lock->set_lock_id(names_[names_.size() - 1 - at]);
      lock->set_status(pb::LOCK_STATUS_HELD);
    }
    reply.set_next_cursor(at < names_.size() ? at : 0);
    if (is_endless_) reply.set_next_cursor(at + 1);
    return {.reply = reply.SerializeAsString(), .diagnostics = {}};
  }

  void HaveLocks(int count) {
    for (int i = 0; i < count; ++i) names_.push_back(absl::StrCat("lock-", 10'000 + i));
  }

  boost::asio::io_context io_{1};
  pb::StatusReply status_;
  std::vector<std::string> names_;
  absl::Status refusal_;
  bool is_silent_ = false;
  bool is_endless_ = false;  // a list always has a next page
  int asked_ = 0;
};

TEST_F(SiteTest, ANodeThatFollowsALeaderIsHealthy) {
  status_.set_node_id(2);
  status_.set_leader_id(1);
  status_.set_role("follower");
  const Response response = Get("/health");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(Json::parse(response.body), Json({{"serving", true},
                                              {"leader_id", "1"},
                                              {"reason", "node 2 follows node 1"},
                                              {"problems", Json::array()}}));
}

TEST_F(SiteTest, ANodeWithoutLeaderIsAliveAndNotReady) {
  status_.set_node_id(2);
  status_.set_role("candidate");
  const Response response = Get("/health");
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(Json::parse(response.body)["serving"], false);
  EXPECT_EQ(Json::parse(response.body)["leader_id"], nullptr);
  EXPECT_EQ(Get("/health/live").status, 200);
}

TEST_F(SiteTest, OnlyAProblemThatMakesTheNodeUnusableFailsTheHealthCheck) {
  status_.set_node_id(1);
  status_.set_leader_id(1);
  status_.set_role("leader");
  pb::Problem* const problem = status_.add_problems();
  problem->set_code("commits_stalled");
  problem->set_message("not UTF-8: \xff");
  EXPECT_EQ(Get("/health").status, 200);
  problem->set_is_unusable(true);
  EXPECT_EQ(Get("/health").status, 503);
  EXPECT_EQ(Json::parse(Get("/health").body)["reason"], R"(node 1 is unusable: not UTF-8: \xff)");
}

TEST_F(SiteTest, ANodeThatStopsIsAliveAndNotReady) {
  refusal_ = absl::UnavailableError("this node is stopping");
  EXPECT_EQ(Get("/health").status, 503);
  EXPECT_EQ(Json::parse(Get("/health").body)["reason"], "this node is stopping");
  EXPECT_EQ(Json::parse(Get("/health").body)["problems"][0]["code"], "stopping");
  EXPECT_EQ(Get("/health/live").status, 200);
  EXPECT_EQ(Get("/metrics").status, 503);
}

TEST_F(SiteTest, ANodeThatDoesNotAnswerIsNotAlive) {
  is_silent_ = true;
  for (const char* const target :
       {"/health", "/health/live", "/metrics", "/locks", "/explain/a", "/overview"}) {
    const Response response = Get(target);
    EXPECT_EQ(response.status, 503) << target;
    EXPECT_THAT(response.body, HasSubstr("did not respond within")) << target;
  }
  EXPECT_EQ(Json::parse(Get("/health").body)["problems"][0]["code"], "unresponsive");
}

TEST_F(SiteTest, ALongListGoesOnWhereTheAnswerSays) {
  HaveLocks(1'050);
  std::vector<std::string> seen;
  std::string target = "/locks?prefix=lock-";
  int answers = 0;
  for (; !target.empty() && answers < 10; ++answers) {
    const Response response = Get(target, {.locks_max = 400});
    const Json locks = Json::parse(response.body);
    EXPECT_TRUE(std::is_sorted(locks.begin(), locks.end(), [](const Json& a, const Json& b) {
      return a["lock_id"] < b["lock_id"];
    }));
    for (const Json& lock : locks) seen.push_back(lock["lock_id"]);
    target = response.next;
  }
  EXPECT_EQ(answers, 3);
  std::sort(seen.begin(), seen.end());
  EXPECT_EQ(seen, names_);
}

TEST_F(SiteTest, AFolderWhoseScanDoesNotEndIsIncomplete) {
  is_endless_ = true;
  EXPECT_EQ(Json::parse(Get("/data/locks").body)["is_complete"], false);
}

TEST_F(SiteTest, ALimitIsReportedAsTooManyRequests) {
  refusal_ = absl::ResourceExhaustedError("too many list requests are waiting");
  EXPECT_EQ(Get("/data/locks").status, 429);
}

TEST(Samples, KeepRatesAndPercentilesOfTheLastIntervals) {
  Samples samples;
  Samples::Reading reading;
  for (size_t i = 0; i < Samples::kKept + 10; ++i) {
    reading.steady_ms += 2'000;
    reading.granted += 50;
    reading.latencies.Record(Latency::kAcquire, i < Samples::kKept ? 10'000'000 : 100'000);
    samples.Add(reading);
  }
  const auto kept = samples.ToJson();
  ASSERT_EQ(kept.size(), Samples::kKept);
  EXPECT_EQ(kept.back()["grants_per_s"], 25);
  EXPECT_EQ(kept.back()["acquire_p50_us"], 96);  // the middle of the bucket from 64 to 128
  EXPECT_TRUE(kept.back()["sync_p50_us"].is_null());
}

TEST_F(SiteTest, AsksForFewLocksAtATime) {
  HaveLocks(1'000);
  EXPECT_EQ(Json::parse(Get("/locks").body).size(), 1'000U);
  EXPECT_EQ(asked_, 10);
}

}  // namespace
}  // namespace lockd::http
