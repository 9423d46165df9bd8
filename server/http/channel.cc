#include "server/http/channel.h"

#include <array>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <tuple>
#include <utility>

#include "protocol/base/system.h"
#include "server/net/listener.h"

namespace lockd::http {
namespace {

namespace asio = boost::asio;
using Transferred = std::tuple<boost::system::error_code, size_t>;
using ReadBuffer = std::array<char, 4096>;
using SteadyClock = std::chrono::steady_clock;

constexpr std::chrono::seconds kLingerTimeout{1};
// By default, the kernel keeps megabytes for each peer that does not read.
constexpr int kSendBufferBytes = 64 * 1024;
constexpr size_t kTlsRecordBytes = 16 * 1024;
constexpr auto kNoThrow = asio::as_tuple(asio::use_awaitable);

}  // namespace

// Cancels the socket's operations at the deadline. Moving the deadline to a later time leaves the
// timer alone, so a busy connection rarely touches it.
struct Channel::TimedSocket : std::enable_shared_from_this<TimedSocket> {
  explicit TimedSocket(asio::ip::tcp::socket connected)
      : socket(std::move(connected)), timer(socket.get_executor()) {}

  void Arm() {
    armed_for = deadline;
    timer.expires_at(deadline);
    timer.async_wait([weak = weak_from_this()](boost::system::error_code error) {
      const std::shared_ptr<TimedSocket> self = weak.lock();
      if (error || self == nullptr) return;
      self->armed_for = SteadyClock::time_point::max();
      if (SteadyClock::now() < self->deadline) {
        self->Arm();
      } else {
        self->socket.cancel(error);
      }
    });
  }

  asio::ip::tcp::socket socket;
  asio::steady_timer timer;
  SteadyClock::time_point deadline = SteadyClock::time_point::max();
  SteadyClock::time_point armed_for = SteadyClock::time_point::max();
};

Channel::Channel(asio::ip::tcp::socket socket, CurrentTls current_tls, ApiMetrics* metrics)
    : timed_(std::make_shared<TimedSocket>(std::move(socket))),
      current_tls_(std::move(current_tls)),
      metrics_(metrics),
      context_(current_tls_ ? current_tls_() : nullptr) {
  boost::system::error_code ignored;
  timed_->socket.non_blocking(true, ignored);
  timed_->socket.set_option(asio::ip::tcp::no_delay(true), ignored);
  timed_->socket.set_option(asio::socket_base::send_buffer_size(kSendBufferBytes), ignored);
}

void Channel::SetTimeout(std::chrono::milliseconds timeout) {
  timed_->deadline = SteadyClock::now() + timeout;
  if (timed_->deadline < timed_->armed_for) timed_->Arm();
}

bool Channel::has_timed_out() const {
  return SteadyClock::now() >= timed_->deadline;
}

asio::awaitable<bool> Channel::Read(std::string* plaintext) {
  const bool is_open = co_await Receive(&received_);
  if (!is_open) co_return false;
  const bool is_understood = Decode(plaintext);
  if (codec_ == nullptr) co_return true;
  const bool is_sent = co_await Send(codec_->TakeOutput());
  co_return is_understood ? is_sent : false;
}

bool Channel::Decode(std::string* plaintext) {
  if (context_ != nullptr) {
    const tls::FirstBytes first = tls::Recognize(received_);
    if (first == tls::FirstBytes::kTooFew) return true;
    if (first == tls::FirstBytes::kTls) codec_ = tls::TlsCodec::Accept(context_, {});
    context_ = nullptr;
  }
  const std::string bytes = std::exchange(received_, {});
  if (codec_ == nullptr) {
    *plaintext += bytes;
    return true;
  }
  const size_t size_before = plaintext->size();
  const bool is_understood = codec_->Feed(bytes, plaintext).ok();
  if (metrics_ != nullptr && (codec_->is_established() || !is_understood)) {
    ++(codec_->is_established() ? metrics_->tls_handshakes : metrics_->tls_failures);
    if (codec_->is_established() && codec_->is_resumed()) ++metrics_->tls_resumptions;
    metrics_ = nullptr;
  }
  undecoded_bytes_ = plaintext->size() == size_before ? undecoded_bytes_ + bytes.size() : 0;
  return is_understood;
}

void Channel::WhenReadable(std::function<void()> done) {
  timed_->socket.async_wait(asio::socket_base::wait_read,
                            [call = std::move(done)](boost::system::error_code) { call(); });
}

int64_t Channel::InputAgeMs() const {
  return sys::InputAgeMs(timed_->socket.native_handle());
}

int64_t Channel::CloseAgeMs() const {
  return sys::SegmentAgeMs(timed_->socket.native_handle());
}

// Any output of the codec leaves with the next write.
bool Channel::ReadAvailable(std::string* plaintext) {
  ReadBuffer buffer{};
  boost::system::error_code error;
  received_.append(buffer.data(), timed_->socket.read_some(asio::buffer(buffer), error));
  return error ? error == asio::error::would_block : Decode(plaintext);
}

asio::awaitable<bool> Channel::Write(std::string plaintext) {
  if (codec_ == nullptr) return Send(std::move(plaintext));
  return SendEncrypted(std::move(plaintext));
}

// Encrypts one record at a time, so that the codec never holds a copy of a large response.
asio::awaitable<bool> Channel::SendEncrypted(std::string plaintext) {
  for (size_t done = 0; done < plaintext.size(); done += kTlsRecordBytes) {
    codec_->Write(absl::string_view(plaintext).substr(done, kTlsRecordBytes));
    const bool is_sent = co_await Send(codec_->TakeOutput());
    if (!is_sent) co_return false;
  }
  co_return true;
}

void Channel::Abort(std::string plaintext) {
  if (codec_ != nullptr && !plaintext.empty()) {
    codec_->Write(plaintext);
    plaintext = codec_->TakeOutput();
  }
  boost::system::error_code ignored;
  timed_->socket.write_some(asio::buffer(plaintext), ignored);
  timed_->socket.close(ignored);
}

// Drains the input before closing. Closing a socket with unread data resets the connection, which
// can discard the end of the response.
asio::awaitable<void> Channel::Close() {
  SetTimeout(kLingerTimeout);
  bool is_open = true;
  if (codec_ != nullptr) {
    codec_->Finish();
    is_open = co_await Send(codec_->TakeOutput());
  }
  boost::system::error_code ignored;
  timed_->socket.shutdown(asio::ip::tcp::socket::shutdown_send, ignored);
  while (is_open) {
    received_.clear();
    is_open = co_await Receive(&received_);
  }
}

node::Credentials Channel::credentials() const {
  node::Credentials credentials{.address = net::RemoteAddressOf(timed_->socket),
                                .is_encrypted = codec_ != nullptr};
  if (codec_ != nullptr) credentials.SetNames(codec_->peer().common_name, codec_->peer().name);
  return credentials;
}

bool Channel::IsStillTrusted() {
  if (codec_ == nullptr) return true;
  std::shared_ptr<tls::TlsContext> current = current_tls_();
  if (current != verified_with_ && !codec_->Reverify(*current).ok()) return false;
  verified_with_ = std::move(current);
  return true;
}

asio::awaitable<bool> Channel::Receive(std::string* bytes) {
  if (has_timed_out()) co_return false;
  ReadBuffer buffer{};
  const Transferred read = co_await timed_->socket.async_read_some(asio::buffer(buffer), kNoThrow);
  bytes->append(buffer.data(), std::get<1>(read));
  co_return !std::get<0>(read) && timed_->socket.is_open();
}

// The timer cancels only a write that is in progress, so each step checks the deadline.
asio::awaitable<bool> Channel::Send(std::string bytes) {
  for (size_t done = 0; done < bytes.size();) {
    if (has_timed_out()) co_return false;
    const asio::const_buffer rest = asio::buffer(bytes) + done;
    const Transferred sent = co_await timed_->socket.async_write_some(rest, kNoThrow);
    if (std::get<0>(sent) || !timed_->socket.is_open()) co_return false;
    done += std::get<1>(sent);
  }
  co_return true;
}

}  // namespace lockd::http
