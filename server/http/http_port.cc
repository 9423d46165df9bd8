#include "server/http/http_port.h"

#include <boost/asio/co_spawn.hpp>
#include <exception>
#include <utility>

#include "server/net/connection_errors.h"

namespace lockd::http {

namespace asio = boost::asio;

HttpPort::HttpPort(asio::io_context* loop, NodeQuerier::QueryFunction ask,
                   const HttpPortOptions& options)
    : options_(options), querier_(&io_, loop, std::move(ask), options.reply_timeout) {}

HttpPort::~HttpPort() {
  Stop();
}

void HttpPort::Start() {
  thread_ = std::thread([this] {
    listener_.Start([this](asio::ip::tcp::socket socket) { Accept(std::move(socket)); });
    asio::co_spawn(io_, site_.KeepSampling(), [](const std::exception_ptr& error) {
      if (error) std::rethrow_exception(error);
    });
    io_.run();
  });
}

void HttpPort::Stop() {
  io_.stop();
  if (thread_.joinable()) thread_.join();
}

void HttpPort::Accept(asio::ip::tcp::socket socket) {
  if (!capacity_.MakeRoom()) return;  // closes it
  const bool is_extra = capacity_.connections() >= options_.connections_max;
  asio::co_spawn(io_,
                 ServeConnection(std::move(socket), options_.tls_context, &site_, &capacity_,
                                 is_extra, options_.connection),
                 [](const std::exception_ptr& error) {
                   if (error) net::ReportConnectionError(error);
                 });
}

}  // namespace lockd::http
