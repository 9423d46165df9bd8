#include "protocol/net/dialer.h"

#include <unistd.h>

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/ip/address.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <cerrno>
#include <utility>

#include "protocol/base/system.h"

namespace lockd::net {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

// Not for programs that this one starts, from its first moment: as long as any process has the
// socket, the other side does not see that this one has died.
error_code OpenForThisProcess(const tcp& protocol, tcp::socket& socket) {
  const int fd = sys::OpenTcpSocket(protocol.family());
  if (fd < 0) return {errno, boost::system::system_category()};
  error_code error;
  socket.assign(protocol, fd, error);
  if (error) close(fd);
  return error;
}

// After a connect, Asio keeps asking whether the socket is writable. Each wait for input would then
// cause an event at once, and so an extra system call.
error_code RegisterAgain(const tcp& protocol, tcp::socket& socket) {
  error_code error;
  const int fd = socket.release(error);
  if (error) return error;
  socket.assign(protocol, fd, error);
  if (error) close(fd);
  return error;
}

}  // namespace

Dialer::Dialer(asio::any_io_executor executor, std::shared_ptr<Names> names, DialOptions options)
    : executor_(std::move(executor)),
      names_(std::move(names)),
      options_(std::move(options)),
      timer_(executor_) {}

Dialer::~Dialer() {
  Cancel();
}

void Dialer::Start(const HostPort& address, const Endpoint& after, OnDone on_done) {
  error_code not_numeric;
  const asio::ip::address numeric = asio::ip::make_address(address.host, not_numeric);
  if (!not_numeric) {
    Start({Endpoint(numeric, address.port)}, after, std::move(on_done));
    return;
  }
  on_done_ = std::move(on_done);
  query_ = names_->Find(executor_, address.host,
                        [weak = weak_from_this(), port = address.port, after](
                            const error_code& error, const Names::Addresses& found) {
                          const std::shared_ptr<Dialer> self = weak.lock();
                          if (self == nullptr || !self->on_done_) return;
                          if (error) {
                            self->Finish(error, tcp::socket(self->executor_));
                            return;
                          }
                          std::vector<Endpoint> endpoints;
                          endpoints.reserve(found.size());
                          for (const asio::ip::address& each : found)
                            endpoints.emplace_back(each, port);
                          self->Start(std::move(endpoints), after, std::move(self->on_done_));
                        });
}

void Dialer::Start(std::vector<Endpoint> endpoints, const Endpoint& after, OnDone on_done) {
  endpoints_ = std::move(endpoints);
  on_done_ = std::move(on_done);
  const auto rotation = static_cast<ptrdiff_t>(options_.rotation % endpoints_.size());
  std::rotate(endpoints_.begin(), endpoints_.begin() + rotation, endpoints_.end());
  const auto place = std::find(endpoints_.begin(), endpoints_.end(), after);
  if (place != endpoints_.end()) std::rotate(endpoints_.begin(), place + 1, endpoints_.end());
  if (endpoints_.size() > kTriesMax) endpoints_.resize(kTriesMax);
  address_count_ = endpoints_.size();
  TryNext();
}

void Dialer::TryNext() {
  const size_t place = tries_.size();
  // The oldest retry makes room. The first round stays, because the host may be distant.
  error_code ignored;
  if (place >= kTriesMax) tries_[place - kTriesMax + address_count_].close(ignored);
  tcp::socket& socket = tries_.emplace_back(executor_);
  const auto on_connected = [self = shared_from_this(), place](const error_code& error) {
    if (!self->on_done_) return;
    if (error || !self->tries_[place].is_open()) {
      self->OnFailed(place, error ? error : asio::error::timed_out);
    } else {
      self->OnConnected(place);
    }
  };
  const tcp protocol = endpoints_[place].protocol();
  const error_code not_opened =
      options_.open ? options_.open(protocol, socket) : OpenForThisProcess(protocol, socket);
  if (not_opened) {
    asio::post(executor_, [on_connected, not_opened] { on_connected(not_opened); });
  } else {
    socket.async_connect(endpoints_[place], on_connected);
  }
  ArmTimer();
}

void Dialer::ArmTimer() {
  const size_t place = tries_.size() - 1;
  const bool is_last = tries_.size() == endpoints_.size();
  timer_.expires_after(is_last ? options_.timeout : options_.head_start);
  timer_.async_wait([self = shared_from_this(), place, is_last](const error_code& error) {
    // Cancelled; or it had run out already when a newer try began.
    if (error || !self->on_done_ || place + 1 != self->tries_.size()) return;
    if (is_last) {
      self->OnTimeout();
    } else {
      self->TryNext();
    }
  });
}

void Dialer::OnTimeout() {
  if (--options_.rounds <= 0) {
    Finish(asio::error::timed_out, tcp::socket(executor_));
  } else if (2 * address_count_ > kTriesMax) {
    ArmTimer();
  } else {
    for (size_t i = 0; i < address_count_; ++i) endpoints_.push_back(endpoints_[i]);
    TryNext();
  }
}

void Dialer::OnConnected(size_t place) {
  if (const error_code error = RegisterAgain(endpoints_[place].protocol(), tries_[place])) {
    OnFailed(place, error);
    return;
  }
  if (!options_.greet) {
    Finish({}, std::move(tries_[place]));
    return;
  }
  const std::string greeting = options_.greet();
  if (!on_done_) return;  // not wanted any more
  tcp::socket& socket = tries_[place];
  // Does not block: the kernel has room for it on a new connection. What goes wrong shows when the
  // answer is waited for.
  error_code ignored;
  asio::write(socket, asio::buffer(greeting), ignored);
  socket.async_wait(tcp::socket::wait_read, [self = shared_from_this(), place](error_code error) {
    if (!self->on_done_) return;
    // Readable without a byte: closed by the other side.
    if (!error && self->tries_[place].available(error) == 0 && !error) error = asio::error::eof;
    if (error) {
      self->OnFailed(place, error);
    } else {
      self->Finish({}, std::move(self->tries_[place]));
    }
  });
}

void Dialer::OnFailed(size_t place, error_code error) {
  error_code ignored;
  tries_[place].close(ignored);
  if (!error_ || error != asio::error::connection_refused) error_ = error;
  if (++failed_ == endpoints_.size()) {
    Finish(error_, tcp::socket(executor_));
  } else if (place + 1 == tries_.size() && tries_.size() < endpoints_.size()) {
    TryNext();
  }
}

void Dialer::Finish(error_code error, tcp::socket socket) {
  const OnDone on_done = std::move(on_done_);
  Cancel();
  on_done(error, std::move(socket));
}

void Dialer::Cancel() {
  on_done_ = nullptr;
  if (query_ != nullptr) std::exchange(query_, nullptr)->Cancel();
  timer_.cancel();
  error_code ignored;
  for (tcp::socket& socket : tries_) socket.close(ignored);
}

}  // namespace lockd::net
