// HttpPort: the port for load balancers, Prometheus and people. Shows how the node is, and changes
// nothing.
//
// It has a thread of its own. What it shows it asks of the node (node_querier.h), so that neither
// slow readers nor large pages hold up the loop.
//
// Threading: loop only; connections are served on the HTTP thread.
#ifndef LOCKD_SERVER_HTTP_HTTP_PORT_H_
#define LOCKD_SERVER_HTTP_HTTP_PORT_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "protocol/base/text.h"
#include "server/http/connection.h"
#include "server/http/node_querier.h"
#include "server/http/site.h"
#include "server/net/listener.h"

namespace lockd::http {

struct HttpPortOptions {
  size_t connections_max = 64;
  size_t refused_max = 16;  // more that are told so; those above are closed without a word
  ConnectionBounds connection{};
  std::chrono::milliseconds reply_timeout{2'000};  // with the node
  // The node's certificate as it is now; called on the HTTP thread. None: no TLS.
  std::function<std::shared_ptr<tls::TlsContext>()> tls_context{};
};

class HttpPort {
 public:
  // `loop` outlives this, and no longer runs when this is destroyed.
  HttpPort(boost::asio::io_context* loop, NodeQuerier::QueryFunction ask,
           const HttpPortOptions& options = {});
  ~HttpPort();
  HttpPort(const HttpPort&) = delete;
  HttpPort& operator=(const HttpPort&) = delete;

  // Binds the port: see Listener::Open.
  [[nodiscard]] absl::Status Listen(const HostPort& address) { return listener_.Open(address); }
  [[nodiscard]] const net::Listener& listener() const { return listener_; }
  void Start();
  // Drops all connections. Idempotent.
  void Stop();

 private:
  void Accept(boost::asio::ip::tcp::socket socket);

  const HttpPortOptions options_;
  boost::asio::io_context io_{1};
  net::Listener listener_{&io_};
  NodeQuerier querier_;
  Site site_{&querier_};
  size_t connections_ = 0;  // HTTP thread only
  std::thread thread_;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_HTTP_PORT_H_
