// Listener: accepts TCP connections on one address and hands each to its owner, who decides how
// many there may be.
//
// When the process is out of file descriptors, accepting pauses for 100 ms instead of spinning.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_LISTENER_H_
#define LOCKD_SERVER_NET_LISTENER_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "protocol/base/text.h"

namespace lockd::net {

class Names;

// HOST:PORT of the other end, for people.
[[nodiscard]] std::string RemoteAddressOf(const boost::asio::ip::tcp::socket& socket);

class Listener {
 public:
  using OnAccepted = std::function<void(boost::asio::ip::tcp::socket)>;

  // A probe binds the port without listening, which does not disturb a node that starts meanwhile.
  enum class Mode : uint8_t {
    kListen,
    kProbePort,
    kProbeAddress,  // like kProbePort, but succeeds if the port is in use
  };

  // Returns true if both addresses need the same port. Can block and fail as Resolve does.
  [[nodiscard]] static absl::StatusOr<bool> Overlap(const HostPort& a, const HostPort& b);
  // Returns true if only programs of this machine could connect to a listener at `address`. Can
  // block and fail as Resolve does.
  [[nodiscard]] static absl::StatusOr<bool> IsLoopback(const HostPort& address);

  explicit Listener(boost::asio::io_context* io);

  // Binds and listens. Returns Unavailable if the port is in use, FailedPrecondition if no
  // interface has the address or the system lacks resources, and InvalidArgument for other errors. If the host is a name, the
  // call can block and fail as Resolve does.
  [[nodiscard]] absl::Status Open(const HostPort& address, Mode mode = Mode::kListen);
  // From now on, a connection is accepted when its first bytes have arrived, or after 3 s.
  void AwaitFirstBytes();
  // Calls `on_accepted` for each connection, from the loop, until Close.
  void Start(OnAccepted on_accepted);
  void Close();

  [[nodiscard]] boost::asio::ip::tcp::endpoint endpoint() const;
  // The port that was bound, when the one asked for was 0.
  [[nodiscard]] uint16_t port() const;
  // For people: as it was asked for, and behind a name the address that it stood for.
  [[nodiscard]] std::string ToString() const;
  // Returns the error if accepting ran out of descriptors or memory in the last minute, else "".
  [[nodiscard]] std::string RecentFailure() const;

 private:
  void Accept();

  static constexpr int kRestMs = 100;

  boost::asio::ip::tcp::acceptor acceptor_;
  boost::asio::steady_timer rest_timer_;
  OnAccepted on_accepted_;
  std::string host_;  // as asked for
  boost::system::error_code failure_;
  std::chrono::steady_clock::time_point failed_at_;
};

// The first address of the host. For start-up only: a name makes it wait, for the patience of
// `names` at most. Unavailable: no name server has answered; FailedPrecondition: there is no such
// name; Cancelled: SIGINT or SIGTERM came. The process's own signal_set hears of these, too.
[[nodiscard]] absl::StatusOr<boost::asio::ip::tcp::endpoint> Resolve(
    const HostPort& address, const std::shared_ptr<Names>& names);

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_LISTENER_H_
