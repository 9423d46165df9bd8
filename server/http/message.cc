#include "server/http/message.h"

#include <boost/asio/buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/status.hpp>
#include <boost/beast/http/string_body.hpp>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"

namespace lockd::http {
namespace {

namespace beast_http = boost::beast::http;

// Chunk sizes, extensions and trailers may make a body this many times as long as its limit.
constexpr size_t kChunkedFactorMax = 2;
constexpr char kMalformed[] = "malformed HTTP request";

}  // namespace

struct RequestParser::Beast {
  // Returns the number of bytes that the parser has consumed.
  size_t Put(std::string* unread) {
    error = beast_http::error::need_more;
    const size_t count = unread->empty() ? 0 : parser.put(boost::asio::buffer(*unread), error);
    unread->erase(0, count);
    return count;
  }

  beast_http::request_parser<beast_http::string_body> parser;
  boost::beast::error_code error;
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
              .expect = std::string(message[field::expect]),
              .last_event_id = std::string(message["Last-Event-ID"])};
  for (const auto& header : message) {
    if (header.name() == field::host) request_.hosts.emplace_back(header.value());
    // Beast ignores other codings, so it would take such a body for the next request.
    if (header.name() == field::transfer_encoding &&
        !absl::EqualsIgnoreCase(std::string(header.value()), "chunked")) {
      refusal_ = Refusal(400, "the only supported Transfer-Encoding is chunked");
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

std::string ResponseHead(int status, absl::string_view content_type) {
  const auto reason = beast_http::obsolete_reason(static_cast<beast_http::status>(status));
  std::string head = absl::StrCat("HTTP/1.1 ", status, " ", std::string(reason), "\r\n");
  if (!content_type.empty()) absl::StrAppend(&head, "Content-Type: ", content_type, "\r\n");
  absl::StrAppend(&head, "Date: ",
                  absl::FormatTime("%a, %d %b %Y %H:%M:%S GMT", absl::Now(), absl::UTCTimeZone()),
                  "\r\nCache-Control: no-store\r\nCross-Origin-Resource-Policy: same-origin\r\n"
                  "X-Content-Type-Options: nosniff\r\n");
  return head;
}

std::string ResponseBytes(const Request& request, const Response& response,
                          absl::string_view headers, bool keeps_alive) {
  const bool has_content = response.status != 204;
  std::string bytes = ResponseHead(response.status, has_content ? response.content_type : "");
  absl::StrAppend(&bytes, headers);
  if (response.status == 429 || response.status == 503) {
    absl::StrAppend(&bytes, "Retry-After: ", response.retry_after_s, "\r\n");
  }
  if (!response.next.empty()) {
    absl::StrAppend(&bytes, "Link: <", response.next, ">; rel=\"next\"\r\n");
  }
  if (response.is_filtered) bytes += "Lockd-Filtered: true\r\n";
  if (!keeps_alive) bytes += "Connection: close\r\n";
  if (keeps_alive && !request.is_http_1_1) bytes += "Connection: keep-alive\r\n";
  if (has_content) absl::StrAppend(&bytes, "Content-Length: ", response.body.size(), "\r\n");
  bytes += "\r\n";
  if (request.method != "HEAD") bytes += response.body;
  return bytes;
}

}  // namespace lockd::http
