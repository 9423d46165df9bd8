// Handshakes: connections from their first byte until TLS is agreed on. Its arithmetic takes the
// time of dozens of requests, so it runs on threads of its own, and never on the loop's:
//
//   loop: bytes ──codec, bytes──► worker: Feed ──codec, output──► loop: sends; more bytes, or done
//
// The codec has one owner at a time. At the end it belongs to the loop, with the socket.
//
// Bounded are the handshakes under way, the time that each waits for the other side, and its bytes
// (TlsCodec). Time in the queue for a worker does not count: it is this node's fault.
//
// Workers finish what is begun, then take the newest. In a crowd the oldest is about to give up:
// served in order, each would be answered just too late, and none would ever get in.
//
// When there are too many, the oldest that waits for a stranger has to go: whoever opens
// connections and stays silent keeps nobody out. Those that this node has dialled stay. When nobody
// can go, the newcomer is refused.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_HANDSHAKES_H_
#define LOCKD_SERVER_NET_HANDSHAKES_H_

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "protocol/tls/tls_codec.h"
#include "server/net/secured_socket.h"
#include "server/net/tls_identity.h"

namespace lockd::net {

struct HandshakeLimits {
  size_t under_way_max = 64;                      // together with the other open sockets
  std::chrono::milliseconds timeout{5'000};       // with whoever connects
  std::chrono::milliseconds dial_timeout{5'000};  // with whom this node has dialled
  size_t threads = 1;
  // Of the threads, added to that of the process: a crowd of newcomers does not slow down those
  // who are served.
  int niceness = 0;
};

class Handshakes {
 public:
  // Unauthenticated: the other side is not believed, or does not believe this one.
  // FailedPrecondition: it speaks no TLS. ResourceExhausted: too many are under way.
  using OnDone = std::function<void(absl::StatusOr<SecuredSocket>)>;

  // `open_sockets` counts those that are here, too. All pointers outlive this object.
  Handshakes(const TlsIdentity* identity, const HandshakeLimits& limits,
             std::shared_ptr<size_t> open_sockets, TlsIdentity::OnNote on_note);
  ~Handshakes();
  Handshakes(const Handshakes&) = delete;
  Handshakes& operator=(const Handshakes&) = delete;

  // `on_admitted` comes only when all went well. A connection that begins with something else than
  // TLS comes without a codec: its owner decides.
  void Accept(boost::asio::ip::tcp::socket socket, tls::TlsRules rules,
              std::function<void(SecuredSocket)> on_admitted);
  void Connect(boost::asio::ip::tcp::socket socket, tls::TlsRules rules, OnDone on_done);
  // No callbacks from here on.
  void CloseAll();

  [[nodiscard]] const TlsSettings& settings() const { return identity_->settings(); }
  struct Counts {
    uint64_t completed = 0;
    uint64_t resumed = 0;  // of these, by a ticket
    uint64_t failed = 0;
  };
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  class Attempt;

  void Begin(boost::asio::ip::tcp::socket socket, tls::TlsRules rules, bool is_client,
             OnDone on_done);
  // Gives the workers what is next, as far as they have room.
  void Dispatch();
  // False: none can go.
  bool MakeRoom();
  void Refuse(boost::asio::ip::tcp::socket socket, OnDone on_done);
  void Count(const absl::StatusOr<SecuredSocket>& result);
  // At most one in kNotePause.
  void NoteFailure(const std::string& address, const absl::Status& status);

  static constexpr std::chrono::seconds kNotePause{10};

  const TlsIdentity* const identity_;
  const HandshakeLimits limits_;
  const std::shared_ptr<size_t> open_sockets_;
  const TlsIdentity::OnNote on_note_;

  std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);  // null after CloseAll
  uint64_t last_id_ = 0;
  std::map<uint64_t, std::shared_ptr<Attempt>> attempts_;  // by age
  // Those that wait for a worker: whether it is past a stranger's first message, and its id. The
  // last one is next.
  std::set<std::pair<bool, uint64_t>> queue_;
  size_t with_workers_ = 0;
  std::chrono::steady_clock::time_point silent_until_;
  uint64_t untold_failures_ = 0;
  Counts counts_;

  boost::asio::io_context work_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> has_work_;
  std::vector<std::thread> threads_;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_HANDSHAKES_H_
