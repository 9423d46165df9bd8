// Between the client port's messages and the replicated state's commands, results and views.
//
// Numbers are taken over as they are; state::ValidateCommand says what is out of range. Stamps are
// the caller's.
//
// The top-level fields of a LockRecord show its first hold as an exclusive one, whatever its mode.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_LOCK_WIRE_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_LOCK_WIRE_H_

#include <cstddef>
#include <vector>

#include "consensus/raft/types.h"
#include "protocol/base/ids.h"
#include "protocol/lock.pb.h"
#include "server/state/lock_changes.h"
#include "server/state/types.h"

namespace lockd::node {

// -- requests to commands; `epoch` is that of the session's binding --
[[nodiscard]] state::OpenSession CommandOf(const pb::OpenSessionRequest& request);
// An AttachSession, or a TakeOverSession if there is a new nonce.
[[nodiscard]] state::Command CommandOf(const pb::AttachSessionRequest& request);
[[nodiscard]] state::KeepAlives::One CommandOf(const pb::KeepAliveRequest& request,
                                               ConnectionEpoch epoch);
[[nodiscard]] state::CloseSession CommandOf(const pb::CloseSessionRequest& request,
                                            ConnectionEpoch epoch);
// These replace all that `*command` had, and use its memory. Clients name locks in any order; the
// command has them in ascending order.
void ReadCommand(const pb::AcquireRequest& request, ConnectionEpoch epoch, state::Acquire* command);
void ReadCommand(const pb::ReleaseRequest& request, ConnectionEpoch epoch, state::Release* command);
void ReadCommand(const pb::SetValueRequest& request, ConnectionEpoch epoch,
                 state::SetValue* command);
void ReadCommand(const pb::CancelRequest& request, ConnectionEpoch epoch, state::Cancel* command);
void ReadCommand(const pb::ReconcileRequest& request, ConnectionEpoch epoch,
                 state::Reconcile* command);
// Of operators: no session of theirs is needed.
[[nodiscard]] state::Unlock CommandOf(const pb::UnlockRequest& request);
[[nodiscard]] state::EndSession CommandOf(const pb::EndSessionRequest& request);

// -- results to replies --
[[nodiscard]] pb::ErrorCode ErrorCodeOf(state::Refusal refusal);  // not kNone
[[nodiscard]] const char* MessageOf(state::Refusal refusal);
void FillAcquireReply(const state::AcquireResult& result, WallTime now, pb::AcquireReply* reply);
void FillOutcome(SessionId session, Sequence acquire, const state::AcquireResult& result,
                 WallTime now, pb::AcquireOutcome* outcome);
// The first steps, as many as a reply may have.
void FillCycle(const std::vector<state::CycleStep>& cycle,
               google::protobuf::RepeatedPtrField<pb::CycleStep>* wire);
[[nodiscard]] pb::ReleaseResult WireOf(state::ReleaseOutcome outcome);
[[nodiscard]] pb::SetValueResult WireOf(state::SetValueOutcome outcome);
[[nodiscard]] pb::CancelResult WireOf(state::CancelOutcome outcome);
// To clients that do not know marks, a session that an operator has ended has expired.
[[nodiscard]] pb::SessionEndReason WireOf(state::SessionEndReason reason, bool knows_marks);
[[nodiscard]] pb::UnlockResult WireOf(state::UnlockResult::Kind kind);
[[nodiscard]] pb::EndSessionResult WireOf(state::EndSessionResult::Kind kind);

// -- views --
// With the oldest ones of its holds, as many as fit into `holds_bytes_max`.
void FillLock(const state::LockView& view, size_t holds_bytes_max, pb::LockRecord* record);
// With the oldest hold alone, and without its value.
void FillListedLock(const state::LockView& view, pb::LockRecord* record);
void FillWaiter(const state::WaiterView& view, pb::WaiterRecord* record);
void FillSession(const state::SessionView& view, pb::SessionRecord* record);
void FillEvent(raft::Index index, const state::LockChange& change, pb::LockEvent* event);
void FillSettings(const state::Settings& settings,
                  google::protobuf::RepeatedPtrField<pb::Setting>* wire);

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_LOCK_WIRE_H_
