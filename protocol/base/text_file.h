// Reads small hand-written files, whichever editor and operating system produced them.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_BASE_TEXT_FILE_H_
#define LOCKD_PROTOCOL_BASE_TEXT_FILE_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace lockd {

// Returns the contents of a file of at most `mib_max` MiB. `kind` names the file in error
// messages, for example "configuration file".
[[nodiscard]] absl::StatusOr<std::string> ReadSmallFile(absl::string_view kind,
                                                        const std::string& path,
                                                        size_t mib_max = 1);
// Converts UTF-8 or UTF-16 text to UTF-8 with "\n" line endings and no leading byte order mark.
[[nodiscard]] std::string PlainText(absl::string_view bytes);

inline constexpr absl::string_view kByteOrderMark = "\xEF\xBB\xBF";

// Fails if there is no such file. The message names `option` instead of the value, which may then be
// the secret itself.
[[nodiscard]] absl::Status CheckSecretPath(absl::string_view option, const std::string& path);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_TEXT_FILE_H_
