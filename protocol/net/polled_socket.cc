#include "protocol/net/polled_socket.h"

#include <sys/socket.h>
#include <unistd.h>

#include <boost/asio/error.hpp>
#include <cerrno>

namespace lockd::net {
namespace {

size_t BytesOrError(ssize_t result, boost::system::error_code& error) {
  if (result >= 0) {
    error.clear();
    return static_cast<size_t>(result);
  }
  const bool may_retry = errno == EAGAIN || errno == EINTR;
  error.assign(may_retry ? EWOULDBLOCK : errno, boost::asio::error::get_system_category());
  return 0;
}

}  // namespace

PolledSocket::PolledSocket(Tcp::socket socket, std::shared_ptr<SocketPoller> poller)
    : socket_(std::move(socket)), poller_(std::move(poller)), descriptor_(socket_.native_handle()) {
  boost::system::error_code error;  // on a broken socket, the first read reports it again
  socket_.non_blocking(true, error);
  socket_.set_option(Tcp::no_delay(true), error);
  // Asio gives the descriptor up, because each set that contains it costs time for each packet.
  if (poller_ != nullptr && poller_->OnOpened()) polled_ = socket_.release(error);
}

size_t PolledSocket::ReadSome(boost::asio::mutable_buffer buffer,
                              boost::system::error_code& error) {
  const size_t count = BytesOrError(recv(descriptor_, buffer.data(), buffer.size(), 0), error);
  if (count == 0 && !error) error = boost::asio::error::eof;
  return count;
}

size_t PolledSocket::WriteSome(absl::string_view bytes, boost::system::error_code& error) {
  return BytesOrError(send(descriptor_, bytes.data(), bytes.size(), MSG_NOSIGNAL), error);
}

void PolledSocket::CancelWaits() {
  if (polled_ >= 0) return poller_->Remove(polled_);
  boost::system::error_code ignored;
  socket_.cancel(ignored);
}

void PolledSocket::ShutDownSending() {
  shutdown(descriptor_, SHUT_WR);
}

void PolledSocket::Close() {
  descriptor_ = -1;
  const std::shared_ptr<SocketPoller> poller = std::move(poller_);
  if (poller != nullptr) poller->OnClosed();
  boost::system::error_code ignored;
  socket_.close(ignored);
  const int polled = std::exchange(polled_, -1);
  if (poller == nullptr || polled < 0) return;
  poller->Remove(polled);
  close(polled);
}

std::optional<PolledSocket::Tcp::endpoint> PolledSocket::remote_endpoint() const {
  Tcp::endpoint endpoint;
  auto size = static_cast<socklen_t>(endpoint.capacity());
  if (getpeername(descriptor_, endpoint.data(), &size) != 0) return std::nullopt;
  return endpoint;
}

}  // namespace lockd::net
