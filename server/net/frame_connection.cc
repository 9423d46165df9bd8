#include "server/net/frame_connection.h"

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>
#include <optional>
#include <utility>

#include "protocol/base/system.h"
#include "server/net/connection_errors.h"

namespace lockd::net {

namespace asio = boost::asio;
using boost::system::error_code;
using tcp = asio::ip::tcp;

void FrameConnectionHandler::OnConnectionUntrusted(FrameConnection& connection,
                                                   const absl::Status& /*why*/) {
  connection.Close();
  OnConnectionClosed(connection);
}

FrameConnection::FrameConnection(tcp::socket socket, uint64_t id, const ConnectionLimits& limits,
                                 std::vector<char>* read_buffer, FrameConnectionHandler* handler,
                                 std::shared_ptr<size_t> open_sockets,
                                 std::shared_ptr<SocketPoller> poller)
    : socket_(std::move(socket), std::move(poller)),
      linger_timer_(socket_.executor()),
      id_(id),
      limits_(limits),
      read_buffer_(read_buffer),
      handler_(handler),
      open_sockets_(std::move(open_sockets)),
      decoder_(kHelloFrameBytesMax) {
  ++*open_sockets_;
}

FrameConnection::~FrameConnection() {
  Close();
}

void FrameConnection::Start(std::unique_ptr<tls::TlsCodec> codec, absl::string_view early) {
  codec_ = std::move(codec);
  LimitSilence();
  if (early.empty()) {
    WaitReadable();
    return;
  }
  decoder_.Feed(early);
  // As if it came now: the owner is in the middle of something.
  asio::post(socket_.executor(),
             [self = shared_from_this()] { self->TakeInput(Pause::kBeforeFrame); });
}

void FrameConnection::LimitSilence() {
  const int limit_ms = static_cast<int>(limits_.silence_ms_max);
  // Without this limit the kernel retransmits for a quarter of an hour, with pauses that double.
  sys::LimitUnacknowledgedTime(socket_.descriptor(), limit_ms);
  // An idle connection gets its first probe after half of the limit, and then several more. The
  // limit decides when it fails, not the number of probes.
  sys::ProbeIdleSocket(socket_.descriptor(), /*idle_s=*/std::max(limit_ms / 2'000, 1),
                       /*interval_s=*/std::max(limit_ms / 6'000, 1));
}

std::string FrameConnection::remote_address() const {
  const std::optional<tcp::endpoint> endpoint = socket_.remote_endpoint();
  if (!endpoint.has_value()) return "unknown";
  return endpoint->address().to_string() + ":" + std::to_string(endpoint->port());
}

// ---- Reading

void FrameConnection::WaitReadable() {
  socket_.Wait(Readiness::kReadable, [self = shared_from_this()](error_code error) {
    if (self->state_ == State::kClosed) return;
    if (error) {
      self->Fail();
    } else {
      self->TakeInput(Pause::kBeforeRead);
    }
  });
}

void FrameConnection::OnReadable() {
  if (state_ == State::kOpen && !handler_->AdmitsInput(*this)) {
    pause_ = Pause::kBeforeRead;
    return;
  }
  // One read for each readiness: a connection that never stops sending cannot keep the loop from
  // the others. What is left makes the next wait complete at once.
  error_code error;
  const size_t count = socket_.ReadSome(asio::buffer(*read_buffer_, limits_.read_bytes_max), error);
  if (error && error != asio::error::would_block) {
    Fail();
    return;
  }
  if (!error && state_ == State::kOpen) {
    Receive(absl::string_view(read_buffer_->data(), count));
  }
  ContinueReading();
}

void FrameConnection::ContinueReading() {
  if (state_ == State::kClosed || pause_ != Pause::kNone) return;
  if (is_tls_over_ && state_ == State::kOpen) {
    Fail();
  } else if (!is_deaf_) {
    WaitReadable();
  }
}

void FrameConnection::Resume() {
  if (state_ != State::kOpen) return;
  const Pause pause = std::exchange(pause_, Pause::kNone);
  if (pause != Pause::kNone) TakeInput(pause);
}

void FrameConnection::TakeInput(Pause from) {
  const auto take = [this, from] {
    if (from == Pause::kBeforeRead) return OnReadable();
    DeliverFrames();
    ContinueReading();
  };
  if (!TryForConnection(take)) Fail();
}

void FrameConnection::Receive(absl::string_view bytes) {
  if (codec_ == nullptr) {
    decoder_.Feed(bytes);
    DeliverFrames();
    return;
  }
  std::string plaintext;
  is_tls_over_ = !codec_->Feed(bytes, &plaintext).ok();
  decoder_.Feed(plaintext);
  DeliverFrames();
  if (state_ != State::kOpen) return;
  // TLS itself may have something to say.
  if (!Transmit(codec_->TakeOutput())) Fail();
}

void FrameConnection::DeliverFrames() {
  while (state_ == State::kOpen) {
    if (decoder_.buffered_bytes() > 0 && !handler_->AdmitsInput(*this)) {
      pause_ = Pause::kBeforeFrame;
      return;
    }
    decoder_.set_frame_bytes_max(handler_->FrameBytesMax(*this));
    FrameView frame;
    switch (decoder_.Next(&frame)) {
      case FrameDecoder::Result::kNeedMore:
        if (decoder_.buffered_bytes() > 0) handler_->OnConnectionPartial(*this);
        return;
      case FrameDecoder::Result::kFrame:
        handler_->OnConnectionFrame(*this, frame);
        break;
      case FrameDecoder::Result::kError:
        is_deaf_ = true;  // until the owner closes, which it does at the end of its turn
        handler_->OnConnectionGarbage(*this, decoder_.status());
        return;
    }
  }
}

// ---- Writing

bool FrameConnection::Send(absl::string_view bytes) {
  if (state_ != State::kOpen) return false;
  if (codec_ != nullptr) codec_->Write(bytes);
  if (codec_ != nullptr ? Transmit(codec_->TakeOutput()) : Transmit(bytes)) return true;
  Close();
  return false;
}

bool FrameConnection::Transmit(absl::string_view bytes) {
  // While the socket is full, only its readiness starts the next send.
  if (!is_waiting_writable_ && !WriteSome(&bytes)) return false;
  unsent_.append(bytes.data(), bytes.size());
  return unsent_.size() <= limits_.output_bytes_max;
}

bool FrameConnection::WriteSome(absl::string_view* bytes) {
  while (!bytes->empty()) {
    error_code error;
    const size_t sent = socket_.WriteSome(*bytes, error);
    if (error == asio::error::would_block) {
      WaitWritable();
      return true;
    }
    if (error) return false;
    bytes->remove_prefix(sent);
  }
  return true;
}

bool FrameConnection::Flush() {
  absl::string_view rest = unsent_;
  if (!WriteSome(&rest)) return false;
  unsent_.erase(0, unsent_.size() - rest.size());
  if (unsent_.empty()) unsent_.shrink_to_fit();
  return true;
}

void FrameConnection::WaitWritable() {
  is_waiting_writable_ = true;
  socket_.Wait(Readiness::kWritable, [self = shared_from_this()](error_code error) {
    self->is_waiting_writable_ = false;
    if (self->state_ == State::kClosed) return;
    if (error || !self->Flush()) {
      self->Fail();
    } else if (self->state_ == State::kClosing && self->unsent_.empty()) {
      self->BeginLinger();
    }
  });
}

// ---- Closing

void FrameConnection::CloseWhenSent() {
  if (state_ != State::kOpen) return;
  if (codec_ != nullptr) {
    codec_->Finish();
    (void)Transmit(codec_->TakeOutput());  // if it breaks now, the timer closes it
  }
  state_ = State::kClosing;
  linger_timer_.expires_after(std::chrono::milliseconds(kLingerMs));
  linger_timer_.async_wait([self = shared_from_this()](error_code) { self->Close(); });
  if (unsent_.empty()) BeginLinger();
}

void FrameConnection::BeginLinger() {
  state_ = State::kLingering;
  socket_.ShutDownSending();
  // Reading may have stopped at garbage or a pause. From here on, input is discarded undecoded.
  const bool was_paused = std::exchange(pause_, Pause::kNone) != Pause::kNone;
  if (std::exchange(is_deaf_, false) || was_paused) WaitReadable();
}

void FrameConnection::Close() {
  if (state_ == State::kClosed) return;
  state_ = State::kClosed;
  --*open_sockets_;
  linger_timer_.cancel();
  socket_.Close();
}

void FrameConnection::Fail() {
  const bool tell = state_ == State::kOpen;
  Close();
  if (tell) handler_->OnConnectionClosed(*this);
}

}  // namespace lockd::net
