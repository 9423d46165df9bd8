// A fenced HTTP service: each PUT carries its fencing token in a header, and the service rejects a
// token that is smaller than one that it has already seen.
//
//   fenced_http [--endpoints host:port,...] [--lock NAME] [--wait MS]
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/numbers.h"
#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>
#include <lockd/fence_gate.h>

namespace {

namespace http = boost::beast::http;
using boost::asio::ip::tcp;
using boost::system::error_code;

constexpr char kTokenHeader[] = "Fencing-Token";

// Stores one text. It serves one request at a time, so the check and the write are atomic.
class Service {
 public:
  Service() {
    Accept();
    thread_ = std::jthread([this] { context_.run(); });
  }
  ~Service() { context_.stop(); }
  [[nodiscard]] tcp::endpoint address() const { return acceptor_.local_endpoint(); }

 private:
  void Accept() {
    acceptor_.async_accept([this](const error_code& error, tcp::socket socket) {
      if (!error) Serve(socket);
      Accept();
    });
  }
  void Serve(tcp::socket& socket) {
    boost::beast::flat_buffer buffer;
    http::request<http::string_body> request;
    error_code error;
    http::read(socket, buffer, request, error);
    if (error) return;
    http::response<http::empty_body> response(Put(request), request.version());
    response.prepare_payload();
    http::write(socket, response, error);
  }
  http::status Put(const http::request<http::string_body>& request) {
    uint64_t token = 0;
    if (!absl::SimpleAtoi(std::string(request[kTokenHeader]), &token)) {
      return http::status::precondition_required;
    }
    if (!gate_.Admit(lockd::FencingToken(token))) return http::status::precondition_failed;
    text_ = request.body();
    return http::status::ok;
  }

  boost::asio::io_context context_;
  tcp::acceptor acceptor_{context_, {boost::asio::ip::address_v4::loopback(), 0}};
  lockd::FenceGate gate_;
  std::string text_;
  std::jthread thread_;
};

// Writes on behalf of a lock holder. Returns the HTTP status, or 0 if there was no response.
unsigned Put(const tcp::endpoint& service, const std::string& text, lockd::FencingToken token) {
  boost::asio::io_context context;
  tcp::socket socket(context);
  error_code error;
  socket.connect(service, error);
  http::request<http::string_body> request(http::verb::put, "/", 11, text);
  request.set(kTokenHeader, std::to_string(token.value()));
  request.prepare_payload();
  if (!error) http::write(socket, request, error);
  boost::beast::flat_buffer buffer;
  http::response_parser<http::string_body> response;
  if (!error) http::read(socket, buffer, response, error);
  const unsigned status = error ? 0 : response.get().result_int();
  std::cout << "PUT \"" << text << "\", token " << token << ": " << status << '\n';
  return status;
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  const Service service;

  const lockd::AcquireResult first = client.Acquire(
      arguments.lock, {.wait = arguments.wait, .max_hold = std::chrono::milliseconds(200)});
  if (!first.granted()) return 1;
  if (Put(service.address(), "by the first", first.lock.token()) != 200) return 1;
  // Suppose that the first holder is paused here. Its max_hold ends, and the lock is granted again.
  const lockd::AcquireResult second = client.Acquire(arguments.lock, {.wait = arguments.wait});
  if (!second.granted()) return 1;
  if (Put(service.address(), "by the second", second.lock.token()) != 200) return 1;
  // The first holder resumes, unaware that it has lost the lock.
  return Put(service.address(), "too late", first.lock.token()) == 412 ? 0 : 1;
}
