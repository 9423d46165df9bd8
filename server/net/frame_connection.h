// FrameConnection: one TCP connection that carries frames, client or peer.
//
// Reads when the socket is readable, into one buffer that all connections of a loop share, so that
// an idle connection owns no read buffer; cuts the bytes into frames and gives each to the owner.
// Writes at once as far as the socket takes it and keeps the rest, bounded: a reader that is too
// slow is dropped, not buffered. A connection whose other side has vanished without a word is given
// up after a while: the kernel counts how long nothing was acknowledged, and probes connections on
// which nothing moves. Probes need no help from the program at the other end.
//
// With a TLS codec, whose handshake is done, the frames are encrypted. Without one nothing is
// different.
//
// The owner's callbacks (FrameConnectionHandler) run inside the read handler. `OnConnectionClosed`
// comes at most once, and not after the owner's own Close.
//
// Lifetime: shared, because outstanding Asio handlers need the object; the owner drops its pointer
// after OnConnectionClosed or Close. Threading: loop only.
#ifndef LOCKD_SERVER_NET_FRAME_CONNECTION_H_
#define LOCKD_SERVER_NET_FRAME_CONNECTION_H_

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "protocol/net/polled_socket.h"
#include "protocol/net/socket_poller.h"
#include "protocol/tls/tls_codec.h"

namespace lockd::net {

class FrameConnection;
using FrameConnections = std::vector<std::weak_ptr<FrameConnection>>;

class FrameConnectionHandler {
 public:
  // One whole frame. The connection may be closed inside (Close); no further frames come then.
  virtual void OnConnectionFrame(FrameConnection& connection, const FrameView& frame) = 0;
  // After the whole frames of what arrived: a piece of one is left.
  virtual void OnConnectionPartial(FrameConnection& connection) = 0;
  // The bytes were not frames. The owner says goodbye and closes.
  virtual void OnConnectionGarbage(FrameConnection& connection, const absl::Status& error) = 0;
  // Closed by the other side, broken, or dropped for being a slow reader.
  virtual void OnConnectionClosed(FrameConnection& connection) = 0;
  // The peer's certificate is no longer trusted. The owner must stop serving the connection.
  virtual void OnConnectionUntrusted(FrameConnection& connection, const absl::Status& why);
  // The largest frame that is acceptable now.
  virtual size_t FrameBytesMax(FrameConnection& connection) = 0;
  // Called before each read and each frame. If it returns false, the connection pauses its input
  // until the owner calls Resume.
  virtual bool AdmitsInput(FrameConnection& /*connection*/) { return true; }

 protected:
  ~FrameConnectionHandler() = default;
};

struct ConnectionLimits {
  size_t output_bytes_max = 0;  // waiting to be sent
  // The other side's machine may be silent for so long. A connection on which nothing moves is
  // probed every second at most, and may take 2 s to be found dead.
  int64_t silence_ms_max = 60'000;
  // The limit for one read, and so for the input that a paused connection keeps.
  size_t read_bytes_max = SIZE_MAX;
};

class FrameConnection : public std::enable_shared_from_this<FrameConnection> {
 public:
  // `id` names the connection for its owner. `read_buffer` is shared by the loop's connections; it
  // and `handler` outlive this object's open time. `open_sockets` counts the owner's sockets, this
  // one until it is closed (lingering included). Owners with many connections pass a `poller`.
  FrameConnection(boost::asio::ip::tcp::socket socket, uint64_t id, const ConnectionLimits& limits,
                  std::vector<char>* read_buffer, FrameConnectionHandler* handler,
                  std::shared_ptr<size_t> open_sockets,
                  std::shared_ptr<SocketPoller> poller = nullptr);
  ~FrameConnection();

  FrameConnection(const FrameConnection&) = delete;
  FrameConnection& operator=(const FrameConnection&) = delete;

  // `early`: what has been received already.
  void Start(std::unique_ptr<tls::TlsCodec> codec = nullptr, absl::string_view early = {});
  // Continues with the input that the handler did not admit.
  void Resume();
  // Sends now what the socket takes. Returns false, with the connection dropped (no callback), when
  // more than output_bytes_max would have to wait.
  [[nodiscard]] bool Send(absl::string_view bytes);
  // Sends what waits, ends the sending direction, and closes when the other side has closed too or
  // after kLingerMs: a close with unread input would reset the connection, and the reason frame
  // would be lost with it. No callbacks from here on.
  void CloseWhenSent();
  // At once. No callbacks from here on.
  void Close();

  // See TlsCodec::Reverify. Returns OK for a connection that is plain or already closing.
  [[nodiscard]] absl::Status Reverify(const tls::TlsContext& current) const {
    return codec_ == nullptr || state_ != State::kOpen ? absl::OkStatus()
                                                       : codec_->Reverify(current);
  }
  void Distrust(const absl::Status& why) { handler_->OnConnectionUntrusted(*this, why); }

  [[nodiscard]] uint64_t id() const { return id_; }
  [[nodiscard]] std::string remote_address() const;
  [[nodiscard]] std::optional<boost::asio::ip::tcp::endpoint> remote_endpoint() const {
    return socket_.remote_endpoint();
  }
  // Who the other side is, by its certificate. Null: plain TCP.
  [[nodiscard]] const tls::TlsPeer* tls_peer() const {
    return codec_ == nullptr ? nullptr : &codec_->peer();
  }

 private:
  enum class State : uint8_t {
    kOpen,
    kClosing,    // what waits is being sent
    kLingering,  // all is sent; input is read and thrown away until the other side closes
    kClosed,
  };
  enum class Pause : uint8_t { kNone, kBeforeRead, kBeforeFrame };
  static constexpr int kLingerMs = 1'000;

  void LimitSilence();
  void WaitReadable();
  // Handles input, starting with a read or with the buffered frames. An exception ends the
  // connection.
  void TakeInput(Pause from);
  void OnReadable();
  // Waits for more input, unless the connection is paused or its input has ended.
  void ContinueReading();
  void Receive(absl::string_view bytes);
  void DeliverFrames();
  // False: the connection is broken, or too much would have to wait.
  [[nodiscard]] bool Transmit(absl::string_view bytes);
  void WaitWritable();
  // Takes from the front of `*bytes` what the socket takes; false when the connection broke.
  [[nodiscard]] bool WriteSome(absl::string_view* bytes);
  // The same of unsent_.
  [[nodiscard]] bool Flush();
  void BeginLinger();
  // The connection broke or ended by itself.
  void Fail();

  PolledSocket socket_;
  boost::asio::steady_timer linger_timer_;
  const uint64_t id_;
  const ConnectionLimits limits_;
  std::vector<char>* const read_buffer_;
  FrameConnectionHandler* const handler_;
  const std::shared_ptr<size_t> open_sockets_;

  std::unique_ptr<tls::TlsCodec> codec_;  // null: plain TCP
  State state_ = State::kOpen;
  bool is_deaf_ = false;  // the stream stopped being frames: nothing more is decoded
  Pause pause_ = Pause::kNone;
  bool is_tls_over_ = false;  // the connection ends when the decoded frames are delivered
  bool is_waiting_writable_ = false;
  FrameDecoder decoder_;
  std::string unsent_;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_FRAME_CONNECTION_H_
