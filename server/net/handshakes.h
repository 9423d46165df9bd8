// Handshakes owns each connection from its first byte until the TLS handshake is complete. A
// handshake costs as much CPU as dozens of requests, so its cryptography runs on worker threads,
// and the loop does only the I/O:
//
//   loop: bytes ──codec, bytes──► worker: Feed ──codec, output──► loop: sends; more bytes, or done
//
// The codec has one owner at a time. After the handshake, the loop owns the codec and the socket.
//
// Three things are limited: the number of handshakes in progress, the time that each waits for its
// peer, and its size in bytes (TlsCodec). Time spent waiting for a worker does not count, because
// the peer did not cause it.
//
// Workers first serve the handshakes with other nodes and those that are past their first message,
// in FIFO order. This includes relays, whose clients have already spent a handshake on a follower.
// Among the new clients, they take the newest first. Under overload the oldest client is about to
// time out, so in FIFO order every reply would come just too late and no client would connect. The
// workers have the loop's priority, because a holder that reconnects loses its lock if they starve.
//
// At the limit, the oldest inbound handshake that waits for its peer is evicted, so idle
// connections cannot lock other clients out. Outbound handshakes are never evicted. If none can be
// evicted, the new connection is refused.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_HANDSHAKES_H_
#define LOCKD_SERVER_NET_HANDSHAKES_H_

#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "protocol/tls/tls_codec.h"
#include "server/net/ranked_workers.h"
#include "server/net/secured_socket.h"
#include "server/net/tls_identity.h"

namespace lockd::net {

struct HandshakeLimits {
  size_t under_way_max = 64;                      // shared with the other open sockets
  std::chrono::milliseconds timeout{5'000};       // for inbound connections
  std::chrono::milliseconds dial_timeout{5'000};  // for outbound connections
  size_t threads = 1;
};

class Handshakes {
 public:
  // Receives the secured socket, or an error. Unauthenticated means that the TLS handshake itself
  // failed, for example because a certificate is not trusted. FailedPrecondition means that the
  // peer does not use TLS, and ResourceExhausted that too many handshakes are in progress. A
  // timeout is DeadlineExceeded, and a lost connection is Unavailable.
  using OnDone = std::function<void(absl::StatusOr<SecuredSocket>)>;

  // `open_sockets` is the node's shared count of open sockets, to which this object adds the
  // sockets that it holds. All pointers must outlive this object.
  Handshakes(const TlsIdentity* identity, const HandshakeLimits& limits,
             std::shared_ptr<size_t> open_sockets, TlsIdentity::OnNote on_note);
  ~Handshakes();
  Handshakes(const Handshakes&) = delete;
  Handshakes& operator=(const Handshakes&) = delete;

  // Starts an inbound handshake, and calls `on_admitted` only on success. If the first bytes are
  // not TLS, the socket is passed on without a codec, and the caller decides whether to serve it.
  void Accept(boost::asio::ip::tcp::socket socket, tls::TlsRules rules,
              std::function<void(SecuredSocket)> on_admitted);
  // Starts an outbound handshake, and returns its id.
  uint64_t Connect(boost::asio::ip::tcp::socket socket, tls::TlsRules rules, OnDone on_done);
  // Begins no handshake with a new client during this time, which a later call may shorten. If the
  // client leaves meanwhile, it has cost nothing.
  void HoldNewClients(std::chrono::milliseconds time) {
    held_until_ = std::chrono::steady_clock::now() + time;
  }
  // Closes the socket of a handshake without a callback. Does nothing if the handshake has ended.
  void Cancel(uint64_t id);
  // Closes all sockets. No callback runs afterwards.
  void CloseAll();

  [[nodiscard]] const TlsSettings& settings() const { return identity_->settings(); }
  [[nodiscard]] size_t in_progress() const { return attempts_.size(); }
  struct Counts {
    uint64_t completed = 0;
    uint64_t resumed = 0;  // completed with a TLS session ticket
    uint64_t failed = 0;
  };
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  class Attempt;

  // Returns the id of the handshake, or zero if it is refused.
  uint64_t Begin(boost::asio::ip::tcp::socket socket, tls::TlsRules rules, bool is_client,
                 OnDone on_done);
  // Evicts one handshake. Returns false if none can be evicted.
  bool MakeRoom();
  void Refuse(boost::asio::ip::tcp::socket socket, OnDone on_done);
  void Count(const absl::StatusOr<SecuredSocket>& result);
  // Logs a failed handshake, at most once per kNotePause.
  void NoteFailure(const std::string& address, const absl::Status& status);

  static constexpr std::chrono::seconds kNotePause{10};

  const TlsIdentity* const identity_;
  const HandshakeLimits limits_;
  const std::shared_ptr<size_t> open_sockets_;
  const TlsIdentity::OnNote on_note_;

  std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);  // null after CloseAll
  uint64_t last_id_ = 0;
  std::map<uint64_t, std::shared_ptr<Attempt>> attempts_;  // oldest first
  std::chrono::steady_clock::time_point held_until_;
  std::chrono::steady_clock::time_point silent_until_;
  uint64_t untold_failures_ = 0;
  Counts counts_;
  RankedWorkers workers_;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_HANDSHAKES_H_
