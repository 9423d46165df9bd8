#include "server/http/url.h"

#include <boost/url/encode.hpp>
#include <boost/url/encoding_opts.hpp>
#include <boost/url/grammar/lut_chars.hpp>
#include <boost/url/parse.hpp>
#include <boost/url/pct_string_view.hpp>
#include <boost/url/rfc/unreserved_chars.hpp>
#include <boost/url/url_view.hpp>

#include "absl/strings/match.h"

namespace lockd::http {
namespace {

namespace urls = boost::urls;

constexpr auto kNameChars = urls::unreserved_chars + urls::grammar::lut_chars("/");
// Without the dot, because Boost 1.81 cuts off a host that starts like an IPv4 address.
constexpr auto kTargetChars =
    kNameChars + urls::grammar::lut_chars("?&=") - urls::grammar::lut_chars(".");

std::optional<std::string> PercentDecode(absl::string_view text, bool plus_is_space) {
  const auto encoded = urls::make_pct_string_view({text.data(), text.size()});
  if (!encoded) return std::nullopt;
  urls::encoding_opts options;
  options.space_as_plus = plus_is_space;
  return encoded->decode(options);
}

}  // namespace

Target ParseTarget(absl::string_view text) {
  const bool is_absolute =
      absl::StartsWithIgnoreCase(text, "http://") || absl::StartsWithIgnoreCase(text, "https://");
  if (is_absolute) text.remove_prefix(text.find('/'));
  // Boost.URL is strict, so all but the delimiters is encoded once more. Its accessors undo that.
  const std::string strict = urls::encode({text.data(), text.size()}, kTargetChars);
  const auto url = urls::parse_relative_ref(strict);
  if (!url || url->has_authority() != is_absolute) return {.path = std::string(text)};
  Target target{.path = url->path()};
  if (is_absolute) target.authority = url->host();
  if (target.path.empty()) target.path.push_back('/');
  for (const auto parameter : url->encoded_params()) {
    if (parameter.key.empty() && !parameter.has_value) continue;
    target.parameters.push_back({parameter.key.decode(), parameter.value.decode()});
  }
  return target;
}

std::optional<std::string> DecodePath(absl::string_view text) {
  return PercentDecode(text, /*plus_is_space=*/false);
}

std::optional<std::string> DecodeQueryPart(absl::string_view text) {
  return PercentDecode(text, /*plus_is_space=*/true);
}

std::string PercentEncode(absl::string_view text) {
  return urls::encode({text.data(), text.size()}, kNameChars);
}

}  // namespace lockd::http
