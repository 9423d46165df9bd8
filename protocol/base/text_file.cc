#include "protocol/base/text_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <boost/locale/encoding_utf.hpp>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "protocol/base/shortage.h"

namespace lockd {

bool IsUtf8(absl::string_view text) {
  // The conversion skips what is invalid.
  return boost::locale::conv::utf_to_utf<char>(text.begin(), text.end()).size() == text.size();
}

absl::StatusOr<std::string> Utf8Text(absl::string_view path, absl::string_view bytes) {
  std::string text =
      absl::StrReplaceAll(absl::StripPrefix(bytes, kByteOrderMark), {{"\r\n", "\n"}, {"\r", "\n"}});
  size_t number = 0;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    ++number;
    // ASCII in UTF-16 is valid UTF-8, but has zero bytes.
    if (IsUtf8(line) && !absl::StrContains(line, '\0')) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(path, ":", number, ": this line is not UTF-8 text; save the file as UTF-8"));
  }
  return text;
}

std::optional<std::string> AsciiText(absl::string_view bytes) {
  std::string text = absl::StrReplaceAll(
      bytes, {{absl::string_view("\0", 1), ""}, {"\xFE", ""}, {"\xFF", ""}, {kByteOrderMark, ""}});
  // Dropping bytes from any other file could leave ASCII too: U+4E00 in UTF-16 is a zero and an N.
  std::string little_endian;
  std::string big_endian;
  for (const char letter : text) {
    if (!absl::ascii_isascii(static_cast<unsigned char>(letter))) return std::nullopt;
    little_endian += {letter, '\0'};
    big_endian += {'\0', letter};
  }
  if (absl::StripPrefix(bytes, kByteOrderMark) == text ||
      absl::StripPrefix(bytes, "\xFF\xFE") == little_endian ||
      absl::StripPrefix(bytes, "\xFE\xFF") == big_endian) {
    return text;
  }
  return std::nullopt;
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
