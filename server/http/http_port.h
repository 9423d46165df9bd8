// HttpPort serves health checks, metrics and the web UI. It is read-only.
//
// It runs on its own thread and queries the node for data (node_querier.h), so that slow readers
// and large pages do not stall the event loop.
//
// Threading: loop only; connections are served on the HTTP thread.
#ifndef LOCKD_SERVER_HTTP_HTTP_PORT_H_
#define LOCKD_SERVER_HTTP_HTTP_PORT_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "absl/status/status.h"
#include "protocol/base/text.h"
#include "protocol/tls/tls_context.h"
#include "server/http/capacity.h"
#include "server/http/node_querier.h"
#include "server/http/site.h"
#include "server/net/listener.h"

namespace lockd::http {

struct ConnectionBounds {
  uint32_t request_bytes_max = 16 * 1024;
  // The time that a client has to send a request, counted from the start of the connection or the
  // end of the previous response. The client has the same time again to receive the response.
  std::chrono::milliseconds timeout{30'000};
};

struct HttpPortOptions {
  size_t connections_max = 64;
  size_t refused_max = 16;  // extra connections, only for monitoring
  ConnectionBounds connection{};
  std::chrono::milliseconds reply_timeout{2'000};  // for each query to the node
  // Returns the node's current TLS context. Called on the HTTP thread. Empty if TLS is off.
  std::function<std::shared_ptr<tls::TlsContext>()> tls_context{};
  AllowedHosts hosts{};
  const ApiMetrics* api_metrics = nullptr;  // must outlive the port
  bool requires_tls = false;                // see SiteOptions
  bool requires_certificate = false;
};

class HttpPort {
 public:
  // `loop` must outlive this object, and must have stopped before this object is destroyed.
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
  // HTTP thread only. It outlives the coroutines, which `io_` destroys.
  Capacity capacity_{options_.connections_max + options_.refused_max};
  boost::asio::io_context io_{1};
  net::Listener listener_{&io_};
  NodeQuerier querier_;
  Site site_{&querier_,
             {.hosts = options_.hosts,
              .api_metrics = options_.api_metrics,
              .requires_tls = options_.requires_tls,
              .requires_certificate = options_.requires_certificate}};
  std::thread thread_;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_HTTP_PORT_H_
