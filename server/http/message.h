// Parses HTTP/1 requests and serializes responses, for the monitoring port and the API port. Only
// message.cc includes Beast, which takes long to compile.
//
// Threading: pure value (ResponseHead reads the wall clock).
#ifndef LOCKD_SERVER_HTTP_MESSAGE_H_
#define LOCKD_SERVER_HTTP_MESSAGE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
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
  std::string expect{};
  std::string last_event_id{};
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

// Returns the status line and the headers that all responses of both ports have. The caller appends
// further headers and the empty line. An empty `content_type` is omitted.
[[nodiscard]] std::string ResponseHead(int status, absl::string_view content_type);

// Returns the whole response. Each line of `headers` ends with CRLF.
[[nodiscard]] std::string ResponseBytes(const Request& request, const Response& response,
                                        absl::string_view headers, bool keeps_alive);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_MESSAGE_H_
