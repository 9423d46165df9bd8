// Driver: the clients of one lock service, as workloads see them.
//
//   driver->Open();
//   driver->OnDone([&](uint32_t client) { ... the client's next call ... });
//   driver->Try(0, key);
//   driver->RunFor(1'000);
//
// Client c uses connection c % connections and has one call under way at a time. Workloads make
// only calls that must succeed. So any other answer ends the measurement, and no figure counts
// errors as work.
//
// Threading: one thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_DRIVERS_DRIVER_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_DRIVERS_DRIVER_H_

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
  std::vector<uint16_t> ports{};  // of all nodes, the leader first
  uint32_t connections = 1;
  uint32_t clients = 1;
  // Of the sessions that OpenSession makes. It may also limit how long a lock is held.
  int64_t ttl_ms = 3'600'000;
};

class Driver {
 public:
  explicit Driver(DriverOptions options) : options_(std::move(options)) {}
  Driver(const Driver&) = delete;
  Driver& operator=(const Driver&) = delete;
  virtual ~Driver() = default;

  // Connects, and returns when the clients can lock.
  virtual absl::Status Open() = 0;

  // Each call ends with the handler of OnDone, from within RunUntil or RunFor.
  virtual void Try(uint32_t client, const std::string& key) = 0;
  // Needs a connection for each client.
  virtual void Wait(uint32_t client, const std::string& key) = 0;
  virtual void Release(uint32_t client, const std::string& key) = 0;
  // A session that belongs to this client alone, and one renewal of it. Not all drivers have them.
  virtual void OpenSession(uint32_t /*client*/) { Fail("this driver has no sessions"); }
  virtual void KeepAlive(uint32_t /*client*/) { Fail("this driver has no sessions"); }

  void OnDone(std::function<void(uint32_t client)> handler) { on_done_ = std::move(handler); }

  // Asks `is_over` whenever something has come, and at least every millisecond. Fails if the
  // driver does, at a stop signal, or if no call has ended for half a minute.
  absl::Status RunUntil(absl::FunctionRef<bool()> is_over);
  absl::Status RunFor(int64_t ms);

  [[nodiscard]] const DriverOptions& options() const { return options_; }

 protected:
  // Sends what is to be sent, waits for at most a millisecond, and handles what has come.
  virtual void Poll() = 0;

  void Done(uint32_t client) {
    ++calls_done_;
    on_done_(client);
  }
  void Fail(absl::string_view why) { status_.Update(absl::UnavailableError(why)); }
  // For Open(): runs until so many calls have ended.
  absl::Status AwaitCalls(uint64_t count);

  [[nodiscard]] uint32_t ConnectionOf(uint32_t client) const {
    return client % options_.connections;
  }

 private:
  DriverOptions options_;
  std::function<void(uint32_t)> on_done_ = [](uint32_t) {};
  uint64_t calls_done_ = 0;
  absl::Status status_;
};

// Each has a file of its own, which says how it locks.
[[nodiscard]] std::unique_ptr<Driver> NewCeilingDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewLockdDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewLockdRawDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewRedisDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewEtcdDriver(DriverOptions options);
[[nodiscard]] std::unique_ptr<Driver> NewZooKeeperDriver(DriverOptions options);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_DRIVERS_DRIVER_H_
