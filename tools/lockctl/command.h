// The interface and helpers that all lockctl commands share. A command declares its flags and
// implements Run in its *_command.cc. Its type, in *_command.h, stores the values of those flags.
// command_line.cc lists all commands.
//
// Threading: pure value. Run() blocks the calling thread, which must be the process's main thread.
#ifndef LOCKD_TOOLS_LOCKCTL_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_COMMAND_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <lockd/options.h>

namespace CLI {
class App;
}  // namespace CLI

namespace lockd::lockctl {

// The values of the flags that every command accepts.
struct Arguments {
  [[nodiscard]] bool has_timeout() const { return read.timeout.has_value(); }
  [[nodiscard]] std::chrono::milliseconds timeout() const {
    return read.timeout.value_or(kDefaultTimeout);
  }

  // A job is stopped after half of the TTL, so lockctl must notice the end of an outage soon.
  ClientOptions client{.backoff_max = std::chrono::milliseconds(250)};
  ReadOptions read;
  bool json = false;
  std::optional<std::string> env_file{};
};

// Returns the options for renewing or releasing a lease. Without --timeout, the call keeps trying
// for `timeout`, but at least for 5 s and at most for a minute.
[[nodiscard]] ReadOptions LeaseCallOptions(const Arguments& arguments,
                                           std::chrono::milliseconds timeout);

struct Command {
  virtual ~Command() = default;
  // Adds this command to `lockctl`, and returns the new subcommand. Parsing the command line later
  // stores the values of its flags in this object and in `arguments`.
  virtual CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) = 0;
  // Returns true if the words after `--` are a program to run, and not this command's arguments.
  [[nodiscard]] virtual bool runs_program() const { return false; }
  // Validates the command's arguments as a whole, after parsing. `program` holds the words after
  // `--` if runs_program() is true and `--` was given. Returns a usage error, or an empty string.
  virtual std::string Complete(const std::optional<std::vector<std::string>>& program);
  // Returns the exit status.
  virtual int Run(const Arguments& arguments) const = 0;
};

// ---- For AddTo()

inline constexpr int64_t kDayMs = 24 * 3'600'000;
inline constexpr char kJsonHelp[] = "print JSON, in which tokens and 64-bit ids are strings";

// Adds the flags that every command accepts. Users may also write them before the command's name.
void AddCommonFlags(CLI::App& app, Arguments* arguments, const std::string& json_help = kJsonHelp);
// Makes it a usage error to run `app` without a subcommand. `names` lists the subcommands for the
// error message.
void RequireSubcommand(CLI::App& app, const std::string& names);
// Unescapes a lock name from the command line into `*name`. Returns a usage error if an escape or
// the length is invalid, and an empty string otherwise.
std::string TakeName(const std::string& text, size_t bytes_min, std::string* name);
// The same for the name of a principal.
std::string TakePrincipal(const std::string& text, std::string* principal);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMAND_H_
