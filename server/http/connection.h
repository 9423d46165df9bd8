// Serves one connection of the HTTP port: request by request, each within bounds of size and time.
//
// Threading: HTTP thread only.
#ifndef LOCKD_SERVER_HTTP_CONNECTION_H_
#define LOCKD_SERVER_HTTP_CONNECTION_H_

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstdint>
#include <memory>

#include "protocol/tls/tls_context.h"
#include "server/http/site.h"

namespace lockd::http {

struct ConnectionBounds {
  uint32_t request_bytes_max = 16 * 1024;
  // To send a request, counted from the end of the one before; and to take the response.
  std::chrono::milliseconds patience{30'000};
};

// Ends when the other side has gone, is too slow, or is no HTTP client. Null `site`: there are too
// many connections, and this one is told so. Null `context`: no TLS.
[[nodiscard]] boost::asio::awaitable<void> ServeConnection(boost::asio::ip::tcp::socket socket,
                                                           std::shared_ptr<tls::TlsContext> context,
                                                           Site* site, ConnectionBounds bounds);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_CONNECTION_H_
