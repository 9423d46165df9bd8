// Operators read and change the cluster's settings.
#include "server/node/replication/setting_changes.h"

#include <gmock/gmock.h>

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

using ::testing::HasSubstr;
using Values = std::vector<std::pair<std::string, uint64_t>>;

pb::ChangeSettingsRequest SettingsOf(const Values& values) {
  pb::ChangeSettingsRequest request;
  for (const auto& [name, value] : values) {
    pb::Setting& setting = *request.add_settings();
    setting.set_name(name);
    setting.set_value(value);
  }
  return request;
}

template <typename Reply>
std::map<std::string, uint64_t> ValuesOf(const Reply& reply) {
  std::map<std::string, uint64_t> values;
  for (const pb::Setting& setting : reply.settings()) values[setting.name()] = setting.value();
  return values;
}

class SettingChange : public ::testing::Test {
 protected:
  SettingChange() {
    env.StartAll();
    leader = env.AwaitLeader();
    env.RunFor(200);
  }
  std::map<std::string, uint64_t> Get() {
    TestClient client(env, env.AwaitLeader());
    return ValuesOf(
        client.Call<pb::GetSettingsReply>(Opcode::kGetSettings, pb::GetSettingsRequest()));
  }

  NodeEnv env{3};
  int leader = 0;
};

TEST_F(SettingChange, SeveralChangeTogetherOnEachNodeAndTheOthersStay) {
  std::map<std::string, uint64_t> expected = Get();
  EXPECT_EQ(expected.size(), 10u);
  EXPECT_EQ(expected["sessions_max"], state::Settings{}.sessions_max);
  expected["sessions_max"] = 5;
  expected["session_ttl_ms_min"] = 2'000;
  TestClient admin(env, leader);
  const auto reply = admin.Call<pb::ChangeSettingsReply>(
      Opcode::kChangeSettings, SettingsOf({{"sessions_max", 5}, {"session_ttl_ms_min", 2'000}}));
  EXPECT_EQ(ValuesOf(reply), expected);
  EXPECT_EQ(Get(), expected);
  EXPECT_TRUE(env.Noted(leader, "changes settings: sessions_max=5 session_ttl_ms_min=2000"));
  env.RunFor(500);
  for (int id = 1; id <= 3; ++id) {
    EXPECT_EQ(env.node(id).database().settings().sessions_max, 5u);
  }
  env.ExpectSameState();
}

// Each change arrives while the earlier ones are still in flight.
TEST_F(SettingChange, NoneUndoesAnother) {
  TestClient one(env, leader);
  TestClient two(env, leader);
  for (int id = 1; id <= env.count(); ++id) env.HoldDisk(id);
  const uint32_t first = one.Send(Opcode::kChangeSettings, SettingsOf({{"sessions_max", 5}}));
  env.Settle();
  const uint32_t second = two.Send(Opcode::kChangeSettings, SettingsOf({{"locks_max", 6}}));
  const uint32_t third = one.Send(Opcode::kChangeSettings, SettingsOf({{"waiters_max", 7}}));
  env.Settle();
  for (int id = 1; id <= env.count(); ++id) env.ReleaseDisk(id);
  env.RunFor(200);
  EXPECT_TRUE(one.ReplyTo(first).has_value());
  EXPECT_TRUE(two.ReplyTo(second).has_value());
  const std::optional<Received> last = one.ReplyTo(third);
  ASSERT_TRUE(last.has_value());
  auto values = ValuesOf(last->As<pb::ChangeSettingsReply>());
  EXPECT_EQ(values["sessions_max"], 5u);
  EXPECT_EQ(values["locks_max"], 6u);
  EXPECT_EQ(values["waiters_max"], 7u);
}

TEST_F(SettingChange, ARefusalSaysWhatIsAllowedAndChangesNothing) {
  const std::map<std::string, uint64_t> before = Get();
  const raft::Index last = env.node(leader).raft().last_index();
  struct Row {
    Values values;
    std::string said;
  };
  const std::vector<Row> rows = {
      {{}, "names no setting"},
      {{{"locks_max", 5}, {"sessions_max", 0}}, "sessions_max is 0, must be in 1..1073741824"},
      {{{"locks_max", 5}, {"session_max", 7}}, "did you mean sessions_max?"},
      {{{"locks_max", 5}, {"locks_max", 6}}, "locks_max is named twice"},
      {{{"session_ttl_ms_max", 999}}, "session_ttl_ms_max is 999, must be in 1000.."},
  };
  TestClient admin(env, leader);
  for (const Row& row : rows) {
    const pb::Error error = admin.CallError(Opcode::kChangeSettings, SettingsOf(row.values));
    EXPECT_EQ(error.code(), pb::ERROR_CODE_INVALID_ARGUMENT);
    EXPECT_THAT(error.message(), HasSubstr(row.said));
  }
  EXPECT_EQ(env.node(leader).raft().last_index(), last);
  EXPECT_EQ(Get(), before);
  // One request may change both ends of a range.
  (void)admin.Call<pb::ChangeSettingsReply>(
      Opcode::kChangeSettings,
      SettingsOf({{"session_ttl_ms_max", 999}, {"session_ttl_ms_min", 500}}));
}

TEST_F(SettingChange, OnlyTheLeaderDoesIt) {
  TestClient elsewhere(env, OtherThan(leader));
  for (const pb::Error& error :
       {elsewhere.CallError(Opcode::kChangeSettings, SettingsOf({{"locks_max", 5}})),
        elsewhere.CallError(Opcode::kGetSettings, pb::GetSettingsRequest())}) {
    EXPECT_EQ(error.code(), pb::ERROR_CODE_NOT_LEADER);
    EXPECT_EQ(error.leader().node_id(), static_cast<uint64_t>(leader));
  }
}

// An isolated leader neither returns possibly stale settings nor confirms a change.
TEST_F(SettingChange, ALeaderWithoutAMajorityPromisesNothing) {
  TestClient admin(env, leader);
  env.Isolate(leader);
  const std::vector<uint32_t> requests = {
      admin.Send(Opcode::kChangeSettings, SettingsOf({{"sessions_max", 5}})),
      admin.Send(Opcode::kChangeSettings, SettingsOf({{"sessions_max", 6}})),
      admin.Send(Opcode::kGetSettings, pb::GetSettingsRequest())};
  env.RunFor(3'000);
  for (const uint32_t request : requests) {
    const std::optional<Received> reply = admin.ReplyTo(request);
    ASSERT_TRUE(reply.has_value());
    EXPECT_TRUE(reply->is_error());
  }
  env.Rejoin(leader);
  env.RunFor(1'000);
  EXPECT_EQ(Get()["sessions_max"], state::Settings{}.sessions_max);
  // The next term starts with no change in flight.
  TestClient again(env, env.AwaitLeader());
  const auto reply = again.Call<pb::ChangeSettingsReply>(Opcode::kChangeSettings,
                                                         SettingsOf({{"sessions_max", 7}}));
  EXPECT_EQ(ValuesOf(reply)["sessions_max"], 7u);
}

TEST_F(SettingChange, ThoseThatWaitAreBounded) {
  TestClient admin(env, leader);
  env.Isolate(leader);
  uint32_t last = 0;
  for (size_t i = 0; i < SettingChanges::kWaitingMax + 2; ++i) {
    last = admin.Send(Opcode::kChangeSettings, SettingsOf({{"sessions_max", 5 + i}}));
    env.Settle();
  }
  const std::optional<Received> reply = admin.ReplyTo(last);
  ASSERT_TRUE(reply.has_value());
  EXPECT_EQ(reply->As<pb::Error>().code(), pb::ERROR_CODE_RESOURCE_EXHAUSTED);
  EXPECT_GT(reply->As<pb::Error>().retry_after_ms(), 0u);
}

}  // namespace
}  // namespace lockd::node
