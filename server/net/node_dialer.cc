#include "server/net/node_dialer.h"

#include <boost/asio/error.hpp>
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

std::shared_ptr<Dialer> NodeDialer::MakeDialer() {
  DialOptions options;
  options.timeout = timeout_;
  options.rounds = rounds_;
  dialer_ = std::make_shared<Dialer>(io_->get_executor(), names_, std::move(options));
  return dialer_;
}

void NodeDialer::Start(const HostPort& address, const Dialer::Endpoint& after, OnDone on_done) {
  on_done_ = std::move(on_done);
  MakeDialer()->Start(address, after,
                      [weak = weak_from_this()](const error_code& error, tcp::socket socket) {
                        const std::shared_ptr<NodeDialer> self = weak.lock();
                        if (self == nullptr || !self->on_done_) return;
                        if (error) {
                          self->Fail(error);
                        } else {
                          self->OnConnected(std::move(socket));
                        }
                      });
}

void NodeDialer::OnConnected(tcp::socket socket) {
  if (handshakes_ == nullptr) {
    Finish({}, {std::move(socket)});
    return;
  }
  error_code ignored;
  endpoint_ = socket.remote_endpoint(ignored);
  handshakes_->Connect(std::move(socket), rules_,
                       [weak = weak_from_this()](absl::StatusOr<SecuredSocket> result) {
                         const std::shared_ptr<NodeDialer> self = weak.lock();
                         if (self == nullptr || !self->on_done_) return;
                         if (result.ok()) {
                           self->Finish({}, *std::move(result));
                         } else if (absl::IsFailedPrecondition(result.status()) &&
                                    self->handshakes_->settings().accepts_plain) {
                           self->DialPlain();
                         } else {
                           self->Fail(asio::error::connection_aborted);
                         }
                       });
}

void NodeDialer::DialPlain() {
  MakeDialer()->Start({endpoint_}, {},
                      [weak = weak_from_this()](const error_code& error, tcp::socket socket) {
                        const std::shared_ptr<NodeDialer> self = weak.lock();
                        if (self != nullptr && self->on_done_) {
                          self->Finish(error, {std::move(socket)});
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
}

}  // namespace lockd::net
