// Reads small hand-written files.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_BASE_TEXT_FILE_H_
#define LOCKD_PROTOCOL_BASE_TEXT_FILE_H_

#include <cstddef>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace lockd {

// Returns the contents of a file of at most `mib_max` MiB. `kind` names the file in error
// messages, for example "configuration file".
[[nodiscard]] absl::StatusOr<std::string> ReadSmallFile(absl::string_view kind,
                                                        const std::string& path,
                                                        size_t mib_max = 1);

// Rejects overlong forms, surrogates and code points above U+10FFFF, as the JSON writer does.
[[nodiscard]] bool IsUtf8(absl::string_view text);
// Returns the text of the file `path` with "\n" line endings and without a leading byte order mark.
// If it is not UTF-8, the error names the first such line.
[[nodiscard]] absl::StatusOr<std::string> Utf8Text(absl::string_view path, absl::string_view bytes);
// Returns ASCII text that was saved as UTF-8 or UTF-16, or nullopt if `bytes` are anything else.
[[nodiscard]] std::optional<std::string> AsciiText(absl::string_view bytes);

inline constexpr absl::string_view kByteOrderMark = "\xEF\xBB\xBF";

// Fails if there is no such file. The message names `option` instead of the value, which may then be
// the secret itself.
[[nodiscard]] absl::Status CheckSecretPath(absl::string_view option, const std::string& path);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_TEXT_FILE_H_
