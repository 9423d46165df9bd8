// Knobs: the settings of a process by name, with their ranges and defaults, and where each may come
// from: a flag, else a variable of the environment, else a line of the configuration file.
//
//   Knobs knobs(&app);
//   knobs.Count("node-id", &node_id, 1, 9, "...");   // --node-id, LOCKD_NODE_ID, node-id = 1
//   app.parse(argc, argv);                           // CLI11 reads the flags only
//   absl::Status status = knobs.Settle();            // the values are there, or what is wrong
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
  // `app` and all that is declared outlive this.
  explicit Knobs(CLI::App* app) : app_(app) {}
  Knobs(const Knobs&) = delete;
  Knobs& operator=(const Knobs&) = delete;

  // -- to be declared, with the default in `*value` --
  void Text(const std::string& name, std::string* value, const std::string& help);
  void Address(const std::string& name, HostPort* value, const std::string& help);
  void Duration(const std::string& name, int64_t* value, int64_t min_ms, int64_t max_ms,
                const std::string& help);
  void Count(const std::string& name, uint64_t* value, uint64_t min, uint64_t max,
             const std::string& help);
  void Bytes(const std::string& name, uint64_t* value, uint64_t min, uint64_t max,
             const std::string& help);
  void Choice(const std::string& name, std::string* value, const std::vector<std::string>& choices,
              const std::string& help);
  // Of the command line only: it is meant for one start.
  void Flag(const std::string& name, bool* value, const std::string& help);
  // Names the configuration file.
  void File(const std::string& name, const std::string& help);

  // -- after the flags were parsed --
  // InvalidArgument: "WHERE: what is wrong".
  [[nodiscard]] absl::Status Settle();
  // Something else than the default.
  [[nodiscard]] bool IsGiven(const std::string& name) const;
  // What starts nothing wrong, but is hardly meant.
  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }
  // As the values are now.
  [[nodiscard]] std::vector<EffectiveSetting> Effective() const;
  // "--peers: what is wrong" with the place where --peers was given, if that was no flag.
  [[nodiscard]] std::string WithPlace(absl::string_view message) const;
  // "--node_id; did you mean --node-id?": what CLI11 did not know among these arguments.
  [[nodiscard]] std::string UnknownFlag(const std::vector<std::string>& arguments) const;
  // For --help. (CLI11 reads by itself whatever variable it knows.)
  void ShowVariables();

 private:
  struct Knob {
    std::string name;
    std::string variable;
    // Returns what is wrong with the text, or nothing.
    std::function<std::string(const std::string&)> take;
    std::function<std::string()> show;
    CLI::Option* option = nullptr;
    std::optional<std::string> typed{};
    std::string place{};   // "--node-id", "LOCKD_NODE_ID", "lockd.conf:3"; empty: the default
    std::string prefix{};  // of an error in it
  };

  void Add(const std::string& name, const std::string& type, const std::string& help,
           std::function<std::string(const std::string&)> take, std::function<std::string()> show);
  [[nodiscard]] const Knob* Find(absl::string_view name) const;
  [[nodiscard]] std::vector<std::string> Names() const;
  absl::StatusOr<std::vector<FileSetting>> ReadFile();
  absl::Status SettleOne(Knob& knob, const std::vector<FileSetting>& file);
  void WarnOfStrayVariables();

  CLI::App* const app_;
  std::deque<Knob> knobs_;  // CLI11 has pointers to them
  std::vector<std::string> flags_;
  std::string file_flag_;
  std::string file_path_;
  std::vector<std::string> warnings_;
};

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_KNOBS_H_
