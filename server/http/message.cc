#include "server/http/message.h"

#include <algorithm>
#include <boost/asio/buffer.hpp>
#include <boost/beast/core/buffers_to_string.hpp>
#include <boost/beast/http/chunk_encode.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/status.hpp>
#include <boost/beast/http/string_body.hpp>
#include <boost/beast/http/write.hpp>
#include <sstream>
#include <stdexcept>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "server/http/url.h"

namespace lockd::http {
namespace {

namespace beast_http = boost::beast::http;

// Chunk sizes, extensions and trailers may make a body this many times as long as its limit.
constexpr size_t kChunkedFactorMax = 2;
constexpr char kMalformed[] = "malformed HTTP request";
// Beast allocates a node for each header, however short it is.
constexpr size_t kFieldOverheadBytes = 128;

using ResponseHead = beast_http::response_header<>;

ResponseHead CommonHead(int status, const std::string& content_type) {
  ResponseHead head;
  head.result(static_cast<unsigned>(status));
  if (status != 204) head.set(beast_http::field::content_type, content_type);
  head.set(beast_http::field::date,
           absl::FormatTime("%a, %d %b %Y %H:%M:%S GMT", absl::Now(), absl::UTCTimeZone()));
  head.set(beast_http::field::cache_control, "no-store");
  head.set("Cross-Origin-Resource-Policy", "same-origin");
  head.set("X-Content-Type-Options", "nosniff");
  return head;
}

// Returns the path prefix that a proxy has removed, in a form that cannot name another host.
std::string ProxyPrefix(const Request& request) {
  const std::string decoded = DecodePath(request.forwarded_prefix).value_or("");
  std::string prefix;
  for (const absl::string_view segment : absl::StrSplit(decoded, '/', absl::SkipEmpty())) {
    absl::StrAppend(&prefix, "/", PercentEncode(segment));
  }
  return prefix;
}

std::string Serialized(const ResponseHead& head) {
  std::ostringstream bytes;
  bytes << head;
  return bytes.str();
}

}  // namespace

struct RequestParser::Beast {
  // Returns the number of bytes that the parser has consumed.
  size_t Put(std::string* unread) {
    error = beast_http::error::need_more;
    const bool had_head = parser.is_header_done();
    const size_t body_bytes = parser.get().body().size();
    size_t count = 0;
    try {
      if (!unread->empty()) count = parser.put(boost::asio::buffer(*unread), error);
    } catch (const std::length_error&) {  // Beast 1.81 throws for a trailer of 64 KiB.
      error = beast_http::error::body_limit;
    }
    // Only the head and the trailers contain fields. CopyHead makes a second copy of some.
    if (!had_head || (parser.is_done() && parser.get().body().size() == body_bytes)) {
      const auto lines = std::count(unread->data(), unread->data() + count, '\n');
      field_bytes += 2 * count + kFieldOverheadBytes * static_cast<size_t>(lines);
    }
    unread->erase(0, count);
    return count;
  }

  beast_http::request_parser<beast_http::string_body> parser;
  boost::beast::error_code error;
  size_t field_bytes = 0;
};

RequestParser::RequestParser(uint32_t head_bytes_max, uint32_t body_bytes_max)
    : head_bytes_max_(head_bytes_max),
      body_bytes_max_(body_bytes_max),
      beast_(std::make_unique<Beast>()) {
  beast_->parser.header_limit(head_bytes_max);
  beast_->parser.body_limit(uint64_t{body_bytes_max});
}

RequestParser::~RequestParser() = default;

bool RequestParser::has_begun() const {
  return beast_->parser.got_some();
}

bool RequestParser::is_whole() const {
  return !refusal_ && beast_->parser.is_done();
}

size_t RequestParser::bytes() const {
  return beast_->field_bytes + beast_->parser.get().body().capacity() + 2 * request_.body.size();
}

bool RequestParser::Parse(Part part, std::string* unread) {
  if (!refusal_ && !beast_->parser.is_header_done() && !ParseHead(unread)) return false;
  return refusal_ || part == Part::kHead || is_whole() || ParseBody(unread);
}

bool RequestParser::ParseHead(std::string* unread) {
  // RFC 9112, section 2.2: empty lines may precede a request.
  if (!has_begun()) unread->erase(0, unread->find_first_not_of("\r\n"));
  taken_ += beast_->Put(unread);
  const bool needs_more = beast_->error == beast_http::error::need_more;
  if (needs_more && taken_ + unread->size() < head_bytes_max_) return false;
  if (needs_more || beast_->error == beast_http::error::header_limit) {
    const bool has_target =
        !beast_->parser.get().target().empty() || unread->find("\r\n") < head_bytes_max_;
    refusal_ =
        Refusal(has_target ? 431 : 414,
                absl::StrCat("the request is too large: its first line and headers may have ",
                             head_bytes_max_, " bytes"));
  } else if (beast_->error == beast_http::error::body_limit) {
    RefuseLargeBody();
  } else if (beast_->error) {
    refusal_ = Refusal(400, kMalformed);
  } else {
    CopyHead();
  }
  taken_ = 0;
  return true;
}

void RequestParser::CopyHead() {
  using beast_http::field;
  const auto& message = beast_->parser.get();
  request_ = {.method = std::string(message.method_string()),
              .target = std::string(message.target()),
              .is_http_1_1 = message.version() >= 11,
              .keeps_alive = message.keep_alive(),
              .authorization = std::string(message[field::authorization]),
              .content_type = std::string(message[field::content_type]),
              .content_encoding = std::string(message[field::content_encoding]),
              .forwarded_prefix = std::string(message["X-Forwarded-Prefix"]),
              .expect = std::string(message[field::expect]),
              .last_event_id = std::string(message["Last-Event-ID"]),
              .not_after = std::string(message["Lockd-Not-After"]),
              .cluster = std::string(message["Lockd-Cluster"])};
  for (const auto& header : message) {
    if (header.name() == field::host) request_.hosts.emplace_back(header.value());
    if (header.name() != field::transfer_encoding) continue;
    // RFC 9112, section 6.1: an HTTP/1.0 proxy may disagree about where such a request ends.
    if (!request_.is_http_1_1) request_.keeps_alive = false;
    // Beast ignores other codings, so it would take such a body for the next request.
    if (!absl::EqualsIgnoreCase(std::string(header.value()), "chunked")) {
      refusal_ = Refusal(beast_->parser.chunked() ? 501 : 400,
                         "the only supported Transfer-Encoding is chunked");
    }
  }
}

bool RequestParser::ParseBody(std::string* unread) {
  do {
    taken_ += beast_->Put(unread);
  } while (!beast_->error && !beast_->parser.is_done());
  if (beast_->error == beast_http::error::need_more) {
    if (taken_ + unread->size() <= kChunkedFactorMax * body_bytes_max_) return false;
    RefuseLargeBody();
  } else if (beast_->error == beast_http::error::body_limit) {
    RefuseLargeBody();
  } else if (beast_->error) {
    refusal_ = Refusal(400, kMalformed);
  } else {
    request_.body = std::move(beast_->parser.get().body());
  }
  return true;
}

void RequestParser::RefuseLargeBody() {
  refusal_ = Refusal(
      413, absl::StrCat("the request is too large: its body may have ", body_bytes_max_, " bytes"));
}

std::string ResponseBytes(const Request& request, const Response& response, const Headers& headers,
                          bool keeps_alive) {
  using beast_http::field;
  ResponseHead head = CommonHead(response.status, response.content_type);
  for (const auto& [name, value] : headers) head.set(name, value);
  if (response.status == 429 || response.status == 503) {
    head.set(field::retry_after, absl::StrCat(response.retry_after_s));
  }
  if (!response.next.empty()) {
    head.set(field::link,
             absl::StrCat("<", ProxyPrefix(request), response.next, ">; rel=\"next\""));
  }
  if (response.is_filtered) head.set("Lockd-Filtered", "true");
  if (!keeps_alive) head.set(field::connection, "close");
  if (keeps_alive && !request.is_http_1_1) head.set(field::connection, "keep-alive");
  if (response.status != 204) head.set(field::content_length, absl::StrCat(response.body.size()));
  return request.method == "HEAD" ? Serialized(head) : Serialized(head) + response.body;
}

std::string ContinueBytes() {
  ResponseHead head;
  head.result(beast_http::status::continue_);
  return Serialized(head);
}

std::string StreamHead(const Request& request, const Headers& headers) {
  ResponseHead head = CommonHead(200, "text/event-stream");
  for (const auto& [name, value] : headers) head.set(name, value);
  head.set("X-Accel-Buffering", "no");  // nginx then passes each event on at once
  head.set(beast_http::field::connection, "close");
  if (request.is_http_1_1) head.set(beast_http::field::transfer_encoding, "chunked");
  return Serialized(head);
}

std::string StreamPart(const Request& request, std::string events) {
  if (!request.is_http_1_1) return events;
  return boost::beast::buffers_to_string(
      beast_http::make_chunk(boost::asio::const_buffer(events.data(), events.size())));
}

std::string StreamEnd(const Request& request) {
  return request.is_http_1_1 ? boost::beast::buffers_to_string(beast_http::make_chunk_last()) : "";
}

}  // namespace lockd::http
