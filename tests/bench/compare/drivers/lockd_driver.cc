// Drives lockd through the public client library, as an application would, with one session per
// connection.
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "tests/bench/compare/drivers/driver.h"
#include "tests/bench/compare/drivers/system.h"

namespace lockd::compare {
namespace {

class LockdDriver final : public Driver {
 public:
  using Driver::Driver;

  absl::Status Open() override {
    SessionOptions session_options;
    session_options.operation_timeout = std::chrono::seconds(30);  // outlasts an election
    for (Session& session : sessions_) {
      client_.OpenSession(session_options, [this, &session](absl::StatusOr<Session> opened) {
        if (!opened.ok()) return Fail(opened.status().message());
        session = *std::move(opened);
        Done(0);
      });
    }
    return AwaitCalls(sessions_.size());
  }

  void Try(uint32_t client, const std::string& key) override { Acquire(client, key, kTry); }
  void Wait(uint32_t client, const std::string& key) override {
    Acquire(client, key, kWaitWithoutLimit);
  }

  void Release(uint32_t client, const std::string& /*key*/) override {
    locks_[client].Release([this, client](ReleaseStatus status) {
      status == ReleaseStatus::kReleased ? Done(client) : Fail("a release failed");
    });
  }

  void WakeAt(int64_t ns) override {
    timer_.expires_at(std::chrono::steady_clock::time_point(std::chrono::nanoseconds(ns)));
    timer_.async_wait([](const boost::system::error_code&) {});
  }

 private:
  [[nodiscard]] ClientOptions Endpoints() const {
    ClientOptions all{.endpoints = {}, .client_name = "compare", .quiet = true};
    for (const uint16_t port : options().ports) all.endpoints.push_back(LoopbackAddress(port));
    return all;
  }

  void Acquire(uint32_t client, const std::string& key, std::chrono::milliseconds wait) {
    sessions_[ConnectionOf(client)].Acquire(key, AcquireOptions{.wait = wait},
                                            [this, client](AcquireResult result) {
                                              if (!result.granted())
                                                return Fail(result.ToStatus().message());
                                              locks_[client] = std::move(result.lock);
                                              Done(client);
                                            });
  }

  // Runs a bounded number of handlers, so that the workload can check the clock under load.
  void Poll() override {
    if (context_.stopped()) context_.restart();
    int handlers = 0;
    while (handlers < 1'024 && context_.poll_one() != 0) ++handlers;
    if (handlers == 0) context_.run_one_for(std::chrono::milliseconds(1));
  }

  boost::asio::io_context context_;
  boost::asio::steady_timer timer_{context_};
  Client client_{context_, Endpoints()};
  std::vector<Session> sessions_{options().connections};
  std::vector<DistributedLock> locks_{options().clients};
};

}  // namespace

std::unique_ptr<Driver> NewLockdDriver(DriverOptions options) {
  return std::make_unique<LockdDriver>(std::move(options));
}

}  // namespace lockd::compare
