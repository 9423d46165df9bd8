#include "protocol/base/text_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "protocol/base/shortage.h"

namespace lockd {
namespace {

void AppendUtf8(uint32_t code, std::string& text) {
  const auto rest = [&text, code](int shift) {
    text.push_back(static_cast<char>(0x80U | ((code >> shift) & 0x3FU)));
  };
  if (code < 0x80) {
    text.push_back(static_cast<char>(code));
  } else if (code < 0x800) {
    text.push_back(static_cast<char>(0xC0U | (code >> 6)));
    rest(0);
  } else if (code < 0x10000) {
    text.push_back(static_cast<char>(0xE0U | (code >> 12)));
    rest(6);
    rest(0);
  } else {
    text.push_back(static_cast<char>(0xF0U | (code >> 18)));
    rest(12);
    rest(6);
    rest(0);
  }
}

std::string FromUtf16(absl::string_view bytes, bool is_big_endian) {
  const auto unit_at = [bytes, is_big_endian](size_t i) {
    const auto first = static_cast<uint8_t>(bytes[i]);
    const auto second = static_cast<uint8_t>(bytes[i + 1]);
    return is_big_endian ? uint32_t{first} << 8 | second : uint32_t{second} << 8 | first;
  };
  std::string text;
  text.reserve(bytes.size());
  for (size_t i = 0; i + 1 < bytes.size(); i += 2) {
    uint32_t code = unit_at(i);
    if ((code & 0xFC00U) == 0xD800 && i + 3 < bytes.size()) {
      const uint32_t low = unit_at(i + 2);
      if ((low & 0xFC00U) == 0xDC00) {
        code = 0x10000 + ((code & 0x3FFU) << 10) + (low & 0x3FFU);
        i += 2;
      }
    }
    AppendUtf8(code, text);
  }
  return text;
}

}  // namespace

std::string PlainText(absl::string_view bytes) {
  std::string text;
  // These files normally start with an ASCII character. So if exactly one of the first two bytes is
  // zero, the text is UTF-16 without a byte order mark.
  const bool has_zero = bytes.size() >= 2 && (bytes[0] == '\0') != (bytes[1] == '\0');
  if (absl::StartsWith(bytes, "\xFF\xFE") || (has_zero && bytes[1] == '\0')) {
    text = FromUtf16(bytes, /*is_big_endian=*/false);
  } else if (absl::StartsWith(bytes, "\xFE\xFF") || has_zero) {
    text = FromUtf16(bytes, /*is_big_endian=*/true);
  } else {
    text = std::string(bytes);
  }
  return absl::StrReplaceAll(absl::StripPrefix(text, kByteOrderMark),
                             {{"\r\n", "\n"}, {"\r", "\n"}});
}

absl::StatusOr<std::string> ReadSmallFile(absl::string_view kind, const std::string& path,
                                          size_t mib_max) {
  // The limit keeps a wrong path, such as /dev/zero, from using up the memory.
  const size_t bytes_max = mib_max * 1'024 * 1'024;
  // A stream would stay locked while a read hangs, and exit() can wait for that lock.
  const int file = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  int error = file < 0 ? errno : 0;
  std::string text;
  std::array<char, 4096> chunk{};
  while (error == 0 && text.size() <= bytes_max) {
    const ssize_t count = read(file, chunk.data(), chunk.size());
    if (count == 0) break;
    if (count < 0) {
      error = errno;
    } else {
      text.append(chunk.data(), static_cast<size_t>(count));
    }
  }
  if (file >= 0) close(file);
  if (error != 0) {
    return absl::Status(
        IsShortage(error) ? absl::StatusCode::kResourceExhausted
                          : absl::StatusCode::kInvalidArgument,
        absl::StrCat("the ", kind, " ", path, " cannot be read: ", std::strerror(error)));
  }
  if (text.size() > bytes_max) {
    return absl::InvalidArgumentError(
        absl::StrCat(path, ": not a valid ", kind, ": it is longer than ", mib_max, " MiB"));
  }
  return text;
}

absl::Status CheckSecretPath(absl::string_view option, const std::string& path) {
  std::error_code error;
  if (std::filesystem::exists(std::filesystem::status(path, error))) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("cannot load ", option, ", which must be a path: ", error.message()));
}

}  // namespace lockd
