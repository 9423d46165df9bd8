// Channel is the byte stream of one HTTP connection. If the node has a certificate, Channel detects
// TLS from the first bytes, so that health probes over plain HTTP and users over HTTPS can share a
// port.
//
// Threading: the thread of its port only.
#ifndef LOCKD_SERVER_HTTP_CHANNEL_H_
#define LOCKD_SERVER_HTTP_CHANNEL_H_

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "protocol/tls/tls_codec.h"
#include "server/http/api_metrics.h"
#include "server/node/credentials.h"

namespace lockd::http {

// Returns the node's current TLS context. Empty if the node has no certificate.
using CurrentTls = std::function<std::shared_ptr<tls::TlsContext>()>;

class Channel {
 public:
  // If `metrics` is not null, it counts the TLS handshake.
  Channel(boost::asio::ip::tcp::socket socket, CurrentTls current_tls,
          ApiMetrics* metrics = nullptr);

  // Sets a deadline `timeout` from now. All following reads and writes share this deadline. After
  // a read has timed out, the caller can set a new deadline and write a last response.
  void SetTimeout(std::chrono::milliseconds timeout);
  [[nodiscard]] bool has_timed_out() const;
  // Read appends the next bytes to `plaintext`, possibly none. Read and Write return false if the
  // connection is no longer usable.
  [[nodiscard]] boost::asio::awaitable<bool> Read(std::string* plaintext);
  [[nodiscard]] boost::asio::awaitable<bool> Write(std::string plaintext);
  [[nodiscard]] boost::asio::awaitable<void> Close();
  // Closes the socket now, after sending what it takes of `plaintext` without waiting. A Read or
  // Write that is in progress fails. If a Write is in progress, `plaintext` must be empty.
  void Abort(std::string plaintext = {});
  // Returns the size of an unfinished TLS handshake or record.
  [[nodiscard]] size_t undecoded_bytes() const { return undecoded_bytes_; }
  // Returns how long ago the last bytes have reached this machine, which may be long before the Read.
  [[nodiscard]] int64_t InputAgeMs() const;
  // After the peer has closed its side, returns how long ago that was.
  [[nodiscard]] int64_t CloseAgeMs() const;

  // These two notice a peer that hangs up while no Read is in progress. WhenReadable calls `done`
  // once, when there may be input, and possibly after this object has been destroyed. ReadAvailable
  // is like Read, but never waits.
  void WhenReadable(std::function<void()> done);
  [[nodiscard]] bool ReadAvailable(std::string* plaintext);

  // Returns the peer's credentials. Call this only after Read has produced plaintext, because the
  // TLS handshake may be incomplete before that.
  [[nodiscard]] node::Credentials credentials() const;
  [[nodiscard]] bool has_certificate() const { return codec_ && codec_->peer().has_certificate; }
  // Returns false if the node's current CAs or revocation lists reject the peer's certificate.
  [[nodiscard]] bool IsStillTrusted();

 private:
  struct TimedSocket;

  // Moves `received_` to `plaintext`. Returns false if TLS has failed.
  bool Decode(std::string* plaintext);
  boost::asio::awaitable<bool> Receive(std::string* bytes);
  boost::asio::awaitable<bool> Send(std::string bytes);
  boost::asio::awaitable<bool> SendEncrypted(std::string plaintext);

  const std::shared_ptr<TimedSocket> timed_;  // shared only with the handler of its timer
  const CurrentTls current_tls_;
  ApiMetrics* metrics_;                       // null once the handshake is counted
  std::shared_ptr<tls::TlsContext> context_;  // kept until the first bytes arrive
  std::shared_ptr<tls::TlsContext> verified_with_;
  std::unique_ptr<tls::TlsCodec> codec_;  // null for plain HTTP
  std::string received_;
  size_t undecoded_bytes_ = 0;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_CHANNEL_H_
