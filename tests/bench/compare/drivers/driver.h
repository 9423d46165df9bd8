// Driver is the interface through which workloads control the clients of one lock service.
//
//   driver->Open();
//   driver->OnDone([&](uint32_t client) { ... the client's next call ... });
//   driver->Try(0, key);
//   driver->RunFor(1'000);
//
// Client c uses connection c % connections, and has at most one call in flight. Workloads make only
// calls that must succeed. A failed call therefore ends the measurement, and errors are never
// counted as completed work.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_DRIVERS_DRIVER_H_
#define LOCKD_TESTS_BENCH_COMPARE_DRIVERS_DRIVER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace lockd::compare {

struct DriverOptions {
  std::vector<uint16_t> ports{};  // the ports of all nodes, the leader's first
  uint32_t connections = 1;
  uint32_t clients = 1;
  // The TTL of the sessions that OpenSession creates. Some drivers also use it as the TTL of locks.
  int64_t ttl_ms = 3'600'000;
  // Makes a bare driver wait in recv() instead of epoll. It must have a single connection.
  bool is_blocking = false;
};

class Driver {
 public:
  explicit Driver(DriverOptions options) : options_(std::move(options)) {}
  Driver(const Driver&) = delete;
  Driver& operator=(const Driver&) = delete;
  virtual ~Driver() = default;

  // Connects to the service, and blocks until the clients are ready to acquire locks.
  virtual absl::Status Open() = 0;

  // These functions start a call. When the call completes, RunUntil or RunFor invokes the handler
  // that was passed to OnDone.
  virtual void Try(uint32_t client, const std::string& key) = 0;
  // Waits for the lock if it is held. Requires a separate connection for each client.
  virtual void Wait(uint32_t client, const std::string& key) = 0;
  virtual void Release(uint32_t client, const std::string& key) = 0;
  // OpenSession opens a session for this client alone, and KeepAlive renews it once. If the driver
  // does not support sessions, both make it fail.
  virtual void OpenSession(uint32_t /*client*/) { Fail("this driver has no sessions"); }
  virtual void KeepAlive(uint32_t /*client*/) { Fail("this driver has no sessions"); }

  void OnDone(std::function<void(uint32_t client)> handler) { on_done_ = std::move(handler); }

  // Processes replies until `is_over` returns true, which is checked after each Poll. Returns an
  // error if the driver fails, a stop signal arrives, or no call completes for 30 seconds.
  absl::Status RunUntil(absl::FunctionRef<bool()> is_over);
  absl::Status RunFor(int64_t ms);
  // Runs until `count` more calls have completed.
  absl::Status AwaitCalls(uint64_t count);
  // Makes RunUntil check its condition at this value of NowNs(), instead of up to a millisecond
  // later. Replaces the time of the previous call.
  virtual void WakeAt(int64_t ns) = 0;

  [[nodiscard]] const DriverOptions& options() const { return options_; }

 protected:
  // Sends the pending requests, waits for at most a millisecond (a second if blocking), and handles any replies.
  virtual void Poll() = 0;

  void Done(uint32_t client) {
    ++calls_done_;
    on_done_(client);
  }
  void Fail(absl::string_view why) { status_.Update(absl::UnavailableError(why)); }

  [[nodiscard]] uint32_t ConnectionOf(uint32_t client) const {
    return client % options_.connections;
  }

 private:
  DriverOptions options_;
  std::function<void(uint32_t)> on_done_ = [](uint32_t) {};
  uint64_t calls_done_ = 0;
  absl::Status status_;
};

// Each driver has its own source file, which describes how it acquires and releases locks.
[[nodiscard]] std::unique_ptr<Driver> NewCeilingDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewLockdDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewLockdRawDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewRedisDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewEtcdDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewZooKeeperDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewPostgresDriver(DriverOptions options);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_DRIVERS_DRIVER_H_
