// Log lines of the process, through spdlog, to standard error: human text, or one JSON object a
// line.
//
// To log never waits for whoever reads the log (log_writer.h).
//
// Only server/ and server/net write logs; the pure parts return notes.
//
// Threading: any (locked).
#ifndef LOCKD_SERVER_LOGGING_LOG_H_
#define LOCKD_SERVER_LOGGING_LOG_H_

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"

namespace lockd {

// Once, before the first line. `level`: debug, info, warning, error.
void StartLog(bool json, const std::string& level, NodeId node);

// From now on.
void SetLogLevel(const std::string& level);
// Before the process ends: until all is written, but not for long, as nobody may be reading.
void FlushLog();

// In JSON each is a key of the line, beside `node`. Text has only the text.
using LogFields = std::vector<std::pair<absl::string_view, std::string>>;
// `,"key":"value"` for each. Values are escaped as names are.
[[nodiscard]] std::string JsonMembers(const LogFields& fields);

void LogInfo(absl::string_view text, const LogFields& fields = {});
void LogWarning(absl::string_view text, const LogFields& fields = {});
void LogError(absl::string_view text);

}  // namespace lockd

#endif  // LOCKD_SERVER_LOGGING_LOG_H_
