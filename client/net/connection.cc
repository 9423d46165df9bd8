#include "client/net/connection.h"

#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>
#include <utility>

#include <lockd/boot_clock.h>
#include "client/net/client_tls.h"
#include "client/net/forks.h"
#include "client/net/spare_budget.h"
#include "protocol/base/check.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"

namespace lockd::client {

namespace asio = boost::asio;
using boost::system::error_code;

namespace {

// For people, with what to do about it.
std::string Explain(const error_code& error) {
  if (error == asio::error::connection_refused) {
    return "connection refused (is lockd running there?)";
  }
  if (error == asio::error::host_not_found) {
    return "there is no such host (check the spelling and DNS)";
  }
  if (error == asio::error::host_not_found_try_again) {
    return "the DNS lookup failed temporarily (check the name server)";
  }
  if (error == asio::error::eof) return "closed the connection";
  return error.message();
}

}  // namespace

// ---- Until an address has answered

void Connection::Dial(const std::string& address) {
  if (Environment* world = Environment::Get(); world != nullptr) {
    if (!ChooseCredentials(address)) return;
    wire_ = world->Dial(address, loop_.strand, weak_from_this());
    return;
  }
  const absl::StatusOr<HostPort> target = ParseHostPort(address);
  if (!target.ok()) {
    FailLater(target.status().message());  // a node has named something that is not an address
    return;
  }
  host_ = target->host;
  if (ChooseCredentials(address)) MakeDialer()->Start(*target, {}, OnDone());
}

void Connection::Dial(std::vector<Tcp::endpoint> addresses) {
  host_ = addresses.front().address().to_string();
  if (ChooseCredentials(host_)) MakeDialer()->Start(std::move(addresses), {}, OnDone());
}

bool Connection::ChooseCredentials(const std::string& address) {
  credentials_.address = address;
  if (loop_.tls == nullptr) return true;
  absl::StatusOr<std::shared_ptr<tls::TlsContext>> context = loop_.tls->Choose(&credentials_);
  if (!context.ok()) {
    OnRefused(kCertificateFile, context.status().message());
    FailLater(context.status().message());
    return false;
  }
  context_ = *std::move(context);
  return true;
}

std::string Connection::access_token() const {
  const CredentialVersions::Version& token = credentials_.used[kTokenFile];
  return token == nullptr ? std::string() : token->content.text;
}

// The owner of this connection decides how long it is waited for. Nothing here keeps it alive.
net::Dialer* Connection::MakeDialer() {
  net::DialOptions options;
  options.head_start = kHeadStart;
  // One name may stand for several nodes, and the first may know no leader.
  if (!link_.is_zero()) options.rotation = link_.value() - 1;
  options.timeout = std::chrono::hours(1);
  options.open = [](const Tcp& protocol, Tcp::socket& socket) {
    OpenSocket(protocol, &socket);
    return error_code();
  };
  options.greet = [weak = weak_from_this()] {
    const std::shared_ptr<Connection> self = weak.lock();
    return self == nullptr ? std::string() : self->Greet();
  };
  dialer_ = std::make_shared<net::Dialer>(loop_.strand, loop_.names, std::move(options));
  return dialer_.get();
}

net::Dialer::OnDone Connection::OnDone() {
  return [weak = weak_from_this()](const error_code& error, Tcp::socket socket) {
    const std::shared_ptr<Connection> self = weak.lock();
    if (self != nullptr) self->OnDialled(error, std::move(socket));
  };
}

std::string Connection::Greet() {
  if (listener_ != nullptr && !std::exchange(was_reached_, true)) {
    // Not before: its keys would be drawn for each dial to a dead node, too.
    if (loop_.tls != nullptr) {
      codec_ = tls::TlsCodec::Connect(std::move(context_), {.hosts = loop_.tls->NamesFor(host_)});
      if (!codec_->status().ok()) {
        Fail(std::string(codec_->status().message()));
        return "";
      }
    }
    listener_->OnConnected(*this);
  }
  return greeting_;
}

void Connection::OnDialled(const error_code& error, Tcp::socket socket) {
  if (listener_ == nullptr) return;
  if (loop_.tls != nullptr && (!error || error == asio::error::no_descriptors)) {
    SpareBudget::OnDescriptor(BootClock::Read(), error ? -1 : socket.native_handle());
  }
  if (error) {
    Fail(Explain(error));
    return;
  }
  socket_.emplace(std::move(socket), loop_.poller->Get());
  ReadWhenReadable();
}

// ---- From then on

void Connection::ReadWhenReadable() {
  if (std::exchange(is_waiting_to_read_, true)) return;
  socket_->Wait(net::Readiness::kReadable, [self = shared_from_this()](error_code error) {
    self->is_waiting_to_read_ = false;
    if (self->listener_ == nullptr) return;
    // Suspend has cancelled this wait, and the connection has been resumed since.
    if (error == asio::error::operation_aborted && self->socket_->descriptor() >= 0) error = {};
    size_t count = 0;
    if (!error) count = self->socket_->ReadSome(asio::buffer(self->read_buffer_), error);
    if (error && error != asio::error::would_block) return self->OnBroken(error);
    if (count > 0) self->Receive(absl::string_view(self->read_buffer_.data(), count));
    if (self->listener_ != nullptr) self->ReadWhenReadable();
  });
}

void Connection::Receive(absl::string_view bytes) {
  if (codec_ == nullptr) return Deliver(bytes);
  std::string plaintext;
  const bool was_established = codec_->is_established();
  const absl::Status status = codec_->Feed(bytes, &plaintext);
  Transmit(codec_->TakeOutput());
  if (!was_established && codec_->is_established()) listener_->OnHandshake(*this);
  if (!plaintext.empty() && listener_ != nullptr) {
    has_plaintext_ = true;
    credentials_.is_quiet = false;
    Deliver(plaintext);
  }
  if (!status.ok() && listener_ != nullptr) OnTlsFailure(status);
}

void Connection::Deliver(absl::string_view plaintext) {
  if (sends_ == 1 && hello_.size() < kHelloFrameBytesMax) {
    hello_.append(plaintext.data(), plaintext.size());
    hello_ns_ = BootClock::Read() - greeted_at_;
  }
  listener_->OnBytes(*this, plaintext);
}

void Connection::Send(absl::string_view bytes) {
  if (listener_ == nullptr || bytes.empty() || is_replaying_) return;
  if (sends_ < 2 && ++sends_ == 1) greeted_at_ = BootClock::Read();
  if (wire_ != nullptr) {
    wire_->Send(std::string(bytes));
  } else if (codec_ != nullptr) {
    const bool was_ok = codec_->status().ok();
    codec_->Write(bytes);
    if (was_ok && !codec_->status().ok()) FailLater(codec_->status().message());
    Transmit(codec_->TakeOutput());
  } else {
    Transmit(bytes);
  }
}

void Connection::Transmit(absl::string_view bytes) {
  if (bytes.empty()) return;
  if (!socket_.has_value()) {
    LOCKD_CHECK(greeting_.empty(), "something is sent before the first answer");
    greeting_ = std::string(bytes);
    return;
  }
  if (unsent_.empty()) {
    // The socket mostly takes all at once. An error comes again with the rest.
    error_code ignored;
    bytes.remove_prefix(socket_->WriteSome(bytes, ignored));
    if (bytes.empty()) return;
    WriteWhenWritable();
  } else if (unsent_.size() + bytes.size() > kPendingBytesMax) {
    socket_->Close();  // The listener is called later: it is in the middle of sending.
    return;
  }
  unsent_.append(bytes.data(), bytes.size());
}

void Connection::WriteWhenWritable() {
  socket_->Wait(net::Readiness::kWritable, [self = shared_from_this()](error_code error) {
    if (self->listener_ == nullptr) return;
    std::string& unsent = self->unsent_;
    if (!error) unsent.erase(0, self->socket_->WriteSome(unsent, error));
    if (error && error != asio::error::would_block) return self->OnBroken(error);
    if (!unsent.empty()) return self->WriteWhenWritable();
    unsent.shrink_to_fit();
  });
}

void Connection::ProbeWhileIdle() {
  if (!socket_.has_value() || std::exchange(is_probed_, true)) return;
  sys::ProbeIdleSocket(socket_->descriptor(), /*idle_s=*/20, /*interval_s=*/5, /*count=*/3);
}

void Connection::Close() {
  listener_ = nullptr;
  is_suspended_ = false;
  wire_ = nullptr;
  if (dialer_ != nullptr) dialer_->Cancel();
  if (socket_.has_value()) socket_->Close();
}

// A node may refuse a certificate without an alert, and a proxy may lose the alert.
void Connection::OnBroken(const error_code& error) {
  if (codec_ != nullptr && codec_->is_established() && !has_plaintext_) {
    loop_.tls->OnRefused(credentials_, kCertificateFile, "");
  }
  Fail(Explain(error));
}

// In TLS 1.3, the client has verified the node and completed its handshake before the node sees the
// client's certificate. So the time of a failure shows which side has refused the other.
void Connection::OnTlsFailure(const absl::Status& status) {
  if (absl::IsUnavailable(status)) {
    OnBroken(asio::error::eof);
    return;
  }
  if (absl::IsFailedPrecondition(status)) {
    permanence_ = Permanence::kPermanent;
  } else if (!has_plaintext_) {
    OnRefused(codec_->is_established() ? kCertificateFile : kCaFile, status.message());
  }
  Fail(ExplainTls(status));
}

void Connection::OnRefused(CredentialKind kind, absl::string_view why) {
  if (!loop_.tls->OnRefused(credentials_, kind, why)) permanence_ = Permanence::kPermanent;
}

// The listener must not be called from inside Dial.
void Connection::FailLater(absl::string_view why) {
  loop_.Schedule([self = shared_from_this(), text = std::string(why)] { self->Fail(text); });
}

void Connection::Fail(std::string why) {
  failure_ = std::move(why);
  Listener* listener = std::exchange(listener_, nullptr);
  Close();
  if (listener != nullptr) listener->OnClosed(*this);
}

// ---- While it is kept

void Connection::Suspend() {
  listener_ = nullptr;
  is_suspended_ = true;
  if (socket_.has_value()) socket_->CancelWaits();
}

bool Connection::IsResumable() {
  if (!is_suspended_) return false;
  if (loop_.tls != nullptr) {
    DialCredentials now{.address = credentials_.address};
    if (!loop_.tls->Choose(&now).ok() || now.used != credentials_.used) return false;
  }
  if (!socket_.has_value()) return wire_ != nullptr;
  error_code error;
  socket_->ReadSome(asio::buffer(read_buffer_), error);
  return error == asio::error::would_block;
}

void Connection::Resume(Listener* listener, LinkId link) {
  PassTo(listener, link);
  is_suspended_ = false;
  was_resumed_ = true;
  loop_.Schedule([self = shared_from_this()] {
    self->is_replaying_ = true;
    if (self->listener_ != nullptr) self->listener_->OnConnected(*self);
    self->is_replaying_ = false;
    if (self->listener_ != nullptr) self->listener_->OnBytes(*self, self->hello_);
    if (self->listener_ != nullptr && self->socket_.has_value()) self->ReadWhenReadable();
  });
}

// ---- In the world of a test

void Connection::OnWireConnected() {
  if (listener_ != nullptr) listener_->OnConnected(*this);
}

void Connection::OnWireBytes(absl::string_view bytes) {
  if (listener_ == nullptr) return Close();
  Deliver(bytes);
}

void Connection::OnWireClosed(const std::string& why) {
  Fail(why);
}

}  // namespace lockd::client
