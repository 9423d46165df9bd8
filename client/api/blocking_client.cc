#include <lockd/blocking_client.h>

#include <boost/asio/post.hpp>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "client/api/blocking_call.h"
#include "client/api/process_exit.h"
#include "client/calls/client_shared.h"
#include "client/net/background_loop.h"
#include "client/net/forks.h"

namespace lockd {

using internal::BackgroundLoop;
using internal::BlockingCall;
using internal::kClientEnded;
using internal::kStoppedBefore;

namespace {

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
  BlockingCall<absl::StatusOr<Value>> call(loop);
  auto result = call.Run(stop, start);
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

AcquireResult WaitForGrant(const std::shared_ptr<internal::SessionOwner>& session,
                           client::AcquireSpec&& spec,
                           internal::SessionCore::OnDeadlock on_deadlock,
                           const std::stop_token& stop) {
  if (stop.stop_requested()) return internal::ResultOf(AcquireStatus::kCancelled, kStoppedBefore);
  BlockingCall<AcquireResult> call(LoopOf(session));
  if (on_deadlock) on_deadlock = call.InWaitingThread(std::move(on_deadlock));
  std::optional<AcquireResult> result = call.Run(stop, [&](auto slot, auto done) {
    internal::AcquireWithSpec(*session, std::move(spec), std::move(on_deadlock), slot,
                              std::move(done));
  });
  internal::WatchForExitOncePerThread();
  if (!result.has_value()) return internal::ResultOf(AcquireStatus::kSessionLost, kClientEnded);
  if (const auto& hold = internal::StateOf(result->lock)) hold->is_blocking = true;
  return *std::move(result);
}

SetValueStatus WaitForSetValue(BackgroundLoop& loop, const DistributedLock& lock, std::string value,
                               const std::stop_token& stop) {
  if (internal::StateOf(lock) == nullptr) return SetValueStatus::kNotHeld;
  const auto start = [&](auto slot, auto done) {
    internal::SetHoldValue(internal::StateOf(lock), std::move(value), slot, std::move(done));
  };
  return BlockingCall<SetValueStatus>(loop).Run(stop, start).value_or(SetValueStatus::kSessionLost);
}

}  // namespace

// ---- BlockingClient

BlockingClient::BlockingClient(ClientOptions options)
    : loop_(BackgroundLoop::Start()),
      shared_(
          internal::MakeClientShared(loop_->context().get_executor(), std::move(options), loop_)),
      client_(std::make_shared<Client>(shared_)),
      on_exit_(std::make_shared<std::stop_callback<std::function<void()>>>(
          internal::ExitToken(), [shared = shared_] { internal::AwaitSent(shared->loop); })) {
  internal::WatchForExit();
}

BlockingClient::~BlockingClient() {
  const bool is_exit = internal::IsRunningExit();
  const bool must_not_post = loop_->IsInherited() || client::HandOver::IsInterrupted();
  if (is_exit || must_not_post) {
    client::NeverDestroy(loop_);
    client::NeverDestroy(shared_);
    client::NeverDestroy(client_);
    client::NeverDestroy(on_exit_);
  }
  if (must_not_post) return;
  const auto close = [shared = shared_, is_exit](std::function<void()> done) {
    boost::asio::post(shared->loop.strand, [shared, is_exit, done = std::move(done)] {
      shared->CloseAll(is_exit, done);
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

AcquireResult BlockingClient::Acquire(LockRequest request, const std::stop_token& stop) {
  if (loop_->IsInherited())
    return internal::ResultOf(AcquireStatus::kInvalid, internal::kClientEnded);
  return internal::WaitForLock(internal::Internals::SourceOf(*client_), std::move(request), {},
                               stop)
      .ToResult();
}

SetValueStatus BlockingClient::SetValue(const DistributedLock& lock, std::string value,
                                        const std::stop_token& stop) {
  return WaitForSetValue(*loop_, lock, std::move(value), stop);
}

ConvertResult BlockingClient::Convert(const DistributedLock& lock, LockMode mode,
                                      ConvertOptions options, const std::stop_token& stop) {
  return internal::ConvertAndWait(*loop_, lock, mode, std::move(options), stop);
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
  for (const DistributedLock& lock : resumed->locks) {
    internal::StateOf(lock)->is_blocking = true;
  }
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
    internal::NextEvent(watch_.owner(), wait, slot, std::move(done));
  });
}

// ---- BlockingSession

AcquireResult BlockingSession::Acquire(std::string name, AcquireOptions options,
                                       const std::stop_token& stop) const {
  return WaitForGrant(session_.owner(), client::MakeAcquireSpec(std::move(name), options), {},
                      stop);
}

AcquireResult BlockingSession::Acquire(LockRequest request, const std::stop_token& stop) const {
  internal::SessionCore::OnDeadlock on_deadlock = request.on_deadlock;
  return WaitForGrant(session_.owner(), client::MakeAcquireSpec(std::move(request)),
                      std::move(on_deadlock), stop);
}

ReleaseStatus BlockingSession::ReleaseOrStop(DistributedLock lock,
                                             const std::stop_token& stop) const {
  return internal::ReleaseAndWait(LoopOf(session_.owner()), std::exchange(lock.hold_, nullptr),
                                  stop);
}

SetValueStatus BlockingSession::SetValueOrStop(const DistributedLock& lock, std::string value,
                                               const std::stop_token& stop) const {
  return WaitForSetValue(LoopOf(session_.owner()), lock, std::move(value), stop);
}

ConvertResult BlockingSession::ConvertOrStop(const DistributedLock& lock, LockMode mode,
                                             ConvertOptions options,
                                             const std::stop_token& stop) const {
  return internal::ConvertAndWait(LoopOf(session_.owner()), lock, mode, std::move(options), stop);
}

absl::StatusOr<std::string> BlockingSession::WriteTicket() const {
  return WaitForValue<std::string>(LoopOf(session_.owner()), {}, [&](auto slot, auto done) {
    internal::WriteTicket(session_.owner(), slot, std::move(done));
  });
}

absl::Status BlockingSession::CloseOrStop(const std::stop_token& stop) const {
  const auto start = [&](auto slot, auto done) {
    internal::CloseSession(session_.owner(), slot, std::move(done));
  };
  BackgroundLoop& loop = LoopOf(session_.owner());
  const std::optional<absl::Status> status = BlockingCall<absl::Status>(loop).Run(stop, start);
  loop.callbacks().AwaitCallbacks(kCallbackWaitAfterClose, stop);
  return status.value_or(absl::OkStatus());
}

}  // namespace lockd
