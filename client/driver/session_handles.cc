// The entry points through which the public handles reach their SessionCore from any thread.
#include <boost/asio/dispatch.hpp>
#include <boost/asio/post.hpp>
#include <memory>
#include <utility>

#include "client/driver/session_core.h"
#include "client/driver/until_cancelled.h"
#include "client/net/uncancellable.h"
#include "protocol/base/system.h"

namespace lockd::internal {

namespace asio = boost::asio;

SessionOwner::~SessionOwner() {
  if (core_->validity()->process.IsInherited()) client::NeverDestroy(context_.io);
  SessionCore::OnUnowned(core_);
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

// Completes a WaitForLoss. It does not keep the hold alive.
class LossObserver final : public HoldObserver {
 public:
  LossObserver(const std::shared_ptr<HoldState>& hold, client::Strand strand,
               Completion<absl::Status> done)
      : hold_(hold), strand_(std::move(strand)), done_(std::move(done)) {}

  void OnState(SessionState state) override {
    if (state == SessionState::kClosed) Complete(absl::OkStatus());
    if (state != SessionState::kLost) return;
    const std::shared_ptr<HoldState> hold = hold_.lock();
    Complete(absl::AbortedError(hold == nullptr ? "the lock was lost" : hold->WhyLost()));
  }
  [[nodiscard]] bool is_over() override { return !done_; }
  void Cancel() override { Complete(absl::CancelledError("the call was cancelled")); }

  void Complete(absl::Status status) {
    if (done_) std::exchange(done_, nullptr)(std::move(status));
  }
  [[nodiscard]] const client::Strand& strand() const { return strand_; }

 private:
  const std::weak_ptr<HoldState> hold_;
  const client::Strand strand_;
  Completion<absl::Status> done_;
};

}  // namespace

void AcquireWithSpec(const SessionOwner& session, client::AcquireSpec&& spec,
                     SessionCore::OnDeadlock on_deadlock, asio::cancellation_slot slot,
                     Completion<AcquireResult> done) {
  const std::shared_ptr<SessionCore>& core = session.core();
  if (core->validity()->process.IsInherited()) {
    done(ResultOf(AcquireStatus::kSessionLost,
                  "the session belongs to the process that this one was forked from"));
    return;
  }
  SessionCore::AcquireCall acquire{.done = std::move(done),
                                   .hold = std::make_shared<HoldState>(std::move(spec))};
  if (on_deadlock) {
    acquire.on_deadlock = std::make_unique<SessionCore::OnDeadlock>(std::move(on_deadlock));
  }
  core->Submit(SessionCore::StartAcquire{std::move(acquire), CancellationBy(slot, core)});
}

SessionCore::OnDeadlock OutsideStrand(const client::Loop& loop, SessionCore::OnDeadlock callback) {
  if (!callback) return nullptr;
  return [&loop, callback = std::move(callback)](const std::string& cycle) {
    loop.PostCallback([callback, cycle] { callback(cycle); });
  };
}

void AcquireLock(const std::shared_ptr<SessionOwner>& session, std::string name,
                 AcquireOptions options, asio::cancellation_slot slot,
                 Completion<AcquireResult> done) {
  AcquireWithSpec(*session, client::MakeAcquireSpec(std::move(name), options), {}, slot,
                  std::move(done));
}

void AcquireLocks(const std::shared_ptr<SessionOwner>& session, LockRequest request,
                  asio::cancellation_slot slot, Completion<AcquireResult> done) {
  SessionCore::OnDeadlock on_deadlock = OutsideStrand(session->core()->loop(), request.on_deadlock);
  AcquireWithSpec(*session, client::MakeAcquireSpec(std::move(request)), std::move(on_deadlock),
                  slot, std::move(done));
}

void ReleaseHold(const std::shared_ptr<HoldState>& hold, bool is_unused,
                 Completion<ReleaseStatus> done, asio::cancellation_slot slot) {
  const bool was_lost = hold->WasLost();
  hold->hold_deadline.Lose();
  if (hold->validity->process.IsInherited()) {
    if (done) done(ReleaseStatus::kSessionLost);
    return;
  }
  SessionCore& core = *hold->session->core();
  if (was_lost) WarnOfLoss(*core.loop().warnings, *hold);  // The loop may not have seen it yet.
  hold->is_loss_logged = true;  // A second release of this hold is no loss.
  if (was_lost && done) {       // The release of a revoked hold only confirms the loss.
    done = [report = std::move(done)](ReleaseStatus status) mutable {
      report(status == ReleaseStatus::kReleased ? ReleaseStatus::kNotHeld : status);
    };
  }
  if (slot.is_connected())
    done = UntilCancelled(slot, core.loop(), ReleaseStatus::kUnavailable, std::move(done));
  core.Submit(SessionCore::ReleaseCall{
      .done = std::move(done), .hold = hold->operation, .is_unused = is_unused});
}

void ObserveHold(const HoldState& hold, std::shared_ptr<HoldObserver> observer) {
  hold.session->core()->Submit(OtherCall{
      [operation = hold.operation, observer = std::move(observer)](SessionCore& target) mutable {
        target.holds().Observe(operation, std::move(observer));
      }});
}

void SetHoldUse(const DistributedLock& lock, client::HoldUse use) {
  if (const std::shared_ptr<HoldState>& hold = StateOf(lock)) {
    hold->session->core()->Submit(
        OtherCall{[use](SessionCore& target) { target.set_hold_use(use); }});
  }
}

void NeverGiveBack(const DistributedLock& lock) {
  if (const std::shared_ptr<HoldState>& hold = StateOf(lock)) {
    hold->session->core()->Submit(OtherCall{[](SessionCore& target) { target.NeverGiveBack(); }});
  }
}

void CloseSessionOf(const DistributedLock& lock) {
  if (const std::shared_ptr<HoldState>& hold = StateOf(lock)) {
    hold->session->core()->Submit(OtherCall{[](SessionCore& target) { target.Close(nullptr); }});
  }
}

void WaitForLoss(const std::shared_ptr<HoldState>& hold, asio::cancellation_slot slot,
                 Completion<absl::Status> done) {
  if (hold->validity->process.IsInherited()) {
    done(absl::AbortedError("the session belongs to the parent of this process"));
    return;
  }
  auto observer =
      std::make_shared<LossObserver>(hold, hold->session->core()->loop().strand, std::move(done));
  if (slot.is_connected()) {
    slot.assign([weak = std::weak_ptr(observer)](asio::cancellation_type) {
      const std::shared_ptr<LossObserver> still = weak.lock();
      if (still == nullptr) return;
      asio::post(still->strand(), [still] { still->Cancel(); });
    });
  }
  ObserveHold(*hold, std::move(observer));
}

void AwaitSent(const client::Loop& loop) {
  BackgroundLoop* const background = loop.background;
  if (background == nullptr || background->IsInherited() || background->is_stopping() ||
      client::HandOver::IsInterrupted() ||
      background->context().get_executor().running_in_this_thread()) {
    return;
  }
  const auto sent = std::make_shared<sys::Semaphore>();
  // The first handler runs after the requests, and the second after the flush that they schedule.
  loop.Post([strand = *loop.io_strand, sent] { asio::post(strand, [sent] { sent->Post(); }); });
  const client::Uncancellable uncancellable;
  sent->WaitAtMost(/*seconds=*/1);
}

void SetHoldValue(const std::shared_ptr<HoldState>& hold, std::string value,
                  asio::cancellation_slot slot, Completion<SetValueStatus> done) {
  const std::shared_ptr<SessionCore>& core = hold->session->core();
  if (core->validity()->process.IsInherited()) {
    done(SetValueStatus::kSessionLost);
    return;
  }
  done = UntilCancelled(slot, core->loop(), SetValueStatus::kCancelled, std::move(done));
  core->Submit(OtherCall{[operation = hold->operation, value = std::move(value),
                          done = std::move(done)](SessionCore& target) mutable {
    target.SetValue(operation, std::move(value), std::move(done));
  }});
}

void ConvertHold(const std::shared_ptr<HoldState>& hold, LockMode mode, ConvertOptions options,
                 asio::cancellation_slot slot, Completion<ConvertResult> done) {
  const std::shared_ptr<SessionCore>& core = hold->session->core();
  if (core->validity()->process.IsInherited()) {
    done({.status = ConvertStatus::kSessionLost, .message = {}});
    return;
  }
  core->Submit(OtherCall{[operation = hold->operation, mode, options = std::move(options),
                          cancellation = CancellationBy(slot, core),
                          done = std::move(done)](SessionCore& target) mutable {
    target.Convert(operation, mode, std::move(options), cancellation, std::move(done));
  }});
}

void WriteTicket(const std::shared_ptr<SessionOwner>& session, asio::cancellation_slot /*slot*/,
                 Completion<absl::StatusOr<std::string>> done) {
  if (session->core()->validity()->process.IsInherited()) {
    done(absl::FailedPreconditionError("the session belongs to the parent of this process"));
    return;
  }
  session->core()->Submit(OtherCall{[done = std::move(done)](SessionCore& target) mutable {
    target.WriteTicket(std::move(done));
  }});
}

void CloseSession(const std::shared_ptr<SessionOwner>& session, asio::cancellation_slot slot,
                  Completion<absl::Status> done) {
  if (session->core()->validity()->process.IsInherited()) {
    done(absl::OkStatus());
    return;
  }
  done = UntilCancelled(
      slot, session->core()->loop(),
      absl::CancelledError("the call was cancelled; the session is still being closed"),
      std::move(done));
  session->core()->Submit(OtherCall{
      [done = std::move(done)](SessionCore& target) mutable { target.Close(std::move(done)); }});
}

}  // namespace lockd::internal
