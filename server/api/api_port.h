// ApiPort serves the HTTP API on a thread of its own. To the node, each of its connections is an
// ordinary simple client, so the policy, the quotas and the audit log apply as to any other.
//
//   socket ── ApiConnection ── Exchange ── NodeLinks ──┼── InnerClient ── Node
//                           API thread                 │       event loop
//
// Threading: loop only; connections are served on the API thread.
#ifndef LOCKD_SERVER_API_API_PORT_H_
#define LOCKD_SERVER_API_API_PORT_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <thread>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "protocol/base/text.h"
#include "server/api/api_options.h"
#include "server/net/inner_client.h"
#include "server/net/listener.h"

namespace lockd::api {

class ApiConnection;
struct PortContext;

class ApiPort {
 public:
  // `loop` must outlive this object, and must have stopped before this object is destroyed.
  ApiPort(boost::asio::io_context* loop, ApiOptions options);
  ~ApiPort();
  ApiPort(const ApiPort&) = delete;
  ApiPort& operator=(const ApiPort&) = delete;

  // Binds the port: see Listener::Open.
  [[nodiscard]] absl::Status Listen(const HostPort& address) { return listener_.Open(address); }
  [[nodiscard]] const net::Listener& listener() const { return listener_; }
  // `client` must stay valid while the loop runs.
  void Start(net::InnerClient* client);
  // Stops accepting connections and requests, and ends the requests that wait. Calls `done` on the
  // loop when all requests have their response, or after two seconds.
  void Drain(std::function<void()> done);
  // Stops the thread. Idempotent.
  void Stop();

 private:
  // These run on the API thread.
  void Run();
  void Accept(boost::asio::ip::tcp::socket socket);
  void AwaitDrained(std::chrono::steady_clock::time_point deadline, std::function<void()> done);
  // Has some more connections verify their certificate if the TLS files have changed.
  void SweepTrust();

  boost::asio::io_context* const loop_;
  const ApiOptions options_;
  boost::asio::io_context io_{1};

  // API thread only, after Start.
  net::Listener listener_{&io_};
  std::unique_ptr<PortContext> context_;
  absl::btree_map<uint64_t, std::shared_ptr<ApiConnection>> connections_;
  uint64_t last_connection_ = 0;
  boost::asio::steady_timer drain_timer_{io_};
  boost::asio::steady_timer sweep_timer_{io_};
  std::shared_ptr<tls::TlsContext> swept_with_;
  uint64_t swept_through_ = 0;  // the id of a connection

  std::thread thread_;
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_API_PORT_H_
