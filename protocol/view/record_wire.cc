#include "protocol/view/record_wire.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/ids.h"
#include "protocol/enum_wire.h"
#include "protocol/metrics.h"

namespace lockd {
namespace {

absl::Status UnknownValue(absl::string_view what) {
  return absl::InternalError(absl::StrCat("the server sent a ", what,
                                          " that this client does not know; upgrade the client"));
}

absl::StatusOr<TransferStatus> ToStatus(client::pb::TransferResult result) {
  switch (result) {
    case client::pb::TRANSFER_RESULT_TRANSFERRED:
      return TransferStatus::kTransferred;
    case client::pb::TRANSFER_RESULT_NO_SUCH_MEMBER:
      return TransferStatus::kNoSuchMember;
    case client::pb::TRANSFER_RESULT_NOT_VOTER:
      return TransferStatus::kNotVoter;
    case client::pb::TRANSFER_RESULT_NOBODY:
      return TransferStatus::kNobody;
    case client::pb::TRANSFER_RESULT_BUSY:
      return TransferStatus::kBusy;
    case client::pb::TRANSFER_RESULT_TIMED_OUT:
      return TransferStatus::kTimedOut;
    case client::pb::TRANSFER_RESULT_ANOTHER_LEADS:
      return TransferStatus::kAnotherLeads;
    default:
      return UnknownValue("result");
  }
}

absl::StatusOr<ChangeMembersStatus> ToStatus(client::pb::ChangeMembersResult result) {
  switch (result) {
    case client::pb::CHANGE_MEMBERS_RESULT_DONE:
      return ChangeMembersStatus::kDone;
    case client::pb::CHANGE_MEMBERS_RESULT_NO_SUCH_MEMBER:
      return ChangeMembersStatus::kNoSuchMember;
    case client::pb::CHANGE_MEMBERS_RESULT_LAST_VOTER:
      return ChangeMembersStatus::kLastVoter;
    case client::pb::CHANGE_MEMBERS_RESULT_NOT_JOINED:
      return ChangeMembersStatus::kNotJoined;
    case client::pb::CHANGE_MEMBERS_RESULT_ID_USED:
      return ChangeMembersStatus::kIdUsed;
    case client::pb::CHANGE_MEMBERS_RESULT_ADDRESS_USED:
      return ChangeMembersStatus::kAddressUsed;
    case client::pb::CHANGE_MEMBERS_RESULT_TOO_MANY:
      return ChangeMembersStatus::kTooMany;
    default:
      return UnknownValue("result");
  }
}

absl::StatusOr<MemberRole> ToRole(client::pb::MemberRole role) {
  switch (role) {
    case client::pb::MEMBER_ROLE_VOTER:
      return MemberRole::kVoter;
    case client::pb::MEMBER_ROLE_LEARNER:
      return MemberRole::kLearner;
    case client::pb::MEMBER_ROLE_INCOMING:
      return MemberRole::kIncoming;
    case client::pb::MEMBER_ROLE_OUTGOING:
      return MemberRole::kOutgoing;
    default:
      return UnknownValue("role of a member");
  }
}

using WireMembers = google::protobuf::RepeatedPtrField<client::pb::MemberRecord>;

absl::StatusOr<std::vector<MemberRecord>> ToRecords(const WireMembers& members) {
  std::vector<MemberRecord> records;
  for (const client::pb::MemberRecord& member : members) {
    const absl::StatusOr<MemberRole> role = ToRole(member.role());
    if (!role.ok()) return role.status();
    records.push_back({.node_id = NodeId(member.node_id()),
                       .peer_address = member.peer_address(),
                       .client_address = member.client_address(),
                       .role = *role,
                       .was_seen = member.incarnation() != 0});
  }
  return records;
}

std::optional<LockEventKind> ToKind(client::pb::LockEventKind kind) {
  switch (kind) {
    case client::pb::LOCK_EVENT_KIND_QUEUED:
      return LockEventKind::kQueued;
    case client::pb::LOCK_EVENT_KIND_LEFT:
      return LockEventKind::kLeft;
    case client::pb::LOCK_EVENT_KIND_GRANTED:
      return LockEventKind::kGranted;
    case client::pb::LOCK_EVENT_KIND_CONVERTED:
      return LockEventKind::kConverted;
    case client::pb::LOCK_EVENT_KIND_VALUE:
      return LockEventKind::kValue;
    case client::pb::LOCK_EVENT_KIND_RELEASED:
      return LockEventKind::kReleased;
    case client::pb::LOCK_EVENT_KIND_ENDED:
      return LockEventKind::kEnded;
    default:
      return std::nullopt;
  }
}

std::vector<HoldRecord> HoldersOf(const client::pb::LockRecord& lock) {
  std::vector<HoldRecord> holders;
  holders.reserve(static_cast<size_t>(lock.holds_size()));
  for (const client::pb::HoldRecord& hold : lock.holds()) {
    holders.push_back({.session_id = SessionId(hold.session_id()),
                       .owner_id = hold.owner_id(),
                       .token = FencingToken(hold.token()),
                       .mode = FromWire(hold.mode()),
                       .permits = hold.permits(),
                       .timestamp = hold.timestamp(),
                       .expiration_time = hold.expiration_time(),
                       .value = hold.value(),
                       .is_reserved = hold.token() == 0,
                       .is_closed = hold.is_closed(),
                       .is_revoked = hold.is_revoked(),
                       .of = hold.of(),
                       .is_restored = hold.is_restored(),
                       .is_lock_delay = hold.is_lock_delay()});
  }
  return holders;
}

client::pb::MemberAction ToWire(MemberAction action) {
  switch (action) {
    case MemberAction::kAdd:
      return client::pb::MEMBER_ACTION_ADD;
    case MemberAction::kRemove:
      return client::pb::MEMBER_ACTION_REMOVE;
    case MemberAction::kPromote:
      return client::pb::MEMBER_ACTION_PROMOTE;
    case MemberAction::kUpdate:
      return client::pb::MEMBER_ACTION_UPDATE;
  }
  LOCKD_UNREACHABLE("action ", static_cast<int>(action));
}

}  // namespace

Age AgeOf(bool is_stale, int64_t age_ms) {
  if (!is_stale) return {};
  return {.is_stale = true, .ms = age_ms < 0 ? std::nullopt : std::optional(age_ms)};
}

LockRecord ToRecord(const client::pb::LockRecord& lock, const client::pb::Stamp& stamp,
                    const Age& age) {
  LockRecord record;
  record.lock_id = lock.lock_id();
  record.held = lock.status() == client::pb::LOCK_STATUS_HELD;
  record.owner_id = lock.owner_id();
  record.timestamp = lock.timestamp();
  record.expiration_time = lock.expiration_time();
  record.token = FencingToken(lock.token());
  record.session_id = SessionId(lock.session_id());
  record.waiters = lock.waiters();
  record.applied_index = stamp.applied_index();
  record.age = age;
  record.holders = HoldersOf(lock);
  record.holds = std::max<uint64_t>(lock.hold_count(), record.holders.size());
  record.previous = FromWire(lock.previous());
  record.is_delayed = lock.is_delayed();
  record.restore_delay_until = lock.restore_delay_until();
  record.job.was_lost = lock.job().was_lost();
  if (lock.job().is_held()) record.job.holder = {lock.job().owner_id(), lock.job().timestamp()};
  return record;
}

LockRecord ToRecord(const client::pb::GetLockReply& reply, bool is_stale) {
  LockRecord record = ToRecord(reply.lock(), reply.stamp(), AgeOf(is_stale, reply.age_ms()));
  record.queue.reserve(static_cast<size_t>(reply.queue_size()));
  for (const client::pb::WaiterRecord& waiter : reply.queue()) {
    record.queue.push_back({.session_id = SessionId(waiter.session_id()),
                            .owner_id = waiter.owner_id(),
                            .acquire_id = waiter.acquire_id(),
                            .mode = FromWire(waiter.mode()),
                            .permits = waiter.permits(),
                            .of = waiter.of(),
                            .waiting_ms = waiter.waiting_ms(),
                            .is_convert = waiter.is_convert(),
                            .is_absent = waiter.is_absent()});
  }
  record.last_ends.reserve(static_cast<size_t>(reply.last_ends_size()));
  for (const client::pb::LockEvent& end : reply.last_ends()) {
    record.last_ends.push_back({.index = end.index(),
                                .session_id = SessionId(end.session_id()),
                                .owner_id = end.owner_id(),
                                .token = FencingToken(end.token()),
                                .mode = FromWire(end.mode()),
                                .permits = end.permits(),
                                .reason = FromWire(end.reason())});
  }
  record.last_ends_after_index = reply.last_ends_after_index();
  return record;
}

SessionRecord ToRecord(const client::pb::SessionRecord& session, const client::pb::Stamp& stamp,
                       const Age& age) {
  SessionRecord record;
  record.session_id = SessionId(session.session_id());
  record.owner_id = session.owner_id();
  record.ttl_ms = session.ttl_ms();
  record.grace_ms = session.grace_ms();
  record.remaining_ms = session.remaining_ms();
  record.holds = session.holds();
  record.waiters = session.waiters();
  record.epoch = session.epoch();
  record.principal = session.principal();
  record.address = session.address();
  if (session.transport() != client::pb::TRANSPORT_UNSPECIFIED) {
    record.tls = session.transport() == client::pb::TRANSPORT_TLS;
  }
  record.applied_index = stamp.applied_index();
  record.age = age;
  return record;
}

absl::StatusOr<NodeStatus> ToRecord(const client::pb::StatusReply& status) {
  absl::StatusOr<std::vector<MemberRecord>> members = ToRecords(status.members());
  if (!members.ok()) return members.status();
  NodeStatus record;
  record.node_id = NodeId(status.node_id());
  record.role = status.role();
  record.term = status.stamp().term();
  record.leader_id = NodeId(status.leader_id());
  record.commit_index = status.commit_index();
  record.applied_index = status.stamp().applied_index();
  record.cluster_time_ms = status.stamp().cluster_time_ms();
  record.digest = status.digest();
  record.longest_turn_cpu_us = status.longest_turn_cpu_us();
  record.longest_turn_wall_us = status.longest_turn_wall_us();
  record.disk_free_bytes = status.disk_free_bytes();
  record.disk_is_low = status.disk_is_low();
  record.rss_bytes = status.rss_bytes();
  record.process_cpu_us = status.process_cpu_us();
  record.sessions = status.sessions();
  record.locks = status.locks();
  record.waiters = status.waiters();
  record.version = status.version();
  record.client_address = status.client_address();
  record.cluster_id = ClusterId(status.cluster_id());
  record.cluster_name = status.cluster_name();
  record.first_index = status.first_index();
  record.last_index = status.last_index();
  record.snapshot_index = status.snapshot_index();
  record.snapshots_taken = status.snapshots_taken();
  record.snapshots_received = status.snapshots_received();
  record.digest_alarms = status.digest_alarms();
  ReadMetrics(status, [&record](absl::string_view name, uint64_t value) {
    record.metrics.push_back({std::string(name), value});
  });
  for (const std::string& notice : status.notices()) record.notices.push_back(notice);
  for (const client::pb::Problem& problem : status.problems()) {
    record.problems.push_back({problem.code(), problem.message(), problem.is_unusable()});
  }
  record.members = *std::move(members);
  for (size_t i = 0; i < record.members.size(); ++i) {
    const client::pb::MemberRecord& wire = status.members(static_cast<int>(i));
    MemberRecord& member = record.members[i];
    if (wire.liveness() == client::pb::LIVENESS_UP) member.liveness = Liveness::kUp;
    if (wire.liveness() == client::pb::LIVENESS_DOWN) member.liveness = Liveness::kDown;
    member.liveness_age_ms = wire.liveness_age_ms();
  }
  return record;
}

absl::StatusOr<TransferRecord> ToRecord(const client::pb::TransferLeadershipReply& reply) {
  const absl::StatusOr<TransferStatus> result = ToStatus(reply.result());
  if (!result.ok()) return result.status();
  return TransferRecord{*result, NodeId(reply.leader_id())};
}

absl::StatusOr<ChangeMembersRecord> ToRecord(const client::pb::ChangeMembersReply& reply) {
  const absl::StatusOr<ChangeMembersStatus> result = ToStatus(reply.result());
  if (!result.ok()) return result.status();
  absl::StatusOr<std::vector<MemberRecord>> members = ToRecords(reply.members());
  if (!members.ok()) return members.status();
  return ChangeMembersRecord{.status = *result,
                             .node_id = NodeId(reply.node_id()),
                             .members = *std::move(members),
                             .cluster_name = reply.cluster_name()};
}

absl::StatusOr<UnlockRecord> ToRecord(const client::pb::UnlockReply& reply) {
  switch (reply.result()) {
    case client::pb::UNLOCK_RESULT_NOT_HELD:
      return UnlockRecord{.status = UnlockStatus::kNotHeld};
    case client::pb::UNLOCK_RESULT_SEVERAL:
      return UnlockRecord{.status = UnlockStatus::kSeveral};
    case client::pb::UNLOCK_RESULT_REVOKED:
      return UnlockRecord{.status = UnlockStatus::kRevoked, .free_in_ms = reply.free_in_ms()};
    case client::pb::UNLOCK_RESULT_FREED:
      return UnlockRecord{.status = UnlockStatus::kFreed};
    case client::pb::UNLOCK_RESULT_TOO_MANY:
      return UnlockRecord{.status = UnlockStatus::kTooMany};
    default:
      return UnknownValue("result");
  }
}

absl::StatusOr<EndSessionRecord> ToRecord(const client::pb::EndSessionReply& reply) {
  switch (reply.result()) {
    case client::pb::END_SESSION_RESULT_NO_SUCH_SESSION:
      return EndSessionRecord{.status = EndSessionStatus::kNoSuchSession};
    case client::pb::END_SESSION_RESULT_REVOKED:
      return EndSessionRecord{.status = EndSessionStatus::kRevoked,
                              .ends_in_ms = reply.free_in_ms()};
    case client::pb::END_SESSION_RESULT_ENDED:
      return EndSessionRecord{.status = EndSessionStatus::kEnded};
    default:
      return UnknownValue("result");
  }
}

std::optional<LockEvent> ToRecord(const client::pb::LockEvent& event) {
  const std::optional<LockEventKind> kind = ToKind(event.kind());
  if (!kind.has_value()) return std::nullopt;
  return LockEvent{.index = event.index(),
                   .kind = *kind,
                   .lock_id = event.lock_id(),
                   .token = FencingToken(event.token()),
                   .mode = FromWire(event.mode()),
                   .permits = event.permits(),
                   .session_id = SessionId(event.session_id()),
                   .acquire_id = event.acquire_id(),
                   .converts_acquire_id = event.converts_acquire_id(),
                   .owner_id = event.owner_id(),
                   .value = event.value(),
                   .reason = FromWire(event.reason())};
}

std::vector<Setting> ToRecords(const WireSettings& settings) {
  std::vector<Setting> records;
  records.reserve(static_cast<size_t>(settings.size()));
  for (const client::pb::Setting& setting : settings)
    records.push_back({setting.name(), setting.value()});
  return records;
}

SnapshotRecord ToRecord(const client::pb::TakeSnapshotReply& reply) {
  const client::pb::SnapshotDescription& snapshot = reply.snapshot();
  return {.index = snapshot.index(),
          .term = snapshot.term(),
          .cluster_time_ms = snapshot.cluster_time_ms(),
          .bytes = snapshot.bytes(),
          .checksum = snapshot.checksum(),
          .locks = snapshot.locks(),
          .sessions = snapshot.sessions(),
          .digest = snapshot.digest(),
          .node_id = NodeId(reply.node_id()),
          .cluster_id = ClusterId(reply.cluster_id()),
          .cluster_name = reply.cluster_name()};
}

absl::Status ToStatus(const client::pb::ReadSnapshotReply& reply) {
  switch (reply.result()) {
    case client::pb::READ_SNAPSHOT_RESULT_READ:
      return absl::OkStatus();
    case client::pb::READ_SNAPSHOT_RESULT_NO_SUCH:
      return absl::NotFoundError("the node has taken newer snapshots and dropped this one");
    case client::pb::READ_SNAPSHOT_RESULT_UNREADABLE:
      return absl::DataLossError("the node cannot read its snapshot; see its log for the reason");
    default:
      return UnknownValue("result of reading a snapshot");
  }
}

client::pb::ReadSnapshotRequest ToWire(const SnapshotRecord& snapshot, uint64_t offset) {
  client::pb::ReadSnapshotRequest request;
  request.set_index(snapshot.index);
  request.set_term(snapshot.term);
  request.set_checksum(snapshot.checksum);
  request.set_offset(offset);
  return request;
}

client::pb::ChangeSettingsRequest ToWire(const std::vector<Setting>& changes) {
  client::pb::ChangeSettingsRequest request;
  for (const Setting& change : changes) {
    client::pb::Setting* const setting = request.add_settings();
    setting->set_name(change.name);
    setting->set_value(change.value);
  }
  return request;
}

client::pb::ChangeMembersRequest ToWire(const MemberChange& change) {
  client::pb::ChangeMembersRequest request;
  request.set_action(ToWire(change.action));
  request.set_node_id(change.node_id.value());
  request.set_peer_address(change.peer_address);
  return request;
}

}  // namespace lockd
