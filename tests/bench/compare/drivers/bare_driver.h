// BareDriver: a driver that encodes and decodes its protocol itself, without a client library.
//
// All bare drivers make the same system calls per poll: one send for each connection with output,
// one epoll_wait, and one recv for each connection with input. No service is therefore penalized by
// a client that uses more of the shared cores. A blocking driver omits the epoll_wait.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_DRIVERS_BARE_DRIVER_H_
#define LOCKD_TESTS_BENCH_COMPARE_DRIVERS_BARE_DRIVER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "tests/bench/compare/drivers/driver.h"
#include "tests/bench/compare/drivers/system.h"

namespace lockd::compare {

class BareDriver : public Driver {
 public:
  using Driver::Driver;

  void WakeAt(int64_t ns) final;

 protected:
  // Opens `count` more connections to the leader. Connections are numbered from 0.
  absl::Status Connect(uint32_t count);
  [[nodiscard]] std::string& Output(uint32_t connection) { return streams_[connection].out; }

  // Handles the first message in `bytes` and returns its size, or 0 if the message is incomplete.
  virtual size_t Consume(uint32_t connection, absl::string_view bytes) = 0;

 private:
  static constexpr uint32_t kTimer = UINT32_MAX;  // in place of a connection's number

  void Poll() final;
  void Read(uint32_t connection);

  Descriptor epoll_;
  Descriptor timer_;
  std::deque<Stream> streams_;
};

// ZooKeeper, PostgreSQL and HTTP/2 are big-endian.
void PutBigEndian(std::string& to, uint64_t value, size_t bytes);
[[nodiscard]] uint32_t GetBigEndian(absl::string_view bytes);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_DRIVERS_BARE_DRIVER_H_
