#include <lockd/blocking_client.h>

#include <boost/asio/post.hpp>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "client/api/blocking_call.h"
#include "client/api/process_exit.h"
#include "client/api/session_source.h"
#include "client/calls/client_shared.h"
#include "client/net/background_loop.h"
#include "client/net/forks.h"

namespace lockd {

using internal::BackgroundLoop;
using internal::BlockingCall;
using internal::kClientEnded;

namespace {

constexpr char kStoppedBefore[] = "a stop was requested before the call";
// Longer than for other calls, because programs destroy the state of their handlers after Close.
constexpr std::chrono::seconds kCallbackWaitAfterClose{5};

template <typename Owner>
BackgroundLoop& LoopOf(const std::shared_ptr<Owner>& owner) {
  return *internal::ContextOf(*owner).background;
}

template <typename Value, typename Start>
absl::StatusOr<Value> WaitForValue(BackgroundLoop& loop, const std::stop_token& stop,
                                   const Start& start) {
  if (stop.stop_requested()) return absl::CancelledError(kStoppedBefore);
  auto result = BlockingCall<absl::StatusOr<Value>>(loop).Run(stop, start);
  // The destructor of the client also cancels calls.
  const bool has_ended = !result.has_value() || (absl::IsCancelled(result->status()) &&
                                                 loop.is_stopping() && !stop.stop_requested());
  if (has_ended) return absl::UnavailableError(kClientEnded);
  return *std::move(result);
}

// Runs one of the reads or admin calls in client/calls.
template <typename Call, typename Value, typename... Args>
absl::StatusOr<Value> WaitForCall(const std::shared_ptr<internal::ClientShared>& shared,
                                  const std::stop_token& stop, Args... args) {
  return WaitForValue<Value>(*shared->loop.background, stop, [&](auto slot, auto done) {
    internal::CallStarter<Call, absl::StatusOr<Value>, Args...>::Start(shared, std::move(args)...,
                                                                       slot, std::move(done));
  });
}

BlockingCall<AcquireResult> AcquireCallOf(const internal::SessionOwner& session) {
  const client::Loop& loop = session.core()->loop();
  return BlockingCall<AcquireResult>(*loop.background, internal::OnStop::kCancel,
                                     loop.caller_io.get());
}

template <typename Start>
AcquireResult WaitForGrant(BlockingCall<AcquireResult>& call, const std::stop_token& stop,
                           const Start& start) {
  if (stop.stop_requested()) return internal::ResultOf(AcquireStatus::kCancelled, kStoppedBefore);
  std::optional<AcquireResult> result = call.Run(stop, start);
  internal::WatchForExitOncePerThread();
  if (result.has_value()) return *std::move(result);
  return internal::ResultOf(AcquireStatus::kSessionLost, kClientEnded);
}

}  // namespace

// ---- BlockingClient

BlockingClient::BlockingClient(ClientOptions options)
    : loop_(BackgroundLoop::Start()),
      shared_(internal::MakeClientShared(loop_->context(), std::move(options), loop_)),
      client_(std::make_shared<Client>(shared_)),
      mutex_sessions_(internal::SessionSource::Of(*this, {})),
      on_exit_(std::make_shared<std::stop_callback<std::function<void()>>>(
          internal::ExitToken(), [shared = shared_] { internal::AwaitSent(shared->loop); })) {
  internal::WatchForExit();
}

BlockingClient::~BlockingClient() {
  const bool is_exit = internal::IsRunningExit();
  if (is_exit || loop_->IsInherited()) {
    client::NeverDestroy(loop_);
    client::NeverDestroy(shared_);
    client::NeverDestroy(client_);
    client::NeverDestroy(mutex_sessions_);
    client::NeverDestroy(on_exit_);
  }
  if (loop_->IsInherited()) return;
  const auto close = [shared = shared_, is_exit](std::function<void()> done) {
    boost::asio::post(shared->loop.strand, [shared, is_exit, done = std::move(done)] {
      shared->CloseAll(/*keeps_holds=*/is_exit, done);
    });
  };
  const auto abandon = [shared = shared_] {
    boost::asio::post(shared->loop.strand, [shared] { shared->AbandonAll(); });
  };
  loop_->Stop(close, abandon);
}

const std::vector<std::string>& BlockingClient::endpoints() const {
  return shared_->options.endpoints;
}

Client& BlockingClient::async() {
  return *client_;
}

absl::StatusOr<BlockingSession> BlockingClient::OpenSessionOrStop(SessionOptions options,
                                                                  const std::stop_token& stop) {
  internal::WatchForExit();
  absl::StatusOr<Session> opened = WaitForValue<Session>(*loop_, stop, [&](auto slot, auto done) {
    internal::StartOpen(shared_, std::move(options), slot, std::move(done));
  });
  if (!opened.ok()) return opened.status();
  return BlockingSession(*std::move(opened));
}

absl::StatusOr<BlockingResumedSession> BlockingClient::ResumeSessionOrStop(
    std::string ticket, const std::stop_token& stop) {
  internal::WatchForExit();
  absl::StatusOr<ResumedSession> resumed =
      WaitForValue<ResumedSession>(*loop_, stop, [&](auto slot, auto done) {
        internal::StartResume(shared_, std::move(ticket), slot, std::move(done));
      });
  if (!resumed.ok()) return resumed.status();
  return BlockingResumedSession{.session = BlockingSession(std::move(resumed->session)),
                                .locks = std::move(resumed->locks)};
}

absl::StatusOr<LockRecord> BlockingClient::GetLockOrStop(std::string name, ReadOptions options,
                                                         const std::stop_token& stop) {
  return WaitForCall<internal::GetLockCall, LockRecord>(shared_, stop, std::move(name), options);
}

absl::StatusOr<std::vector<LockRecord>> BlockingClient::ListLocksOrStop(
    std::string prefix, ReadOptions options, const std::stop_token& stop) {
  return WaitForCall<internal::ListLocksCall, std::vector<LockRecord>>(shared_, stop,
                                                                       std::move(prefix), options);
}

absl::StatusOr<std::vector<SessionRecord>> BlockingClient::ListSessionsOrStop(
    ReadOptions options, const std::stop_token& stop) {
  return WaitForCall<internal::ListSessionsCall, std::vector<SessionRecord>>(shared_, stop,
                                                                             options);
}

absl::StatusOr<NodeStatus> BlockingClient::GetStatusOrStop(std::string endpoint,
                                                           ReadOptions options,
                                                           const std::stop_token& stop) {
  return WaitForCall<internal::GetStatusCall, NodeStatus>(shared_, stop, std::move(endpoint),
                                                          options);
}

BlockingWatch BlockingClient::Watch(WatchOptions options) const {
  BlockingWatch watch;
  watch.watch_ = client_->Watch(std::move(options));
  return watch;
}

absl::StatusOr<UnlockRecord> BlockingClient::UnlockOrStop(std::string name, UnlockOptions options,
                                                          const std::stop_token& stop) {
  return WaitForCall<internal::UnlockCall, UnlockRecord>(shared_, stop, std::move(name),
                                                         std::move(options));
}

absl::StatusOr<EndSessionRecord> BlockingClient::EndSessionOrStop(SessionId session,
                                                                  EndSessionOptions options,
                                                                  const std::stop_token& stop) {
  return WaitForCall<internal::EndSessionCall, EndSessionRecord>(shared_, stop, session,
                                                                 std::move(options));
}

// ---- BlockingWatch

absl::StatusOr<LockEvent> BlockingWatch::NextOrStop(std::chrono::milliseconds wait,
                                                    const std::stop_token& stop) const {
  return WaitForValue<LockEvent>(LoopOf(watch_.owner()), stop, [&](auto slot, auto done) {
    internal::NextEvent(*watch_.owner(), wait, slot, std::move(done));
  });
}

// ---- BlockingSession

AcquireResult BlockingSession::Acquire(std::string name, AcquireOptions options,
                                       const std::stop_token& stop) const {
  BlockingCall<AcquireResult> call = AcquireCallOf(*session_.owner());
  return WaitForGrant(call, stop, [&](auto slot, auto done) {
    internal::StartBlockingAcquire(*session_.owner(),
                                   client::MakeAcquireSpec(std::move(name), options), {}, slot,
                                   std::move(done));
  });
}

AcquireResult BlockingSession::Acquire(LockRequest request, const std::stop_token& stop) const {
  BlockingCall<AcquireResult> call = AcquireCallOf(*session_.owner());
  internal::SessionCore::OnDeadlock on_deadlock;
  if (request.on_deadlock) on_deadlock = call.InWaitingThread(request.on_deadlock);
  return WaitForGrant(call, stop, [&](auto slot, auto done) {
    internal::StartBlockingAcquire(*session_.owner(), client::MakeAcquireSpec(std::move(request)),
                                   std::move(on_deadlock), slot, std::move(done));
  });
}

ReleaseStatus BlockingSession::ReleaseOrStop(DistributedLock lock,
                                             const std::stop_token& stop) const {
  return internal::ReleaseAndWait(LoopOf(session_.owner()), std::exchange(lock.hold_, nullptr),
                                  stop);
}

SetValueStatus BlockingSession::SetValueOrStop(const DistributedLock& lock, std::string value,
                                               const std::stop_token& stop) const {
  BlockingCall<SetValueStatus> call(LoopOf(session_.owner()));
  if (lock.hold_ == nullptr) return SetValueStatus::kNotHeld;
  const auto start = [&](auto slot, auto done) {
    internal::SetHoldValue(*lock.hold_, std::move(value), slot, std::move(done));
  };
  return call.Run(stop, start).value_or(SetValueStatus::kSessionLost);
}

ConvertResult BlockingSession::ConvertOrStop(const DistributedLock& lock, LockMode mode,
                                             ConvertOptions options,
                                             const std::stop_token& stop) const {
  BlockingCall<ConvertResult> call(LoopOf(session_.owner()));
  if (lock.hold_ == nullptr) return {.status = ConvertStatus::kNoHold, .message = {}};
  if (stop.stop_requested()) {
    return {.status = ConvertStatus::kCancelled, .message = kStoppedBefore};
  }
  const auto start = [&](auto slot, auto done) {
    internal::ConvertHold(*lock.hold_, mode, std::move(options), slot, std::move(done));
  };
  return call.Run(stop, start)
      .value_or(ConvertResult{.status = ConvertStatus::kSessionLost, .message = kClientEnded});
}

absl::StatusOr<std::string> BlockingSession::WriteTicket() const {
  return WaitForValue<std::string>(LoopOf(session_.owner()), {}, [&](auto, auto done) {
    internal::WriteTicket(*session_.owner(), std::move(done));
  });
}

absl::Status BlockingSession::CloseOrStop(const std::stop_token& stop) const {
  const auto start = [&](auto slot, auto done) {
    internal::CloseSession(*session_.owner(), slot, std::move(done));
  };
  BackgroundLoop& loop = LoopOf(session_.owner());
  const std::optional<absl::Status> status = BlockingCall<absl::Status>(loop).Run(stop, start);
  loop.callbacks().AwaitCallbacks(kCallbackWaitAfterClose, stop);
  return status.value_or(absl::OkStatus());
}

}  // namespace lockd
