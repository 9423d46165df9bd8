#include "tools/lockbench/command_line.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "tools/cli/help.h"

namespace lockd::lockbench {
namespace {

constexpr uint64_t kConnectionsMax = 10'000;
constexpr uint64_t kThreadsMax = 1'024;
constexpr double kRateMin = 0.001;
constexpr uint64_t kRateMax = 10'000'000;
constexpr uint64_t kSecondsMax = 24 * 3'600;
constexpr uint64_t kHeldMax = 10'000'000;
// The most names of one request, with this prefix, stay below kNamesBytesMax.
constexpr size_t kPrefixBytesMax = 200;
constexpr int64_t kTenMinutesMs = 10 * 60'000;
constexpr int64_t kHourMs = 60 * 60'000;
constexpr cli::DurationRange kHoldRange{1, kTenMinutesMs, true};
constexpr double kZipfMin = 0.01;
constexpr double kZipfMax = 4;

constexpr char kAbout[] = R"(lockbench: measures how fast a lockd cluster locks and unlocks.

A cycle is one acquire and its release. By default the loop is closed: each of
the --in-flight logical clients starts a new cycle when its previous one ends,
which finds the maximum throughput. With --rate the loop is open: cycles start
on a schedule, and a stall adds to the latency of every cycle that it delays,
which finds the latency that users would see at that rate.

  lockbench --rate 200 --arrivals random --hold 50ms..5s --check
                                            will the cluster carry this load?
  lockbench                                 64 clients, no contention
  lockbench --in-flight 1                   latency of a single client
  lockbench --threads 16                    threads that use the blocking API
  lockbench --rate 5000                     latency at 5,000 cycles a second
  lockbench --workload contended            hand-over of one lock
  lockbench --zipf 0.99 --keys 100000       a few hot locks among many
  lockbench --readers 90 --hold 1ms         readers and writers of one lock
  lockbench --locks-per-request 4           several locks, all or nothing
  lockbench --workload cached               an uncontended CachedLock
  lockbench --workload session              short-lived programs
  lockbench --api 127.0.0.1:7423            the HTTP API
  lockbench --workload try                  tries of a busy lock
  lockbench --workload idle                 what 300 idle holders cost
  lockbench --connections 5000 --rate 5000  thousands of connections
  lockbench --held 1000000 --snapshot       while a large state is saved
  lockbench --rate 1000 --timeline --seconds 60
                                            kill or restart nodes meanwhile

The comparison with other services is a separate program, which no package
includes. Build it in a checkout of lockd's source:

  cmake --preset release
  cmake --build --preset release --target lockbench-compare
  build/release/bin/lockbench compare --help

If lockbench runs on the same machine as the nodes, it competes with them for CPU.)";
constexpr char kStatuses[] =
    R"(Progress goes to stderr. Ctrl-C stops early and prints the results so far.

Exit status:
  0  success; without --check, even if --rate was not kept
  1  --check has failed, or a lock had two owners at once
  2  usage error, or too few file descriptors or threads
  3  the cluster is unavailable at the start or the end, no cycle completed,
     or an idle holder lost its lock
  4  denied by the policy)";

std::string TakeWorkload(const std::string& text, Workload* workload) {
  const auto found = absl::c_find(kWorkloadNames, text);
  if (found == kWorkloadNames.end()) {
    return absl::StrCat("\"", EscapeName(text),
                        "\" is not a workload; allowed: ", absl::StrJoin(kWorkloadNames, ", "));
  }
  *workload = static_cast<Workload>(found - kWorkloadNames.begin());
  return "";
}

std::string TakeApi(const std::string& list, std::vector<HostPort>* api) {
  if (list.find('@') != std::string::npos) return "give HOST:PORT without a user name or password";
  api->clear();
  for (const absl::string_view text : absl::StrSplit(list, ',', absl::SkipEmpty())) {
    const absl::StatusOr<HostPort> address = ParseHostPort(text);
    if (!address.ok()) return std::string(address.status().message());
    api->push_back(*address);
  }
  return api->empty() ? "the list is empty; give HOST:PORT of a node's --api-listen" : "";
}

std::string TakePrefix(const std::string& text, std::string* prefix) {
  const absl::StatusOr<std::string> bytes = UnescapeName(text);
  if (!bytes.ok()) return std::string(bytes.status().message());
  *prefix = *bytes;
  if (prefix->size() <= kPrefixBytesMax) return "";
  return absl::StrCat(prefix->size(), " bytes are too many; allowed: 0..", kPrefixBytesMax);
}

std::string TakeZipf(const std::string& text, double* zipf) {
  if (absl::SimpleAtod(text, zipf) && *zipf >= kZipfMin && *zipf <= kZipfMax) return "";
  return absl::StrCat("\"", EscapeName(text), "\" is not an exponent; allowed: ", kZipfMin, "..",
                      kZipfMax);
}

std::string TakeRate(const std::string& text, double* rate) {
  if (absl::SimpleAtod(text, rate) && *rate >= kRateMin && *rate <= kRateMax) return "";
  return absl::StrCat("\"", EscapeName(text), "\" is not a rate; allowed: ", kRateMin, "..",
                      kRateMax);
}

std::string TakeHold(const std::string& text, Arguments& arguments) {
  const size_t dots = text.find("..");
  const std::string longest = dots == std::string::npos ? text : text.substr(dots + 2);
  std::string wrong = cli::TakeDuration(text.substr(0, dots), kHoldRange, &arguments.hold_min);
  if (wrong.empty()) wrong = cli::TakeDuration(longest, kHoldRange, &arguments.hold_max);
  if (!wrong.empty() || arguments.hold_min <= arguments.hold_max) return wrong;
  return absl::StrCat(text, " is not a range; give the shorter hold first");
}

std::string TakeArrivals(const std::string& text, bool* is_random) {
  *is_random = text == "random";
  if (*is_random || text == "even") return "";
  return absl::StrCat("\"", EscapeName(text),
                      "\" is not a kind of arrivals; allowed: even, random");
}

void AddWorkloadFlags(CLI::App& app, Arguments& arguments) {
  app.option_defaults()->group("Workload");
  cli::AddText(
      app, "--workload", "NAME",
      "uncontended (default): each client has its own keys; contended: all clients share "
      "the keys; cached: threads use CachedLock, and compete if --connections is above 1; "
      "session: a new client for each cycle; http: cycles through --api; try: tries of held "
      "locks; read: linearizable reads of held locks; idle: each session only holds a lock",
      [&](const std::string& text) { return TakeWorkload(text, &arguments.workload); });
  cli::AddText(app, "--api", "HOST:PORT,...",
               "use the HTTP API at these addresses, without TLS, for the workloads http, try and "
               "read; makes http the default workload",
               [&](const std::string& list) { return TakeApi(list, &arguments.api); });
  cli::AddText(app, "--prefix", "TEXT",
               "start all lock names with this text, such as a prefix that the policy allows; a "
               "random part follows, so that runs do not collide",
               [&](const std::string& text) { return TakePrefix(text, &arguments.prefix); });
  cli::AddCount(app, "--keys", &arguments.keys, 1, kKeysMax,
                "number of lock names to choose from at random; default 16 per client, but if "
                "contended or cached 1, or 1000 with --zipf or --locks-per-request");
  cli::AddText(app, "--zipf", "S",
               absl::StrCat("choose key k with a probability proportional to 1/k^S, typically with "
                            "S = 0.99; makes contended the default workload (",
                            kZipfMin, "..", kZipfMax, ")"),
               [&](const std::string& text) { return TakeZipf(text, &arguments.zipf); });
  cli::AddCount(
      app, "--readers", &arguments.readers_percent, 0, 100,
      "percentage of cycles that lock in shared mode; makes contended the default workload")
      ->type_name("PERCENT");
  cli::AddCount(app, "--locks-per-request", &arguments.locks_per_request, 1, kNamesMax,
                "number of locks that each request acquires together; default 1");
  cli::AddText(app, "--hold", "DUR",
               absl::StrCat("how long each lock is held, or a range such as 50ms..5s to draw from "
                            "uniformly; default 0s (",
                            kHoldRange.ToString(), ")"),
               [&](const std::string& text) { return TakeHold(text, arguments); });
  cli::AddDuration(app, "--ttl", &arguments.ttl, {1'000, kHourMs},
                   "time to live of the sessions; default 10s, as in the libraries");
}

void AddLoadFlags(CLI::App& app, Arguments& arguments) {
  app.option_defaults()->group("Load");
  cli::AddCount(app, "--in-flight", &arguments.in_flight, 1, kInFlightMax,
                "number of logical clients across all connections; default 64, with --rate "
                "1024 plus twice the expected holders, and at least --connections; one per "
                "connection if cached, and 1 for "
                "session, http, try and read");
  cli::AddCount(app, "--threads", &arguments.threads, 1, kThreadsMax,
                "use the blocking API: this many threads share a BlockingClient, and each locks "
                "and unlocks a Lockable; not with --in-flight, --rate, --readers, "
                "--locks-per-request or --timeline");
  app.add_flag("--acquire", arguments.uses_acquire,
               "with --threads, call BlockingClient::Acquire instead of locking a Lockable");
  cli::AddCount(app, "--connections", &arguments.connections, 1, kConnectionsMax,
                "number of sessions, each with its own connection; those beyond --in-flight stay "
                "idle; default the smaller of 8 and --in-flight, 1 with --threads or if cached, "
                "and 300 if idle");
  cli::AddText(
      app, "--rate", "N",
      absl::StrCat("start this many cycles per second (open loop), such as 200 or 0.2, and "
                   "measure latency from when each was due (",
                   kRateMin, "..", kRateMax, ")"),
      [&](const std::string& text) { return TakeRate(text, &arguments.rate); });
  cli::AddText(
      app, "--arrivals", "KIND",
      "with --rate, even (default): at equal intervals; random: independently, as a "
      "Poisson process",
      [&](const std::string& text) { return TakeArrivals(text, &arguments.has_random_arrivals); });
  cli::AddDuration(
      app, "--backlog", &arguments.backlog, {1, kTenMinutesMs},
      "with --rate, drop a cycle that has waited this long for an idle client; default 5s");
  cli::AddCount(app, "--held", &arguments.held, 0, kHeldMax,
                "number of extra locks to hold throughout the run; default 0");
}

void AddMeasurementFlags(CLI::App& app, Arguments& arguments) {
  app.option_defaults()->group("Measurement");
  cli::AddCount(app, "--seconds", &arguments.seconds, 1, kSecondsMax,
                "how many seconds to measure; default 10");
  cli::AddDuration(app, "--warmup", &arguments.warmup, {1, kTenMinutesMs, true},
                   "how long to run the load before measuring; default 1s plus the longest hold");
  app.add_flag("--timeline", arguments.timeline,
               "report each interval, leader changes and the longest gaps without a grant, for "
               "example while you restart nodes");
  cli::AddDuration(app, "--interval", &arguments.interval, {10, kTenMinutesMs},
                   "length of a timeline interval; implies --timeline; default 1s");
  app.add_flag("--snapshot", arguments.snapshot,
               "take a snapshot on all nodes halfway through, report the cycles during it "
               "separately, and measure until it is complete");
  app.add_flag("--check", arguments.check,
               "exit with 1 if the rate was not kept, a cycle failed or a lock was lost");
  cli::AddDuration(app, "--max-p99", &arguments.max_p99, {1, kHourMs},
                   "also fail if the 99th percentile of acquires is higher; implies --check");
  app.add_flag("--json", arguments.json, "print one JSON object instead of text");
}

}  // namespace

ParsedCommandLine ParseCommandLine(int argc, const char* const* argv) {
  Arguments arguments;
  const std::unique_ptr<CLI::App> parser = cli::NewProgram("lockbench", kAbout);
  CLI::App& app = *parser;
  app.footer(kStatuses);
  cli::AddClientFlags(app, &arguments.client);
  AddLoadFlags(app, arguments);
  AddMeasurementFlags(app, arguments);
  AddWorkloadFlags(app, arguments);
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
