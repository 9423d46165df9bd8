#include "protocol/base/text.h"

#include <algorithm>
#include <array>
#include <limits>
#include <span>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"

namespace lockd {
namespace {

struct Unit {
  absl::string_view name;
  int64_t ms;
};
// Longest first, as durations are written.
constexpr std::array<Unit, 5> kUnits = {
    {{"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1'000}, {"ms", 1}}};

// Returns 0.`digits` times `unit_ms`, rounded up. Long multiplication keeps it exact.
int64_t FractionMs(absl::string_view digits, int64_t unit_ms) {
  int64_t ms = 0;
  for (auto digit = digits.rbegin(); digit != digits.rend(); ++digit) {
    ms = ((*digit - '0') * unit_ms + ms + 9) / 10;
  }
  return ms;
}

}  // namespace

absl::StatusOr<int64_t> ParseDurationMs(absl::string_view text) {
  if (text == "0") return 0;
  const absl::Status error = absl::InvalidArgumentError(absl::StrCat(
      "\"", EscapeName(text),
      "\" is not a duration: write a number and ms, s, m, h or d, such as 500ms, 1.5h or 1d12h"));
  // The first length of characters of a kind.
  const auto take = [&text](bool digits) {
    size_t size = 0;
    while (size < text.size() &&
           (absl::ascii_isdigit(static_cast<unsigned char>(text[size])) != 0) == digits) {
      ++size;
    }
    const absl::string_view taken = text.substr(0, size);
    text.remove_prefix(size);
    return taken;
  };
  constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
  int64_t sum = 0;
  auto unit = kUnits.begin();
  do {
    int64_t count = 0;
    const bool is_number = absl::SimpleAtoi(take(true), &count);
    const absl::string_view fraction = absl::ConsumePrefix(&text, ".") ? take(true) : "0";
    const absl::string_view name = take(false);
    unit = std::find_if(unit, kUnits.end(), [name](const Unit& one) { return one.name == name; });
    if (!is_number || fraction.empty() || unit == kUnits.end()) return error;
    const int64_t fraction_ms = FractionMs(fraction, unit->ms);
    if (fraction_ms > kMax - sum || count > (kMax - sum - fraction_ms) / unit->ms) return error;
    sum += count * unit->ms + fraction_ms;
    ++unit;  // each once, the larger ones first
  } while (!text.empty());
  return sum;
}

std::string FormatDurationMs(int64_t ms) {
  // Days are shown as hours.
  for (const Unit& unit : std::span(kUnits).subspan(1)) {
    if (ms != 0 && ms % unit.ms == 0) return absl::StrCat(ms / unit.ms, unit.name);
  }
  return absl::StrCat(ms, "ms");
}

std::string HostPort::ToString() const {
  const bool is_ipv6 = host.find(':') != std::string::npos;
  return is_ipv6 ? absl::StrCat("[", host, "]:", port) : absl::StrCat(host, ":", port);
}

bool HostPort::is_wildcard() const {
  return host == "0.0.0.0" || host == "::";
}

bool HostPort::is_loopback() const {
  const bool is_ipv4 = host.find_first_not_of("0123456789.") == std::string::npos;
  return is_ipv4 ? host.starts_with("127.")
                 : host == "::1" || absl::AsciiStrToLower(host) == "localhost";
}

bool HostPort::is_dialable() const {
  return port != 0 && !is_wildcard();
}

absl::StatusOr<HostPort> ParseHostPort(absl::string_view text) {
  const auto error = [text] {
    if (text.find('@') != absl::string_view::npos) {
      return absl::InvalidArgumentError(
          "an address cannot contain a user name or password; write only host:port");
    }
    return absl::InvalidArgumentError(
        absl::StrCat("\"", EscapeName(text),
                     "\" is not host:port with a port from 0 to 65535, such as 127.0.0.1:7420"));
  };
  const size_t colon = text.rfind(':');
  if (colon == absl::string_view::npos) return error();
  absl::string_view host = text.substr(0, colon);
  if (host.size() >= 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != absl::string_view::npos) {
    return error();  // an IPv6 address needs its brackets
  }
  uint32_t port = 0;
  if (host.empty() || !absl::SimpleAtoi(text.substr(colon + 1), &port) || port > 65535)
    return error();
  return HostPort{std::string(host), static_cast<uint16_t>(port)};
}

std::string EscapeName(absl::string_view name) {
  constexpr absl::string_view kHex = "0123456789abcdef";
  std::string escaped;
  escaped.reserve(name.size());
  for (const char c : name) {
    const auto byte = static_cast<unsigned char>(c);
    if (absl::ascii_isprint(byte) && c != '\\') {
      escaped.push_back(c);
    } else {
      escaped += {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
    }
  }
  return escaped;
}

std::string QuoteForLog(absl::string_view text) {
  return absl::StrCat(
      "\"", absl::StrReplaceAll(EscapeName(text), {{"\"", "\\x22"}, {"=", "\\x3d"}}), "\"");
}

std::string LogValue(absl::string_view text) {
  const bool is_word = !text.empty() && std::all_of(text.begin(), text.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           absl::string_view("-_./:@[]").find(c) != absl::string_view::npos;
  });
  return is_word ? std::string(text) : QuoteForLog(text);
}

absl::StatusOr<std::string> UnescapeName(absl::string_view text) {
  const auto digit = [](char c) {
    if (c >= '0' && c <= '9') return c - '0';
    const char lower = absl::ascii_tolower(static_cast<unsigned char>(c));
    return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
  };
  std::string name;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\\') {
      name.push_back(text[i]);
      continue;
    }
    const bool has_room = i + 3 < text.size() && text[i + 1] == 'x';
    const int high = has_room ? digit(text[i + 2]) : -1;
    const int low = has_room ? digit(text[i + 3]) : -1;
    if (high < 0 || low < 0) {
      return absl::InvalidArgumentError(absl::StrCat(
          "\"", EscapeName(text),
          "\": a backslash must start \\xNN with two hex digits (\\x5c is the backslash itself)"));
    }
    name.push_back(static_cast<char>(high * 16 + low));
    i += 3;
  }
  return name;
}

}  // namespace lockd
