// The entry points through which the public handles reach their SessionCore from any thread.
#include <boost/asio/dispatch.hpp>
#include <boost/asio/post.hpp>
#include <memory>
#include <utility>

#include "client/driver/session_core.h"
#include "client/driver/until_cancelled.h"
#include "client/driver/warnings.h"
#include "protocol/base/system.h"

namespace lockd::internal {

namespace asio = boost::asio;

SessionOwner::~SessionOwner() {
  if (core_->validity()->process.IsInherited()) {
    client::NeverDestroy(core_);
    client::NeverDestroy(context_.io);
    return;
  }
  asio::post(core_->loop().strand, [core = core_] { core->OnUnowned(); });
}

const CompletionContext& ContextOf(const SessionOwner& session) {
  return session.context();
}

namespace {

using OtherCall = SessionCore::OtherCall;

// Returns a Cancellation that `slot` triggers. Returns null if the slot is not connected, in which
// case the call cannot be cancelled.
std::shared_ptr<SessionCore::Cancellation> CancellationBy(
    asio::cancellation_slot slot, const std::shared_ptr<SessionCore>& core) {
  if (!slot.is_connected()) return nullptr;
  auto cancellation = std::make_shared<SessionCore::Cancellation>();
  slot.assign([weak = std::weak_ptr<SessionCore>(core), cancellation](asio::cancellation_type) {
    const std::shared_ptr<SessionCore> target = weak.lock();
    if (target == nullptr) return;
    asio::dispatch(target->loop().strand,
                   [target, cancellation] { target->Cancel(*cancellation); });
  });
  return cancellation;
}

// Runs call(SessionCore&) on the loop. The calls of a BlockingClient go straight to the strand, so
// that they stay in order with those that a blocking caller runs itself.
template <typename Call>
void CallCore(const std::shared_ptr<SessionCore>& core, Call&& call) {
  if (core->loop().background == nullptr) return core->Submit(std::forward<Call>(call));
  core->loop().Dispatch([core, call = std::forward<Call>(call)]() mutable { call(*core); });
}

// As CallCore, but runs the call in the calling thread if possible, and then returns true.
template <typename Call>
bool CallCoreHere(const std::shared_ptr<SessionCore>& core, size_t own_operations, Call&& call) {
  client::CallerIo* const io = core->loop().caller_io.get();
  if (io != nullptr)
    return io->Run([core, call = std::forward<Call>(call)]() mutable { call(*core); },
                   own_operations);
  core->loop().Dispatch([core, call = std::forward<Call>(call)]() mutable { call(*core); });
  return false;
}

bool WasLost(const HoldState& hold) {
  return hold.hold_deadline.Get().is_zero() || hold.validity->deadline.Get().is_zero();
}

// Ends the hold for the program. Returns false if nothing is to be sent.
bool BeginRelease(HoldState& hold, Completion<ReleaseStatus>& done) {
  const bool was_lost = WasLost(hold);
  hold.hold_deadline.Lose();
  if (hold.validity->process.IsInherited()) {
    if (done) done(ReleaseStatus::kSessionLost);
    return false;
  }
  if (was_lost) WarnOfLoss(hold);  // the program may have seen the loss before the loop
  return true;
}

void AcquireWithSpec(const SessionOwner& session, client::AcquireSpec&& spec, bool is_blocking,
                     SessionCore::OnDeadlock on_deadlock, asio::cancellation_slot slot,
                     Completion<AcquireResult> done) {
  const std::shared_ptr<SessionCore>& core = session.core();
  if (core->validity()->process.IsInherited()) {
    AcquireResult lost;
    lost.status = AcquireStatus::kSessionLost;
    lost.message = "the session belongs to the process that this one was forked from";
    done(std::move(lost));
    return;
  }
  SessionCore::AcquireCall acquire{.done = std::move(done),
                                   .hold = std::make_shared<HoldState>(std::move(spec)),
                                   .is_blocking = is_blocking};
  if (on_deadlock) {
    acquire.on_deadlock = std::make_unique<SessionCore::OnDeadlock>(std::move(on_deadlock));
  }
  SessionCore::StartAcquire start{std::move(acquire), CancellationBy(slot, core)};
  if (!is_blocking) return CallCore(core, std::move(start));
  CallCoreHere(core, /*own_operations=*/0, std::move(start));
}

}  // namespace

void AcquireLock(const SessionOwner& session, std::string name, AcquireOptions options,
                 asio::cancellation_slot slot, Completion<AcquireResult> done) {
  AcquireWithSpec(session, client::MakeAcquireSpec(std::move(name), options), /*is_blocking=*/false,
                  {}, slot, std::move(done));
}

void AcquireLocks(const SessionOwner& session, LockRequest request, asio::cancellation_slot slot,
                  Completion<AcquireResult> done) {
  if (request.on_deadlock) {
    // Only the core calls this function, so its loop still exists then.
    request.on_deadlock = [loop = &session.core()->loop(),
                           callback = request.on_deadlock](const std::string& cycle) {
      loop->PostCallback([callback, cycle] { callback(cycle); });
    };
  }
  SessionCore::OnDeadlock on_deadlock = request.on_deadlock;
  AcquireWithSpec(session, client::MakeAcquireSpec(std::move(request)), /*is_blocking=*/false,
                  std::move(on_deadlock), slot, std::move(done));
}

void StartBlockingAcquire(const SessionOwner& session, client::AcquireSpec&& spec,
                          SessionCore::OnDeadlock on_deadlock, asio::cancellation_slot slot,
                          Completion<AcquireResult> done) {
  AcquireWithSpec(session, std::move(spec), /*is_blocking=*/true, std::move(on_deadlock), slot,
                  std::move(done));
}

void ReleaseHold(const std::shared_ptr<HoldState>& hold, bool is_unused,
                 Completion<ReleaseStatus> done) {
  if (!BeginRelease(*hold, done)) return;
  CallCore(hold->session->core(),
           SessionCore::ReleaseCall{
               .done = std::move(done), .hold = hold->operation, .is_unused = is_unused});
}

bool StartBlockingRelease(HoldState& hold, Completion<ReleaseStatus> done) {
  const size_t own_operations = WasLost(hold) ? 0 : 1;
  if (!BeginRelease(hold, done)) return true;
  SessionCore::ReleaseCall release{
      .done = std::move(done), .hold = hold.operation, .is_blocking = true};
  thread_local constinit bool is_flushed = false;  // set in the thread that runs the call
  const bool has_run = CallCoreHere(hold.session->core(), own_operations,
                                    [call = std::move(release)](SessionCore& target) mutable {
                                      target.Release(std::move(call));
                                      is_flushed = !target.is_flush_scheduled();
                                    });
  return has_run && is_flushed;
}

void AwaitSent(const client::Loop& loop) {
  BackgroundLoop* const background = loop.background;
  if (background == nullptr || background->IsInherited() || background->is_stopping() ||
      loop.IsRunByCaller() || background->context().get_executor().running_in_this_thread()) {
    return;
  }
  const auto sent = std::make_shared<sys::Semaphore>();
  // The first handler runs after the requests, and the second after the flush that they schedule.
  loop.Post([strand = loop.strand, sent] { asio::post(strand, [sent] { sent->Post(); }); });
  sent->WaitAtMost(/*seconds=*/1);
}

void SetHoldValue(const HoldState& hold, std::string value, asio::cancellation_slot slot,
                  Completion<SetValueStatus> done) {
  const std::shared_ptr<SessionCore>& core = hold.session->core();
  if (core->validity()->process.IsInherited()) {
    done(SetValueStatus::kSessionLost);
    return;
  }
  done = UntilCancelled(slot, core->loop(), SetValueStatus::kCancelled, std::move(done));
  CallCore(core, OtherCall{[operation = hold.operation, value = std::move(value),
                            done = std::move(done)](SessionCore& target) mutable {
             target.SetValue(operation, std::move(value), std::move(done));
           }});
}

void ConvertHold(const HoldState& hold, LockMode mode, ConvertOptions options,
                 asio::cancellation_slot slot, Completion<ConvertResult> done) {
  const std::shared_ptr<SessionCore>& core = hold.session->core();
  if (core->validity()->process.IsInherited()) {
    done({.status = ConvertStatus::kSessionLost, .message = {}});
    return;
  }
  CallCore(core, OtherCall{[operation = hold.operation, mode, options = std::move(options),
                            cancellation = CancellationBy(slot, core),
                            done = std::move(done)](SessionCore& target) mutable {
             target.Convert(operation, mode, std::move(options), cancellation, std::move(done));
           }});
}

void WriteTicket(SessionOwner& session, Completion<absl::StatusOr<std::string>> done) {
  if (session.core()->validity()->process.IsInherited()) {
    done(absl::FailedPreconditionError("the session belongs to the parent of this process"));
    return;
  }
  CallCore(session.core(), OtherCall{[done = std::move(done)](SessionCore& target) mutable {
             target.WriteTicket(std::move(done));
           }});
}

void CloseSession(SessionOwner& session, asio::cancellation_slot slot,
                  Completion<absl::Status> done) {
  if (session.core()->validity()->process.IsInherited()) {
    done(absl::OkStatus());
    return;
  }
  done = UntilCancelled(
      slot, session.core()->loop(),
      absl::CancelledError("the call was cancelled; the session is still being closed"),
      std::move(done));
  CallCore(session.core(), OtherCall{[done = std::move(done)](SessionCore& target) mutable {
             target.Close(std::move(done));
           }});
}

}  // namespace lockd::internal
