// Uses arbitrary bytes as the input of a connection to the API port.
//
// Checks that the parser's buffer is bounded, and that every request either is refused or starts an
// exchange whose first request fits into a frame. Each input runs with small limits, and expanded
// with the real ones.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>

#include "absl/strings/string_view.h"
#include "protocol/base/check.h"
#include "protocol/limits.h"
#include "server/api/api_options.h"
#include "server/api/errors.h"
#include "server/api/routes.h"
#include "server/http/message.h"

namespace lockd {
namespace {

// Replaces each 0xFF, byte and 16-bit count (big-endian) with that many copies of the byte, so that
// short inputs reach the real limits.
std::string Expanded(absl::string_view bytes) {
  std::string expanded;
  while (!bytes.empty() && expanded.size() < 4 * size_t{api::kBodyBytesMax}) {
    const auto at = [&](size_t i) { return size_t{static_cast<uint8_t>(bytes[i])}; };
    const bool is_run = bytes.size() >= 4 && at(0) == 0xFF;
    expanded.append(is_run ? 256 * at(2) + at(3) : 1, bytes[is_run ? 1 : 0]);
    bytes.remove_prefix(is_run ? 4 : 1);
  }
  return expanded;
}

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

void RunOne(absl::string_view bytes, size_t step, uint32_t head_max, uint32_t body_max) {
  std::string unread;
  for (;;) {
    http::RequestParser parser(head_max, body_max);
    while (!parser.Parse(http::RequestParser::Part::kBody, &unread)) {
      LOCKD_CHECK(unread.size() <= head_max + 2 * body_max);
      if (bytes.empty()) return;
      const absl::string_view next = bytes.substr(0, step);
      unread.append(next.data(), next.size());
      bytes.remove_prefix(next.size());
    }
    if (parser.refusal()) {
      LOCKD_CHECK(api::ErrorResponse(*parser.refusal()).status >= 400);
      return;
    }
    LOCKD_CHECK(parser.is_whole() && parser.request().body.size() <= body_max);
    Serve(parser.request());
  }
}

}  // namespace
}  // namespace lockd

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const absl::string_view bytes(reinterpret_cast<const char*>(data), size);
  lockd::RunOne(bytes, 1 + size % 97, /*head_max=*/512, /*body_max=*/256);
  lockd::RunOne(lockd::Expanded(bytes), 4'096 - size % 97, lockd::api::kHeadBytesMax,
                lockd::api::kBodyBytesMax);
  return 0;
}
