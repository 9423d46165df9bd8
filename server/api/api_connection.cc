#include "server/api/api_connection.h"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <chrono>
#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"
#include "protocol/tls/token.h"
#include "server/api/errors.h"
#include "server/api/routes.h"
#include "server/http/lock_reads.h"
#include "server/http/router.h"

namespace lockd::api {
namespace {

namespace asio = boost::asio;
using http::RequestParser;

constexpr auto kNoDeadline = std::chrono::steady_clock::time_point::max();
constexpr std::chrono::seconds kIdleRelayTimeout{1};
// Without a trunk, a new relay costs a handshake. So this one lasts until a default lease's next renewal.
constexpr std::chrono::seconds kIdleTlsRelayTimeout{4};
// The most that a client may pipeline behind a request that waits. More counts as a hang-up.
constexpr size_t kPipelinedBytesMax = kHeadBytesMax + kBodyBytesMax;

// No lock depends on this clock, so it can be that of the timers.
LocalTime TimerNow() {
  const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
  return LocalTime(now.count());
}

int64_t WallMs() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

// A network or a proxy can deliver an acquire long after its caller has given up.
std::optional<http::Response> CheckArrival(const http::Request& request, const RouteInfo& route) {
  if (request.not_after.empty() || route.traffic != Traffic::kAcquire) return std::nullopt;
  int64_t not_after_ms = 0;
  if (!absl::SimpleAtoi(request.not_after, &not_after_ms)) {
    return InvalidResponse("Lockd-Not-After must be a whole number of milliseconds since 1970");
  }
  if (WallMs() <= not_after_ms) return std::nullopt;
  return ErrorResponse(408, "timeout",
                       "the request arrived after its Lockd-Not-After, and had no effect; retry "
                       "with a time after this response's Lockd-Time");
}

std::optional<http::Response> CheckCluster(const http::Request& request, ClusterId own) {
  if (request.cluster.empty() || request.cluster == absl::StrCat(own)) return std::nullopt;
  return ErrorResponse(503, "unavailable",
                       own.is_zero() ? "this node belongs to no cluster; its /health has the reason"
                                     : absl::StrCat("this node belongs to another cluster (", own,
                                                    ") than the header Lockd-Cluster names"));
}

// The leader could refuse the release of a lease. Renewals and reads work at any level.
std::optional<http::Response> CheckLevel(const RouteInfo& route) {
  if (route.name != "acquire" && route.name != "release") return std::nullopt;
  return ErrorResponse(503, "unavailable",
                       "the cluster's feature level is too low for this node; use another node, "
                       "and run `lockctl raise-feature-level`");
}

http::Headers WithCluster(http::Headers headers, ClusterId own) {
  if (!own.is_zero()) headers.emplace_back("Lockd-Cluster", absl::StrCat(own));
  return headers;
}

bool ExpectsContinue(const http::Request& request) {
  return absl::EqualsIgnoreCase(request.expect, "100-continue");
}

http::Headers ErrorHeaders(int status, const http::Request& request, const RouteInfo& route) {
  if (status == 401) return {{"WWW-Authenticate", "Bearer realm=\"lockd\""}};
  if (status == 405) return {{"Allow", std::string(route.methods)}};
  if (status == 415 && !request.content_encoding.empty()) return {{"Accept-Encoding", "identity"}};
  return {};
}

}  // namespace

ApiConnection::ApiConnection(asio::ip::tcp::socket socket, PortContext* port)
    : port_(*port),
      options_(port->options),
      links_(port->links),
      timer_(socket.get_executor()),
      idle_timer_(socket.get_executor()),
      channel_(std::move(socket), options_.tls_context, options_.metrics),
      share_(&port->capacity, [this] { OnEvicted(); }),
      pass_(&port->admission, [this] { Wake(); }) {}

asio::awaitable<void> ApiConnection::Serve() {
  channel_.SetTimeout(options_.request_timeout);
  for (bool goes_on = true; goes_on;) {
    goes_on = co_await ServeRequest();
    is_busy_ = owes_response_ = false;
    route_ = {};
    request_bytes_ = response_bytes_ = 0;
    Charge();
    is_idle_ = true;
    channel_.SetTimeout(options_.idle_timeout);
    if (is_dropped_) break;
    RefreshLinkWhenIdle();
  }
  CloseLink();
  if (!has_responded_early_) co_await channel_.Close();
}

void ApiConnection::Stop() {
  is_stopping_ = true;
  Wake();
}

// ---- Admission

void ApiConnection::Charge() {
  if (unread_.empty()) unread_.shrink_to_fit();
  share_.SetBytes(request_bytes_ + response_bytes_ + unread_.capacity() + frames_.size() +
                  channel_.undecoded_bytes());
}

void ApiConnection::OnEvicted() {
  port_.ReportEviction();
  std::string refusal;
  if (owes_response_) {
    const http::Response response = LimitResponse(
        "this node is short of connections or buffers; try another node, or retry later", 0);
    options_.metrics->CountRequest(route_.name, response.status);
    refusal = http::ResponseBytes({}, response, {}, /*keeps_alive=*/false);
  }
  channel_.Abort(std::move(refusal));
  Wake();
}

asio::awaitable<bool> ApiConnection::AwaitTurn(std::chrono::steady_clock::time_point deadline) {
  while (pass_.is_queued() && !share_.is_evicted() && std::chrono::steady_clock::now() < deadline) {
    timer_.expires_at(deadline);
    (void)co_await timer_.async_wait(asio::as_tuple(asio::use_awaitable));
  }
  co_return !pass_.is_queued() && !share_.is_evicted();
}

// ---- Requests

asio::awaitable<bool> ApiConnection::ServeRequest() {
  RequestParser parser(kHeadBytesMax, kBodyBytesMax);
  const http::Request& request = parser.request();
  bool is_open = co_await Read(&parser, RequestParser::Part::kHead);
  if (!is_open) co_return false;
  if (credentials_.address.empty()) credentials_ = channel_.credentials();
  route_ = DescribeRoute(request.target);
  std::optional<http::Response> refusal;
  if (!parser.refusal()) refusal = CheckHead(request);
  // The body of a refused request is read too, so that the connection stays usable. But a client
  // that has asked first does not send it.
  const bool has_asked = ExpectsContinue(request) && request.is_http_1_1;
  if (!parser.refusal() && !parser.is_whole() && !(refusal && has_asked)) {
    if (has_asked) {
      std::string interim = http::ContinueBytes();
      owes_response_ = false;
      is_open = co_await channel_.Write(std::move(interim));
    }
    if (is_open) is_open = co_await Read(&parser, RequestParser::Part::kBody);
  }
  if (!is_open || !channel_.IsStillTrusted()) co_return false;
  is_busy_ = true;
  if (parser.refusal()) refusal = ErrorResponse(*parser.refusal());
  if (!refusal) refusal = CheckCluster(request, options_.cluster_id());
  if (!refusal && options_.is_level_too_low()) refusal = CheckLevel(route_);
  if (!refusal) refusal = CheckArrival(request, route_);
  std::optional<http::Response> response = std::move(refusal);
  if (response) {
    pass_.QueueStart(0);
    (void)co_await AwaitTurn(kNoDeadline);
  } else {
    response = co_await Execute(&parser);
  }
  pass_.Finish();
  share_.SetUse(http::Capacity::Use::kAwaitsPeer);
  if (!response || share_.is_evicted()) co_return false;
  co_return co_await Respond(&parser, *std::move(response));
}

asio::awaitable<bool> ApiConnection::Read(RequestParser* parser, RequestParser::Part part) {
  for (;;) {
    const bool is_parsed = parser->Parse(part, &unread_);
    owes_response_ = parser->has_begun();
    if (parser->has_begun() && std::exchange(is_idle_, false)) {
      channel_.SetTimeout(options_.request_timeout);
      share_.SetUse(http::Capacity::Use::kAwaitsPeer);
    }
    request_bytes_ = parser->bytes();
    Charge();
    if (is_parsed) co_return !share_.is_evicted();
    // Otherwise, large bodies would leave new connections waiting in the kernel's queue.
    if (part == RequestParser::Part::kBody && request_bytes_ > kHeadBytesMax) {
      pass_.QueueStart(http::kUnchargedBytes);
      (void)co_await AwaitTurn(kNoDeadline);
    }
    const bool is_open = co_await channel_.Read(&unread_);
    if (is_open) continue;
    if (channel_.has_timed_out() && parser->has_begun()) {
      credentials_ = channel_.credentials();
      http::Response timeout =
          ErrorResponse(408, "timeout",
                        absl::StrCat("the request did not arrive within ",
                                     FormatDurationMs(options_.request_timeout.count())));
      (void)co_await Respond(parser, std::move(timeout));
    }
    co_return false;
  }
}

asio::awaitable<bool> ApiConnection::Write(std::string bytes) {
  channel_.SetTimeout(options_.request_timeout);
  owes_response_ = false;
  response_bytes_ = bytes.capacity();
  Charge();
  const bool is_sent = co_await channel_.Write(std::move(bytes));
  response_bytes_ = 0;
  co_return is_sent;
}

asio::awaitable<bool> ApiConnection::WriteEvents(const http::Request* request, std::string events) {
  const bool has_body = request->method != "HEAD";
  std::string bytes;
  if (!std::exchange(is_streaming_, true)) {
    options_.metrics->CountRequest(route_.name, 200);
    bytes = http::StreamHead(*request, WithCluster({}, options_.cluster_id()));
  }
  if (has_body) bytes += http::StreamPart(*request, std::move(events));
  const bool is_sent = co_await Write(std::move(bytes));
  co_return is_sent ? has_body : false;
}

asio::awaitable<bool> ApiConnection::Respond(const RequestParser* parser, http::Response response) {
  const http::Request& request = parser->request();
  if (is_streaming_) {
    std::string last =
        http::StreamPart(request, absl::StrCat("event: error\ndata: ", response.body, "\n")) +
        http::StreamEnd(request);
    (void)co_await Write(std::move(last));
    co_return false;
  }
  options_.metrics->CountRequest(route_.name, response.status);
  if (!has_hung_up_ && !is_stopping_ && route_.traffic != Traffic::kProbe) {
    port_.refusals.OnResponse(route_.name, credentials_.address, response);
  }
  // A client that the node does not serve must not take up the connections of others.
  const bool is_unwanted =
      is_turned_away_ || is_dropped_ || link_state_.is_over_quota || response.status == 401;
  const bool keeps_alive = request.keeps_alive && parser->is_whole() && !is_unwanted &&
                           !is_stopping_ && !has_hung_up_ && !has_responded_early_;
  http::Headers headers =
      WithCluster(ErrorHeaders(response.status, request, route_), options_.cluster_id());
  if (route_.traffic == Traffic::kAcquire)
    headers.emplace_back("Lockd-Time", absl::StrCat(WallMs()));
  std::string bytes =
      http::ResponseBytes(request, std::exchange(response, {}), headers, keeps_alive);
  const bool is_sent = co_await Write(std::move(bytes));
  co_return is_sent ? keeps_alive : false;
}

std::optional<http::Response> ApiConnection::CheckHead(const http::Request& request) const {
  // As on the monitoring port, a load balancer needs neither credentials nor a known host name.
  if (route_.traffic == Traffic::kProbe && request.authorization.empty()) {
    return CheckRoute(request);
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

ApiConnection::Outcome ApiConnection::Execute(const http::RequestParser* parser) {
  const http::Request* const request = &parser->request();
  std::optional<http::Response> refusal = pass_.Admit(route_, &share_);
  is_turned_away_ = refusal.has_value();
  if (refusal) co_return refusal;
  if (route_.traffic == Traffic::kList) {
    pass_.QueueList();
    const bool has_turn =
        co_await AwaitTurn(std::chrono::steady_clock::now() + options_.request_timeout);
    if (!has_turn) co_return LimitResponse("this node is busy with other lists; retry later", 0);
    response_bytes_ = http::kListPageBytes;
  } else if (!route_.is_urgent() || request->body.size() > http::kUnchargedBytes) {
    pass_.QueueStart(request->body.size());
    (void)co_await AwaitTurn(kNoDeadline);
  }
  if (is_stopping_) co_return StoppingResponse();
  ExchangeOrResponse made = MakeExchange(*request, &link_state_);
  if (auto* const response = std::get_if<http::Response>(&made)) co_return std::move(*response);
  co_return co_await RunExchange(parser, std::get<std::unique_ptr<Exchange>>(made).get());
}

ApiConnection::Outcome ApiConnection::RunExchange(const http::RequestParser* parser,
                                                  Exchange* exchange) {
  const http::Request* const request = &parser->request();
  OpenLink(request->authorization);
  link_state_.cluster = links_.cluster();
  link_state_.request_age_ms = channel_.InputAgeMs();
  frames_.clear();
  const LocalTime now = TimerNow();
  exchange->Start(now);
  // With TLS, a close is input too, so it can hide the age of a request that has waited.
  const bool is_age_known = !credentials_.is_encrypted || !exchange->may_wait();
  request_at_ = is_age_known ? AddMs(now, -link_state_.request_age_ms) : LocalTime();
  for (;;) {
    if (route_.is_read() && !frames_.empty()) {
      pass_.QueueStep(frames_.size());
      (void)co_await AwaitTurn(kNoDeadline);
    }
    if (!share_.is_evicted()) Advance(exchange);
    Charge();
    if (share_.is_evicted()) co_return std::nullopt;
    std::string events = exchange->TakeStream();
    if (!events.empty()) {
      const bool goes_on = co_await WriteEvents(request, std::move(events));
      if (!goes_on) co_return std::nullopt;
    } else if (exchange->is_done()) {
      break;
    } else if (exchange->response() && !std::exchange(has_responded_early_, true)) {
      (void)co_await Respond(parser, *exchange->response());
      co_await channel_.Close();
    } else {
      const std::chrono::nanoseconds wakeup(exchange->next_wakeup().value());
      timer_.expires_at(std::chrono::steady_clock::time_point(wakeup));
      (void)co_await timer_.async_wait(asio::as_tuple(asio::use_awaitable));
    }
  }
  if (has_responded_early_) co_return std::nullopt;
  if (exchange->response()->status == 503) CloseLink();
  if (has_hung_up_ && !channel_.IsStillTrusted()) co_return std::nullopt;
  co_return exchange->response();
}

// A hang-up comes before the frames, so that a grant that arrives with it is given back.
void ApiConnection::Advance(Exchange* exchange) {
  const LocalTime now = TimerNow();
  const bool was_watched = exchange->may_wait();
  if (was_watched) WatchCaller();
  if (has_hung_up_ && !(has_half_closed_ && exchange->allows_half_close()))
    exchange->Interrupt(Interruption::kHangUp, now);
  if (is_stopping_) exchange->Interrupt(Interruption::kStop, now);
  FrameDecoder decoder(kClientFrameBytesMax);
  decoder.Feed(std::exchange(frames_, {}));
  for (FrameView frame; decoder.Next(&frame) == FrameDecoder::Result::kFrame;) {
    exchange->OnFrame(frame, now);
  }
  exchange->OnTime(now);
  if (!was_watched && exchange->may_wait()) WatchCaller();
  for (NodeRequest& request : exchange->TakeRequests()) {
    if (link_ != 0) links_.Send(link_, std::move(request), route_.is_urgent());
  }
}

void ApiConnection::WatchCaller() {
  if (has_hung_up_ || has_responded_early_) return;
  const size_t size_before = unread_.size();
  const bool is_open = !std::exchange(may_have_input_, false) || channel_.ReadAvailable(&unread_);
  Charge();
  const bool overflows = unread_.size() > size_before && (unread_.size() > kPipelinedBytesMax ||
                                                          !share_.FitsPinned(kAcquireBytesMax));
  if (overflows) unread_.clear();
  has_hung_up_ = !is_open || overflows || !channel_.IsStillTrusted();
  constexpr int64_t kHalfCloseMsMax = 100;
  has_half_closed_ = !is_open && channel_.IsStillTrusted() &&
                     TimerNow() < AddMs(request_at_, channel_.CloseAgeMs() + kHalfCloseMsMax);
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
  const auto on_frames = [this](const std::string& frames, bool is_closed) {
    frames_ += frames;
    link_state_.cluster = links_.cluster();
    if (is_closed) OnLinkClosed();
    Charge();
    Wake();
  };
  link_ = links_.Open(std::move(credentials), on_frames, route_.is_urgent());
}

void ApiConnection::OnLinkClosed() {
  link_ = 0;
  is_dropped_ = true;
  if (is_idle_ && !is_busy_) channel_.SetTimeout(std::chrono::milliseconds(0));
}

// The new link keeps the connection within the quota `connections`.
void ApiConnection::RefreshLinkWhenIdle() {
  idle_timer_.expires_after(credentials_.is_encrypted ? kIdleTlsRelayTimeout : kIdleRelayTimeout);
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
