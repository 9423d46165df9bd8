// PolledSocket is a connected, non-blocking TCP socket. It waits through a SocketPoller if that is
// cheaper, and otherwise through Asio. Both behave in the same way.
//
//   socket.Wait(Readiness::kReadable, [self = shared_from_this()](error_code error) {
//     if (!error) count = self->socket.ReadSome(buffer, error);   // may still be would_block
//   });
//
// Threading: loop only.
#ifndef LOCKD_PROTOCOL_NET_POLLED_SOCKET_H_
#define LOCKD_PROTOCOL_NET_POLLED_SOCKET_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/string_view.h"
#include "protocol/net/socket_poller.h"

namespace lockd::net {

class PolledSocket {
 public:
  using Tcp = boost::asio::ip::tcp;

  // `poller` may be null. Otherwise it has the executor of `socket`. Turns Nagle's algorithm off.
  PolledSocket(Tcp::socket socket, std::shared_ptr<SocketPoller> poller);
  ~PolledSocket() { Close(); }
  PolledSocket(const PolledSocket&) = delete;
  PolledSocket& operator=(const PolledSocket&) = delete;

  // Calls handler(error_code) once, from the loop, when the socket is ready, has failed or is
  // closed. The handler must keep this object alive. At most one wait of each kind may be pending.
  template <typename Handler>
  void Wait(Readiness readiness, Handler handler) {
    if (polled_ >= 0) return poller_->Wait(polled_, readiness, std::move(handler));
    const bool is_read = readiness == Readiness::kReadable;
    socket_.async_wait(is_read ? Tcp::socket::wait_read : Tcp::socket::wait_write,
                       std::move(handler));
  }

  // These return the number of bytes. They set `error` to would_block if the socket is not ready,
  // and ReadSome sets it to eof at the end of the stream.
  size_t ReadSome(boost::asio::mutable_buffer buffer, boost::system::error_code& error);
  size_t WriteSome(absl::string_view bytes, boost::system::error_code& error);

  // Completes the pending waits with operation_aborted.
  void CancelWaits();
  void ShutDownSending();
  void Close();

  // Returns -1 after Close.
  [[nodiscard]] int descriptor() const { return descriptor_; }
  [[nodiscard]] boost::asio::any_io_executor executor() { return socket_.get_executor(); }
  // Returns nullopt if the socket is no longer connected.
  [[nodiscard]] std::optional<Tcp::endpoint> remote_endpoint() const;

 private:
  Tcp::socket socket_;  // closed if the poller has the descriptor
  std::shared_ptr<SocketPoller> poller_;
  int descriptor_;
  int polled_ = -1;  // the descriptor, if the poller has it
};

}  // namespace lockd::net

#endif  // LOCKD_PROTOCOL_NET_POLLED_SOCKET_H_
