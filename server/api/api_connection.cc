#include "server/api/api_connection.h"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"
#include "protocol/tls/token.h"
#include "server/api/errors.h"
#include "server/api/routes.h"
#include "server/http/router.h"

namespace lockd::api {
namespace {

namespace asio = boost::asio;
using http::RequestParser;

// An extra connection must make room for the next one soon.
constexpr std::chrono::milliseconds kExtraTimeout{1'000};
constexpr std::chrono::seconds kIdleRelayTimeout{1};
// The most that a client may pipeline behind a request that waits. More counts as a hang-up.
constexpr size_t kPipelinedBytesMax = kHeadBytesMax + kBodyBytesMax;

// No lock depends on this clock, so it can be that of the timers.
LocalTime TimerNow() {
  const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
  return LocalTime(now.count());
}

bool ExpectsContinue(const http::Request& request) {
  return absl::EqualsIgnoreCase(request.expect, "100-continue");
}

// X-Accel-Buffering tells nginx to pass each event on at once.
std::string StreamHead() {
  return http::ResponseHead(200, "text/event-stream") +
         "X-Accel-Buffering: no\r\nConnection: close\r\n\r\n";
}

}  // namespace

ApiConnection::ApiConnection(asio::ip::tcp::socket socket, const ApiOptions* options,
                             NodeLinks* links, bool is_extra)
    : options_(*options),
      links_(*links),
      is_extra_(is_extra),
      timer_(socket.get_executor()),
      idle_timer_(socket.get_executor()),
      channel_(std::move(socket), options->tls_context) {}

asio::awaitable<void> ApiConnection::Serve() {
  channel_.SetTimeout(is_extra_ ? std::min(kExtraTimeout, options_.request_timeout)
                                : options_.request_timeout);
  for (bool goes_on = true; goes_on;) {
    goes_on = co_await ServeRequest();
    is_busy_ = false;
    is_idle_ = true;
    channel_.SetTimeout(options_.idle_timeout);
    if (is_dropped_) break;
    RefreshLinkWhenIdle();
  }
  CloseLink();
  co_await channel_.Close();
}

void ApiConnection::Stop() {
  is_stopping_ = true;
  Wake();
}

// ---- Requests

asio::awaitable<bool> ApiConnection::ServeRequest() {
  RequestParser parser(kHeadBytesMax, kBodyBytesMax);
  const http::Request& request = parser.request();
  bool is_open = co_await Read(&parser, RequestParser::Part::kHead);
  if (!is_open) co_return false;
  if (credentials_.address.empty()) credentials_ = channel_.credentials();
  std::optional<http::Response> refusal;
  if (!parser.refusal()) refusal = CheckHead(request);
  // The body of a refused request is read too, so that the connection stays usable. But a client
  // that has asked first does not send it.
  const bool has_asked = ExpectsContinue(request) && request.is_http_1_1;
  if (!parser.refusal() && !parser.is_whole() && !(refusal && (has_asked || is_extra_))) {
    if (has_asked) {
      std::string interim = "HTTP/1.1 100 Continue\r\n\r\n";
      is_open = co_await channel_.Write(std::move(interim));
    }
    if (is_open) is_open = co_await Read(&parser, RequestParser::Part::kBody);
  }
  if (!is_open || !channel_.IsStillTrusted()) co_return false;
  is_busy_ = true;
  if (parser.refusal()) refusal = ErrorResponse(*parser.refusal());
  if (!refusal && is_stopping_) refusal = StoppingResponse();
  if (refusal) co_return co_await Respond(&parser, *std::move(refusal));
  co_return co_await Execute(&parser);
}

asio::awaitable<bool> ApiConnection::Read(RequestParser* parser, RequestParser::Part part) {
  while (!parser->Parse(part, &unread_)) {
    if (parser->has_begun() && std::exchange(is_idle_, false)) {
      channel_.SetTimeout(options_.request_timeout);
    }
    const bool is_open = co_await channel_.Read(&unread_);
    if (is_open) continue;
    if (channel_.has_timed_out() && parser->has_begun()) {
      http::Response timeout =
          ErrorResponse(408, "timeout",
                        absl::StrCat("the request did not arrive within ",
                                     FormatDurationMs(options_.request_timeout.count())));
      (void)co_await Respond(parser, std::move(timeout));
    }
    co_return false;
  }
  co_return true;
}

asio::awaitable<bool> ApiConnection::Write(std::string bytes) {
  channel_.SetTimeout(options_.request_timeout);
  return channel_.Write(std::move(bytes));
}

asio::awaitable<bool> ApiConnection::Respond(const RequestParser* parser, http::Response response) {
  const http::Request& request = parser->request();
  // A client that the node does not serve must not take up the connections of others.
  const bool is_unwanted =
      is_extra_ || is_dropped_ || link_state_.is_over_quota || response.status == 401;
  const bool keeps_alive =
      request.keeps_alive && parser->is_whole() && !is_unwanted && !is_stopping_ && !has_hung_up_;
  std::string headers;
  if (response.status == 401) headers = "WWW-Authenticate: Bearer realm=\"lockd\"\r\n";
  if (response.status == 405) headers = absl::StrCat("Allow: ", MethodOf(request.target), "\r\n");
  std::string bytes = http::ResponseBytes(request, response, headers, keeps_alive);
  const bool is_sent = co_await Write(std::move(bytes));
  co_return is_sent ? keeps_alive : false;
}

std::optional<http::Response> ApiConnection::CheckHead(const http::Request& request) const {
  if (is_extra_) {
    return UnavailableResponse(absl::StrCat("this node serves at most ", options_.connections_max,
                                            " API connections; try another node, or retry later"));
  }
  if (const std::optional<http::Response> refusal =
          options_.hosts.CheckRequest(request.target, request.hosts, request.is_http_1_1)) {
    return ErrorResponse(*refusal);
  }
  if (std::optional<http::Response> refusal = CheckCredentials(request)) return refusal;
  if (!request.expect.empty() && !ExpectsContinue(request)) {
    return ErrorResponse(417, "invalid", "the only supported expectation is 100-continue");
  }
  return CheckRoute(request);
}

std::optional<http::Response> ApiConnection::CheckCredentials(const http::Request& request) const {
  const std::string& authorization = request.authorization;
  if (!credentials_.is_encrypted) {
    if (!authorization.empty()) {
      return ErrorResponse(400, options_.requires_tls ? "tls_required" : "invalid",
                           "an access token is accepted only over TLS; this one was sent "
                           "unencrypted, so replace it");
    }
    if (!options_.requires_tls) return std::nullopt;
    return ErrorResponse(400, "tls_required", "this node speaks only TLS; use https://");
  }
  if (options_.requires_certificate && !channel_.has_certificate()) {
    return ErrorResponse(401, "unauthenticated",
                         "this node serves only clients with a certificate (to accept an access "
                         "token alone, lockd needs --client-certificates optional)");
  }
  // Browsers remember Basic credentials, and would add them to the requests of other sites.
  const bool is_bearer =
      absl::StartsWithIgnoreCase(authorization, "Bearer ") && !http::TokenIn(authorization).empty();
  if (authorization.empty() || is_bearer) return std::nullopt;
  return ErrorResponse(401, "unauthenticated",
                       "the Authorization header must have the form: Bearer ACCESS_TOKEN");
}

// ---- Exchanges

asio::awaitable<bool> ApiConnection::Execute(const RequestParser* parser) {
  ExchangeOrResponse made = MakeExchange(parser->request(), &link_state_);
  if (auto* const response = std::get_if<http::Response>(&made)) {
    co_return co_await Respond(parser, std::move(*response));
  }
  Exchange* const exchange = std::get<std::unique_ptr<Exchange>>(made).get();
  OpenLink(parser->request().authorization);
  frames_.clear();
  exchange->Start(TimerNow());
  bool is_streaming = false;
  for (;;) {
    Advance(exchange);
    std::string events = exchange->TakeStream();
    if (!events.empty()) {
      if (!std::exchange(is_streaming, true)) events.insert(0, StreamHead());
      const bool is_sent = co_await Write(std::move(events));
      if (!is_sent) co_return false;
    } else if (exchange->response()) {
      break;
    } else {
      const std::chrono::nanoseconds wakeup(exchange->next_wakeup().value());
      timer_.expires_at(std::chrono::steady_clock::time_point(wakeup));
      (void)co_await timer_.async_wait(asio::as_tuple(asio::use_awaitable));
    }
  }
  const http::Response& response = *exchange->response();
  if (response.status == 503) CloseLink();
  if (has_hung_up_ && !channel_.IsStillTrusted()) co_return false;
  if (!is_streaming) co_return co_await Respond(parser, response);
  std::string last = absl::StrCat("event: error\ndata: ", response.body, "\n");
  (void)co_await Write(std::move(last));
  co_return false;
}

// A hang-up comes before the frames, so that a grant that arrives with it is given back.
void ApiConnection::Advance(Exchange* exchange) {
  const LocalTime now = TimerNow();
  if (exchange->may_wait() && !has_hung_up_) WatchCaller();
  if (has_hung_up_) exchange->Interrupt(Interruption::kHangUp, now);
  if (is_stopping_) exchange->Interrupt(Interruption::kStop, now);
  FrameDecoder decoder(kClientFrameBytesMax);
  decoder.Feed(std::exchange(frames_, {}));
  for (FrameView frame; decoder.Next(&frame) == FrameDecoder::Result::kFrame;) {
    exchange->OnFrame(frame, now);
  }
  exchange->OnTime(now);
  for (NodeRequest& request : exchange->TakeRequests()) {
    if (link_ != 0) links_.Send(link_, std::move(request));
  }
}

void ApiConnection::WatchCaller() {
  const bool is_open = !std::exchange(may_have_input_, false) || channel_.ReadAvailable(&unread_);
  has_hung_up_ = !is_open || unread_.size() > kPipelinedBytesMax || !channel_.IsStillTrusted();
  if (has_hung_up_ || std::exchange(awaits_input_, true)) return;
  channel_.WhenReadable([weak = weak_from_this()] {
    if (const std::shared_ptr<ApiConnection> self = weak.lock()) {
      self->awaits_input_ = false;
      self->may_have_input_ = true;
      self->Wake();
    }
  });
}

// A proxy may send the requests of several principals on one connection.
void ApiConnection::OpenLink(const std::string& authorization) {
  if (link_ != 0 && authorization == link_authorization_) return;
  CloseLink();
  link_authorization_ = authorization;
  node::Credentials credentials = credentials_;
  if (!authorization.empty()) credentials.token_sha256 = tls::Sha256(http::TokenIn(authorization));
  link_state_ = {.has_credentials = !authorization.empty() || channel_.has_certificate(),
                 .random = Random(sys::RandomNumber())};
  link_ = links_.Open(std::move(credentials), [this](const std::string& frames, bool is_closed) {
    frames_ += frames;
    link_state_.cluster = links_.cluster();
    if (is_closed) OnLinkClosed();
    Wake();
  });
}

void ApiConnection::OnLinkClosed() {
  link_ = 0;
  is_dropped_ = true;
  if (is_idle_ && !is_busy_) channel_.SetTimeout(std::chrono::milliseconds(0));
}

// The new link keeps the connection within the quota `connections`.
void ApiConnection::RefreshLinkWhenIdle() {
  idle_timer_.expires_after(kIdleRelayTimeout);
  idle_timer_.async_wait([weak = weak_from_this()](boost::system::error_code error) {
    const std::shared_ptr<ApiConnection> self = weak.lock();
    if (error || self == nullptr || self->is_busy_ || self->link_ == 0) return;
    self->CloseLink();
    self->OpenLink(self->link_authorization_);
  });
}

void ApiConnection::CloseLink() {
  if (link_ != 0) links_.Close(std::exchange(link_, 0));
}

}  // namespace lockd::api
