// The HTTP port of real nodes, as load balancers, Prometheus and scripts use it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/server/http/http_ports.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

using Json = nlohmann::json;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr char kHostileName[] = "<script>alert(1)</script>";

// Returns `json` without the fields that change over time.
Json Lasting(Json json) {
  if (json.is_array()) {
    for (Json& one : json) one = Lasting(one);
    return json;
  }
  for (const char* const key : {"applied_index", "age_ms", "expiration_time"}) json.erase(key);
  for (Json& hold : json["holders"]) hold.erase("expiration_time");
  if (json.contains("queue")) {
    for (Json& waiter : json["queue"]) waiter.erase("waiting_ms");
  }
  return json;
}

TEST_F(HttpPorts, LoadBalancersLearnWhichNodesHaveALeader) {
  for (size_t node = 0; node < cluster_.size(); ++node) {
    const Json health = GetJson(node, "/health");
    EXPECT_EQ(health["serving"], true);
    EXPECT_EQ(health["leader_id"], absl::StrCat(leader_ + 1));
  }
  const size_t last = (leader_ + 1) % cluster_.size();
  for (size_t node = 0; node < cluster_.size(); ++node) {
    if (node != last) cluster_.Kill(node);
  }
  EXPECT_TRUE(Eventually([&] { return Get(last, "/health").status == 503; }));
  EXPECT_THAT(Get(last, "/health").body, HasSubstr("\"serving\":false"));
  EXPECT_EQ(Get(last, "/health/live").status, 200);
}

TEST_F(HttpPorts, TheLeaderTellsHowFarTheOthersAre) {
  const size_t other = (leader_ + 1) % cluster_.size();
  const std::string connected = absl::StrCat("lockd_follower_connected{node_id=\"", other + 1);
  EXPECT_THAT(Get(leader_, "/metrics").body, HasSubstr(connected + "\"} 1"));
  EXPECT_THAT(Get(other, "/metrics").body, Not(HasSubstr("lockd_follower")));
  cluster_.Kill(other);
  EXPECT_TRUE(Eventually([&] {
    return Get(leader_, "/metrics").body.find(connected + "\"} 0") != std::string::npos;
  }));
}

TEST_F(HttpPort, ShowsLocksAsLockctlDoes) {
  const Process holder = Hold("orders/1");
  const Process hostile = Hold(kHostileName);
  const Process waiter = StartLockctl({"lock", "orders/1", "--", "true"});
  EXPECT_TRUE(Eventually([&] { return GetJson(0, "/explain/orders/1")["waiters"] == 1; }));
  EXPECT_EQ(Lasting(GetJson(0, "/explain/orders%2F1")),
            Lasting(FromLockctl({"explain", "orders/1"})));
  EXPECT_EQ(Lasting(GetJson(0, "/locks")), Lasting(FromLockctl({"list"})));
  const Json some = GetJson(0, "/locks?prefix=%3Cscript");
  ASSERT_EQ(some.size(), 1u);
  EXPECT_EQ(some[0]["lock_id"], kHostileName);

  const Json overview = GetJson(0, "/overview");
  EXPECT_EQ(overview["node"]["waiters"], 1);
  EXPECT_EQ(overview["contended"][0]["lock_id"], "orders/1");
}

TEST_F(HttpPort, RemembersWhichLocksWereLost) {
  const Process holder = Hold("reports");
  Process unlock = StartLockctl({"unlock", "reports", "--now", "--reason", "test"});
  EXPECT_EQ(unlock.Await(), 0) << unlock.error();
  const Json lost = GetJson(0, "/overview")["lost"];
  ASSERT_EQ(lost.size(), 1u) << lost;
  EXPECT_EQ(lost[0]["lock_id"], "reports");
  EXPECT_EQ(lost[0]["reason"], "revoked");
  EXPECT_THAT(Get(0, "/metrics").body, HasSubstr("\nlockd_locks_lost_total 1\n"));
}

}  // namespace
}  // namespace lockd::e2e
