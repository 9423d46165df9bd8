// KeptConnections has the connections that a read or the cluster id probe has finished with. The
// next dial to the same address takes one, and saves the handshake (Connection::Resume).
//
// Nothing waits for a kept connection, so it does not keep an io_context running.
//
// Threading: loop only, except for the destructor.
#ifndef LOCKD_CLIENT_NET_KEPT_CONNECTIONS_H_
#define LOCKD_CLIENT_NET_KEPT_CONNECTIONS_H_

#include <cstddef>
#include <memory>
#include <vector>

#include <lockd/boot_clock.h>
#include "absl/strings/string_view.h"
#include "client/net/connection.h"
#include "client/net/forks.h"

namespace lockd::client {

class KeptConnections {
 public:
  static constexpr size_t kConnectionsMax = 8;

  KeptConnections() = default;
  ~KeptConnections();
  KeptConnections(const KeptConnections&) = delete;
  KeptConnections& operator=(const KeptConnections&) = delete;

  // `connection` must have no request in flight and no session. `wants_relay` is that of its hello.
  void Keep(std::shared_ptr<Connection> connection, bool wants_relay);
  // Returns null if there is no usable connection that has been idle for less than `idle_max`.
  [[nodiscard]] std::shared_ptr<Connection> Take(absl::string_view address, bool wants_relay,
                                                 BootClock::duration idle_max);
  void CloseAll();

  // The probe's other connections, while it calls those who have waited for it.
  std::vector<std::shared_ptr<Connection>> offered;

 private:
  struct Entry {
    std::shared_ptr<Connection> connection;
    bool wants_relay;
    BootClock::time_point kept_at;
  };

  const ProcessMark process_;
  std::vector<Entry> entries_;  // oldest first
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_KEPT_CONNECTIONS_H_
