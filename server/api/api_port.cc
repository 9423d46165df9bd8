#include "server/api/api_port.h"

#include <algorithm>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <exception>
#include <utility>

#include "protocol/base/system.h"
#include "server/api/api_connection.h"
#include "server/net/connection_errors.h"

namespace lockd::api {
namespace {

constexpr std::chrono::seconds kDrainTimeout{2};
constexpr std::chrono::milliseconds kStepPause{5};
constexpr std::chrono::milliseconds kSweepPause{500};
// Turns are granted at least this often, so that renewals cannot starve all other requests.
constexpr std::chrono::milliseconds kRoundTimeMax{20};
constexpr int kSweptPerStep = 16;  // each costs a signature verification

}  // namespace

ApiPort::ApiPort(boost::asio::io_context* loop, ApiOptions options)
    : loop_(loop), options_(std::move(options)) {}

ApiPort::~ApiPort() {
  Stop();
}

void ApiPort::Start(net::InnerClient* client) {
  context_ = std::make_unique<PortContext>(&io_, loop_, client, &options_);
  thread_ = std::thread([this] {
    const auto work = boost::asio::make_work_guard(io_);
    listener_.Start([this](boost::asio::ip::tcp::socket socket) { Accept(std::move(socket)); });
    if (options_.tls_context) SweepTrust();
    Run();
  });
}

void ApiPort::Run() {
  while (!io_.stopped()) {
    if (!context_->admission.GrantTurns()) io_.run_one();
    const auto end = std::chrono::steady_clock::now() + kRoundTimeMax;
    while (io_.poll_one() > 0 && std::chrono::steady_clock::now() < end) {
    }
    options_.metrics->connections = context_->capacity.connections();
    options_.metrics->buffer_bytes = context_->capacity.bytes();
  }
}

void ApiPort::Drain(std::function<void()> done) {
  boost::asio::post(io_, [this, call = std::move(done)] {
    listener_.Close();
    for (const auto& [id, connection] : connections_) connection->Stop();
    AwaitDrained(std::chrono::steady_clock::now() + kDrainTimeout, call);
  });
}

void ApiPort::AwaitDrained(std::chrono::steady_clock::time_point deadline,
                           std::function<void()> done) {
  const bool is_busy = std::any_of(connections_.begin(), connections_.end(),
                                   [](const auto& each) { return each.second->is_busy(); });
  if (!is_busy || std::chrono::steady_clock::now() >= deadline) {
    boost::asio::post(*loop_, std::move(done));
    return;
  }
  drain_timer_.expires_after(kStepPause);
  drain_timer_.async_wait([this, deadline, call = std::move(done)](boost::system::error_code) {
    AwaitDrained(deadline, call);
  });
}

void ApiPort::Stop() {
  io_.stop();
  if (thread_.joinable()) thread_.join();
}

void ApiPort::Accept(boost::asio::ip::tcp::socket socket) {
  if (!context_->capacity.MakeRoom()) return context_->ReportEviction();  // closes it
  // The machine of a caller that waits can disappear without closing the connection.
  sys::ProbeIdleSocket(socket.native_handle(), /*idle_s=*/15, /*interval_s=*/5, /*count=*/3);
  const uint64_t id = ++last_connection_;
  const auto connection = std::make_shared<ApiConnection>(std::move(socket), context_.get());
  connections_.emplace(id, connection);
  boost::asio::co_spawn(io_, connection->Serve(), [this, id](const std::exception_ptr& error) {
    if (error) {
      net::ReportConnectionError(error);
      connections_.at(id)->CloseLink();
    }
    connections_.erase(id);
  });
}

void ApiPort::SweepTrust() {
  if (std::shared_ptr<tls::TlsContext> current = options_.tls_context(); current != swept_with_) {
    swept_with_ = std::move(current);
    swept_through_ = 0;
  }
  auto next = connections_.upper_bound(swept_through_);
  for (int i = 0; i < kSweptPerStep && next != connections_.end(); ++i, ++next) {
    next->second->CheckTrust();
    swept_through_ = next->first;
  }
  const bool is_done = next == connections_.end();
  if (is_done) swept_through_ = UINT64_MAX;
  sweep_timer_.expires_after(is_done ? kSweepPause : kStepPause);
  sweep_timer_.async_wait([this](boost::system::error_code error) {
    if (!error) SweepTrust();
  });
}

}  // namespace lockd::api
