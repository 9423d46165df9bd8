#include "server/http/message.h"

#include <gmock/gmock.h>

#include <string>
#include <utility>

#include "gtest/gtest.h"

namespace lockd::http {
namespace {

constexpr char kPostLine[] = "POST / HTTP/1.1\r\n";
constexpr char kChunkedHead[] = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";

// Returns the body, the status of the refusal, or "incomplete". The bytes arrive `step` at a time.
std::string BodyOrStatus(const std::string& bytes, size_t step) {
  RequestParser parser(/*head_bytes_max=*/200, /*body_bytes_max=*/20);
  std::string unread;
  for (size_t at = 0; !parser.Parse(RequestParser::Part::kBody, &unread); at += step) {
    if (at >= bytes.size()) return "incomplete";
    unread += bytes.substr(at, step);
  }
  return parser.refusal() ? std::to_string(parser.refusal()->status) : parser.request().body;
}

TEST(RequestParser, ReadsBodiesWithinTheLimitsHoweverTheyArrive) {
  const std::string post = kPostLine;
  const std::string chunked = kChunkedHead;
  const std::pair<std::string, std::string> rows[] = {
      {"\r\n" + post + "Content-Length: 3\r\n\r\nabcGET", "abc"},
      {post + "Content-Length: 20\r\n\r\n" + std::string(20, 'a'), std::string(20, 'a')},
      {post + "Content-Length: 3\r\n\r\nab", "incomplete"},
      {chunked + "2;x=y\r\nab\r\n1\r\nc\r\n0\r\nA: b\r\n\r\n", "abc"},
      // Too large. An announced length is refused before the body arrives.
      {post + "Content-Length: 21\r\n\r\n", "413"},
      {chunked + "15\r\n" + std::string(21, 'a') + "\r\n0\r\n\r\n", "413"},
      {chunked + "1;" + std::string(100, 'x'), "413"},
      {"GET /" + std::string(300, 'a'), "414"},
      {post + "A: " + std::string(300, 'a'), "431"},
      // The end of the body is ambiguous.
      {post + "Transfer-Encoding: gzip\r\n\r\n", "400"},
      {post + "Transfer-Encoding: chunked\r\nContent-Length: 3\r\n\r\n0\r\n\r\n", "400"},
      {post + "Content-Length: 3\r\nContent-Length: 4\r\n\r\nabcd", "400"},
      {chunked + "zz\r\n", "400"},
  };
  for (const auto& [bytes, expected] : rows) {
    for (const size_t step : {size_t{1}, size_t{7}, bytes.size()}) {
      EXPECT_EQ(BodyOrStatus(bytes, step), expected) << bytes << " in steps of " << step;
    }
  }
}

TEST(ResponseBytes, SaysWhetherTheConnectionStaysOpen) {
  using ::testing::HasSubstr;
  const Response response = Refusal(503, "later");
  EXPECT_THAT(ResponseBytes({}, response, {}, false), HasSubstr("Connection: close\r\n"));
  EXPECT_THAT(ResponseBytes({.is_http_1_1 = false}, response, {}, true),
              HasSubstr("Retry-After: 1\r\nConnection: keep-alive\r\n"));
  EXPECT_THAT(ResponseBytes({}, response, {}, true), ::testing::Not(HasSubstr("Connection")));
}

}  // namespace
}  // namespace lockd::http
