// What an answer says is what its record says; what this client does not know is an error, never
// something else that it knows.
#include "protocol/view/record_wire.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <set>

#include "protocol/lock.pb.h"
#include "protocol/metrics.h"

namespace lockd {
namespace {

client::pb::ChangeMembersReply DoneReply() {
  client::pb::ChangeMembersReply reply;
  reply.set_result(client::pb::CHANGE_MEMBERS_RESULT_DONE);
  reply.set_node_id(4);
  reply.set_cluster_name("demo");
  client::pb::MemberRecord* const voter = reply.add_members();
  voter->set_node_id(1);
  voter->set_peer_address("a:1");
  voter->set_client_address("a:2");
  voter->set_incarnation(77);
  voter->set_role(client::pb::MEMBER_ROLE_VOTER);
  client::pb::MemberRecord* const learner = reply.add_members();
  learner->set_node_id(4);
  learner->set_peer_address("d:1");
  learner->set_role(client::pb::MEMBER_ROLE_LEARNER);
  return reply;
}

TEST(RecordWire, AChangeOfMembersSaysWhoIsOne) {
  const auto record = ToRecord(DoneReply());
  ASSERT_TRUE(record.ok()) << record.status();
  EXPECT_EQ(record->status, ChangeMembersStatus::kDone);
  EXPECT_EQ(record->node_id, NodeId(4));
  EXPECT_EQ(record->cluster_name, "demo");
  ASSERT_EQ(record->members.size(), 2u);
  EXPECT_EQ(record->members[0].client_address, "a:2");
  EXPECT_EQ(record->members[0].role, MemberRole::kVoter);
  EXPECT_TRUE(record->members[0].was_seen);
  EXPECT_EQ(record->members[1].node_id, NodeId(4));
  EXPECT_EQ(record->members[1].peer_address, "d:1");
  EXPECT_EQ(record->members[1].role, MemberRole::kLearner);
  EXPECT_FALSE(record->members[1].was_seen);
}

TEST(RecordWire, EveryResultAndRoleOfTheProtocolHasAValueOfItsOwn) {
  std::set<ChangeMembersStatus> statuses;
  const auto* const results = pb::ChangeMembersResult_descriptor();
  for (int i = 1; i < results->value_count(); ++i) {
    client::pb::ChangeMembersReply reply = DoneReply();
    reply.set_result(static_cast<client::pb::ChangeMembersResult>(results->value(i)->number()));
    const auto record = ToRecord(reply);
    ASSERT_TRUE(record.ok()) << results->value(i)->name();
    EXPECT_TRUE(statuses.insert(record->status).second) << results->value(i)->name();
  }
  std::set<MemberRole> known;
  const auto* const roles = pb::MemberRole_descriptor();
  for (int i = 1; i < roles->value_count(); ++i) {
    client::pb::ChangeMembersReply reply = DoneReply();
    reply.mutable_members(0)->set_role(
        static_cast<client::pb::MemberRole>(roles->value(i)->number()));
    const auto record = ToRecord(reply);
    ASSERT_TRUE(record.ok()) << roles->value(i)->name();
    EXPECT_TRUE(known.insert(record->members[0].role).second) << roles->value(i)->name();
  }
}

// Of a reply with a `result` and a time.
template <typename Status, typename Reply>
void ExpectAStatusForEachResult(const google::protobuf::EnumDescriptor& results) {
  std::set<Status> statuses;
  for (int i = 1; i < results.value_count(); ++i) {
    Reply reply;
    reply.set_result(static_cast<decltype(reply.result())>(results.value(i)->number()));
    const auto record = ToRecord(reply);
    ASSERT_TRUE(record.ok()) << results.value(i)->name();
    EXPECT_TRUE(statuses.insert(record->status).second) << results.value(i)->name();
  }
  EXPECT_TRUE(absl::IsInternal(ToRecord(Reply()).status()));
}

TEST(RecordWire, EveryResultForAnOperatorHasAStatusOfItsOwn) {
  ExpectAStatusForEachResult<UnlockStatus, client::pb::UnlockReply>(*pb::UnlockResult_descriptor());
  ExpectAStatusForEachResult<EndSessionStatus, client::pb::EndSessionReply>(
      *pb::EndSessionResult_descriptor());
  client::pb::UnlockReply unlock;
  unlock.set_result(client::pb::UNLOCK_RESULT_REVOKED);
  unlock.set_free_in_ms(7);
  EXPECT_EQ(ToRecord(unlock)->free_in_ms, 7);
  client::pb::EndSessionReply end;
  end.set_result(client::pb::END_SESSION_RESULT_REVOKED);
  end.set_free_in_ms(7);
  EXPECT_EQ(ToRecord(end)->ends_in_ms, 7);
}

TEST(RecordWire, WhatCameLaterThanThisClientIsAnError) {
  client::pb::ChangeMembersReply later = DoneReply();
  later.set_result(static_cast<client::pb::ChangeMembersResult>(99));
  EXPECT_TRUE(absl::IsInternal(ToRecord(later).status()));
  later.set_result(client::pb::CHANGE_MEMBERS_RESULT_UNSPECIFIED);
  EXPECT_TRUE(absl::IsInternal(ToRecord(later).status()));
  client::pb::StatusReply status;
  status.add_members()->set_role(static_cast<client::pb::MemberRole>(99));
  EXPECT_TRUE(absl::IsInternal(ToRecord(status).status()));
  client::pb::TransferLeadershipReply transfer;
  transfer.set_result(static_cast<client::pb::TransferResult>(99));
  EXPECT_TRUE(absl::IsInternal(ToRecord(transfer).status()));
  client::pb::ReadSnapshotReply read;
  read.set_result(static_cast<client::pb::ReadSnapshotResult>(99));
  EXPECT_TRUE(absl::IsInternal(ToStatus(read)));
}

TEST(RecordWire, ALockShowsAllItsHoldersAndThoseWhoWait) {
  client::pb::GetLockReply reply;
  reply.mutable_stamp()->set_applied_index(9);
  client::pb::LockRecord& lock = *reply.mutable_lock();
  lock.set_lock_id("a");
  lock.set_status(client::pb::LOCK_STATUS_HELD);
  lock.set_token(3);
  lock.set_hold_count(5);
  client::pb::HoldRecord& held = *lock.add_holds();
  held.set_session_id(1);
  held.set_owner_id("me");
  held.set_token(3);
  held.set_mode(client::pb::LOCK_MODE_PERMITS);
  held.set_permits(2);
  held.set_timestamp(10);
  held.set_expiration_time(20);
  held.set_value("here");
  client::pb::HoldRecord& closed = *lock.add_holds();
  closed.set_token(4);
  closed.set_is_closed(true);
  lock.add_holds()->set_mode(client::pb::LOCK_MODE_SHARED);
  client::pb::WaiterRecord& waiter = *reply.add_queue();
  waiter.set_session_id(6);
  waiter.set_owner_id("you");
  waiter.set_acquire_id(7);
  waiter.set_mode(client::pb::LOCK_MODE_UPDATE);
  waiter.set_permits(8);
  waiter.set_of(9);
  waiter.set_waiting_ms(10);
  const LockRecord record = ToRecord(reply, false);
  EXPECT_EQ(record.applied_index, 9u);
  EXPECT_EQ(record.token, FencingToken(3));
  EXPECT_EQ(record.holds, 5u);
  ASSERT_EQ(record.holders.size(), 3u);
  EXPECT_EQ(record.holders[0].session_id, SessionId(1));
  EXPECT_EQ(record.holders[0].owner_id, "me");
  EXPECT_EQ(record.holders[0].mode, LockMode::kPermits);
  EXPECT_EQ(record.holders[0].permits, 2u);
  EXPECT_EQ(record.holders[0].timestamp, 10);
  EXPECT_EQ(record.holders[0].expiration_time, 20);
  EXPECT_EQ(record.holders[0].value, "here");
  EXPECT_FALSE(record.holders[0].is_reserved || record.holders[0].is_closed);
  EXPECT_TRUE(record.holders[1].is_closed && !record.holders[1].is_reserved);
  EXPECT_TRUE(record.holders[2].is_reserved && !record.holders[2].is_closed);
  EXPECT_EQ(record.holders[2].mode, LockMode::kShared);
  ASSERT_EQ(record.queue.size(), 1u);
  EXPECT_EQ(record.queue[0].session_id, SessionId(6));
  EXPECT_EQ(record.queue[0].owner_id, "you");
  EXPECT_EQ(record.queue[0].acquire_id, 7u);
  EXPECT_EQ(record.queue[0].mode, LockMode::kUpdate);
  EXPECT_EQ(record.queue[0].permits, 8u);
  EXPECT_EQ(record.queue[0].of, 9u);
  EXPECT_EQ(record.queue[0].waiting_ms, 10);
}

TEST(RecordWire, EveryModeOfTheProtocolHasAValueOfItsOwn) {
  std::set<LockMode> known;
  const auto* const modes = pb::LockMode_descriptor();
  for (int i = 1; i < modes->value_count(); ++i) {
    client::pb::LockRecord lock;
    lock.add_holds()->set_mode(static_cast<client::pb::LockMode>(modes->value(i)->number()));
    const LockMode mode = ToRecord(lock, client::pb::Stamp(), Age()).holders.at(0).mode;
    EXPECT_TRUE(known.insert(mode).second) << modes->value(i)->name();
  }
}

TEST(RecordWire, ALockSaysWhatOperatorsAndConversionsHaveDone) {
  client::pb::GetLockReply reply;
  reply.mutable_lock()->set_previous(client::pb::HOLD_END_DISCONNECTED);
  reply.mutable_lock()->add_holds()->set_is_revoked(true);
  reply.add_queue()->set_is_convert(true);
  const LockRecord record = ToRecord(reply, false);
  EXPECT_EQ(record.previous, HoldEnd::kDisconnected);
  EXPECT_TRUE(record.holders.at(0).is_revoked);
  EXPECT_TRUE(record.queue.at(0).is_convert);
}

TEST(RecordWire, AnEventHasAllThatTheNodeSaysOfIt) {
  client::pb::LockEvent event;
  event.set_index(1);
  event.set_kind(client::pb::LOCK_EVENT_KIND_ENDED);
  event.set_lock_id("a");
  event.set_session_id(2);
  event.set_acquire_id(3);
  event.set_converts_acquire_id(6);
  event.set_token(4);
  event.set_mode(client::pb::LOCK_MODE_PERMITS);
  event.set_permits(5);
  event.set_owner_id("me");
  event.set_value("here");
  event.set_reason(client::pb::HOLD_END_MAX_HOLD);
  const std::optional<LockEvent> record = ToRecord(event);
  ASSERT_TRUE(record.has_value());
  EXPECT_EQ(record->index, 1u);
  EXPECT_EQ(record->kind, LockEventKind::kEnded);
  EXPECT_EQ(record->lock_id, "a");
  EXPECT_EQ(record->session_id, SessionId(2));
  EXPECT_EQ(record->acquire_id, 3u);
  EXPECT_EQ(record->converts_acquire_id, 6u);
  EXPECT_EQ(record->token, FencingToken(4));
  EXPECT_EQ(record->mode, LockMode::kPermits);
  EXPECT_EQ(record->permits, 5u);
  EXPECT_EQ(record->owner_id, "me");
  EXPECT_EQ(record->value, "here");
  EXPECT_EQ(record->reason, HoldEnd::kMaxHold);
  std::set<LockEventKind> kinds;
  const auto* const known = pb::LockEventKind_descriptor();
  for (int i = 1; i < known->value_count(); ++i) {
    event.set_kind(static_cast<client::pb::LockEventKind>(known->value(i)->number()));
    ASSERT_TRUE(ToRecord(event).has_value()) << known->value(i)->name();
    EXPECT_TRUE(kinds.insert(ToRecord(event)->kind).second) << known->value(i)->name();
  }
  // One that came later was no release either.
  event.set_reason(static_cast<client::pb::HoldEnd>(99));
  EXPECT_EQ(ToRecord(event)->reason, HoldEnd::kUnknown);
}

TEST(RecordWire, AMetricIsFoundWhereverTheReplyHasIt) {
  MetricValues values;
  values.Set("rss_bytes", 5);
  client::pb::StatusReply status;
  status.mutable_stamp()->set_term(3);
  FillMetrics(values, &status);
  EXPECT_EQ(status.rss_bytes(), 5u) << "clients look for it there";
  client::pb::MetricReading& later = *status.add_metrics();
  later.set_name("later_things");
  later.set_value(7);
  const auto record = ToRecord(status);
  ASSERT_TRUE(record.ok()) << record.status();
  const auto value_of = [&record](absl::string_view name) -> uint64_t {
    for (const NodeMetric& metric : record->metrics) {
      if (metric.name == name) return metric.value;
    }
    return 99;
  };
  EXPECT_EQ(value_of("term"), 3u);
  EXPECT_EQ(value_of("rss_bytes"), 5u);
  EXPECT_EQ(value_of("later_things"), 7u);
  EXPECT_EQ(record->metrics.size(), kMetricCount + 1);
}

TEST(RecordWire, EveryMetricWithAFieldOfItsNameIsSentInThatField) {
  pb::StatusReply status;
  FillMetrics(MetricValues(), &status);
  for (const pb::MetricReading& reading : status.metrics()) {
    EXPECT_EQ(pb::StatusReply::descriptor()->FindFieldByName(reading.name()), nullptr);
    EXPECT_EQ(pb::Stamp::descriptor()->FindFieldByName(reading.name()), nullptr);
  }
}

TEST(RecordWire, ASnapshotIsNamedByWhatItsNodeSaidOfIt) {
  client::pb::TakeSnapshotReply reply;
  client::pb::SnapshotDescription& snapshot = *reply.mutable_snapshot();
  snapshot.set_index(1);
  snapshot.set_term(2);
  snapshot.set_cluster_time_ms(3);
  snapshot.set_bytes(4);
  snapshot.set_checksum(5);
  snapshot.set_locks(6);
  snapshot.set_sessions(7);
  snapshot.set_digest("8");
  reply.set_node_id(9);
  reply.set_cluster_id(10);
  reply.set_cluster_name("11");
  const SnapshotRecord record = ToRecord(reply);
  EXPECT_EQ(record.cluster_time_ms, 3);
  EXPECT_EQ(record.bytes, 4u);
  EXPECT_EQ(record.locks, 6u);
  EXPECT_EQ(record.sessions, 7u);
  EXPECT_EQ(record.digest, "8");
  EXPECT_EQ(record.node_id, NodeId(9));
  EXPECT_EQ(record.cluster_id, ClusterId(10));
  EXPECT_EQ(record.cluster_name, "11");
  const client::pb::ReadSnapshotRequest request = ToWire(record, 12);
  EXPECT_EQ(request.index(), 1u);
  EXPECT_EQ(request.term(), 2u);
  EXPECT_EQ(request.checksum(), 5u);
  EXPECT_EQ(request.offset(), 12u);
}

TEST(RecordWire, WhatBecameOfAReadOfASnapshotIsAStatus) {
  client::pb::ReadSnapshotReply reply;
  reply.set_result(client::pb::READ_SNAPSHOT_RESULT_READ);
  EXPECT_TRUE(ToStatus(reply).ok());
  reply.set_result(client::pb::READ_SNAPSHOT_RESULT_NO_SUCH);
  EXPECT_TRUE(absl::IsNotFound(ToStatus(reply)));
  reply.set_result(client::pb::READ_SNAPSHOT_RESULT_UNREADABLE);
  EXPECT_TRUE(absl::IsDataLoss(ToStatus(reply)));
}

TEST(RecordWire, AWishSaysWhatIsToBeDoneToWhom) {
  const client::pb::ChangeMembersRequest add =
      ToWire({.action = MemberAction::kAdd, .node_id = NodeId(7), .peer_address = "d:1"});
  EXPECT_EQ(add.action(), client::pb::MEMBER_ACTION_ADD);
  EXPECT_EQ(add.node_id(), 7u);
  EXPECT_EQ(add.peer_address(), "d:1");
  EXPECT_EQ(ToWire({.action = MemberAction::kRemove}).action(), client::pb::MEMBER_ACTION_REMOVE);
  EXPECT_EQ(ToWire({.action = MemberAction::kPromote}).action(), client::pb::MEMBER_ACTION_PROMOTE);
  EXPECT_EQ(ToWire({.action = MemberAction::kUpdate}).action(), client::pb::MEMBER_ACTION_UPDATE);
}

TEST(RecordWire, SettingsKeepTheirOrderThereAndBack) {
  const std::vector<Setting> settings = {{"b", 2}, {"a", UINT64_MAX}};
  EXPECT_EQ(ToRecords(ToWire(settings).settings()), settings);
}

}  // namespace
}  // namespace lockd
