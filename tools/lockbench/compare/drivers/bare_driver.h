// BareDriver: a driver that writes and reads the bytes of its protocol itself.
//
// All such drivers make the same system calls: one send for each connection that has output, one
// epoll_wait, one recv for each connection that has input. So no service is measured with a client
// that takes more of the shared cores than the others' do.
//
// Threading: one thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_DRIVERS_BARE_DRIVER_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_DRIVERS_BARE_DRIVER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "tools/lockbench/compare/drivers/driver.h"
#include "tools/lockbench/compare/drivers/system.h"

namespace lockd::compare {

class BareDriver : public Driver {
 public:
  using Driver::Driver;

 protected:
  // Adds so many connections to the leader. They are numbered from 0.
  absl::Status Connect(uint32_t count);
  [[nodiscard]] std::string& Output(uint32_t connection) { return streams_[connection].out; }

  // Handles the first message in `bytes` and returns its size; 0 if it is not all there yet.
  virtual size_t Consume(uint32_t connection, absl::string_view bytes) = 0;

 private:
  void Poll() final;
  void Read(uint32_t connection);

  Descriptor epoll_;
  std::deque<Stream> streams_;
};

// The byte order of ZooKeeper and HTTP/2.
void PutBigEndian(std::string& to, uint64_t value, size_t bytes);
[[nodiscard]] uint32_t GetBigEndian(absl::string_view bytes);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_DRIVERS_BARE_DRIVER_H_
