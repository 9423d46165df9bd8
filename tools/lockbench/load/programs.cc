#include "tools/lockbench/load/programs.h"

#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include <lockd/blocking_client.h>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "protocol/base/system.h"

namespace lockd::lockbench {
namespace {

class LibraryProgram final : public Program {
 public:
  LibraryProgram(ClientOptions options, std::stop_token stop)
      : options_(std::move(options)), stop_(std::move(stop)) {}

  absl::Status Acquire(const std::string& name) override {
    result_ = client().Acquire(name, {.wait = kTry}, stop_);
    return result_.ToStatus();
  }
  [[nodiscard]] bool IsHeld() const override { return result_.lock.held(); }
  absl::Status Release() override {
    const bool was_held = result_.lock.held();
    result_.lock.Reset();
    client_.reset();
    return was_held ? absl::OkStatus() : absl::AbortedError("the lock was lost");
  }
  absl::Status Read(const std::string& name) override {
    return client().GetLockOrStop(name, {}, stop_).status();
  }

 private:
  BlockingClient& client() { return client_.has_value() ? *client_ : client_.emplace(options_); }

  const ClientOptions options_;
  const std::stop_token stop_;
  std::optional<BlockingClient> client_;
  AcquireResult result_;
};

class HttpProgram final : public Program {
 public:
  HttpProgram(HostPort address, std::chrono::milliseconds ttl)
      : address_(std::move(address)), ttl_ms_(ttl.count()) {}

  absl::Status Acquire(const std::string& name) override {
    const nlohmann::json request = {{"name", EscapeName(name)},
                                    {"owner", "lockbench"},
                                    {"ttl_ms", ttl_ms_},
                                    {"secret", absl::BytesToHexString(sys::RandomBytes(16))}};
    return Call("POST /v1/leases", request.dump());
  }
  // The API takes the whole grant in place of its lease.
  absl::Status Release() override { return Call("POST /v1/leases/release", body_); }
  absl::Status Read(const std::string& name) override {
    std::string request = "GET /v1/locks/?name=";
    for (const char byte : EscapeName(name)) absl::StrAppendFormat(&request, "%%%02X", byte);
    return Call(request, "");
  }

 private:
  using Tcp = boost::asio::ip::tcp;
  // Longer than a node waits for a leader before it responds with 503.
  static constexpr std::chrono::seconds kTimeout{6};
  static constexpr size_t kBodyBytesMax = 1 << 20;

  absl::Status Call(absl::string_view request, absl::string_view body) {
    const bool is_new = !stream_.has_value();
    if (is_new) stream_.emplace();
    stream_->expires_after(kTimeout);
    if (is_new) {
      stream_->connect(address_.host, absl::StrCat(address_.port));
      boost::system::error_code ignored;  // the request fails too
      stream_->socket().set_option(Tcp::no_delay(true), ignored);
    }
    *stream_ << absl::StrCat(request, " HTTP/1.1\r\nHost: ", address_.ToString(),
                             "\r\nContent-Type: application/json\r\nContent-Length: ", body.size(),
                             "\r\n\r\n", body);
    const std::optional<int> status = ReadResponse();
    if (!status.has_value()) {
      const std::string why = stream_->error() ? stream_->error().message() : "it is not HTTP";
      stream_.reset();
      return absl::UnavailableError(
          absl::StrCat("no response from --api ", address_.ToString(), ": ", why));
    }
    if (*status == 200 || *status == 201) return absl::OkStatus();
    if (*status == 409) return absl::AlreadyExistsError("the lock is busy");
    if (*status == 410) return absl::AbortedError("the lock was lost");
    stream_.reset();  // the node may close the connection after an error
    return {*status == 401 || *status == 403 ? absl::StatusCode::kPermissionDenied
                                             : absl::StatusCode::kUnavailable,
            absl::StrCat("HTTP ", *status, " from --api ", address_.ToString(), ": ",
                         absl::StripAsciiWhitespace(body_))};
  }

  // Returns the status, and stores the body. All responses to these requests have a Content-Length.
  std::optional<int> ReadResponse() {
    std::string line;
    int status = 0;
    if (!(*stream_ >> line >> status) || !absl::StartsWith(line, "HTTP/")) return std::nullopt;
    size_t size = 0;
    while (std::getline(*stream_, line) && line != "\r") {
      absl::AsciiStrToLower(&line);
      absl::string_view value = line;
      if (!absl::ConsumePrefix(&value, "content-length:")) continue;
      if (!absl::SimpleAtoi(value, &size) || size > kBodyBytesMax) return std::nullopt;
    }
    body_.resize(size);
    if (!stream_->read(body_.data(), std::ssize(body_))) return std::nullopt;
    return status;
  }

  const HostPort address_;
  const int64_t ttl_ms_;
  std::optional<Tcp::iostream> stream_;
  std::string body_;  // of the last response
};

}  // namespace

std::unique_ptr<Program> NewLibraryProgram(ClientOptions options, std::stop_token stop) {
  return std::make_unique<LibraryProgram>(std::move(options), std::move(stop));
}

std::unique_ptr<Program> NewHttpProgram(HostPort address, std::chrono::milliseconds ttl) {
  return std::make_unique<HttpProgram>(std::move(address), ttl);
}

}  // namespace lockd::lockbench
