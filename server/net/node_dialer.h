// NodeDialer connects to another node, with TLS if this node has a certificate and with plain TCP
// otherwise. With `--tls optional` it tries TLS first, and dials again with plain TCP if the peer
// does not speak TLS. This lets a cluster turn TLS on or off one node at a time.
//
// Each object dials once. Like Dialer, it must be owned by a shared_ptr.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_NODE_DIALER_H_
#define LOCKD_SERVER_NET_NODE_DIALER_H_

#include <boost/asio/io_context.hpp>
#include <boost/system/error_code.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "protocol/base/text.h"
#include "protocol/net/dialer.h"
#include "protocol/net/names.h"
#include "protocol/tls/tls_codec.h"
#include "server/net/handshakes.h"
#include "server/net/secured_socket.h"

namespace lockd::net {

class NodeDialer : public std::enable_shared_from_this<NodeDialer> {
 public:
  // The socket is open when there is no error.
  using OnDone = std::function<void(const boost::system::error_code&, SecuredSocket)>;

  // `timeout` limits the connection attempt to each address. `handshakes` is null for plain TCP.
  NodeDialer(boost::asio::io_context* io, std::shared_ptr<Names> names,
             std::chrono::milliseconds timeout, Handshakes* handshakes, tls::TlsRules rules);

  // See DialOptions::rounds.
  void set_rounds(int rounds) { rounds_ = rounds; }
  // Sets a few bytes that are sent unencrypted before anything else.
  void set_preface(std::string preface) { preface_ = std::move(preface); }
  // See Dialer::Start.
  void Start(const HostPort& address, const Dialer::Endpoint& after, OnDone on_done);
  void Cancel();

  // Returns the remote endpoint of the TLS handshake, even if the handshake failed. The port is 0
  // if no handshake has started, which is always the case for plain TCP.
  [[nodiscard]] const Dialer::Endpoint& endpoint() const { return endpoint_; }

 private:
  void Dial(const HostPort& address, const Dialer::Endpoint& after, bool uses_tls);
  void Secure(boost::asio::ip::tcp::socket socket);
  void Finish(const boost::system::error_code& error, SecuredSocket socket);
  void Fail(const boost::system::error_code& error);

  boost::asio::io_context* const io_;
  const std::shared_ptr<Names> names_;
  const std::chrono::milliseconds timeout_;
  Handshakes* const handshakes_;
  const tls::TlsRules rules_;

  int rounds_ = 1;
  std::string preface_;
  std::shared_ptr<Dialer> dialer_;
  uint64_t handshake_ = 0;
  Dialer::Endpoint endpoint_;
  OnDone on_done_;  // empty after completion or Cancel
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_NODE_DIALER_H_
