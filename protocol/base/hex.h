// Decodes hexadecimal text.
#ifndef LOCKD_PROTOCOL_BASE_HEX_H_
#define LOCKD_PROTOCOL_BASE_HEX_H_

#include <boost/algorithm/hex.hpp>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace lockd {

// Returns nullopt unless the text consists of pairs of hexadecimal digits, in either case.
[[nodiscard]] inline std::optional<std::string> BytesFromHex(absl::string_view hex) {
  try {
    return boost::algorithm::unhex(std::string(hex));
  } catch (const boost::algorithm::hex_decode_error&) {
    return std::nullopt;
  }
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_HEX_H_
