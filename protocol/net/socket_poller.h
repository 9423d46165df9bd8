// SocketPoller waits for many sockets without a system call for each wait. Use it through
// PolledSocket (polled_socket.h).
//
// Asio makes one system call whenever a read or a wait starts: it tries the read, or it registers
// the socket again. With one request in flight on each connection, that is a third of all calls.
// The poller keeps its sockets in a level-triggered set instead, where they stay registered between
// waits. Asio waits only for the set, and one handler then serves all sockets that are ready.
//
// The set costs two system calls for each loop iteration, which a few sockets do not earn back. The
// first `direct_max` open sockets therefore stay with Asio.
//
// As with Asio, pending waits count as work of the io_context, and its shutdown destroys their
// handlers.
//
// Threading: loop only.
#ifndef LOCKD_PROTOCOL_NET_SOCKET_POLLER_H_
#define LOCKD_PROTOCOL_NET_SOCKET_POLLER_H_

#include <array>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/system/error_code.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"

namespace lockd::net {

enum class Readiness : uint8_t { kReadable, kWritable };

class SocketPoller : public std::enable_shared_from_this<SocketPoller> {
 public:
  using Handler = absl::AnyInvocable<void(boost::system::error_code)>;

  static constexpr size_t kDirectMax = 8;

  explicit SocketPoller(boost::asio::any_io_executor executor, size_t direct_max = kDirectMax)
      : executor_(std::move(executor)), direct_max_(direct_max) {}

  // Counts a new socket. Returns true if the poller should wait for it, and false if Asio should.
  [[nodiscard]] bool OnOpened();
  void OnClosed() { --open_; }

  // A socket has at most one pending wait of each kind.
  void Wait(int socket, Readiness readiness, Handler handler);
  // Completes the pending waits with operation_aborted. Call this before closing the socket.
  void Remove(int socket);

 private:
  struct Entry {
    std::array<Handler, 2> handlers;  // by Readiness
    unsigned registered = 0;          // sys::kPollRead and sys::kPollWrite
  };

  // If the system refuses, completes the pending waits with its error.
  void Register(int socket, Entry& entry, unsigned events);
  void FailWaits(Entry& entry, boost::system::error_code error);
  void AwaitSet();
  void ServeReadySockets();
  void Serve(int socket, Readiness readiness);

  const boost::asio::any_io_executor executor_;
  const size_t direct_max_;
  size_t open_ = 0;
  std::optional<boost::asio::posix::stream_descriptor> set_;  // opened when it is first needed
  absl::flat_hash_map<int, Entry> entries_;
  size_t waits_ = 0;
  bool is_awaiting_set_ = false;  // also while the ready sockets are served
};

}  // namespace lockd::net

#endif  // LOCKD_PROTOCOL_NET_SOCKET_POLLER_H_
