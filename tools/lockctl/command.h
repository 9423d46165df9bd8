// What the commands of lockctl have in common. Each declares its flags and runs in one file,
// *_command.cc, and its type in *_command.h has what its flags have said. command_line.cc has the
// list of them.
//
// Threading: pure value; Run() has the calling thread, which must be the process's main thread.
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

// What every command takes.
struct Arguments {
  ClientOptions client;
  ReadOptions read{.timeout = std::chrono::seconds(5)};
  bool has_timeout = false;  // whether the command line has --timeout
  bool json = false;
};

struct Command {
  virtual ~Command() = default;
  // Adds it to the commands of lockctl. Its flags fill this object and `arguments`, while the
  // command line is parsed.
  virtual CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) = 0;
  // Whether what follows `--` is a program for it to run, and not more words for itself.
  [[nodiscard]] virtual bool runs_program() const { return false; }
  // After that. `program`: its words, if `--` is there. Returns what is wrong with the whole, or
  // nothing.
  virtual std::string Complete(const std::optional<std::vector<std::string>>& program);
  // Returns the exit status.
  virtual int Run(const Arguments& arguments) const = 0;
};

// ---- For AddTo()

inline constexpr int64_t kDayMs = 24 * 3'600'000;
inline constexpr char kJsonHelp[] = "print JSON, in which tokens and 64-bit ids are strings";

// The flags of every command; they may also stand before it.
void AddCommonFlags(CLI::App& app, Arguments* arguments, const std::string& json_help = kJsonHelp);
// For a command that has commands of its own. Without one of them the command line is wrong;
// `names` says which there are.
void RequireSubcommand(CLI::App& app, const std::string& names);
// A lock's name as it is typed. Returns what is wrong with it, or nothing.
std::string TakeName(const std::string& text, size_t bytes_min, std::string* name);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_COMMAND_H_
