#include "tools/lockbench/command_line.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/help.h"

namespace lockd::lockbench {
namespace {

constexpr uint64_t kConnectionsMax = 10'000;
constexpr uint64_t kInFlightMax = 65'536;
constexpr uint64_t kRateMax = 10'000'000;
constexpr uint64_t kSecondsMax = 24 * 3'600;
constexpr uint64_t kHeldMax = 10'000'000;
constexpr int64_t kTenMinutesMs = 10 * 60'000;
constexpr int64_t kHoldMsMax = 10'000;
constexpr double kZipfMin = 0.01;
constexpr double kZipfMax = 4;

constexpr char kAbout[] = R"(lockbench: measures how fast a lockd cluster locks and unlocks.

A cycle is one acquire and its release. By default the loop is closed: each of
--in-flight logical clients begins a cycle when its last one has ended. This
finds the highest rate. With --rate the loop is open: cycles begin on schedule,
and a stall counts against every cycle that it delays. This finds the latency
that users see at that rate. Latencies are exact to the microsecond.

  lockbench                                 64 in flight, keys of their own
  lockbench --in-flight 1                   latency of one client alone
  lockbench --rate 5000                     latency at 5,000 cycles a second
  lockbench --workload contended            hand-over of one lock
  lockbench --zipf 0.99 --keys 100000       a few hot locks among many
  lockbench --readers 90 --hold 1ms         readers and writers of one lock
  lockbench --locks-per-request 4           several locks, all or nothing
  lockbench --workload cached               CachedLock that nobody else wants
  lockbench --connections 5000 --rate 5000  thousands of connections
  lockbench --held 1000000 --snapshot       while a large state is saved
  lockbench --rate 1000 --timeline --seconds 60
                                            kill or restart nodes meanwhile

lockd beside etcd, ZooKeeper and Redis:

  lockbench compare --help

On the same machine as the cluster it takes CPU time from what it measures.)";
constexpr char kStatuses[] =
    R"(Progress goes to stderr. Ctrl-C ends the measurement and prints what there is.

Exit status: 0 ok, also when --rate was not kept; 1 a lock had two owners at
once; 2 usage, or too few file descriptors; 3 cluster unavailable, or not one
cycle was completed; 4 denied by the policy.)";

std::string TakeWorkload(const std::string& text, Workload* workload) {
  for (const Workload known : {Workload::kUncontended, Workload::kContended, Workload::kCached}) {
    if (ToString(known) != text) continue;
    *workload = known;
    return "";
  }
  return absl::StrCat("\"", EscapeName(text),
                      "\" is not a workload; allowed: uncontended, contended, cached");
}

std::string TakeZipf(const std::string& text, double* zipf) {
  if (absl::SimpleAtod(text, zipf) && *zipf >= kZipfMin && *zipf <= kZipfMax) return "";
  return absl::StrCat("\"", EscapeName(text), "\" is not an exponent; allowed: ", kZipfMin, "..",
                      kZipfMax);
}

void AddWorkloadFlags(CLI::App& app, Arguments& arguments) {
  app.option_defaults()->group("What a cycle does");
  cli::AddText(app, "--workload", "NAME",
               "uncontended (default): each client has keys of its own. contended: all want the "
               "same keys. cached: threads use CachedLock; with more than one of --connections "
               "they take the locks from each other",
               [&](const std::string& text) { return TakeWorkload(text, &arguments.workload); });
  cli::AddCount(app, "--keys", &arguments.keys, 1, kKeysMax,
                "locks to choose from at random; default: uncontended 16 for each client; else 1, "
                "or 1000 with --zipf or --locks-per-request");
  cli::AddText(app, "--zipf", "S",
               absl::StrCat("choose key k in proportion to 1/k^S; 0.99 is usual; makes contended "
                            "the default (",
                            kZipfMin, "..", kZipfMax, ")"),
               [&](const std::string& text) { return TakeZipf(text, &arguments.zipf); });
  cli::AddCount(app, "--readers", &arguments.readers_percent, 0, 100,
                "share of cycles that lock in shared mode; makes contended the default")
      ->type_name("PERCENT");
  cli::AddCount(app, "--locks-per-request", &arguments.locks_per_request, 1, kNamesMax,
                "different keys that one acquire takes together; default 1");
  cli::AddDuration(app, "--hold", &arguments.hold, {1, kHoldMsMax, true},
                   "time between grant and release; default 0s");
}

void AddLoadFlags(CLI::App& app, Arguments& arguments) {
  app.option_defaults()->group("How much load");
  cli::AddCount(app, "--in-flight", &arguments.in_flight, 1, kInFlightMax,
                "logical clients, over all connections; default 64; with --rate 1024, and at "
                "least one for each connection; cached: one for each connection");
  cli::AddCount(app, "--connections", &arguments.connections, 1, kConnectionsMax,
                "sessions, each on a connection of its own; those beyond --in-flight are idle; "
                "default 8, or --in-flight if that is less; cached: 1");
  cli::AddCount(app, "--rate", &arguments.rate, 1, kRateMax,
                "open loop: cycles a second, evenly spaced; an acquire's latency counts from "
                "when it was due");
  cli::AddDuration(app, "--backlog", &arguments.backlog, {1, kTenMinutesMs},
                   "with --rate: a cycle that finds no idle client for this long is dropped; "
                   "default 5s");
  cli::AddCount(app, "--held", &arguments.held, 0, kHeldMax,
                "locks that are acquired before and held all the time; default 0");
}

void AddMeasurementFlags(CLI::App& app, Arguments& arguments) {
  app.option_defaults()->group("What is measured");
  cli::AddCount(app, "--seconds", &arguments.seconds, 1, kSecondsMax,
                "how long to measure; default 10");
  cli::AddDuration(app, "--warmup", &arguments.warmup, {1, kTenMinutesMs, true},
                   "load before the measurement begins; default 1s");
  app.add_flag("--timeline", arguments.timeline,
               "show each interval, changes of the leader, and the longest gaps without a grant; "
               "lockbench itself stops no node");
  cli::AddDuration(app, "--interval", &arguments.interval, {10, kTenMinutesMs},
                   "of the timeline, which it turns on; default 1s");
  app.add_flag(
      "--snapshot", arguments.snapshot,
      "half way through, all nodes are asked for a snapshot; cycles meanwhile are reported "
      "by themselves, and the measurement lasts until all have one");
  app.add_flag("--json", arguments.json, "one JSON object instead of text");
}

}  // namespace

ParsedCommandLine ParseCommandLine(int argc, const char* const* argv) {
  Arguments arguments;
  const std::unique_ptr<CLI::App> parser = cli::NewProgram("lockbench", kAbout);
  CLI::App& app = *parser;
  app.footer(kStatuses);
  cli::AddClientFlags(app, &arguments.client);
  AddWorkloadFlags(app, arguments);
  AddLoadFlags(app, arguments);
  AddMeasurementFlags(app, arguments);
  app.option_defaults()->group("Options");  // for --version
  std::optional<cli::Ending> ending = cli::Parse(app, argc, argv, "lockbench " LOCKD_VERSION);
  if (ending.has_value()) return *std::move(ending);

  ending = cli::CompleteClientOptions(app, &arguments.client);
  if (ending.has_value()) return *std::move(ending);
  const std::string wrong =
      Complete(arguments, [&app](const char* flag) { return app.count(flag) > 0; });
  if (!wrong.empty()) return cli::Mistake(app, wrong);
  return arguments;
}

}  // namespace lockd::lockbench
