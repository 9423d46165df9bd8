// What a server's answers say, as the records that calls return; and requests whose content is a
// record.
//
// A value of an enum that came after this client is an Internal error: what it means for the caller
// is not known here. A mode is the exception: a lock in a mode that came later is shown as
// exclusive.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_RECORD_WIRE_H_
#define LOCKD_PROTOCOL_VIEW_RECORD_WIRE_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "protocol/client_messages.h"
#include "protocol/view/records.h"

namespace lockd {

// Of a reply to a read that was `is_stale` or not.
[[nodiscard]] Age AgeOf(bool is_stale, int64_t age_ms);

[[nodiscard]] LockRecord ToRecord(const client::pb::LockRecord& lock,
                                  const client::pb::Stamp& stamp, const Age& age);
// With those that wait, and the last ends.
[[nodiscard]] LockRecord ToRecord(const client::pb::GetLockReply& reply, bool is_stale);
[[nodiscard]] SessionRecord ToRecord(const client::pb::SessionRecord& session,
                                     const client::pb::Stamp& stamp, const Age& age);
[[nodiscard]] absl::StatusOr<NodeStatus> ToRecord(const client::pb::StatusReply& status);
[[nodiscard]] absl::StatusOr<TransferRecord> ToRecord(
    const client::pb::TransferLeadershipReply& reply);
[[nodiscard]] absl::StatusOr<ChangeMembersRecord> ToRecord(
    const client::pb::ChangeMembersReply& reply);
[[nodiscard]] absl::StatusOr<UnlockRecord> ToRecord(const client::pb::UnlockReply& reply);
[[nodiscard]] absl::StatusOr<EndSessionRecord> ToRecord(const client::pb::EndSessionReply& reply);
// Nullopt: an event of a kind that came later.
[[nodiscard]] std::optional<LockEvent> ToRecord(const client::pb::LockEvent& event);
using WireSettings = google::protobuf::RepeatedPtrField<client::pb::Setting>;
[[nodiscard]] std::vector<Setting> ToRecords(const WireSettings& settings);
[[nodiscard]] SnapshotRecord ToRecord(const client::pb::TakeSnapshotReply& reply);
// Whether it has what was asked for. NotFound: the node has that snapshot no more. DataLoss: it
// cannot read it.
[[nodiscard]] absl::Status ToStatus(const client::pb::ReadSnapshotReply& reply);

[[nodiscard]] client::pb::ChangeMembersRequest ToWire(const MemberChange& change);
[[nodiscard]] client::pb::ChangeSettingsRequest ToWire(const std::vector<Setting>& changes);
[[nodiscard]] client::pb::ReadSnapshotRequest ToWire(const SnapshotRecord& snapshot,
                                                     uint64_t offset);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_RECORD_WIRE_H_
