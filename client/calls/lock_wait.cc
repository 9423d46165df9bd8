#include "client/calls/lock_wait.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <chrono>
#include <optional>
#include <utility>

#include <lockd/time_to_wait.h>
#include "absl/strings/str_cat.h"
#include "client/net/boot_timer.h"
#include "client/session/link/endpoint_errors.h"

namespace lockd::internal {
namespace {

class LockWait : public std::enable_shared_from_this<LockWait> {
 public:
  LockWait(std::shared_ptr<SessionSource> source, LockRequest&& request, WaitTerms&& terms,
           Completion<WaitResult>&& done)
      : loop_(source->shared()->loop),
        shared_(source->shared()),
        source_(std::move(source)),
        terms_(std::move(terms)),
        on_deadlock_(request.on_deadlock),
        spec_(client::MakeAcquireSpec(std::move(request))),
        is_try_(spec_.options.wait <= kTry),
        done_(std::move(done)) {
    if (terms_.on_early_request) open_kind_ = client::OpenKind::kWithAcquire;
    if (!terms_.starts_when_open) StartLimit();
  }

  [[nodiscard]] const client::Loop& loop() const { return loop_; }

  void Continue() {
    if (FinishIfEnded()) return;
    if (const std::shared_ptr<SessionCore> session = source_->Find()) return Request(session);
    if (std::string why = terms_.only_opens ? "" : client::WhyInvalid(spec_); !why.empty()) {
      return Finish(
          {.acquired = ResultOf(AcquireStatus::kInvalid, std::move(why)), .is_final = true});
    }
    const bool is_first_open = !std::exchange(has_waited_for_open_, true);
    if (is_first_open) first_open_at_ = BootClock::now();
    const bool may_finish = trusts_endpoints() && is_first_open && !source_->has_opened();
    if (has_limit() && !may_finish) LimitOpen();
    const auto before_open = [weak =
                                  weak_from_this()](const std::shared_ptr<SessionCore>& session) {
      const std::shared_ptr<LockWait> self = weak.lock();
      if (self != nullptr && self->done_) self->RequestEarly(session);
    };
    source_->Open(terms_.cluster, open_kind_, before_open,
                  [self = shared_from_this()](const SessionSource::Opened& opened) {
                    if (self->done_) self->OnOpened(opened);
                  });
  }

  void Cancel() {
    if (!done_) return;
    if (const std::shared_ptr<SessionCore> session = session_.lock()) {
      return session->Cancel(cancellation_);
    }
    FinishUnopened(absl::CancelledError(kStopRequested));
  }

 private:
  static constexpr std::chrono::milliseconds kTimeForReply{500};
  static constexpr char kStopRequested[] = "a stop was requested";

  [[nodiscard]] bool has_limit() const { return until_ != BootClock::time_point::max(); }
  [[nodiscard]] bool trusts_endpoints() const {
    return terms_.trusts_endpoints && !terms_.starts_when_open;
  }

  void StartLimit() {
    if (!is_try_ && spec_.options.wait < kEndlessWait)
      until_ = BootClock::now() + spec_.options.wait;
  }

  // ---- Opening

  [[nodiscard]] BootClock::time_point OpenLimit() const {
    return terms_.trusts_endpoints ? until_ : until_ + kTimeForReply;
  }

  void LimitOpen() {
    if (!timer_.has_value()) timer_.emplace(loop_.strand);
    timer_->expires_at(OpenLimit());
    timer_->async_wait([weak = weak_from_this()](const boost::system::error_code& error) {
      const std::shared_ptr<LockWait> self = weak.lock();
      if (error || self == nullptr || !self->done_ || !self->session_.expired()) return;
      if (self->cause_.empty()) self->cause_ = self->source_->DescribeOpen();
      self->FinishUnopened(absl::UnavailableError(absl::StrCat(
          "no session could be opened in time", self->cause_.empty() ? "" : ": ", self->cause_)));
    });
  }

  void OnOpened(const SessionSource::Opened& opened) {
    if (FinishIfEnded()) return;
    const absl::Status& why = opened.session.status();
    if (const std::shared_ptr<SessionCore> early = std::exchange(early_session_, {}).lock()) {
      if (why.ok() || absl::IsAborted(why)) return OnEarlyRequestArrived(early, why.ok());
      // The request ends with its session.
      session_.reset();
      early_result_.reset();
      open_kind_ = early->open_kind();
      if (cancellation_.requested) return FinishUnopened(absl::CancelledError(kStopRequested));
    }
    if (why.ok()) return Request(*opened.session);
    if (!client::IsTransient(why)) return FinishUnopened(client::WithoutPermanence(why), true);
    if (!IsWorthAnotherOpen(opened) || !OnSetback(why)) return FinishUnopened(why);
    cause_ = std::string(why.message());
    Continue();
  }

  [[nodiscard]] bool IsWorthAnotherOpen(const SessionSource::Opened& failed) const {
    if (is_try_) return false;
    if (has_limit()) return BootClock::now() < OpenLimit();
    if (trusts_endpoints() || source_->has_opened()) return true;
    const auto timeout = source_->operation_timeout();
    return !failed.has_timed_out && BootClock::now() < first_open_at_ + timeout;
  }

  void FinishUnopened(const absl::Status& why, bool is_final = false) {
    const AcquireStatus status = absl::IsCancelled(why)          ? AcquireStatus::kCancelled
                                 : absl::IsUnavailable(why)      ? AcquireStatus::kUnavailable
                                 : absl::IsPermissionDenied(why) ? AcquireStatus::kDenied
                                                                 : AcquireStatus::kInvalid;
    Finish({.acquired = ResultOf(status, std::string(why.message())),
            .open_error = why,
            .is_final = is_final,
            .may_be_granted = open_kind_ == client::OpenKind::kAfterUnanswered});
  }

  // ---- Requesting

  void Request(const std::shared_ptr<SessionCore>& session) {
    if (timer_.has_value()) timer_->cancel();
    const ClusterId cluster = session->validity()->cluster_id;
    if (!terms_.cluster.is_zero() && terms_.cluster != cluster) {  // Another wait has opened it.
      return Finish(
          {.acquired = ResultOf(AcquireStatus::kSessionLost,
                                absl::StrCat("the wait began in cluster ", terms_.cluster,
                                             ", but the endpoints now lead to cluster ", cluster)),
           .is_final = true});
    }
    OnSession(*session);
    if (terms_.only_opens) {
      return Finish(
          {.acquired = ResultOf(AcquireStatus::kGranted), .session = Session(session->Owner())});
    }
    Send(session);
    if (terms_.on_request) terms_.on_request(Session(session->Owner()));
  }

  void OnSession(const SessionCore& session) {
    if (!terms_.may_change_cluster) terms_.cluster = session.validity()->cluster_id;
    if (std::exchange(terms_.starts_when_open, false)) StartLimit();
    open_kind_ = client::OpenKind::kPlain;  // Later opens are repeated, each with a new nonce.
  }

  // The open decides how the wait continues, so a result that comes before it is put aside.
  void RequestEarly(const std::shared_ptr<SessionCore>& session) {
    early_session_ = session;
    Send(session);
    terms_.on_early_request();
  }

  void OnEarlyRequestArrived(const std::shared_ptr<SessionCore>& session, bool is_open) {
    if (is_open) OnSession(*session);
    if (is_open && terms_.on_request) terms_.on_request(Session(session->Owner()));
    if (std::optional<AcquireResult> result = std::exchange(early_result_, std::nullopt)) {
      OnResult(*std::move(result));
    }
  }

  void Send(const std::shared_ptr<SessionCore>& session) {
    const std::shared_ptr<LockWait> self = shared_from_this();
    SessionCore::AcquireCall call{
        .done = [self](AcquireResult result) { self->OnResult(std::move(result)); },
        .hold = std::make_shared<HoldState>(client::AcquireSpec(spec_))};
    call.hold->asked.options.wait = TimeLeft();
    if (on_deadlock_) {
      call.on_deadlock =
          std::make_unique<SessionCore::OnDeadlock>([this](const std::string& cycle) {
            if (on_deadlock_) std::exchange(on_deadlock_, nullptr)(cycle);
          });
    }
    session_ = session;
    cancellation_ = {};
    session->Acquire(std::move(call), {self, &cancellation_});
  }

  [[nodiscard]] std::chrono::milliseconds TimeLeft() const {
    if (terms_.is_poll) return kTry;
    if (!has_limit()) return spec_.options.wait;
    if (terms_.trusts_endpoints) return TimeToWait(until_);
    // A try would wait for its reply for the whole operation timeout.
    return std::max(TimeToWait(until_), std::chrono::milliseconds(1));
  }

  void OnResult(AcquireResult result) {
    if (!early_session_.expired()) {
      early_result_ = std::move(result);
      return;
    }
    const std::shared_ptr<SessionCore> session = std::exchange(session_, {}).lock();
    if (session == nullptr) return;  // The open that carried the request has failed.
    // A poll without a reply gives its session up, so that the limit applies to the next open.
    const bool is_session_lost = result.status == AcquireStatus::kSessionLost ||
                                 (result.status == AcquireStatus::kUnavailable && terms_.is_poll &&
                                  !is_try_ && BootClock::now() < until_);
    const bool is_cut_off = is_session_lost || result.status == AcquireStatus::kCancelled;
    if (is_cut_off && FinishIfEnded()) return;
    // With a maximum hold time, every further grant might end in the same way.
    const bool has_grant_ended =
        result.granted() && StateOf(result.lock)->WasLost() && spec_.options.max_hold.count() == 0;
    if (!is_session_lost && !has_grant_ended) {
      const bool is_final =
          result.status == AcquireStatus::kInvalid || result.status == AcquireStatus::kDenied;
      return Finish({.acquired = std::move(result),
                     .session = Session(session->Owner()),
                     .is_final = is_final});
    }
    if (is_session_lost) source_->Forget(*session);
    std::string why =
        is_session_lost ? result.message : std::string(result.lock.ToStatus().message());
    const auto finish = [&](AcquireStatus status) {
      Finish({.acquired = ResultOf(status, std::move(why))});
    };
    if (cancellation_.requested) return finish(AcquireStatus::kCancelled);
    // Even a try is repeated once, because its session may have been lost before the call.
    if (is_try_ && std::exchange(is_repeated_, true)) return finish(AcquireStatus::kUnavailable);
    if (BootClock::now() >= until_) return finish(AcquireStatus::kTimedOut);
    if (!OnSetback(absl::AbortedError(why))) return finish(AcquireStatus::kSessionLost);
    Continue();
  }

  [[nodiscard]] bool OnSetback(const absl::Status& why) const {
    return !terms_.on_setback || terms_.on_setback(why);
  }

  bool FinishIfEnded() {
    if (shared_->has_ended) {
      Finish(ClientHasEnded());
    } else if (shared_->closed.stop_requested()) {
      FinishUnopened(absl::CancelledError(kClientClosed), /*is_final=*/true);
    }
    return !done_;
  }

  void Finish(WaitResult&& result) {
    if (timer_.has_value()) timer_->cancel();
    result.cluster = terms_.cluster;
    source_ = nullptr;  // If this was its last user, the source cancels its open.
    std::exchange(done_, nullptr)(std::move(result));
  }

  const client::Loop& loop_;  // lives in shared_
  const std::shared_ptr<ClientShared> shared_;
  std::shared_ptr<SessionSource> source_;
  WaitTerms terms_;
  SessionCore::OnDeadlock on_deadlock_;
  client::AcquireSpec spec_;
  const bool is_try_;
  BootClock::time_point until_ = BootClock::time_point::max();
  Completion<WaitResult> done_;  // null once the wait has ended

  std::optional<client::BootTimer> timer_;
  bool has_waited_for_open_ = false;
  BootClock::time_point first_open_at_;
  std::string cause_;  // of the last failed open
  client::OpenKind open_kind_ = client::OpenKind::kPlain;
  std::weak_ptr<SessionCore> early_session_;  // set while an open carries the request
  std::optional<AcquireResult> early_result_;

  std::weak_ptr<SessionCore> session_;  // set while the request is pending
  SessionCore::Cancellation cancellation_;
  bool is_repeated_ = false;
};

}  // namespace

WaitResult ClientHasEnded() {
  return {.acquired = ResultOf(AcquireStatus::kSessionLost, kClientEnded), .is_final = true};
}

void StartWait(std::shared_ptr<SessionSource> source, LockRequest request, WaitTerms terms,
               boost::asio::cancellation_slot slot, Completion<WaitResult> done) {
  const std::shared_ptr<ClientShared> shared = source->shared();
  if (shared->loop.background != nullptr && shared->loop.background->IsInherited()) {
    return done(ClientHasEnded());
  }
  auto wait = std::make_shared<LockWait>(std::move(source), std::move(request), std::move(terms),
                                         std::move(done));
  if (slot.is_connected()) {
    slot.assign([weak = std::weak_ptr(wait)](boost::asio::cancellation_type) {
      std::shared_ptr<LockWait> still = weak.lock();
      if (still == nullptr) return;
      const client::Strand strand = still->loop().strand;
      boost::asio::post(strand, [target = std::move(still)] { target->Cancel(); });
    });
  }
  shared->loop.Post([started = std::move(wait)] { started->Continue(); });
}

}  // namespace lockd::internal
