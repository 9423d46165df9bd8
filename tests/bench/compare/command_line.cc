#include "tests/bench/compare/command_line.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "protocol/base/printed_command.h"
#include "protocol/base/text.h"
#include "tools/cli/help.h"

namespace lockd::compare {
namespace {

// More requests would exceed the sequence windows of lockd's 8 sessions, and etcd's flow control.
constexpr uint64_t kInFlightMax = 4'096;
// Each thread may need a connection, and a process often has only 1,024 descriptors.
constexpr uint64_t kCallersMax = 512;

constexpr char kAbout[] =
    "lockbench compare: measures lockd against other lock services and against the ceiling, a "
    "minimal service that does only the work required of three durable nodes.\n\n"
    "It starts and stops all servers itself, on loopback, and alternates between the targets. If "
    "it is interrupted, run the same command again to resume.\n\n"
    "  lockbench compare --out all\n"
    "  lockbench compare --out short --goals\n"
    "  lockbench compare --out cloud --targets lockd,etcd --profiles slow-disks\n"
    "  lockbench compare --out tuning --targets lockd-raw --workloads uncontended \\\n"
    "      --lockd old=/tmp/lockd --lockd new=build/release/bin/lockd";
constexpr char kStatuses[] =
    "Tables go to stdout and progress to stderr. The files report.html, report.md, results.csv "
    "and results.json are written to DIR.\n\n"
    "Exit status:\n"
    "  0      success\n"
    "  2      usage error, or DIR holds results measured with other settings\n"
    "  3      a measurement failed\n"
    "  4      the results could not be written\n"
    "  128+n  interrupted by signal n";

// Adds a flag that takes a comma-separated subset of `names`. The matching enum values are stored
// in `*chosen`, in the order of the enum. If `*chosen` is empty, the default is all values.
template <typename Enum, size_t Count>
void AddChoices(CLI::App& app, const std::string& flag, absl::string_view what,
                const std::array<absl::string_view, Count>& names, std::vector<Enum>* chosen) {
  const absl::string_view preset = chosen->empty() ? "all" : ToString(chosen->front());
  if (chosen->empty()) {
    for (size_t i = 0; i < Count; ++i) chosen->push_back(static_cast<Enum>(i));
  }
  const std::string allowed = absl::StrJoin(names, ", ");
  cli::AddText(app, flag, "NAME,...", absl::StrCat(what, ": ", allowed, "; default: ", preset),
               [=, &names](const std::string& list) -> std::string {
                 std::set<Enum> values;
                 for (const absl::string_view name : absl::StrSplit(list, ',')) {
                   const auto found = absl::c_find(names, name);
                   if (found == names.end()) {
                     return absl::StrCat("\"", EscapeName(name),
                                         "\" is unknown; allowed: ", allowed);
                   }
                   values.insert(static_cast<Enum>(found - names.begin()));
                 }
                 chosen->assign(values.begin(), values.end());
                 return "";
               });
}

// TakeCounts and TakeBuilds parse a flag's value. They return a usage error, or an empty string.
std::string TakeCounts(const std::string& list, uint64_t max, std::vector<uint64_t>& counts) {
  std::set<uint64_t> values;
  for (const absl::string_view text : absl::StrSplit(list, ',')) {
    uint64_t value = 0;
    if (!absl::SimpleAtoi(text, &value) || value < 1 || value > max) {
      return absl::StrCat("\"", EscapeName(text), "\" is not a valid count; allowed: 1..", max);
    }
    values.insert(value);
  }
  counts.assign(values.begin(), values.end());
  return "";
}

bool IsMadeOf(absl::string_view text, absl::string_view punctuation) {
  return !text.empty() && absl::c_all_of(text, [&](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || absl::StrContains(punctuation, c);
  });
}

std::string TakeBuilds(const std::string& lines, std::vector<Build>& builds) {
  for (const absl::string_view text : absl::StrSplit(lines, '\n')) {
    const std::pair<std::string, std::string> named = absl::StrSplit(text, absl::MaxSplits('=', 1));
    const bool has_name = absl::StrContains(text, '=') && IsMadeOf(named.first, "._-");
    const Build build = has_name ? Build{named.first, named.second} : Build{"", std::string(text)};
    if (absl::c_any_of(builds, [&](const Build& other) { return other.name == build.name; })) {
      return "two builds have the same name; write NAME=PATH, with letters, digits and ._- in NAME";
    }
    builds.push_back(build);
  }
  return "";
}

// Returns a usage error if two flags exclude each other, or an empty string.
std::string FindConflict(const CLI::App& app) {
  std::vector<const char*> excluded = {"--workloads", "--profiles", "--in-flight", "--threads"};
  // Each mode also excludes the flags that the modes before it exclude.
  const std::pair<const char*, std::vector<const char*>> modes[] = {
      {"--goals", {}},
      {"--figures", {"--goals", "--targets", "--lockd"}},
      {"--render", {"--figures", "--seconds", "--warmup", "--rounds", "--sessions", "--locks"}},
  };
  for (const auto& [mode, more] : modes) {
    excluded.insert(excluded.end(), more.begin(), more.end());
    if (app.count(mode) == 0) continue;
    for (const char* flag : excluded) {
      if (app.count(flag) > 0) return absl::StrCat(mode, " cannot be combined with ", flag);
    }
  }
  return "";
}

}  // namespace

std::variant<Arguments, cli::Ending> ParseCommandLine(int argc, const char* const* argv) {
  Arguments arguments{.settings = {}, .out = "", .command = "lockbench compare"};
  Settings& settings = arguments.settings;
  const std::unique_ptr<CLI::App> parser = cli::NewProgram(arguments.command, kAbout);
  CLI::App& app = *parser;
  app.footer(kStatuses);
  cli::AddText(app, "--out", "DIR",
               "directory for the results and the servers' data, on the disk that you want to "
               "measure (required)",
               [&](const std::string& text) {
                 arguments.out = text;
                 return "";
               });
  AddChoices(app, "--targets", "services to measure", kKindNames, &settings.kinds);
  AddChoices(app, "--workloads", "workloads to run", kWorkloadNames, &settings.workloads);
  AddChoices(app, "--profiles", "delays to add to disks or the network", kProfileNames,
             &settings.profiles);
  app.add_flag("--goals", settings.is_short_run,
               "a short run that measures only the main ratios, for lockd or the --targets; "
               "servers are reused within a round");
  app.add_flag("--figures", settings.is_figures_run,
               "measure what the manual shows, for tests/bench/figures.py; needs all services, "
               "and reuses servers within a round");
  app.add_flag("--render", arguments.only_renders,
               "measure nothing, and write the reports again from DIR/results.json");
  cli::AddText(app, "--lockd", "[NAME=]PATH",
               "lockd executable to measure; repeat the flag to compare builds; default: the lockd "
               "next to this program",
               [&](const std::string& lines) { return TakeBuilds(lines, settings.builds); })
      ->join();
  app.option_defaults()->group("Size of the measurements");
  cli::AddText(
      app, "--in-flight", "N,...",
      "numbers of requests in flight for the workload uncontended; default 1,8,64,256,1024",
      [&](const std::string& list) { return TakeCounts(list, kInFlightMax, settings.in_flight); });
  cli::AddText(
      app, "--threads", "N,...",
      "numbers of threads for the workloads threads, shared-session and lockable, and of requests "
      "in flight for "
      "pipelined; default 1,16,256",
      [&](const std::string& list) { return TakeCounts(list, kCallersMax, settings.threads); });
  cli::AddDuration(app, "--seconds", &settings.measured,
                   {.min_ms = 100, .max_ms = 60'000, .seconds_allowed = true},
                   "duration of each measurement; default 3");
  cli::AddDuration(app, "--warmup", &settings.warm_up, {.min_ms = 50, .max_ms = 60'000},
                   "how long the load runs before each measurement; default 1s");
  cli::AddCount(app, "--rounds", &settings.rounds, 1, 100,
                "how many times each measurement is made; default 5");
  cli::AddCount(app, "--sessions", &settings.sessions, 100, 150'000,
                "number of sessions in the workloads renewal and kill; default 100000");
  cli::AddCount(app, "--locks", &settings.locks, 1'000, 5'000'000,
                "number of held locks in the workloads restart and turns; default 1000000");
  app.option_defaults()->group("Options");  // for --version
  std::optional<cli::Ending> ending = cli::Parse(app, argc, argv, "lockbench " LOCKD_VERSION);
  if (ending.has_value()) return *std::move(ending);
  if (arguments.out.empty()) return cli::Mistake(app, "--out DIR is missing");
  if (const std::string conflict = FindConflict(app); !conflict.empty())
    return cli::Mistake(app, conflict);
  if (settings.is_short_run && app.count("--targets") == 0) settings.kinds = {Kind::kLockd};
  for (int i = 1; i < argc; ++i) absl::StrAppend(&arguments.command, " ", ForShell({argv[i]}));
  return arguments;
}

}  // namespace lockd::compare
