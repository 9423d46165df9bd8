// The functions of the library that the templates in the public headers call.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_ENTRY_POINTS_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_ENTRY_POINTS_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#include <lockd/detail/completion.h>
#include <lockd/lock_mode.h>
#include <lockd/lock_request.h>
#include <lockd/options.h>
#include <lockd/outcomes.h>
#include <lockd/records.h>

namespace lockd {

class DistributedLock;
class Session;
struct AcquireResult;
struct ConvertResult;
struct ResumedSession;

}  // namespace lockd

namespace lockd::internal {

// ---- Client

struct ClientShared;
class SessionSource;

// Checks the options; draws the seed.
std::shared_ptr<ClientShared> MakeClientShared(const boost::asio::any_io_executor& executor,
                                               ClientOptions options,
                                               const std::shared_ptr<BackgroundLoop>& background);

void StartAcquire(const std::shared_ptr<ClientShared>& shared,
                  std::shared_ptr<SessionSource> source, LockRequest request,
                  boost::asio::cancellation_slot slot, Completion<AcquireResult> done);
void StartOpen(std::shared_ptr<ClientShared> shared, SessionOptions options,
               boost::asio::cancellation_slot slot, Completion<absl::StatusOr<Session>> done);
void StartResume(std::shared_ptr<ClientShared> shared, std::string ticket,
                 boost::asio::cancellation_slot slot,
                 Completion<absl::StatusOr<ResumedSession>> done);
void StartClose(std::shared_ptr<ClientShared> shared, boost::asio::cancellation_slot slot,
                Completion<absl::Status> done);
void StartLeader(std::shared_ptr<ClientShared> shared, std::string name, ReadOptions options,
                 boost::asio::cancellation_slot slot,
                 Completion<absl::StatusOr<std::optional<HoldRecord>>> done);

// Starts a read or an admin call. The library defines the calls, and instantiates this template for
// each of them.
template <typename Call, typename Result, typename... Args>
struct CallStarter {
  static void Start(std::shared_ptr<ClientShared> shared, Args... args,
                    boost::asio::cancellation_slot slot, Completion<Result> done);
};

struct ChangeMembersCall;
struct ChangeSettingsCall;
struct EndSessionCall;
struct GetLockCall;
struct GetPolicyCall;
struct GetSettingsCall;
struct GetStatusCall;
struct ListLocksCall;
struct ListSessionsCall;
struct RaiseFeatureLevelCall;
struct ReadSnapshotCall;
struct SaveSnapshotCall;
struct SetPolicyCall;
struct TakeSnapshotCall;
struct TransferCall;
struct UnlockCall;

// ---- Session

class SessionOwner;
const CompletionContext& ContextOf(const SessionOwner& session);
void AcquireLock(const std::shared_ptr<SessionOwner>& session, std::string name,
                 AcquireOptions options, boost::asio::cancellation_slot slot,
                 Completion<AcquireResult> done);
void AcquireLocks(const std::shared_ptr<SessionOwner>& session, LockRequest request,
                  boost::asio::cancellation_slot slot, Completion<AcquireResult> done);
void CloseSession(const std::shared_ptr<SessionOwner>& session, boost::asio::cancellation_slot slot,
                  Completion<absl::Status> done);
void WriteTicket(const std::shared_ptr<SessionOwner>& session, boost::asio::cancellation_slot slot,
                 Completion<absl::StatusOr<std::string>> done);

// ---- DistributedLock

struct HoldState;
// Returns null for an empty lock.
const std::shared_ptr<HoldState>& StateOf(const DistributedLock& lock);
// Hands the release to the session. `done` may be null.
void ReleaseHold(const std::shared_ptr<HoldState>& hold, bool is_unused,
                 Completion<ReleaseStatus> done, boost::asio::cancellation_slot slot = {});
void WaitForLoss(const std::shared_ptr<HoldState>& hold, boost::asio::cancellation_slot slot,
                 Completion<absl::Status> done);
void SetHoldValue(const std::shared_ptr<HoldState>& hold, std::string value,
                  boost::asio::cancellation_slot slot, Completion<SetValueStatus> done);
void ConvertHold(const std::shared_ptr<HoldState>& hold, LockMode mode, ConvertOptions options,
                 boost::asio::cancellation_slot slot, Completion<ConvertResult> done);

// ---- Watch

class WatchOwner;
const CompletionContext& ContextOf(const WatchOwner& watch);
void NextEvent(const std::shared_ptr<WatchOwner>& watch, std::chrono::milliseconds wait,
               boost::asio::cancellation_slot slot, Completion<absl::StatusOr<LockEvent>> done);

// ---- LockView

class ViewCore;
template <typename Message>
class CallbackQueue;
void AwaitLoaded(const std::shared_ptr<ViewCore>& view, boost::asio::cancellation_slot slot,
                 Completion<absl::Status> done);

// ---- ShardSet

class ShardCore;
struct ShardHold;
void RunShards(const std::shared_ptr<ShardCore>& core, boost::asio::cancellation_slot slot,
               Completion<absl::Status> done);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_ENTRY_POINTS_H_
