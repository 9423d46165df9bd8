// Tests of nodes that restart at new addresses, and of cloned nodes.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "protocol/raft.pb.h"
#include "tests/server/node/node_env.h"

namespace lockd::node {
namespace {

class Moves : public testing::Test {
 protected:
  Moves() {
    env.StartAll();
    env.AwaitLeader();
    env.RunFor(200);
  }

  void MoveTo(int id, const std::string& address) {
    if (env.IsUp(id)) env.Crash(id);
    env.options(id).peer_address = address;
  }
  // Sets --peers for the next start of every node.
  void SuggestAll(const std::vector<std::string>& addresses) {
    for (int id = 1; id <= 3; ++id) {
      env.options(id).address_hints.clear();
      for (size_t i = 0; i < addresses.size(); ++i) {
        env.options(id).address_hints.push_back(
            {.node_id = NodeId{i + 1}, .peer_address = addresses[i]});
      }
    }
  }
  // Returns true if every running node has `address` registered for node `id`.
  bool AllHave(int id, const std::string& address) {
    for (int at = 1; at <= 3; ++at) {
      if (!env.IsUp(at)) continue;
      const std::vector<state::Member>& members = env.node(at).database().members();
      if (members.size() != 3) return false;
      if (members[static_cast<size_t>(id - 1)].peer_address != address) return false;
    }
    return true;
  }
  void ExpectRegistered(int id, const std::string& address) {
    EXPECT_TRUE(env.RunUntil([&] { return AllHave(id, address); })) << "node " << id;
  }

  NodeEnv env{3};
};

TEST_F(Moves, OneAfterTheOtherTheyAreRegisteredWhereTheyAre) {
  for (int id = 3; id >= 1; --id) {
    const std::string address = absl::StrCat("new-", id, ":1");
    MoveTo(id, address);
    env.Start(id);
    ExpectRegistered(id, address);
  }
  env.RunFor(1'000);
  env.ExpectSameState();
  // The log now has all addresses, so a restart needs no hints.
  for (int id = 1; id <= 3; ++id) env.Crash(id);
  env.StartAll();
  EXPECT_NE(env.AwaitLeader(), 0);
}

TEST_F(Moves, AllAtOnceFindEachOtherByThePeersOfTheStart) {
  for (int id = 1; id <= 3; ++id) MoveTo(id, absl::StrCat("new-", id, ":1"));
  env.StartAll();
  env.RunFor(5'000);
  EXPECT_EQ(env.leader(), 0) << "nobody can know";
  for (int id = 1; id <= 3; ++id) env.Crash(id);
  SuggestAll({"new-1:1", "new-2:1", "new-3:1"});
  env.StartAll();
  ASSERT_NE(env.AwaitLeader(), 0);
  for (int id = 1; id <= 3; ++id) ExpectRegistered(id, absl::StrCat("new-", id, ":1"));
  env.RunFor(1'000);
  env.ExpectSameState();
}

TEST_F(Moves, AStaleEntryOfPeersReplacesNoNewerAddress) {
  MoveTo(3, "new-3:1");
  env.Start(3);
  ExpectRegistered(3, "new-3:1");
  for (int id = 1; id <= 3; ++id) env.Crash(id);
  SuggestAll({"peer-1:1", "peer-2:1", "peer-3:1"});
  env.StartAll();
  env.AwaitLeader();
  env.RunFor(2'000);
  EXPECT_TRUE(AllHave(3, "new-3:1"));
}

// The nodes crash right after writing the move, so they must use an entry that is not known to be
// committed.
TEST_F(Moves, AMoveThatStandsInTheLogCountsAtAStart) {
  MoveTo(2, "new-2:1");
  MoveTo(3, "new-3:1");
  SuggestAll({"peer-1:1", "new-2:1", "new-3:1"});
  env.Start(2);
  env.Start(3);
  for (int id = 2; id <= 3; ++id) ExpectRegistered(id, absl::StrCat("new-", id, ":1"));
  env.RunFor(200);
  for (int id = 1; id <= 3; ++id) {
    env.Crash(id);
    env.hard_state(id).commit = raft::Index{1};
  }
  SuggestAll({});
  env.Start(2);
  env.Start(3);
  EXPECT_NE(env.AwaitLeader(), 0);
}

// A node that responds at two addresses keeps its registered one.
TEST_F(Moves, AnotherNameIsNoMove) {
  pb::ChangeMembersRequest add;
  add.set_action(pb::MEMBER_ACTION_ADD);
  add.set_peer_address("peer-4:1");
  const int leader = env.AwaitLeader();
  TestClient admin(env, leader);
  (void)admin.Call<pb::ChangeMembersReply>(Opcode::kChangeMembers, add);
  env.AddJoiner(4, leader);
  env.alias(4) = "four:1";
  env.options(4).peer_address = "peer-4:1";
  env.Start(4);
  env.RunFor(2'000);
  ASSERT_EQ(env.node(leader).database().members().size(), 4u);
  env.Crash(4);
  env.RunFor(1'000);
  // From now on, the node advertises its other address.
  env.options(4).peer_address = "four:1";
  env.alias(4) = "peer-4:1";
  env.Start(4);
  env.RunFor(3'000);
  EXPECT_EQ(env.node(env.AwaitLeader()).database().members()[3].peer_address, "peer-4:1");
  EXPECT_FALSE(env.Noted(leader, "has moved"));
}

// ---- Moves that an operator reports

class ToldMoves : public Moves {
 protected:
  pb::ChangeMembersReply Tell(int id, const std::string& address) {
    TestClient admin(env, env.AwaitLeader());
    return admin.Call<pb::ChangeMembersReply>(Opcode::kChangeMembers, Update(id, address));
  }
  static pb::ChangeMembersRequest Update(int id, const std::string& address) {
    pb::ChangeMembersRequest update;
    update.set_action(pb::MEMBER_ACTION_UPDATE);
    update.set_node_id(static_cast<uint64_t>(id));
    update.set_peer_address(address);
    return update;
  }
  int Follower() { return OtherThan(env.AwaitLeader()); }
  // Returns the member as the leader has it registered.
  state::Member Registered(int id) {
    return env.node(env.AwaitLeader()).database().members().at(static_cast<size_t>(id - 1));
  }
  bool HasAll(int id) {
    return env.node(id).raft().applied_index() ==
           env.node(env.AwaitLeader()).raft().applied_index();
  }
};

// The member advertises its old address, but listens at a new one.
TEST_F(ToldMoves, FindAMemberThatNobodyReaches) {
  const int moved = Follower();
  const std::string old = env.options(moved).peer_address;
  env.Crash(moved);
  env.Start(moved);
  env.options(moved).peer_address = "new:1";
  env.alias(moved) = "";
  {
    TestClient client(env, env.AwaitLeader());
    client.Open();
  }
  env.RunFor(2'000);
  EXPECT_FALSE(HasAll(moved));
  EXPECT_EQ(Registered(moved).peer_address, old) << "it cannot say so itself";

  const pb::ChangeMembersReply reply = Tell(moved, "new:1");
  EXPECT_EQ(reply.result(), pb::CHANGE_MEMBERS_RESULT_DONE);
  EXPECT_EQ(reply.node_id(), static_cast<uint64_t>(moved));
  EXPECT_EQ(reply.members(moved - 1).peer_address(), "new:1");
  EXPECT_TRUE(env.RunUntil([&] { return HasAll(moved) && AllHave(moved, "new:1"); }));
  env.RunFor(3'000);
  EXPECT_TRUE(AllHave(moved, "new:1")) << "what it says of itself does not undo it";
  EXPECT_EQ(Registered(moved).incarnation, env.options(moved).incarnation);
  EXPECT_EQ(Registered(moved).role, state::MemberRole::kVoter);
  env.ExpectSameState();
}

TEST_F(ToldMoves, CountBeforeTheMemberIsThere) {
  const int moved = Follower();
  env.Crash(moved);
  env.RunFor(500);
  std::vector<std::string> dialled;
  env.on_actions = [&](int, const NodeActions& actions) {
    for (const PeerDial& dial : actions.dials) {
      if (dial.peer == NodeId{static_cast<uint64_t>(moved)}) dialled.push_back(dial.address);
    }
  };
  EXPECT_EQ(Tell(moved, "new:1").result(), pb::CHANGE_MEMBERS_RESULT_DONE);
  dialled.clear();
  env.RunFor(3'000);
  EXPECT_NE(std::find(dialled.begin(), dialled.end(), "new:1"), dialled.end());
  EXPECT_TRUE(AllHave(moved, "new:1")) << "nobody has answered at the old address since";
}

// An operator's typo does not cut off a working node.
TEST_F(ToldMoves, AreCorrectedByAMemberThatAnswersWhereItWas) {
  const int still_there = Follower();
  const std::string address = env.options(still_there).peer_address;
  EXPECT_EQ(Tell(still_there, "wrong:1").result(), pb::CHANGE_MEMBERS_RESULT_DONE);
  ExpectRegistered(still_there, address);
  env.RunFor(1'000);
  EXPECT_TRUE(HasAll(still_there));
}

TEST_F(ToldMoves, AreRefusedForNobodyAndForAnAddressInUse) {
  EXPECT_EQ(Tell(9, "new:1").result(), pb::CHANGE_MEMBERS_RESULT_NO_SUCH_MEMBER);
  const pb::ChangeMembersReply used = Tell(3, "peer-2:1");
  EXPECT_EQ(used.result(), pb::CHANGE_MEMBERS_RESULT_ADDRESS_USED);
  EXPECT_EQ(used.node_id(), 3u);
  EXPECT_EQ(Tell(3, "peer-3:1").result(), pb::CHANGE_MEMBERS_RESULT_DONE) << "it is there";
  EXPECT_TRUE(AllHave(3, "peer-3:1"));
  TestClient admin(env, env.AwaitLeader());
  for (const auto& bad : {Update(0, "new:1"), Update(3, ""), Update(3, "0.0.0.0:1"),
                          Update(3, std::string(kAddressBytesMax, 'x') + ":1")}) {
    EXPECT_EQ(admin.CallError(Opcode::kChangeMembers, bad).code(), pb::ERROR_CODE_INVALID_ARGUMENT)
        << bad.ShortDebugString();
  }
}

// A member that has never started has no incarnation, before or after the update.
TEST_F(ToldMoves, ReachOneThatWasAddedAtTheWrongAddress) {
  pb::ChangeMembersRequest add;
  add.set_action(pb::MEMBER_ACTION_ADD);
  add.set_peer_address("wrong:1");
  const int leader = env.AwaitLeader();
  TestClient admin(env, leader);
  (void)admin.Call<pb::ChangeMembersReply>(Opcode::kChangeMembers, add);
  EXPECT_EQ(Tell(4, "peer-4:1").result(), pb::CHANGE_MEMBERS_RESULT_DONE);
  env.AddJoiner(4, leader);
  env.Start(4);
  EXPECT_TRUE(env.RunUntil([&] {
    const std::vector<state::Member>& members = env.node(leader).database().members();
    return members.size() == 4 && members[3].role == state::MemberRole::kVoter;
  }));
  EXPECT_EQ(env.node(leader).database().members()[3].incarnation, env.options(4).incarnation);
}

// ---- Copies

class Copies : public Moves {
 protected:
  // Sends node 1 a hello from a copy of node 3 at `address`. Returns the reason if it is refused.
  std::optional<pb::Reason> SayAt(const std::string& address, uint64_t last_index) {
    pb::PeerHello hello;
    hello.set_magic(kPeerMagic);
    hello.set_feature_level_max(state::kFeatureLevelMax);
    hello.set_version_min(1);
    hello.set_version_max(1);
    hello.set_cluster_id(env.directory_cluster(3).value());
    hello.set_cluster_name("test");
    hello.set_node_id(3);
    hello.set_incarnation(env.options(3).incarnation.value());
    hello.set_has_log(true);
    hello.set_term(1);
    hello.set_peer_address(address);
    hello.set_last_index(last_index);
    const int to = env.AwaitLeader() == 3 ? 1 : env.AwaitLeader();
    const PeerLinkId link = env.AcceptStranger(to);
    std::string bytes;
    AppendFrame(bytes, {.opcode = Opcode::kHello, .flags = 0, .group = {}, .request_id = 0}, hello);
    env.SendPeerBytes(to, link, bytes);
    env.Settle();
    if (!env.PeerWasClosed(to, link)) return std::nullopt;
    return env.TakePeerReceived(to, link).back().As<pb::Reason>();
  }
};

TEST_F(Copies, OfANodeThatStillAnswersAreRefusedWithBothAddresses) {
  const std::optional<pb::Reason> reason = SayAt("copy:1", 1'000);
  ASSERT_TRUE(reason.has_value());
  EXPECT_NE(reason->message().find("copy:1"), std::string::npos);
  EXPECT_NE(reason->message().find("peer-3:1"), std::string::npos);
  env.RunFor(2'000);
  EXPECT_TRUE(AllHave(3, "peer-3:1"));
  env.ExpectSameState();
}

TEST_F(Copies, WithLessThanWasAcknowledgedAreRefusedByTheLeader) {
  int leader = env.AwaitLeader();
  if (leader == 3) {
    env.Isolate(3);
    leader = AwaitLeaderOtherThan(env, 3);
    env.Rejoin(3);
  }
  TestClient client(env, leader);
  client.Open();
  env.RunFor(1'000);
  env.Crash(3);
  env.RunFor(100);
  const std::optional<pb::Reason> reason = SayAt("copy:1", 1);
  ASSERT_TRUE(reason.has_value());
  EXPECT_NE(reason->message().find("older state"), std::string::npos) << reason->message();
  EXPECT_NE(reason->message().find("copy:1"), std::string::npos);
  EXPECT_NE(reason->message().find("peer-3:1"), std::string::npos);
  EXPECT_FALSE(SayAt("moved:1", 1'000).has_value());
}

}  // namespace
}  // namespace lockd::node
