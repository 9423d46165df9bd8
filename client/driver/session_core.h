// SessionCore: the session machine on sockets, clock and timer. One loop over its actions.
//
//   handles (any thread)                            the loop
//   Session, DistributedLock ──dispatch──► SessionFsm ──TakeActions──► Connection, timer,
//                                                                      completions
//
// All that happens in one turn of the loop leaves in one write: inputs from callers only note that
// a flush is due. The program's handlers run after the flush, outside the strand (handler_queue.h).
//
// Acquires and releases wait for the next round of the flush, so that they share one reading of the
// clock. That reading is later than the calls, so no timeout ends early. It is also earlier than
// the send, as the session's deadline requires. Every other call first starts the waiting ones.
//
// Lifetime: handles share a SessionOwner. When the last of them goes and nothing is pending, the
// session is closed in the background, but see KeepWhileUnused. The core lives on by its own timer until the machine has
// nothing left to wait for. Nothing that sits in the io_context holds an owner: an owner may hold
// what the io_context lives in.
//
// Threading: loop only, but for Submit, KeepWhileUnused, OnUnowned and SessionOwner.
#ifndef LOCKD_CLIENT_DRIVER_SESSION_CORE_H_
#define LOCKD_CLIENT_DRIVER_SESSION_CORE_H_

#include <atomic>
#include <boost/asio/cancellation_signal.hpp>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include <lockd/boot_clock.h>
#include <lockd/session.h>
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "client/driver/held_locks.h"
#include "client/driver/operation_map.h"
#include "client/driver/session_links.h"
#include "client/driver/validity.h"
#include "client/driver/wait_monitor.h"
#include "client/net/boot_timer.h"
#include "client/net/loop.h"
#include "client/session/operations/acquire_spec.h"
#include "client/session/session_fsm.h"

namespace lockd::internal {

// A session that is over in this process and has no hold left, but may still exist in the cluster.
struct LostSession {
  SessionId id;
  std::string nonce;
  std::optional<client::HoldUse> close;  // nullopt: it must end as if it had expired
};

// Follows all sessions of a client, on the loop.
class SessionObserver {
 public:
  virtual ~SessionObserver() = default;
  virtual void OnStarted() = 0;
  // The session no longer keeps the io_context running.
  virtual void OnEnded() = 0;
  virtual void GiveBack(LostSession session) = 0;
};

class SessionCore final : public std::enable_shared_from_this<SessionCore>,
                          private client::SessionLinks::Owner {
 public:
  using OpenCompletion = Completion<absl::StatusOr<Session>>;

  SessionCore(const client::Loop& loop, client::SessionConfig config, std::string nonce,
              uint64_t seed, std::shared_ptr<WaitMonitor> waits,
              std::shared_ptr<SessionObserver> observer);
  ~SessionCore();

  using BeforeOpen = std::function<void(const std::shared_ptr<SessionCore>& session)>;
  // `before_open` runs at most once, when the open can carry an acquire that is started right then.
  // If the cluster refuses that acquire, `done` gets Aborted, and then the acquire completes.
  void Open(OpenCompletion done, BeforeOpen before_open = nullptr);
  // Instead of that.
  void Resume(const client::pb::SessionTicket& ticket,
              Completion<absl::StatusOr<ResumedSession>> done);
  // Gives up either, where that is still possible (client.h).
  void CancelOpen();
  [[nodiscard]] std::string DescribeOpen() { return fsm_.DescribeSearch(); }
  [[nodiscard]] client::OpenKind open_kind() const { return fsm_.open_kind(); }
  void WriteTicket(Completion<absl::StatusOr<std::string>> done);
  // The identity of an acquire for its cancellation, before and after it has got its number.
  struct Cancellation {
    client::OperationId operation;
    bool requested = false;
  };
  using OnDeadlock = std::function<void(const std::string& circle)>;
  struct AcquireCall {
    Completion<AcquireResult> done;
    std::shared_ptr<HoldState> hold;  // has the request, and becomes the lock if it is granted
    std::unique_ptr<OnDeadlock> on_deadlock{};
    LocalTime long_at = kNeverLocal;  // see WaitMonitor
  };
  struct ReleaseCall {
    void operator()(SessionCore& core) { core.Release(std::move(*this)); }
    Completion<ReleaseStatus> done;  // may be null
    client::OperationId hold;
    bool is_unused = false;
  };
  struct StartAcquire {
    void operator()(SessionCore& core) { core.Acquire(std::move(call), std::move(cancellation)); }
    AcquireCall call;
    std::shared_ptr<Cancellation> cancellation;
  };
  struct OtherCall {
    void operator()(SessionCore& core) { function(core); }
    absl::AnyInvocable<void(SessionCore&)> function;
  };
  // Runs call(*this) on the loop, after the earlier calls, and flushes them together. Any thread may
  // call it. Unlike a post to the strand, it allocates nothing for an acquire or a release.
  template <typename Call>
  void Submit(Call&& call) ABSL_LOCKS_EXCLUDED(inbox_mutex_) {
    if (client::HandOver::IsInterrupted()) return;
    {
      const client::HandOver hand_over;
      const MutexLock lock(&inbox_mutex_);
      inbox_.emplace_back(std::forward<Call>(call));
      if (inbox_.size() == 1) ScheduleInbox();
    }
    if (loop_.background != nullptr) loop_.background->RunIfStopped();
  }
  void Acquire(AcquireCall&& call, std::shared_ptr<Cancellation> cancellation);
  void Convert(client::OperationId hold, LockMode mode, ConvertOptions options,
               const std::shared_ptr<Cancellation>& cancellation, Completion<ConvertResult> done);
  void Cancel(Cancellation& cancellation);
  void CancelWaits();  // all acquires and conversions
  void Release(ReleaseCall&& call);
  void SetValue(client::OperationId hold, std::string value, Completion<SetValueStatus> done);
  // If the program still has holds, the session is lost instead, because work may run under them.
  void Close(Completion<absl::Status> done);
  // Closes the session as soon as it is unused. `done` runs when it has ended in any way.
  void CloseWhenUnused(Completion<absl::Status> done);
  // Sets what the close reports. The default is kUnused, and each grant changes it to kUsed.
  void set_hold_use(client::HoldUse use) { hold_use_ = use; }
  void NeverGiveBack() { may_give_back_ = false; }
  // No work runs under the holds any more, so Close may end them.
  void OnHoldsFinished() { are_holds_finished_ = true; }
  // Closes the session without waiting for a reply, and completes every pending operation.
  void Abandon();
  // Called when the io_context shuts down. Destroys the pending handlers without calling them.
  void OnShutdown();
  // Keeps the session open for this long after it has become unused, or for ever with
  // kWaitWithoutLimit. After shortening the time, call OnUnowned.
  void KeepWhileUnused(std::chrono::milliseconds time) { kept_for_ = time; }
  // Makes the loop check whether the session is still used.
  static void OnUnowned(std::shared_ptr<SessionCore> core);
  // Returns the owner that the handles share, or a new one if they have all gone.
  std::shared_ptr<SessionOwner> Owner();

  [[nodiscard]] const client::Loop& loop() const { return loop_; }
  [[nodiscard]] const std::shared_ptr<SessionValidityState>& validity() const { return validity_; }
  [[nodiscard]] HeldLocks& holds() { return holds_; }
  // Calls `function` for each pending acquire and conversion.
  void ForEachWait(absl::FunctionRef<void(const HoldState& request, LocalTime long_at)> function);

 private:
  struct ConvertCall {
    Completion<ConvertResult> done;
    client::OperationId hold;
    LocalTime long_at;
  };

  using SubmittedCall = std::variant<StartAcquire, ReleaseCall, OtherCall>;

  void ScheduleInbox();
  void TakeInbox() ABSL_LOCKS_EXCLUDED(inbox_mutex_);

  // Reads the clock, passes the waiting acquires and releases to fsm_, and returns the time.
  LocalTime CatchUp();
  void StartWaitingCalls(LocalTime now);
  void StartRelease(LocalTime now, ReleaseCall& call);
  void OnStarted(LocalTime now, client::OperationId operation, Cancellation* cancellation);

  void ScheduleFlush();
  void Flush() { Flush(BootClock::Read()); }
  // No code of the program may have run since `now` was read.
  void Flush(LocalTime now) override;
  void CarryOut(LocalTime now, client::SessionActions& actions);
  void Publish(LocalTime now, const client::SessionActions& actions);
  void ReportEnd();
  void SetJeopardy(bool is_in_jeopardy);
  void MakeLocks(const client::SessionActions& actions);
  void OnGranted(const std::shared_ptr<HoldState>& hold, const client::AcquireDone& granted);
  void CompleteOpen(client::OpenDone& opened);
  void CompleteResume(const client::OpenDone& opened);
  void CompleteAcquire(client::AcquireDone& acquired);
  void CompleteRelease(const client::ReleaseDone& released);
  void CompleteClose(bool acknowledged);
  void WarnOfDroppedHolds();
  // If the program still has holds, cancels the waits and drops the connection, so that the holds
  // last until the session expires or is given back. The program sees them as lost.
  void LeaveIfHolding();
  // Called after each flush of a session that is over.
  void GiveBackIfDropped();
  [[nodiscard]] bool IsUnused() ABSL_LOCKS_EXCLUDED(inbox_mutex_);
  // Returns the time for the next call.
  LocalTime CloseIfUnused(LocalTime now);
  void ArmTimer(LocalTime at);

  const client::Loop loop_;
  client::SessionFsm fsm_;
  const std::shared_ptr<SessionValidityState> validity_;
  const std::shared_ptr<WaitMonitor> waits_;
  const std::shared_ptr<SessionObserver> observer_;

  client::SessionLinks links_;
  client::BootTimer timer_;
  LocalTime armed_for_ = kNeverLocal;
  bool may_postpone_timer_ = false;
  std::atomic<std::chrono::milliseconds> kept_for_{kTry};
  LocalTime unused_since_ = kNeverLocal;
  bool flush_scheduled_ = false;
  bool is_flushing_ = false;
  bool flush_again_ = false;
  bool is_in_jeopardy_ = false;
  bool is_end_reported_ = false;
  std::shared_ptr<const ClusterId> cluster_pin_;  // see KnownCluster::Pin
  bool is_end_observed_ = false;
  bool is_close_unconfirmed_ = false;
  bool may_give_back_ = true;
  bool are_holds_finished_ = false;
  bool is_leaving_ = false;  // see LeaveIfHolding
  client::HoldUse hold_use_ = client::HoldUse::kUnused;
  uint64_t unreleased_grants_ = 0;  // The cluster has not confirmed a release of these.
  uint64_t dropped_holds_ = 0;      // The same, for releases whose result nobody receives.
  bool has_warned_of_drops_ = false;

  Mutex inbox_mutex_;
  std::vector<SubmittedCall> inbox_ ABSL_GUARDED_BY(inbox_mutex_);
  std::vector<SubmittedCall> taken_;  // empty between batches, but keeps its memory

  std::weak_ptr<SessionOwner> owner_;
  OpenCompletion open_done_;
  BeforeOpen before_open_;
  Completion<absl::StatusOr<ResumedSession>> resume_done_;
  std::vector<DistributedLock> resumed_;  // until that is called
  std::vector<Completion<absl::Status>> close_done_;
  std::vector<std::pair<AcquireCall, std::shared_ptr<Cancellation>>> waiting_acquires_;
  std::vector<ReleaseCall> waiting_releases_;
  OperationMap<AcquireCall> acquires_;
  OperationMap<ReleaseCall> releases_;
  absl::flat_hash_map<client::OperationId, Completion<SetValueStatus>> values_;
  absl::flat_hash_map<client::OperationId, ConvertCall> conversions_;
  HeldLocks holds_{loop_};
};

// Has what the mutexes of a client or a session share (client/mutex). The first of them sets it.
class MutexScope;
struct MutexScopeSlot {
  std::once_flag is_set;
  std::shared_ptr<MutexScope> scope;
};

// What handles hold. Threading: any.
class SessionOwner {
 public:
  explicit SessionOwner(std::shared_ptr<SessionCore> core)
      : context_(core->loop().MakeCompletionContext()), core_(std::move(core)) {}
  ~SessionOwner();
  SessionOwner(const SessionOwner&) = delete;
  SessionOwner& operator=(const SessionOwner&) = delete;

  [[nodiscard]] const std::shared_ptr<SessionCore>& core() const { return core_; }
  [[nodiscard]] const CompletionContext& context() const { return context_; }
  [[nodiscard]] MutexScopeSlot& mutexes() { return mutexes_; }

 private:
  const CompletionContext context_;  // may own the io_context, so it is destroyed last
  const std::shared_ptr<SessionCore> core_;
  MutexScopeSlot mutexes_;
};

// Blocks until the I/O thread of a BlockingClient has passed all earlier requests to its sockets, but
// at most for a second. Does nothing on that thread, in a forked child, or for another Client.
void AwaitSent(const client::Loop& loop);

// Starts an acquire in this session. `on_deadlock` and `done` run on the loop.
void AcquireWithSpec(const SessionOwner& session, client::AcquireSpec&& spec,
                     SessionCore::OnDeadlock on_deadlock, boost::asio::cancellation_slot slot,
                     Completion<AcquireResult> done);
// Wraps a callback of the program so that the loop can call it. `loop` must exist by then.
[[nodiscard]] SessionCore::OnDeadlock OutsideStrand(const client::Loop& loop,
                                                    SessionCore::OnDeadlock callback);
void ObserveHold(const HoldState& hold, std::shared_ptr<HoldObserver> observer);
// These call the functions of SessionCore for the session of `lock`, unless `lock` is empty.
void SetHoldUse(const DistributedLock& lock, client::HoldUse use);
void NeverGiveBack(const DistributedLock& lock);
void CloseSessionOf(const DistributedLock& lock);

// Returns a result without a lock.
[[nodiscard]] inline AcquireResult ResultOf(AcquireStatus status, std::string message = {}) {
  return {.status = status, .lock = {}, .message = std::move(message)};
}

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_SESSION_CORE_H_
