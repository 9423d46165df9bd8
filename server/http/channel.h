// Channel: the bytes of one connection to the HTTP port, with TLS or without. Its first bytes
// decide, so that probes can stay plain while people sign in over the same port.
//
// Threading: HTTP thread only.
#ifndef LOCKD_SERVER_HTTP_CHANNEL_H_
#define LOCKD_SERVER_HTTP_CHANNEL_H_

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "protocol/tls/tls_codec.h"
#include "server/node/access/credentials.h"

namespace lockd::http {

class Channel {
 public:
  // `context` null: this node has no certificate.
  Channel(boost::asio::ip::tcp::socket socket, std::shared_ptr<tls::TlsContext> context)
      : stream_(std::move(socket)), context_(std::move(context)) {}

  // For all that follows, together.
  void SetTimeout(std::chrono::milliseconds timeout) { stream_.expires_after(timeout); }
  // Appends what comes next, which may be nothing. False, of both: the connection is of no more
  // use.
  [[nodiscard]] boost::asio::awaitable<bool> Read(std::string* plaintext);
  [[nodiscard]] boost::asio::awaitable<bool> Write(std::string plaintext);
  [[nodiscard]] boost::asio::awaitable<void> Close();

  // Once something was read.
  [[nodiscard]] node::Credentials credentials() const;

 private:
  boost::asio::awaitable<bool> Receive(std::string* bytes);
  boost::asio::awaitable<bool> Send(std::string bytes);

  boost::beast::tcp_stream stream_;
  std::shared_ptr<tls::TlsContext> context_;  // until the first bytes have decided
  std::unique_ptr<tls::TlsCodec> codec_;      // null: plain
  std::string received_;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_CHANNEL_H_
