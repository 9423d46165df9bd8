// Connection: one TCP connection to a node, as bytes in and bytes out.
//
//   auto connection = std::make_shared<Connection>(loop, &listener);
//   connection->Dial("node-a:7420");     // then OnConnected or OnClosed
//   connection->Send(bytes);             // any number of times after OnConnected
//   connection->Close();                 // no more calls of the listener
//
// A name may have several addresses. They are dialled side by side, and the first from which a byte
// comes is the connection (protocol/net/dialer.h). What the listener sends in OnConnected is the
// greeting, which goes to each of them; nothing else is sent before the first byte has come.
//
// With TLS (Loop::tls) the first message of its handshake is the greeting. What the listener sends
// waits in the codec until the handshake is done. The connection reports a failed handshake to
// ClientTls. The listener reports whether the cluster has served or denied its requests.
//
// Bytes that the socket does not take at once wait in the connection. If more than kPendingBytesMax
// would have to wait, the node is not reading, and the connection is closed.
//
// The listener must outlive the connection or close it first.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_NET_CONNECTION_H_
#define LOCKD_CLIENT_NET_CONNECTION_H_

#include <array>
#include <boost/asio/ip/tcp.hpp>
#include <boost/system/error_code.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/net/client_tls.h"
#include "client/net/environment.h"
#include "client/net/loop.h"
#include "client/session/types.h"
#include "protocol/net/dialer.h"
#include "protocol/net/polled_socket.h"
#include "protocol/tls/tls_codec.h"

namespace lockd::client {

class Connection final : public std::enable_shared_from_this<Connection>, public WireListener {
 public:
  using Tcp = boost::asio::ip::tcp;

  class Listener {
   public:
    virtual void OnConnected(Connection& connection) = 0;
    // The node has answered the first message of the TLS handshake.
    virtual void OnHandshake(Connection& /*connection*/) {}
    virtual void OnBytes(Connection& connection, absl::string_view bytes) = 0;
    // Could not connect, closed by the other side, or broken. Once, and the last call.
    virtual void OnClosed(Connection& connection) = 0;

   protected:
    ~Listener() = default;
  };

  static constexpr size_t kPendingBytesMax = 16 * 1024 * 1024;

  // An address has so long to answer before the next one is tried beside it.
  static constexpr std::chrono::milliseconds kHeadStart{250};

  // `link` is a label by which the listener tells its connections apart.
  Connection(const Loop& loop, Listener* listener, LinkId link = {})
      : loop_(loop), listener_(listener), link_(link) {}
  [[nodiscard]] LinkId link() const { return link_; }

  // Sets the credentials with which the caller's session was last attached.
  void set_own_credentials(CredentialSet own) { credentials_.own = std::move(own); }
  void set_quiet() { credentials_.is_quiet = true; }
  void Dial(const std::string& address);            // host:port
  void Dial(std::vector<Tcp::endpoint> addresses);  // not empty
  void Send(absl::string_view bytes);
  void Close();
  // Of an open connection: all further calls go to this one.
  void PassTo(Listener* listener, LinkId link) {
    listener_ = listener;
    link_ = link;
  }
  // Of one that has had bytes and will be idle: TCP's keep-alive finds out if the other machine has
  // gone without a word, within 35 s.
  void ProbeWhileIdle();

  // -- For KeptConnections --
  // Removes the listener and stops reading. The node's hello must have been received.
  void Suspend();
  // Returns false if the node has closed the connection or sent something since, or if a dial would
  // now use other credentials.
  [[nodiscard]] bool IsResumable();
  // Repeats OnConnected and the node's hello for a new listener, whose own hello is not sent.
  void Resume(Listener* listener, LinkId link);
  // After Resume, returns how long that hello originally took. Otherwise returns zero.
  [[nodiscard]] int64_t replayed_ns() const { return was_resumed_ ? hello_ns_ : 0; }
  [[nodiscard]] bool was_resumed() const { return was_resumed_; }
  [[nodiscard]] const std::string& address() const { return credentials_.address; }
  [[nodiscard]] const Loop& loop() const { return loop_; }

  // Why it was closed, for people; for OnClosed.
  [[nodiscard]] const std::string& failure() const { return failure_; }
  [[nodiscard]] Permanence failure_permanence() const { return permanence_; }
  [[nodiscard]] const DialCredentials& credentials() const { return credentials_; }
  // Returns the access token for the hello, or an empty string if there is none.
  [[nodiscard]] std::string access_token() const;

 private:
  // Returns false, and fails the connection later, if the credentials cannot be used.
  bool ChooseCredentials(const std::string& address);
  net::Dialer* MakeDialer();
  net::Dialer::OnDone OnDone();
  // What to say to an address that has connected.
  std::string Greet();
  void OnDialled(const boost::system::error_code& error, Tcp::socket socket);
  void ReadWhenReadable();
  void Receive(absl::string_view bytes);
  void Deliver(absl::string_view plaintext);
  // As it goes over the network.
  void Transmit(absl::string_view bytes);
  void WriteWhenWritable();
  void OnBroken(const boost::system::error_code& error);
  void OnTlsFailure(const absl::Status& status);
  void OnRefused(CredentialKind kind, absl::string_view why);
  void Fail(std::string why);
  void FailLater(absl::string_view why);

  void OnWireConnected() override;
  void OnWireBytes(absl::string_view bytes) override;
  void OnWireClosed(const std::string& why) override;

  const Loop loop_;
  Listener* listener_;  // null once closed, and while suspended
  LinkId link_;
  std::string failure_;
  Permanence permanence_ = Permanence::kTransient;
  DialCredentials credentials_;
  std::shared_ptr<tls::TlsContext> context_;  // until the codec is made
  bool has_plaintext_ = false;                // the node has accepted the handshake
  std::string host_;                          // as dialled
  std::unique_ptr<tls::TlsCodec> codec_;      // null: plain TCP

  // -- until an address has answered --
  std::shared_ptr<net::Dialer> dialer_;
  bool was_reached_ = false;  // the listener has been told
  std::string greeting_;

  // -- from then on --
  std::optional<net::PolledSocket> socket_;
  bool is_probed_ = false;
  bool is_waiting_to_read_ = false;
  std::array<char, 16 * 1024> read_buffer_;
  std::string unsent_;  // if not empty, the connection waits until it can write

  // -- the first exchange, for Resume --
  int sends_ = 0;  // counts up to two
  LocalTime greeted_at_;
  std::string hello_;
  int64_t hello_ns_ = 0;
  bool is_suspended_ = false;
  bool was_resumed_ = false;
  bool is_replaying_ = false;

  std::unique_ptr<Wire> wire_;  // in the world of a test, instead of all the above
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_CONNECTION_H_
