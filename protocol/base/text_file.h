// Small files that people have written, with any editor on any system.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_BASE_TEXT_FILE_H_
#define LOCKD_PROTOCOL_BASE_TEXT_FILE_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace lockd {

// All its bytes, at most 1 MiB. Errors call it a `kind`: "configuration file".
[[nodiscard]] absl::StatusOr<std::string> ReadSmallFile(absl::string_view kind,
                                                        const std::string& path);
// As UTF-8 without a byte order mark at its beginning, with "\n" at the ends of lines.
[[nodiscard]] std::string PlainText(absl::string_view bytes);

inline constexpr absl::string_view kByteOrderMark = "\xEF\xBB\xBF";

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_TEXT_FILE_H_
