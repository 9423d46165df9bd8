#include "tools/lockbench/compare/command_line.h"

#include <CLI/CLI.hpp>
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
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "protocol/base/text.h"

namespace lockd::compare {
namespace {

// More would not fit into the sequence windows of lockd's 8 sessions, nor into etcd's flow control.
constexpr uint64_t kInFlightMax = 4'096;

constexpr char kAbout[] =
    "lockbench compare: measures lockd beside other lock services, and beside the ceiling: the\n"
    "least work that any service with three durable nodes must do.\n\n"
    "It starts and stops all servers itself, on loopback. Targets take turns. After an\n"
    "interruption the same command goes on where it stopped.\n\n"
    "  lockbench compare --out all\n"
    "  lockbench compare --out goals --targets ceiling,lockd,lockd-raw,redis\n"
    "  lockbench compare --out tuning --targets lockd-raw --workloads uncontended \\\n"
    "      --lockd old=/tmp/lockd --lockd new=build/release/bin/lockd";
constexpr char kStatuses[] =
    "Tables go to stdout, progress to stderr. DIR gets report.html, report.md, results.csv and\n"
    "results.json. Exit status: 0 ok, 2 usage, or DIR has results of other settings, 3 a\n"
    "measurement failed, 4 results not written, 128+n interrupted by signal n.";

// A list of `names`, as values of their enum, in its order. The default is all.
template <typename Enum, size_t Count>
void AddChoices(CLI::App& app, const std::string& flag,
                const std::array<absl::string_view, Count>& names, std::vector<Enum>* chosen) {
  for (size_t i = 0; i < Count; ++i) chosen->push_back(static_cast<Enum>(i));
  const std::string allowed = absl::StrJoin(names, ", ");
  cli::AddText(app, flag, "NAME,...", allowed + "; default: all",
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

// These two return what is wrong with the text, or nothing.
std::string TakeInFlight(const std::string& list, std::vector<uint64_t>& in_flight) {
  std::set<uint64_t> values;
  for (const absl::string_view text : absl::StrSplit(list, ',')) {
    uint64_t value = 0;
    if (!absl::SimpleAtoi(text, &value) || value < 1 || value > kInFlightMax) {
      return absl::StrCat("\"", EscapeName(text), "\" is not allowed; allowed: 1..", kInFlightMax);
    }
    values.insert(value);
  }
  in_flight.assign(values.begin(), values.end());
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

std::string ForShell(const std::string& word) {
  if (IsMadeOf(word, "._-/,=@")) return word;
  return absl::StrCat("'", absl::StrReplaceAll(word, {{"'", "'\\''"}}), "'");
}

}  // namespace

std::variant<Arguments, cli::Ending> ParseCommandLine(int argc, const char* const* argv) {
  Arguments arguments{.settings = {}, .out = "", .command = "lockbench compare"};
  Settings& settings = arguments.settings;
  CLI::App app(kAbout, arguments.command);
  app.footer(kStatuses);
  cli::AddText(app, "--out", "DIR", "for the results and the servers' data; on the disk to measure",
               [&](const std::string& text) {
                 arguments.out = text;
                 return "";
               });
  AddChoices(app, "--targets", kKindNames, &settings.kinds);
  AddChoices(app, "--workloads", kWorkloadNames, &settings.workloads);
  cli::AddText(app, "--lockd", "[NAME=]PATH",
               "a build of lockd; several take turns; default: the one beside this program",
               [&](const std::string& lines) { return TakeBuilds(lines, settings.builds); })
      ->join();
  cli::AddText(app, "--in-flight", "N,...", "of uncontended; default 1,8,64,256,1024",
               [&](const std::string& list) { return TakeInFlight(list, settings.in_flight); });
  cli::AddCount(app, "--seconds", &settings.seconds, 1, 60, "of each measurement; default 3");
  cli::AddCount(app, "--rounds", &settings.rounds, 1, 100, "default 5");
  cli::AddCount(app, "--sessions", &settings.sessions, 100, 150'000,
                "of renewal and kill; default 100000");
  cli::AddCount(app, "--locks", &settings.locks, 1'000, 5'000'000,
                "of restart and turns; default 1000000");
  std::optional<cli::Ending> ending = cli::Parse(app, argc, argv, "lockbench " LOCKD_VERSION);
  if (ending.has_value()) return *std::move(ending);
  if (arguments.out.empty()) return cli::Mistake(app, "--out DIR is missing");
  for (int i = 1; i < argc; ++i) absl::StrAppend(&arguments.command, " ", ForShell(argv[i]));
  return arguments;
}

}  // namespace lockd::compare
