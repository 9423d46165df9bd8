// What the command lines of the tools have in common: the flags that say where the cluster is, and
// options that read durations and counts, and that say what is wrong, the allowed range and where
// to read on.
//
// Threading: pure value (CompleteClientOptions reads the environment).
#ifndef LOCKD_TOOLS_CLI_OPTIONS_H_
#define LOCKD_TOOLS_CLI_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include <lockd/options.h>
#include "absl/strings/string_view.h"
#include "protocol/base/exit_status.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace lockd::cli {

// What a program prints and how it leaves when a command line asks for no work: help, version, or a
// mistake.
struct Ending {
  int exit_status = kExitOk;
  std::string text;  // to stdout when exit_status is 0, else one line for stderr
};

// Adds --version. Parse does this too; call it earlier if the help is needed before parsing.
void AddVersionFlag(CLI::App& app, absl::string_view version);

// Nothing when the program may go on. `version` is what --version prints.
[[nodiscard]] std::optional<Ending> Parse(CLI::App& app, int argc, const char* const* argv,
                                          absl::string_view version);
// A mistake that shows only after parsing: "PROGRAM: MESSAGE (see PROGRAM [COMMAND] --help)".
[[nodiscard]] Ending Mistake(const CLI::App& app, absl::string_view message);
// Prints to stdout or stderr; returns the exit status.
int Leave(const Ending& ending);

// A value that `take` reads; it returns what is wrong with the text, or nothing. `name`: "--to", or
// "--to,NODE" for one that may also stand without its flag.
CLI::Option* AddText(CLI::App& app, const std::string& name, const std::string& type,
                     const std::string& help, std::function<std::string(const std::string&)> take);
// A duration within [min_ms, max_ms]; `zero_allowed`: or 0.
struct DurationRange {
  int64_t min_ms = 1;
  int64_t max_ms = 0;
  bool zero_allowed = false;
  bool seconds_allowed = false;  // A decimal number without a unit counts as seconds.

  // "1s..1h", "0ms or 3s..1h"
  [[nodiscard]] std::string ToString() const;
};
// Stores the duration in `value`, or returns what is wrong with the text.
[[nodiscard]] std::string TakeDuration(const std::string& text, const DurationRange& range,
                                       std::chrono::milliseconds* value);
CLI::Option* AddDuration(CLI::App& app, const std::string& name, std::chrono::milliseconds* value,
                         const DurationRange& range, const std::string& help);
CLI::Option* AddDuration(CLI::App& app, const std::string& name,
                         std::optional<std::chrono::milliseconds>* value,
                         const DurationRange& range, const std::string& help);
CLI::Option* AddCount(CLI::App& app, const std::string& name, uint64_t* value, uint64_t min,
                      uint64_t max, const std::string& help);

// Adds the flags of all tools. They may stand in several places, before and after a command, and
// all of them fill the same `options`, which CompleteClientOptions makes ready for use.
void AddClientFlags(CLI::App& app, ClientOptions* options);
// After parsing: what no flag has said comes from the environment, or is the default. Returns the
// mistake in any of it, which names the flag or the variable.
[[nodiscard]] std::optional<Ending> CompleteClientOptions(const CLI::App& app,
                                                          ClientOptions* options);

}  // namespace lockd::cli

#endif  // LOCKD_TOOLS_CLI_OPTIONS_H_
