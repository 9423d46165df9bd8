#include "client/driver/session_core.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <utility>

#include "protocol/client_messages.h"
#include "protocol/ticket_text.h"

namespace lockd::internal {

namespace asio = boost::asio;

using client::OperationId;
using client::SessionActions;

namespace {

// Rounds of completions and what they ask for, before the loop gets a chance to read again.
constexpr int kFlushRoundsMax = 16;
constexpr char kUnconfirmedRelease[] =
    "a release is not confirmed; its lock may stay held until the session expires";

absl::Status CloseStatus(bool acknowledged) {
  if (acknowledged) return absl::OkStatus();
  return absl::DeadlineExceededError(
      "the cluster did not confirm the close; the session expires after its TTL");
}

}  // namespace

SessionCore::SessionCore(const client::Loop& loop, client::SessionConfig config, std::string nonce,
                         uint64_t seed, std::shared_ptr<WaitMonitor> waits,
                         std::shared_ptr<SessionObserver> observer)
    : loop_(loop),
      fsm_(std::move(config), nonce, seed, BootClock::Read()),
      validity_(std::make_shared<SessionValidityState>()),
      waits_(std::move(waits)),
      observer_(std::move(observer)),
      links_(loop_, fsm_, *this, seed),
      timer_(loop.strand) {
  validity_->nonce = std::move(nonce);
  observer_->OnStarted();
}

SessionCore::~SessionCore() {
  validity_->Lose();
}

// ---- Callers

void SessionCore::ScheduleInbox() {
  loop_.Schedule([self = shared_from_this()] { self->TakeInbox(); });
}

void SessionCore::TakeInbox() {
  {
    const MutexLock lock(&inbox_mutex_);
    taken_.swap(inbox_);
  }
  const bool was_scheduled = std::exchange(flush_scheduled_, true);  // The flush follows here.
  for (SubmittedCall& call : taken_) std::visit([this](auto& each) { each(*this); }, call);
  taken_.clear();
  flush_scheduled_ = was_scheduled;
  Flush();
}

void SessionCore::WriteTicket(Completion<absl::StatusOr<std::string>> done) {
  pb::SessionTicket ticket;
  const std::string why_not = fsm_.WriteTicket(CatchUp(), &ticket);
  if (why_not.empty()) {
    validity_->is_ended_by_program = true;
    validity_->Lose();  // before another process can have it
  }
  ScheduleFlush();
  // After the flush: by then the connection is closed, and everybody knows of the loss.
  absl::StatusOr<std::string> written = absl::FailedPreconditionError(why_not);
  if (why_not.empty()) written = TicketText(ticket);
  loop_.Schedule([self = shared_from_this(), written = std::move(written),
                  done = std::move(done)]() mutable { done(std::move(written)); });
}

void SessionCore::Acquire(AcquireCall&& call, std::shared_ptr<Cancellation> cancellation) {
  waiting_acquires_.emplace_back(std::move(call), std::move(cancellation));
  unused_since_ = kNeverLocal;
  ScheduleFlush();
}

void SessionCore::Release(ReleaseCall&& call) {
  holds_.Remove(call.hold);
  waiting_releases_.push_back(std::move(call));
  ScheduleFlush();
}

LocalTime SessionCore::CatchUp() {
  const LocalTime now = BootClock::Read();
  StartWaitingCalls(now);
  return now;
}

// Releases can go first, because the session sends them before acquires anyway.
void SessionCore::StartWaitingCalls(LocalTime now) {
  for (ReleaseCall& call : waiting_releases_) StartRelease(now, call);
  waiting_releases_.clear();
  for (auto& [call, cancellation] : waiting_acquires_) {
    client::AcquireSpec& asked = call.hold->asked;
    const OperationId operation = fsm_.Acquire(now, asked);
    if (!asked.value.empty()) std::string().swap(asked.value);
    call.long_at = waits_->OnRequest(now, asked.options.wait);
    acquires_.Add(operation, std::move(call));
    OnStarted(now, operation, cancellation.get());
  }
  waiting_acquires_.clear();
}

void SessionCore::StartRelease(LocalTime now, ReleaseCall& call) {
  const bool is_releasing = fsm_.Release(now, call.hold, call.is_unused);
  if (!call.done) {
    if (is_releasing) ++dropped_holds_;
    return;
  }
  if (is_releasing) {
    const OperationId hold = call.hold;
    releases_.Add(hold, std::move(call));
    return;
  }
  // Lost before. Completes from the loop like everything else.
  loop_.Schedule([self = shared_from_this(), done = std::move(call.done)]() mutable {
    const bool is_over = self->validity_->deadline.Get() == LocalTime(0);
    done(is_over ? ReleaseStatus::kSessionLost : ReleaseStatus::kNotHeld);
  });
}

void SessionCore::OnStarted(LocalTime now, OperationId operation, Cancellation* cancellation) {
  if (cancellation == nullptr) return;
  cancellation->operation = operation;
  if (cancellation->requested) fsm_.Cancel(now, operation);
}

void SessionCore::Convert(OperationId hold, LockMode mode, ConvertOptions options,
                          const std::shared_ptr<Cancellation>& cancellation,
                          Completion<ConvertResult> done) {
  const LocalTime now = CatchUp();
  const LocalTime long_at = waits_->OnRequest(now, options.wait);
  const OperationId operation = fsm_.Convert(now, hold, mode, std::move(options));
  conversions_[operation] = {.done = std::move(done), .hold = hold, .long_at = long_at};
  OnStarted(now, operation, cancellation.get());
  ScheduleFlush();
}

void SessionCore::Cancel(Cancellation& cancellation) {
  cancellation.requested = true;
  if (cancellation.operation.is_zero()) return;  // OnStarted cancels it
  fsm_.Cancel(CatchUp(), cancellation.operation);
  ScheduleFlush();
}

void SessionCore::CancelWaits() {
  const LocalTime now = CatchUp();
  acquires_.ForEach([&](OperationId wait, const AcquireCall&) { fsm_.Cancel(now, wait); });
  for (const auto& [wait, call] : conversions_) fsm_.Cancel(now, wait);
  Flush();
}

void SessionCore::SetValue(OperationId hold, std::string value, Completion<SetValueStatus> done) {
  values_[fsm_.SetValue(CatchUp(), hold, std::move(value))] = std::move(done);
  ScheduleFlush();
}

void SessionCore::Close(Completion<absl::Status> done) {
  if (!are_holds_finished_) LeaveIfHolding();
  validity_->is_ended_by_program = true;
  if (done) close_done_.push_back(std::move(done));
  const LocalTime now = CatchUp();
  fsm_.Close(now, hold_use_);
  const SessionState state = fsm_.state(now);
  if (state != SessionState::kClosing && !close_done_.empty()) {
    // It was over before. Completes from the loop like everything else.
    loop_.Schedule([self = shared_from_this()] { self->CompleteClose(true); });
  }
  ScheduleFlush();
}

void SessionCore::CloseWhenUnused(Completion<absl::Status> done) {
  if (fsm_.is_over()) return done(absl::OkStatus());
  close_done_.push_back(std::move(done));
  KeepWhileUnused(kTry);
  ScheduleFlush();
}

void SessionCore::LeaveIfHolding() {
  if (fsm_.is_over()) return;
  holds_.ForEach([this](HoldState& hold) {
    is_leaving_ = true;
    WarnOfLoss(*loop_.warnings, hold,
               "its client or session was closed first, so it stays blocked for up to the TTL; "
               "release locks before you close");
  });
  if (!is_leaving_) return;
  validity_->is_ended_by_program = true;
  CancelWaits();
  fsm_.OnLost(BootClock::Read());
  Flush();
}

void SessionCore::ForEachWait(absl::FunctionRef<void(const HoldState&, LocalTime)> function) {
  acquires_.ForEach(
      [&](OperationId, const AcquireCall& call) { function(*call.hold, call.long_at); });
  for (const auto& [wait, call] : conversions_) {
    if (const std::shared_ptr<HoldState> hold = holds_.Find(call.hold))
      function(*hold, call.long_at);
  }
}

void SessionCore::Abandon() {
  fsm_.Close(CatchUp());
  if (!fsm_.is_over()) fsm_.OnTime(fsm_.lease().deadline());  // ends the wait for the reply
  Flush();
}

void SessionCore::OnShutdown() {
  if (validity_->process.IsInherited()) return;
  validity_->is_ended_by_program = true;
  validity_->Lose();
  holds_.DropObservers();
  ReportEnd();
  open_done_ = nullptr;
  resume_done_ = nullptr;
  close_done_.clear();
  {
    const MutexLock lock(&inbox_mutex_);
    taken_.swap(inbox_);
  }
  for (const SubmittedCall& call : taken_) {
    if (std::holds_alternative<ReleaseCall>(call)) ++dropped_holds_;
  }
  if (!fsm_.is_over() && dropped_holds_ > 0) loop_.warnings->PrintUnlessQuiet(kUnconfirmedRelease);
  taken_.clear();
  waiting_acquires_.clear();
  waiting_releases_.clear();
  acquires_.TakeAll();
  releases_.TakeAll();
  values_.clear();
  conversions_.clear();
}

// ---- The loop over actions

void SessionCore::ScheduleFlush() {
  if (is_flushing_) {
    flush_again_ = true;
  } else if (!flush_scheduled_) {
    flush_scheduled_ = true;
    loop_.Schedule([self = shared_from_this()] {
      self->flush_scheduled_ = false;
      self->Flush();
    });
  }
}

void SessionCore::Flush(LocalTime now) {
  if (is_flushing_) {
    flush_again_ = true;
    return;
  }
  const std::shared_ptr<SessionCore> keep_alive = shared_from_this();
  is_flushing_ = true;
  LocalTime next_wakeup = kNeverLocal;
  if (validity_->process.IsInherited()) {
    // Nothing more is sent: not the close, nor another open that would find the parent's session.
    validity_->is_ended_by_program = true;
    NeverGiveBack();
    fsm_.OnLost(now);
    fsm_.Close(now);
  }
  links_.TendSpares(now);
  for (int round = 1;; ++round) {
    if (before_open_ && fsm_.awaits_first_acquire()) {
      std::exchange(before_open_, nullptr)(keep_alive);
    }
    flush_again_ = false;
    StartWaitingCalls(now);
    // The next leader may be a node without a standby, which must not delay a waiter.
    fsm_.MayRelyOnStandbys(acquires_.empty() && conversions_.empty());
    SessionActions actions = fsm_.TakeActions(now);
    next_wakeup = actions.next_wakeup;
    CarryOut(now, actions);
    fsm_.Recycle(actions);
    next_wakeup = std::min(next_wakeup, CloseIfUnused(now));
    if (!flush_again_ || round == kFlushRoundsMax) break;
    now = BootClock::Read();
  }
  is_flushing_ = false;
  if (std::exchange(flush_again_, false)) ScheduleFlush();
  links_.Send();
  next_wakeup = std::min(next_wakeup, links_.NextWakeup());
  if (validity_->state == SessionState::kHealthy && !is_in_jeopardy_) {
    next_wakeup = std::min(next_wakeup, fsm_.lease().jeopardy());
  }
  const bool has_waits = !acquires_.empty() || !conversions_.empty();
  if (has_waits) next_wakeup = std::min(next_wakeup, waits_->Poll(now));
  if (fsm_.is_attached()) {
    waits_->OnAttached();
  } else if (const bool is_open = !fsm_.session_id().is_zero(); has_waits || !is_open) {
    // A session with a short timeout may end before any of its dials has timed out.
    if (waits_->IsOutageWarningDue(now)) fsm_.pool().NoteSilence();
    if (!fsm_.is_over()) waits_->OnSearching(now, is_open, fsm_.endpoint_errors(), *loop_.warnings);
  }
  ArmTimer(next_wakeup);
  if (fsm_.is_over()) GiveBackIfDropped();
}

void SessionCore::GiveBackIfDropped() {
  if (!std::exchange(is_end_observed_, true)) {
    observer_->OnEnded();
    if (fsm_.has_timed_out() || is_close_unconfirmed_) WarnOfDroppedHolds();
    for (auto& done : std::exchange(close_done_, {})) done(CloseStatus(!fsm_.has_timed_out()));
  }
  const bool is_left_behind = fsm_.has_timed_out() || is_close_unconfirmed_;
  if (!is_left_behind || fsm_.session_id().is_zero() || !holds_.are_all_dropped()) return;
  if (!std::exchange(may_give_back_, false)) return;
  LostSession lost{.id = fsm_.session_id(), .nonce = validity_->nonce, .close = {}};
  // If the session was only waiting, an expiry would apply the delays of a grant that it has missed.
  if (unreleased_grants_ == 0) hold_use_ = client::HoldUse::kUnused;
  const bool is_complete = is_close_unconfirmed_ || hold_use_ == client::HoldUse::kUnused;
  if (is_complete && !fsm_.must_not_repeat_close(hold_use_)) lost.close = hold_use_;
  observer_->GiveBack(std::move(lost));
}

void SessionCore::CarryOut(LocalTime now, SessionActions& actions) {
  links_.CarryOut(actions);
  if (actions.version_warning.has_value()) loop_.warnings->WarnOfVersion(*actions.version_warning);

  // What the handles show comes before anybody is told: who is told looks at them.
  MakeLocks(actions);
  // The reply that renews the session may also revoke holds, which it must not extend.
  holds_.ShowRevocationsAndConversions(actions);
  Publish(now, actions);
  holds_.ShowLostAndWanted(actions);
  if (actions.opened.has_value()) CompleteOpen(*actions.opened);
  for (client::AcquireDone& acquired : actions.acquires) CompleteAcquire(acquired);
  if (actions.opened.has_value()) CompleteResume(*actions.opened);
  for (const client::ReleaseDone& released : actions.releases) CompleteRelease(released);
  for (const client::SetValueDone& set : actions.values) {
    holds_.ShowValueError(set);
    auto found = values_.extract(set.change);
    if (!found.empty()) found.mapped()(set.status);
  }
  for (client::ConvertDone& converted : actions.conversions) {
    auto found = conversions_.extract(converted.conversion);
    if (found.empty()) continue;
    found.mapped().done({.status = converted.status,
                         .message = std::move(converted.message),
                         .retry_after = std::chrono::milliseconds(converted.retry_after_ms)});
  }
  for (const client::DeadlockSeen& seen : actions.deadlocks) {
    const AcquireCall* const call = acquires_.Find(seen.operation);
    if (call != nullptr && call->on_deadlock != nullptr) (*call->on_deadlock)(seen.circle);
  }
  // After all completions: a program may end with its lock what they use.
  holds_.ReportLost(actions);
  const SessionState state = validity_->state.load(std::memory_order_relaxed);
  if (state != SessionState::kOpening && state != SessionState::kHealthy) ReportEnd();
  if (actions.closed.has_value()) CompleteClose(actions.closed->acknowledged);
}

// Also of the holds that have ended since their grant, in the same turn.
void SessionCore::MakeLocks(const SessionActions& actions) {
  for (const client::AcquireDone& acquired : actions.acquires) {
    if (acquired.status != AcquireStatus::kGranted) continue;
    if (const AcquireCall* const call = acquires_.Find(acquired.operation)) {
      OnGranted(call->hold, acquired);
      continue;
    }
    const client::AcquireSpec* const asked = fsm_.FindAsked(acquired.operation);
    if (!resume_done_ || asked == nullptr) continue;
    const auto hold = std::make_shared<HoldState>(client::AcquireSpec(*asked));
    OnGranted(hold, acquired);
    resumed_.emplace_back(hold->session->context(), hold);
  }
}

void SessionCore::OnGranted(const std::shared_ptr<HoldState>& hold,
                            const client::AcquireDone& granted) {
  hold->OnGranted(Owner(), validity_.get(), granted);
  holds_.Add(hold);
  ++unreleased_grants_;
  hold_use_ = client::HoldUse::kUsed;
}

void SessionCore::ReportEnd() {
  if (std::exchange(is_end_reported_, true)) return;
  holds_.ReportAllLost();
  SetJeopardy(true);
  loop_.RequestStop(validity_->lost);
}

void SessionCore::SetJeopardy(bool is_in_jeopardy) {
  if (std::exchange(is_in_jeopardy_, is_in_jeopardy) == is_in_jeopardy) return;
  std::stop_source source(std::nostopstate);
  {
    const MutexLock lock(&validity_->mutex);
    if (!is_in_jeopardy) validity_->jeopardy = std::stop_source();
    source = validity_->jeopardy;
  }
  if (is_in_jeopardy) loop_.RequestStop(std::move(source));
}

void SessionCore::Publish(LocalTime now, const SessionActions& actions) {
  const SessionState state = fsm_.state(now);
  validity_->session_id.store(fsm_.session_id().value(), std::memory_order_relaxed);
  switch (state) {
    case SessionState::kOpening:
      return;
    case SessionState::kHealthy:
    case SessionState::kJeopardy:
      SetJeopardy(state == SessionState::kJeopardy);
      if (actions.opened.has_value()) {
        validity_->cluster_id = fsm_.attachment().cluster_id;
        cluster_pin_ = loop_.cluster->Pin(fsm_.attachment().cluster_id);
        validity_->OnAnswer(fsm_.lease().last_answer());
        validity_->deadline.Open(fsm_.lost_at());
      } else if (!validity_->deadline.Renew(fsm_.lost_at())) {
        fsm_.OnLost(BootClock::Read());
        flush_again_ = true;
      }
      validity_->OnAnswer(fsm_.lease().last_answer());
      validity_->state.store(SessionState::kHealthy, std::memory_order_release);
      holds_.ShowJeopardy(state == SessionState::kJeopardy);
      return;
    case SessionState::kClosing:
    case SessionState::kClosed:
    case SessionState::kLost:
    case SessionState::kOpenFailed:
      cluster_pin_ = nullptr;
      validity_->Lose();
      validity_->state.store(state, std::memory_order_release);
      return;
  }
}

void SessionCore::CompleteAcquire(client::AcquireDone& acquired) {
  AcquireCall call = acquires_.Take(acquired.operation);
  if (call.hold == nullptr) return;  // of a session that is taken over
  if (is_leaving_ && acquired.status == AcquireStatus::kCancelled) {
    acquired.status = AcquireStatus::kSessionLost;
  }
  const SessionOwner* const owner = call.hold->session.get();  // null unless granted
  call.done({.status = acquired.status,
             .lock = owner != nullptr ? DistributedLock(owner->context(), std::move(call.hold))
                                      : DistributedLock(loop_.MakeCompletionContext(), {}),
             .message = std::move(acquired.message),
             .retry_after = std::chrono::milliseconds(acquired.retry_after_ms)});
}

void SessionCore::CompleteRelease(const client::ReleaseDone& released) {
  if (released.status == ReleaseStatus::kReleased) --unreleased_grants_;
  if (Completion<ReleaseStatus> done = releases_.Take(released.hold).done)
    return done(released.status);
  if (released.status == ReleaseStatus::kUnavailable) WarnOfDroppedHolds();
  if (released.status == ReleaseStatus::kReleased) has_warned_of_drops_ = false;
  if (released.status != ReleaseStatus::kSessionLost) --dropped_holds_;
}

void SessionCore::CompleteClose(bool acknowledged) {
  is_close_unconfirmed_ |= !acknowledged;
  for (auto& done : std::exchange(close_done_, {})) done(CloseStatus(acknowledged));
}

void SessionCore::WarnOfDroppedHolds() {
  if (dropped_holds_ == 0 || std::exchange(has_warned_of_drops_, true)) return;
  loop_.warnings->WarnUnlessQuiet(kUnconfirmedRelease);
}

// The handles may all have gone while something was pending; what it comes to gets a new owner.
std::shared_ptr<SessionOwner> SessionCore::Owner() {
  std::shared_ptr<SessionOwner> owner = owner_.lock();
  if (owner == nullptr) {
    owner = std::make_shared<SessionOwner>(shared_from_this());
    owner_ = owner;
  }
  return owner;
}

void SessionCore::OnUnowned(std::shared_ptr<SessionCore> core) {
  if (core->validity_->process.IsInherited() || client::HandOver::IsInterrupted()) {
    return client::NeverDestroy(std::move(core));
  }
  if (core->kept_for_.load() == kWaitWithoutLimit) return;
  const client::Strand strand = core->loop_.strand;
  const client::HandOver hand_over;
  asio::post(strand, [self = std::move(core)] { self->ScheduleFlush(); });
}

bool SessionCore::IsUnused() {
  if (open_done_ || resume_done_ || !owner_.expired()) return false;
  if (const MutexLock lock(&inbox_mutex_); !inbox_.empty()) return false;
  return waiting_acquires_.empty() && waiting_releases_.empty() && acquires_.empty() &&
         releases_.empty() && values_.empty() && conversions_.empty();
}

LocalTime SessionCore::CloseIfUnused(LocalTime now) {
  const std::chrono::milliseconds kept_for = kept_for_.load();
  if (kept_for == kWaitWithoutLimit || !IsUnused()) return unused_since_ = kNeverLocal;
  const SessionState state = fsm_.state(now);
  if (state != SessionState::kHealthy && state != SessionState::kJeopardy) return kNeverLocal;
  unused_since_ = std::min(unused_since_, now);
  if (const LocalTime at = AddMs(unused_since_, kept_for.count()); now < at) return at;
  validity_->Lose();  // A wait must not find the session before the next round has published that.
  fsm_.Close(now, hold_use_);
  flush_again_ = true;
  return kNeverLocal;
}

// A timer that is due earlier than needed stays: waking up too early costs less than setting the
// timer at every turn. It is postponed once, though, because the reply to a renewal is all that
// happens in an idle session, which would otherwise wake up twice as often.
void SessionCore::ArmTimer(LocalTime at) {
  if (at == kNeverLocal) {
    armed_for_ = kNeverLocal;
    timer_.cancel();
    return;
  }
  if (armed_for_ == at || (armed_for_ < at && !std::exchange(may_postpone_timer_, false))) return;
  armed_for_ = at;
  timer_.expires_at(BootClock::ToTimePoint(at));
  timer_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
    if (error) return;  // set anew, or not needed any more
    self->armed_for_ = kNeverLocal;
    self->may_postpone_timer_ = true;
    self->fsm_.OnTime(BootClock::Read());
    self->Flush();
  });
}

}  // namespace lockd::internal
