#include <lockd/blocking_client.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <chrono>
#include <optional>
#include <thread>
#include <utility>

#include "client/calls/client_shared.h"
#include "client/net/boot_timer.h"
#include "client/net/forks.h"
#include "client/net/world.h"
#include "protocol/base/check.h"
#include "protocol/base/mutex.h"

namespace lockd {

namespace asio = boost::asio;

namespace {

constexpr char kEnded[] = "the client has ended, or belongs to the parent of this process";

AcquireResult OrLost(std::optional<AcquireResult> result) {
  if (result.has_value()) return *std::move(result);
  AcquireResult lost;
  lost.status = AcquireStatus::kSessionLost;
  lost.message = kEnded;
  return lost;
}

}  // namespace

namespace internal {

// One io_context and the thread that runs it.
//
// Threading: any.
class BackgroundLoop {
 public:
  BackgroundLoop() : work_(asio::make_work_guard(context_)), thread_([this] { context_.run(); }) {}
  ~BackgroundLoop() { LOCKD_CHECK(!thread_.joinable(), "destroyed before Stop"); }

  asio::io_context& context() { return context_; }

  // In a forked child there is no thread, and who had the mutex will not give it back.
  [[nodiscard]] bool IsInherited() const { return process_.IsInherited(); }

  // Calls `start` with a completion and waits for its result. Nullopt: the loop has ended, or
  // belongs to the parent.
  template <typename Result, typename Start>
  std::optional<Result> Wait(Start start) ABSL_LOCKS_EXCLUDED(mutex_) {
    struct Call {
      std::optional<Result> result;
      bool is_done = false;
    };
    if (IsInherited()) return std::nullopt;
    const auto call = std::make_shared<Call>();
    {
      MutexLock lock(&mutex_);
      if (has_ended_) return std::nullopt;
      start([this, call](Result result) {
        MutexLock done_lock(&mutex_);
        call->result = std::move(result);
        call->is_done = true;
        changed_.NotifyAll();
      });
    }
    if (client::World* world = client::World::Get(); world != nullptr) {
      const auto is_over = [this, &call] {
        MutexLock lock(&mutex_);
        return call->is_done || has_ended_;
      };
      world->OnWait(is_over, kNeverLocal);
    }
    MutexLock lock(&mutex_);
    while (!call->is_done && !has_ended_) changed_.Wait(&mutex_);
    return std::move(call->result);
  }

  // The same for what a client is asked.
  template <typename Value, typename Start>
  absl::StatusOr<Value> Ask(Start start) {
    auto result = Wait<absl::StatusOr<Value>>(std::move(start));
    if (result.has_value()) return *std::move(result);
    return absl::UnavailableError(kEnded);
  }

  // Closes the sessions, gives the answers a second, and ends.
  void Stop(const std::shared_ptr<ClientShared>& shared) {
    asio::post(shared->loop.strand, [this, shared] {
      stop_timer_.expires_after(kStopTime);
      stop_timer_.async_wait([this](const boost::system::error_code& error) {
        if (!error) context_.stop();
      });
      shared->CloseAll([this] { context_.stop(); });
    });
    Join();
  }

 private:
  static constexpr std::chrono::seconds kStopTime{1};

  void Join() ABSL_LOCKS_EXCLUDED(mutex_) {
    work_.reset();
    if (client::World* world = client::World::Get(); world != nullptr) {
      world->OnWait([this] { return context_.stopped(); }, kNeverLocal);
    }
    thread_.join();
    MutexLock lock(&mutex_);
    has_ended_ = true;
    changed_.NotifyAll();
  }

  const client::ProcessMark process_;
  asio::io_context context_{1};
  asio::executor_work_guard<asio::io_context::executor_type> work_;
  client::BootTimer stop_timer_{context_};
  Mutex mutex_;
  CondVar changed_;
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;  // last: it uses all of the above
};

}  // namespace internal

BlockingClient::BlockingClient(ClientOptions options)
    : loop_(std::make_shared<internal::BackgroundLoop>()),
      shared_(internal::MakeClientShared(loop_->context(), std::move(options), loop_)),
      client_(std::make_unique<Client>(shared_)) {}

BlockingClient::~BlockingClient() {
  if (loop_->IsInherited()) {
    client::NeverDestroy(loop_);
    client::NeverDestroy(shared_);
    client::NeverDestroy(std::move(client_));
    return;
  }
  loop_->Stop(shared_);
}

const std::vector<std::string>& BlockingClient::endpoints() const {
  return client_->endpoints();
}

Client& BlockingClient::async() {
  return *client_;
}

absl::StatusOr<BlockingSession> BlockingClient::OpenSession(SessionOptions options) {
  absl::StatusOr<Session> opened = loop_->Ask<Session>(
      [&](auto done) { client_->OpenSession(std::move(options), std::move(done)); });
  if (!opened.ok()) return opened.status();
  return BlockingSession(loop_, *std::move(opened));
}

absl::StatusOr<BlockingResumedSession> BlockingClient::ResumeSession(std::string ticket) {
  absl::StatusOr<ResumedSession> resumed = loop_->Ask<ResumedSession>(
      [&](auto done) { client_->ResumeSession(std::move(ticket), std::move(done)); });
  if (!resumed.ok()) return resumed.status();
  return BlockingResumedSession{.session = BlockingSession(loop_, std::move(resumed->session)),
                                .locks = std::move(resumed->locks)};
}

absl::StatusOr<LockRecord> BlockingClient::GetLock(std::string name, ReadOptions options) {
  return loop_->Ask<LockRecord>(
      [&](auto done) { client_->GetLock(std::move(name), options, std::move(done)); });
}

absl::StatusOr<std::vector<LockRecord>> BlockingClient::ListLocks(std::string prefix,
                                                                  ReadOptions options) {
  return loop_->Ask<std::vector<LockRecord>>(
      [&](auto done) { client_->ListLocks(std::move(prefix), options, std::move(done)); });
}

absl::StatusOr<std::vector<SessionRecord>> BlockingClient::ListSessions(ReadOptions options) {
  return loop_->Ask<std::vector<SessionRecord>>(
      [&](auto done) { client_->ListSessions(options, std::move(done)); });
}

absl::StatusOr<NodeStatus> BlockingClient::GetStatus(std::string endpoint, ReadOptions options) {
  return loop_->Ask<NodeStatus>(
      [&](auto done) { client_->GetStatus(std::move(endpoint), options, std::move(done)); });
}

BlockingWatch BlockingClient::Watch(WatchOptions options) const {
  BlockingWatch watch;
  watch.loop_ = loop_;
  watch.watch_ = client_->Watch(std::move(options));
  return watch;
}

absl::StatusOr<UnlockRecord> BlockingClient::Unlock(std::string name, UnlockOptions options) {
  return loop_->Ask<UnlockRecord>(
      [&](auto done) { client_->Unlock(std::move(name), std::move(options), std::move(done)); });
}

absl::StatusOr<EndSessionRecord> BlockingClient::EndSession(SessionId session,
                                                            EndSessionOptions options) {
  return loop_->Ask<EndSessionRecord>(
      [&](auto done) { client_->EndSession(session, std::move(options), std::move(done)); });
}

absl::StatusOr<LockEvent> BlockingWatch::Next(std::chrono::milliseconds wait) const {
  return loop_->Ask<LockEvent>([&](auto done) { watch_.Next(wait, std::move(done)); });
}

AcquireResult BlockingSession::Acquire(std::string name, AcquireOptions options) const {
  return OrLost(loop_->Wait<AcquireResult>(
      [&](auto done) { session_.Acquire(std::move(name), options, std::move(done)); }));
}

AcquireResult BlockingSession::Acquire(LockRequest request) const {
  return OrLost(loop_->Wait<AcquireResult>(
      [&](auto done) { session_.Acquire(std::move(request), std::move(done)); }));
}

ReleaseStatus BlockingSession::Release(DistributedLock lock) const {
  return loop_->Wait<ReleaseStatus>([&](auto done) { lock.Release(std::move(done)); })
      .value_or(ReleaseStatus::kSessionLost);
}

SetValueStatus BlockingSession::SetValue(const DistributedLock& lock, std::string value) const {
  return loop_
      ->Wait<SetValueStatus>([&](auto done) { lock.SetValue(std::move(value), std::move(done)); })
      .value_or(SetValueStatus::kSessionLost);
}

ConvertResult BlockingSession::Convert(const DistributedLock& lock, LockMode mode,
                                       ConvertOptions options) const {
  return loop_
      ->Wait<ConvertResult>([&](auto done) { lock.Convert(mode, options, std::move(done)); })
      .value_or(ConvertResult{.status = ConvertStatus::kSessionLost, .message = kEnded});
}

absl::StatusOr<std::string> BlockingSession::WriteTicket() const {
  return loop_->Ask<std::string>([&](auto done) { session_.WriteTicket(std::move(done)); });
}

absl::Status BlockingSession::Close() const {
  return loop_->Wait<absl::Status>([&](auto done) { session_.Close(std::move(done)); })
      .value_or(absl::OkStatus());
}

}  // namespace lockd
