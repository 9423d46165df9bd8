// Parses a configuration file, which consists of `name = value` lines.
//
//   # A comment.                      ; Another comment.
//   node-id = 1                       # A comment may follow a value after a space.
//   peers = 1=a:1,2=b:1,3=c:1         # Quotes are optional.
//   cluster-name = "blue # team"      # Inside quotes, # does not start a comment.
//   peers = ["1=a:1", "2=b:1"]        # A list is joined with commas, and may span lines.
//
// The parser is lenient. It accepts UTF-8 with any line ending. `NODE_ID`, `--node-id` and
// `LOCKD_NODE_ID` all mean `node-id`. The section headers [lockd] and [default] are ignored.
//
// Threading: pure value (the Load functions read the file).
#ifndef LOCKD_SERVER_CONFIG_CONFIG_FILE_H_
#define LOCKD_SERVER_CONFIG_CONFIG_FILE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace lockd {

struct FileSetting {
  std::string name;     // canonical form, such as "node-id"
  std::string written;  // the name as it is spelled in the file
  std::string value;    // empty if the line sets no value
  std::string place;    // "lockd.conf:3"
  bool is_quoted = false;
  // A comment that starts with ; after the value, where it may be meant as a separator.
  std::string comment{};
};

// Returns the settings in file order. Text after a section header comes as an entry with only
// `comment` and `place`. Error messages start with the path and, if known, the line.
[[nodiscard]] absl::StatusOr<std::vector<FileSetting>> ParseConfigText(absl::string_view path,
                                                                       absl::string_view text);
[[nodiscard]] absl::StatusOr<std::vector<FileSetting>> LoadConfigFile(const std::string& path);

// The same for a file of environment variables. A line may start with `export`. Errors quote no
// text, because such a file may contain secrets.
[[nodiscard]] absl::StatusOr<std::vector<FileSetting>> LoadEnvironmentFile(const std::string& path);

// Returns `value`, quoted if necessary, so that it can be written after `name = `. If `value`
// contains control characters, the result is only for display: the parser does not decode their
// escapes.
[[nodiscard]] std::string QuoteSetting(absl::string_view value);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_CONFIG_FILE_H_
