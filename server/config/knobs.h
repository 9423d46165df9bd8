// Knobs holds the named settings of a process, with their ranges and defaults. A setting takes its
// value from a flag, otherwise from an environment variable, otherwise from the configuration file.
// An empty variable or an empty value in the file counts as not set.
//
//   Knobs knobs(&app);
//   knobs.Count("node-id", &node_id, 1, 9, "...");   // --node-id, LOCKD_NODE_ID, node-id = 1
//   app.parse(argc, argv);                           // CLI11 reads only the flags
//   absl::Status status = knobs.Settle();            // stores the values, or returns an error
//
// Threading: pure value (Settle reads the environment and the file).
#ifndef LOCKD_SERVER_CONFIG_KNOBS_H_
#define LOCKD_SERVER_CONFIG_KNOBS_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "protocol/base/text.h"
#include "server/config/config.h"
#include "server/config/config_file.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace lockd {

inline constexpr uint64_t kKiB = 1024;
inline constexpr uint64_t kMiB = 1024 * kKiB;
inline constexpr uint64_t kGiB = 1024 * kMiB;

class Knobs {
 public:
  // `app` and all declared values must outlive this object.
  explicit Knobs(CLI::App* app) : app_(app) {}
  Knobs(const Knobs&) = delete;
  Knobs& operator=(const Knobs&) = delete;

  // Lists the settings that are declared from now on under `heading` in --help.
  void Group(const std::string& heading);

  // Each of these functions declares a setting. The initial content of `*value` is its default.

  // `type` is the placeholder in --help, such as "FILE". `synonym` is a second name for the flag.
  // The synonym has no environment variable and is not accepted in the configuration file.
  void Text(const std::string& name, const std::string& type, std::string* value,
            const std::string& help, const std::string& synonym = "");
  void Address(const std::string& name, HostPort* value, const std::string& help);
  void Duration(const std::string& name, int64_t* value, int64_t min_ms, int64_t max_ms,
                const std::string& help);
  void Count(const std::string& name, uint64_t* value, uint64_t min, uint64_t max,
             const std::string& help);
  void Bytes(const std::string& name, uint64_t* value, uint64_t min, uint64_t max,
             const std::string& help);
  void Choice(const std::string& name, std::string* value, const std::vector<std::string>& choices,
              const std::string& help);
  // Declares a flag without a value. As a variable or in the file, it is `true` or `false`.
  void Switch(const std::string& name, bool* value, const std::string& help);
  // Declares a switch that applies to a single start, and so exists only on the command line.
  void Flag(const std::string& name, bool* value, const std::string& help);
  // Declares the flag that names the configuration file. If the flag is absent, Settle takes the
  // path from the corresponding environment variable.
  void File(const std::string& name, const std::string& help);

  // Validates and stores the value of every setting. Call this after the flags are parsed. If a
  // value is invalid, returns InvalidArgument with a message of the form "SOURCE: problem". Also
  // fails if the configuration file cannot be read or parsed, or has an unknown setting.
  [[nodiscard]] absl::Status Settle();
  // Returns true if a flag, a variable or the file sets `name`.
  [[nodiscard]] bool IsGiven(const std::string& name) const;
  // Returns true if a flag or the file names the setting, but with an empty value.
  [[nodiscard]] bool IsLeftEmpty(const std::string& name) const;
  // Returns true if the value comes from the file, and is in quotes there.
  [[nodiscard]] bool IsQuoted(const std::string& name) const;
  // Returns the warnings that Settle has collected about input that is probably unintended, such as
  // an unknown LOCKD_ variable.
  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }
  // Returns the current value and the source of every setting.
  [[nodiscard]] std::vector<EffectiveSetting> Effective() const;
  // Returns flags that reproduce the settings: the configuration file, and every value that comes
  // from a flag or a variable.
  [[nodiscard]] std::vector<std::string> GivenAsFlags() const;
  // Rewrites a message such as "--peers: problem" so that it starts with the variable or the line
  // of the file that set the value. In all other cases, returns `message` unchanged.
  [[nodiscard]] std::string WithPlace(absl::string_view message) const;
  // Returns an error message with a suggestion ("did you mean --node-id?") for the first of
  // `arguments` that resembles a known flag, or "" if none does.
  [[nodiscard]] std::string UnknownFlag(const std::vector<std::string>& arguments) const;
  // Adds the variable names to --help. Call this only after parsing, because CLI11 would otherwise
  // read the variables itself.
  void ShowVariables();

 private:
  struct Knob {
    std::string name;
    std::string variable;
    // Parses and stores a value. Returns an error message, or "" on success.
    std::function<std::string(const std::string&)> take;
    std::function<std::string()> show;
    CLI::Option* option = nullptr;
    std::optional<std::string> typed{};
    std::string place{};   // "--node-id", "LOCKD_NODE_ID", "lockd.conf:3"; empty: the default
    std::string prefix{};  // the prefix of error messages about this setting
    bool is_left_empty = false;
    std::string in_file{};
    bool is_quoted = false;
  };

  void Add(const std::string& name, const std::string& type, const std::string& help,
           std::function<std::string(const std::string&)> take, std::function<std::string()> show,
           const std::string& synonym = "");
  [[nodiscard]] const Knob* Find(absl::string_view name) const;
  [[nodiscard]] std::vector<std::string> Names() const;
  absl::StatusOr<std::vector<FileSetting>> ReadFile();
  absl::Status SettleOne(Knob& knob, const std::vector<FileSetting>& file);
  void WarnOfStrayVariables();

  CLI::App* const app_;
  std::deque<Knob> knobs_;  // a deque, because CLI11 callbacks point to the elements
  std::vector<std::string> flags_;
  std::string file_flag_;
  std::string file_path_;
  std::vector<std::string> warnings_;
};

// Appends to `error` the variables that have set the flags, paths and addresses in it. Unlike a flag,
// a variable is easy to overlook, and may have been exported for a client.
[[nodiscard]] std::string WithVariables(absl::string_view error,
                                        const std::vector<EffectiveSetting>& settings);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_KNOBS_H_
