#include "server/net/node_dialer.h"

#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/write.hpp>
#include <utility>

namespace lockd::net {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

NodeDialer::NodeDialer(asio::io_context* io, std::shared_ptr<Names> names,
                       std::chrono::milliseconds timeout, Handshakes* handshakes,
                       tls::TlsRules rules)
    : io_(io),
      names_(std::move(names)),
      timeout_(timeout),
      handshakes_(handshakes),
      rules_(std::move(rules)) {}

void NodeDialer::Start(const HostPort& address, const Dialer::Endpoint& after, OnDone on_done) {
  on_done_ = std::move(on_done);
  Dial(address, after, /*uses_tls=*/handshakes_ != nullptr);
}

void NodeDialer::Dial(const HostPort& address, const Dialer::Endpoint& after, bool uses_tls) {
  dialer_ = std::make_shared<Dialer>(io_->get_executor(), names_,
                                     DialOptions{.timeout = timeout_, .rounds = rounds_});
  dialer_->Start(address, after,
                 [weak = weak_from_this(), uses_tls](error_code error, tcp::socket socket) {
                   const std::shared_ptr<NodeDialer> self = weak.lock();
                   if (self == nullptr || !self->on_done_) return;
                   // The send buffer of a new connection is empty, so this does not block.
                   if (!error) asio::write(socket, asio::buffer(self->preface_), error);
                   if (error) {
                     self->Fail(error);
                   } else if (uses_tls) {
                     self->Secure(std::move(socket));
                   } else {
                     self->Finish({}, {std::move(socket)});
                   }
                 });
}

void NodeDialer::Secure(tcp::socket socket) {
  error_code ignored;
  endpoint_ = socket.remote_endpoint(ignored);
  handshake_ = handshakes_->Connect(
      std::move(socket), rules_, [weak = weak_from_this()](absl::StatusOr<SecuredSocket> result) {
        const std::shared_ptr<NodeDialer> self = weak.lock();
        if (self == nullptr || !self->on_done_) return;
        if (result.ok()) {
          self->Finish({}, *std::move(result));
        } else if (absl::IsFailedPrecondition(result.status()) &&
                   self->handshakes_->settings().accepts_plain) {
          self->Dial({self->endpoint_.address().to_string(), self->endpoint_.port()}, {},
                     /*uses_tls=*/false);
        } else {
          self->Fail(asio::error::connection_aborted);
        }
      });
}

void NodeDialer::Finish(const error_code& error, SecuredSocket socket) {
  const std::shared_ptr<NodeDialer> self = shared_from_this();
  const OnDone on_done = std::exchange(on_done_, nullptr);
  on_done(error, std::move(socket));
}

void NodeDialer::Fail(const error_code& error) {
  Finish(error, {tcp::socket(io_->get_executor())});
}

void NodeDialer::Cancel() {
  on_done_ = nullptr;
  if (dialer_ != nullptr) dialer_->Cancel();
  if (handshakes_ != nullptr) handshakes_->Cancel(handshake_);
}

}  // namespace lockd::net
