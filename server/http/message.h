// Parses HTTP/1 requests and serializes responses, for the monitoring port and the API port. Only
// message.cc includes Beast, which takes long to compile.
//
// Threading: pure value (responses have the date of the wall clock).
#ifndef LOCKD_SERVER_HTTP_MESSAGE_H_
#define LOCKD_SERVER_HTTP_MESSAGE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "server/http/response.h"

namespace lockd::http {

// A header that the request lacks is empty.
struct Request {
  std::string method{};
  std::string target{};
  bool is_http_1_1 = true;
  bool keeps_alive = false;
  std::vector<std::string> hosts{};  // one for each Host header
  std::string authorization{};
  std::string content_type{};
  std::string content_encoding{};
  std::string forwarded_prefix{};
  std::string expect{};
  std::string last_event_id{};
  std::string not_after{};
  std::string cluster{};
  std::string body{};
};

// Parses one request.
class RequestParser {
 public:
  enum class Part : uint8_t { kHead, kBody };

  RequestParser(uint32_t head_bytes_max, uint32_t body_bytes_max);
  ~RequestParser();

  // Consumes bytes from the start of `*unread`. Returns false if it needs more. Returns true if the
  // request is complete up to and including `part`, or if it is refused.
  [[nodiscard]] bool Parse(Part part, std::string* unread);

  // Is set if the request is malformed or too large. The connection must then be closed.
  [[nodiscard]] const std::optional<Response>& refusal() const { return refusal_; }
  [[nodiscard]] const Request& request() const { return request_; }
  [[nodiscard]] bool has_begun() const;
  // Returns true once the whole request has been consumed, including its body.
  [[nodiscard]] bool is_whole() const;
  // Estimates the memory that the request occupies, including a parsed copy of a complete body.
  [[nodiscard]] size_t bytes() const;

 private:
  struct Beast;

  [[nodiscard]] bool ParseHead(std::string* unread);
  [[nodiscard]] bool ParseBody(std::string* unread);
  void CopyHead();
  void RefuseLargeBody();

  const uint32_t head_bytes_max_;
  const uint32_t body_bytes_max_;
  const std::unique_ptr<Beast> beast_;
  size_t taken_ = 0;  // bytes of the current part
  Request request_;
  std::optional<Response> refusal_;
};

using Headers = std::vector<std::pair<const char*, std::string>>;

// Returns the whole response, with `headers` after those that both ports send.
[[nodiscard]] std::string ResponseBytes(const Request& request, const Response& response,
                                        const Headers& headers, bool keeps_alive);
// Returns the interim response to "Expect: 100-continue".
[[nodiscard]] std::string ContinueBytes();

// These return the parts of a stream of server-sent events, which is the last response of its
// connection. It is chunked from HTTP/1.1 on, because some clients otherwise wait for a full buffer.
// `events` must not be empty.
[[nodiscard]] std::string StreamHead(const Request& request, const Headers& headers = {});
[[nodiscard]] std::string StreamPart(const Request& request, std::string events);
[[nodiscard]] std::string StreamEnd(const Request& request);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_MESSAGE_H_
