// Uses arbitrary bytes as the input of a connection to the API port.
//
// Checks that the parser's buffer is bounded, and that every request either is refused or starts an
// exchange whose first request fits into a frame.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>

#include "absl/strings/string_view.h"
#include "protocol/base/check.h"
#include "protocol/limits.h"
#include "server/api/errors.h"
#include "server/api/routes.h"
#include "server/http/message.h"

namespace lockd {
namespace {

// Small limits, so that short inputs reach them.
constexpr uint32_t kHeadMax = 512;
constexpr uint32_t kBodyMax = 256;

void Serve(const http::Request& request) {
  if (api::CheckRoute(request)) return;
  api::LinkState link;
  const api::ExchangeOrResponse made = api::MakeExchange(request, &link);
  const auto* const exchange = std::get_if<std::unique_ptr<api::Exchange>>(&made);
  if (exchange == nullptr) return;
  (*exchange)->Start(LocalTime(1));
  const auto sent = (*exchange)->TakeRequests();
  LOCKD_CHECK(sent.size() == 1 && sent[0].payload.size() < kClientFrameBytesMax);
}

void RunOne(absl::string_view bytes) {
  const size_t step = 1 + bytes.size() % 97;
  std::string unread;
  for (;;) {
    http::RequestParser parser(kHeadMax, kBodyMax);
    while (!parser.Parse(http::RequestParser::Part::kBody, &unread)) {
      LOCKD_CHECK(unread.size() <= kHeadMax + 2 * kBodyMax);
      if (bytes.empty()) return;
      const absl::string_view next = bytes.substr(0, step);
      unread.append(next.data(), next.size());
      bytes.remove_prefix(next.size());
    }
    if (parser.refusal()) {
      LOCKD_CHECK(api::ErrorResponse(*parser.refusal()).status >= 400);
      return;
    }
    LOCKD_CHECK(parser.is_whole() && parser.request().body.size() <= kBodyMax);
    Serve(parser.request());
  }
}

}  // namespace
}  // namespace lockd

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockd::RunOne(absl::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}
