#include "server/api/refusal_log.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace lockd::api {
namespace {

constexpr std::chrono::seconds kLogInterval{10};

}  // namespace

void RefusalLog::OnResponse(absl::string_view route, absl::string_view address,
                            const http::Response& response) {
  const int status = response.status;
  if (status < 400 || status == 409 || status == 410) return;
  std::string line = absl::StrCat("the HTTP API refused a request from ", address, " (route ",
                                  route, ") with status ", status);
  // Other messages can quote the request, in which a caller may have misplaced a secret.
  if (status == 429 || status == 503) {
    absl::StrAppend(&line, ": ", absl::StripSuffix(response.body, "\n"));
  }
  Log(&by_status_[status], std::move(line));
}

void RefusalLog::OnEviction() {
  Log(&evictions_, "the HTTP API closed a connection for lack of connections or buffers");
}

void RefusalLog::Log(Kind* kind, std::string line) {
  const auto now = std::chrono::steady_clock::now();
  if (now < kind->quiet_until) {
    ++kind->omitted;
    return;
  }
  if (kind->omitted > 0) absl::StrAppend(&line, "; ", kind->omitted, " such lines were omitted");
  *kind = {.quiet_until = now + kLogInterval};
  warn_(line);
}

}  // namespace lockd::api
