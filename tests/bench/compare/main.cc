// lockbench-compare implements `lockbench compare`: it plans the measurements, makes them and writes
// the reports. It also runs the ceiling's nodes.
#include <linux/magic.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/string_view.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "protocol/base/crc32c.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/output.h"
#include "protocol/base/system.h"
#include "tests/bench/compare/ceiling/node.h"
#include "tests/bench/compare/command_line.h"
#include "tests/bench/compare/drivers/system.h"
#include "tests/bench/compare/folder.h"
#include "tests/bench/compare/measure/services.h"
#include "tests/bench/compare/measure/workloads.h"
#include "tests/bench/compare/report/tables.h"

namespace lockd::compare {
namespace {

template <typename... Parts>
void Say(const Parts&... parts) {
  std::cerr << absl::StrCat("lockbench compare: ", parts..., "\n");
}

// Removes the targets that are not installed, and resolves the paths of the lockd builds.
absl::Status FitToMachine(Settings& settings) {
  if (settings.is_short_run && !MissingPackages(Kind::kRedis).empty()) {
    return absl::NotFoundError("--goals needs redis-server (tools/install_packages compare)");
  }
  for (const Kind kind : settings.kinds) {
    const std::string missing = MissingPackages(kind);
    if (settings.is_figures_run && !missing.empty())
      return absl::NotFoundError("--figures needs " + missing);
  }
  std::erase_if(settings.kinds, [](Kind kind) {
    const std::string missing = MissingPackages(kind);
    if (missing.empty()) return false;
    Say(ToString(kind), " is skipped: it needs ", missing);
    return true;
  });
  if (settings.builds.empty()) {
    settings.builds.push_back(
        {.path = std::filesystem::path(sys::OwnProgram()).replace_filename("lockd")});
  }
  for (Build& build : settings.builds) {
    std::error_code error;
    if (!std::filesystem::is_regular_file(build.path, error) ||
        access(build.path.c_str(), X_OK) != 0) {
      return absl::NotFoundError(absl::StrCat("--lockd: ", build.path, " is not a program"));
    }
    build.path = std::filesystem::absolute(build.path, error);
  }
  return absl::OkStatus();
}

// "2 cores (AMD EPYC), 24 GiB, Linux 6.1.0"
std::string DescribeMachine() {
  const std::string info = ReadFile("/proc/cpuinfo");
  utsname system{};
  uname(&system);
  std::string model = system.machine;
  if (const size_t line = info.find("model name"); line != std::string::npos) {
    const size_t begin = info.find(": ", line) + 2;
    model = info.substr(begin, info.find('\n', begin) - begin);
  }
  const int64_t bytes = sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
  return absl::StrFormat("%d cores (%s), %d GiB, Linux %s", std::thread::hardware_concurrency(),
                         model, (bytes >> 30) + 1, system.release);
}

Results FreshResults(const Arguments& arguments) {
  const auto checksum = [](const std::filesystem::path& program) {
    return absl::StrFormat("%08x", Crc32c(ReadFile(program)));
  };
  Results results{arguments.command, absl::FormatTime("%F", absl::Now(), absl::LocalTimeZone()),
                  ConditionsOf(arguments.settings)};
  results.conditions["machine"] = DescribeMachine();
  results.conditions["the checksum of this program"] =
      checksum(sys::OwnProgram());  // contains the client library
  for (const Build& build : arguments.settings.builds) {
    results.conditions["the checksum of " + Target{Kind::kLockd, build}.Name()] =
        checksum(build.path);
  }
  return results;
}

void SayPlan(size_t planned, const std::vector<Step>& left, const Settings& settings,
             const Folder& folder) {
  const uint64_t seconds = EstimatedSeconds(left, settings);
  Say(left.size(), " of ", planned, " measurements to make, in about ",
      seconds < 120 ? absl::StrCat(seconds, " s") : absl::StrCat((seconds + 30) / 60, " minutes"));
  struct statfs disk {};
  if (statfs(folder.path().c_str(), &disk) == 0 && disk.f_type == TMPFS_MAGIC) {
    Say(folder.path().string(),
        " is in memory: syncs cost nothing there; put --out on a disk for realistic results");
  }
}

void SayWhatProfilesSkip(const Settings& settings) {
  for (const Profile profile : settings.profiles) {
    const auto say = [profile](auto skipped) {
      const absl::string_view why = WhyNotUnder(profile, skipped);
      if (!why.empty()) Say(ToString(skipped), " is skipped under ", ToString(profile), ": ", why);
    };
    for (const Kind kind : settings.kinds) say(kind);
    for (const Workload workload : settings.workloads) say(workload);
  }
}

// Measures one step and prints the result. Keeps the servers' output only if the step failed.
absl::StatusOr<Figures> MeasureAloud(const Step& step, Measurer& measurer, const Folder& folder) {
  std::string name = absl::StrCat("round-", step.round, "-", ToString(step.workload), "-",
                                  step.load, "-", step.target.Name());
  if (step.profile != Profile::kNone) absl::StrAppend(&name, "-", ToString(step.profile));
  std::cerr << name << ":";
  const std::filesystem::path kept_log = folder.path() / (name + ".log");
  absl::StatusOr<Figures> figures = measurer.Measure(step, kept_log);
  if (figures.ok()) {
    for (const auto& [figure, value] : *figures)
      std::cerr << " " << figure << "=" << FormatNumber(value);
    std::error_code ignored;
    std::filesystem::remove(kept_log, ignored);
  } else if (StopSignal() == 0) {
    std::cerr << " failed: " << figures.status().message() << "; see " << kept_log.string();
  }
  std::cerr << "\n";
  return figures;
}

int Refuse(const absl::Status& why, int exit_status) {
  Say(why.message());
  return exit_status;
}

int Render(const Folder& folder) {
  const absl::StatusOr<Results> results = folder.ReadResults();
  if (!results.ok()) return Refuse(results.status(), kExitUsage);
  const absl::Status saved = folder.SaveReports(*results);
  if (!saved.ok()) return Refuse(saved, kExitNotWritten);
  std::cout << ToMarkdown(*results);
  return kExitOk;
}

int RunComparison(Arguments arguments) {
  if (arguments.only_renders) return Render(Folder(arguments.out));
  const Settings& settings = arguments.settings;
  const absl::Status fitted = FitToMachine(arguments.settings);
  if (!fitted.ok()) return Refuse(fitted, kExitUsage);
  SayWhatProfilesSkip(settings);
  const std::vector<Step> plan = Plan(settings);
  if (plan.empty()) {
    Say("none of the selected targets supports the selected workloads; change --targets, "
        "--workloads, --threads or --profiles");
    return kExitUsage;
  }
  Folder folder(arguments.out);
  absl::StatusOr<Results> results = folder.Open(FreshResults(arguments));
  if (!results.ok()) return Refuse(results.status(), kExitUsage);

  CatchStopSignals();
  const std::vector<Step> steps = StepsLeft(plan, *results);
  SayPlan(plan.size(), steps, settings, folder);
  Measurer measurer(settings, folder.path() / "data");
  for (const Step& step : steps) {
    if (StopSignal() != 0) break;
    std::cerr << "[" << results->measurements.size() + 1 << "/" << plan.size() << "] ";
    absl::StatusOr<Figures> figures = MeasureAloud(step, measurer, folder);
    if (!figures.ok()) continue;
    results->measurements.push_back({PointOf(step), step.round, *std::move(figures)});
    const absl::Status saved = folder.SaveResults(*results);
    if (!saved.ok()) return Refuse(saved, kExitNotWritten);
  }

  const absl::Status saved = folder.SaveReports(*results);
  if (!saved.ok()) return Refuse(saved, kExitNotWritten);
  if (StopSignal() == 0) std::cout << ToMarkdown(*results) << std::flush;
  const size_t missing = StepsLeft(plan, *results).size();
  if (missing > 0)
    Say(missing, " of ", plan.size(),
        " measurements are missing; run the same command again to resume");
  if (StopSignal() != 0) return kExitSignalBase + StopSignal();
  return missing == 0 ? kExitOk : kExitUnavailable;
}

int CeilingMain(int argc, char** argv) {
  const auto port = [argv](int i) { return static_cast<uint16_t>(std::atoi(argv[i])); };
  std::vector<uint16_t> followers;
  for (int i = 3; i < argc; ++i) followers.push_back(port(i));
  std::cerr << "ceiling: " << ceiling::RunNode(port(2), followers).message() << "\n";
  return kExitUnavailable;
}

int Main(int argc, char** argv) {
  if (argc > 2 && absl::string_view(argv[1]) == ceiling::kNodeCommand)
    return CeilingMain(argc, argv);
  std::variant<Arguments, cli::Ending> parsed = ParseCommandLine(argc, argv);
  if (const auto* ending = std::get_if<cli::Ending>(&parsed)) return cli::Leave(*ending);
  return RunComparison(std::get<Arguments>(std::move(parsed)));
}

}  // namespace
}  // namespace lockd::compare

int main(int argc, char** argv) {
  return lockd::Finish("lockbench compare", lockd::compare::Main(argc, argv));
}
