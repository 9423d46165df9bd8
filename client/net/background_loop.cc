#include "client/net/background_loop.h"

#include <boost/asio/post.hpp>
#include <boost/asio/strand.hpp>
#include <chrono>
#include <utility>

#include <lockd/detail/completion.h>
#include "absl/cleanup/cleanup.h"
#include "client/net/boot_timer.h"
#include "client/net/environment.h"
#include "protocol/base/blocked_signals.h"
#include "protocol/base/check.h"

namespace lockd::internal {

namespace asio = boost::asio;

namespace {

// Asio opens the descriptors of its reactor with the first timer or socket. If the process has none
// left, the exception must reach the caller instead of ending the process from the I/O thread.
asio::io_context& WithReactor(asio::io_context& context) {
  const client::BootTimer timer(context);
  return context;
}

// On the I/O thread, a signal handler would delay keep-alives, and could not call exit().
std::thread StartIoThread(asio::io_context& context) {
  const BlockedSignals blocked;
  return std::thread([&context] { context.run(); });
}

struct CallbackExecutor {
  [[nodiscard]] asio::execution_context& query(
      asio::execution::context_t /*property*/) const noexcept {
    return loop->context();
  }
  static constexpr auto query(asio::execution::blocking_t /*property*/) noexcept {
    return asio::execution::blocking.never;
  }
  template <typename Function>
  void execute(Function function) const {
    loop->callbacks().Post(std::move(function));
  }
  bool operator==(const CallbackExecutor&) const noexcept = default;

  std::shared_ptr<BackgroundLoop> loop;  // A timer on this executor may outlive the client.
};

}  // namespace

asio::any_io_executor BackgroundLoop::callback_executor() {
  return CallbackExecutor{shared_from_this()};
}

std::shared_ptr<void> KeepAlive(BackgroundLoop& background) {
  return background.weak_from_this().lock();
}

void OnHandlerReturned(BackgroundLoop& background) {
  if (!background.IsInherited()) background.RunIfStopped();
}

void PostCallback(BackgroundLoop& background, absl::AnyInvocable<void()> callback) {
  background.callbacks().Post(std::move(callback));
}

bool DiscardsHandler(const CompletionContext& context, bool uses_callback_thread) {
  BackgroundLoop* const loop = context.background;
  if (loop == nullptr || !loop->is_stopped()) return false;
  // A handler that is bound to an inline executor runs inside the io_context.
  return loop->context().get_executor().running_in_this_thread() ||
         (uses_callback_thread && loop->callbacks().IsCurrent());
}

std::shared_ptr<BackgroundLoop> BackgroundLoop::Start() {
  auto loop = std::make_shared<BackgroundLoop>();
  if (client::Environment* environment = client::Environment::Get(); environment != nullptr)
    environment->EnterBackground(loop);
  return loop;
}

BackgroundLoop::BackgroundLoop()
    : callbacks_(std::make_shared<client::CallbackThread>()),
      work_(asio::make_work_guard(WithReactor(context_))) {
  absl::Cleanup if_it_throws = [this] { callbacks_->Finish(); };
  callbacks_->Start();
  thread_ = StartIoThread(context_);
  std::move(if_it_throws).Cancel();
}

BackgroundLoop::~BackgroundLoop() {
  LOCKD_CHECK(!thread_.joinable(), "destroyed before Stop");
}

void BackgroundLoop::Stop(const std::function<void(std::function<void()> done)>& close,
                          const std::function<void()>& abandon) {
  constexpr std::chrono::seconds kCloseTimeMax{1};
  CheckMayBlock("destroying a BlockingClient");
  is_stopping_ = true;
  // A program without RTTI may supply Asio's type information for the plain executor, which a wait
  // would then misread. Like all other waits of the client, this one therefore uses a strand.
  client::BootTimer timer(asio::make_strand(context_));
  asio::post(context_, [&] {
    timer.expires_after(kCloseTimeMax);
    timer.async_wait([this](const boost::system::error_code& error) {
      if (!error) context_.stop();
    });
    close([this] { context_.stop(); });
  });
  if (client::Environment* environment = client::Environment::Get(); environment != nullptr) {
    environment->OnWait([this] { return context_.stopped(); });
  }
  thread_.join();
  timer.cancel();

  asio::post(context_, abandon);
  is_stopped_ = true;
  RunIfStopped();
  ended_.request_stop();
  callbacks_->Finish();
}

void BackgroundLoop::RunIfStopped() {
  if (!is_stopped_ || context_.get_executor().running_in_this_thread()) return;
  const MutexLock lock(&poll_mutex_);
  do {
    context_.restart();
  } while (context_.poll() > 0);
  context_.stop();
}

void BackgroundLoop::CheckMayBlock(const char* action) {
  LOCKD_CHECK(!context_.get_executor().running_in_this_thread(), action,
              " on the client's I/O thread would deadlock; do not bind this handler to an executor "
              "that runs it inline");
}

}  // namespace lockd::internal
