// The text of a configuration file: settings, as lines `name = value`.
//
//   # A comment.                      ; Another one.
//   node-id = 1                       # behind a space, one may follow a value
//   peers = 1=a:1,2=b:1,3=c:1         nothing needs quotes,
//   cluster-name = "blue # team"      but within them everything stands for itself
//   peers = ["1=a:1", "2=b:1"]        a list, also over several lines, is the same as with commas
//
// Read as people mean it, in whatever form an editor has saved it: UTF-8 or UTF-16, each kind of
// line end, curly quotes and invisible spaces from a web page. `NODE_ID`, `--node-id` and
// `LOCKD_NODE_ID` are `node-id`, and the sections [lockd] and [default] say nothing.
//
// Threading: pure value (LoadConfigFile reads the file).
#ifndef LOCKD_SERVER_CONFIG_CONFIG_FILE_H_
#define LOCKD_SERVER_CONFIG_CONFIG_FILE_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace lockd {

struct FileSetting {
  std::string name;     // as flags have it, without dashes before it: "node-id"
  std::string written;  // as it stands there
  std::string value;    // empty: nothing is set
  std::string place;    // "lockd.conf:3"
};

// In their order. An error begins with the place.
[[nodiscard]] absl::StatusOr<std::vector<FileSetting>> ParseConfigText(absl::string_view path,
                                                                       absl::string_view text);
[[nodiscard]] absl::StatusOr<std::vector<FileSetting>> LoadConfigFile(const std::string& path);

// As it stands behind `name = ` to be read as `value`.
[[nodiscard]] std::string QuoteSetting(absl::string_view value);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_CONFIG_FILE_H_
