// Serves one connection of the HTTP port, one request at a time, with limits on size and time.
//
// Threading: HTTP thread only.
#ifndef LOCKD_SERVER_HTTP_CONNECTION_H_
#define LOCKD_SERVER_HTTP_CONNECTION_H_

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstdint>

#include "server/http/capacity.h"
#include "server/http/channel.h"
#include "server/http/site.h"

namespace lockd::http {

struct ConnectionBounds {
  uint32_t request_bytes_max = 16 * 1024;
  // The time that a client has to send a request, counted from the start of the connection or the
  // end of the previous response. The client has the same time again to receive the response.
  std::chrono::milliseconds timeout{30'000};
};

// Serves requests until the client disconnects, times out, sends a malformed or oversized request
// or one with a body, or does not want keep-alive. If the client's certificate is no longer
// trusted, its next request closes the connection. Set `is_extra` if the port has too many
// connections. The connection is then closed after its first request, which gets status 503 unless
// it is for a health check or the metrics.
[[nodiscard]] boost::asio::awaitable<void> ServeConnection(boost::asio::ip::tcp::socket socket,
                                                           CurrentTls current_tls, Site* site,
                                                           Capacity* capacity, bool is_extra,
                                                           ConnectionBounds bounds);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_CONNECTION_H_
