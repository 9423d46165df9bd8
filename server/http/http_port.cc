#include "server/http/http_port.h"

#include <boost/asio/awaitable.hpp>
#include <boost/asio/co_spawn.hpp>
#include <exception>
#include <string>
#include <utility>
#include <variant>

#include "server/http/channel.h"
#include "server/http/message.h"
#include "server/http/response.h"
#include "server/http/router.h"
#include "server/net/connection_errors.h"

namespace lockd::http {
namespace {

namespace asio = boost::asio;

// The Content-Security-Policy allows no resources from other origins, and no inline scripts or
// styles. Text from users therefore cannot run as a script even if the web UI fails to escape it.
constexpr char kPolicy[] =
    "default-src 'none'; connect-src 'self'; script-src 'self'; style-src 'self'; img-src data:; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
// Bodies are never read. Up to this length, the response says that the port is read-only.
constexpr uint32_t kIgnoredBodyBytesMax = 1024 * 1024;

Headers HeadersFor(int status) {
  Headers headers = {{"Content-Security-Policy", kPolicy}, {"Referrer-Policy", "no-referrer"}};
  if (status == 401) {
    headers.emplace_back("WWW-Authenticate",
                         "Basic realm=\"lockd: enter your access token as the password\"");
  }
  if (status == 204 || status == 405) headers.emplace_back("Allow", "GET, HEAD, OPTIONS");
  return headers;
}

Visit VisitOf(const Request& request, const Channel& channel) {
  return {.method = request.method,
          .target = request.target,
          .authorization = request.authorization,
          .asker = channel.credentials(),
          .hosts = request.hosts,
          .requires_host = request.is_http_1_1,
          .has_certificate = channel.has_certificate()};
}

// Browsers keep their connections open. A failing probe would get a healthy node restarted.
bool IsForMonitoring(const Request& request) {
  const std::variant<Route, Response> found = FindRoute(request.method, request.target);
  const Route* const route = std::get_if<Route>(&found);
  return route != nullptr && (route->page == Page::kHealth || route->page == Page::kLive ||
                              route->page == Page::kMetrics);
}

// Serves requests until the client disconnects, times out, sends a malformed or oversized request
// or one with a body, or does not want keep-alive. If the client's certificate is no longer
// trusted, its next request closes the connection. Set `is_extra` if the port has too many
// connections. The connection is then closed after its first request, which gets status 503 unless
// it is for a health check or the metrics.
asio::awaitable<void> ServeConnection(asio::ip::tcp::socket socket, CurrentTls current_tls,
                                      Site* site, Capacity* capacity, bool is_extra,
                                      ConnectionBounds bounds) {
  Channel channel(std::move(socket), std::move(current_tls));
  Capacity::Share share(capacity, [&channel] { channel.Abort(); });
  std::string unread;
  bool goes_on = true;
  while (goes_on) {
    RequestParser parser(bounds.request_bytes_max, kIgnoredBodyBytesMax);
    channel.SetTimeout(bounds.timeout);
    while (!parser.Parse(RequestParser::Part::kHead, &unread)) {
      share.SetBytes(parser.bytes() + unread.capacity());
      const bool is_open = co_await channel.Read(&unread);
      if (!is_open) co_return;
    }
    if (!channel.IsStillTrusted()) co_return;
    Response response;
    const Request& request = parser.request();
    if (parser.refusal()) {
      response = *parser.refusal();
    } else if (is_extra && !IsForMonitoring(request)) {
      response = Refusal(503, "too many connections to this port; try again later");
    } else {
      Visit visit = VisitOf(request, channel);
      share.SetUse(Capacity::Use::kPinned);
      response = co_await site->Respond(std::move(visit));
    }
    // Bodies are never parsed, so the connection is closed after a request that has one.
    const bool keeps_alive = !is_extra && request.keeps_alive && parser.is_whole();
    const Headers headers = HeadersFor(response.status);
    std::string bytes = ResponseBytes(request, std::exchange(response, {}), headers, keeps_alive);
    share.SetUse(Capacity::Use::kAwaitsPeer);
    share.SetBytes(parser.bytes() + bytes.size());
    channel.SetTimeout(bounds.timeout);
    const bool is_sent = co_await channel.Write(std::move(bytes));
    goes_on = is_sent && keeps_alive;
  }
  co_await channel.Close();
}

}  // namespace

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
