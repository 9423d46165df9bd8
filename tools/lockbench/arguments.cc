#include "tools/lockbench/arguments.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"

namespace lockd::lockbench {
namespace {

constexpr uint64_t kDefaultConnections = 8;
constexpr uint64_t kDefaultKeysPerClient = 16;
constexpr uint64_t kDefaultKeysToSpreadOver = 1'000;
constexpr uint64_t kDefaultIdleSessions = 300;
constexpr uint64_t kCachedThreadsMax = 256;
constexpr uint64_t kProgramsMax = 256;
// Stays below kMarkedHoldsMax, the number of holds that one reply can report as wanted.
constexpr uint64_t kCachedKeysMax = 1'000;
constexpr uint64_t kIntervalsMax = 100'000;
// The HTTP programs do not renew their leases, so the TTL must outlast a hold by this much.
constexpr std::chrono::milliseconds kHttpTtlReserve{500};

uint64_t DefaultKeys(const Arguments& arguments) {
  if (arguments.workload == Workload::kIdle) return arguments.connections;
  if (!Competes(arguments.workload)) {
    return std::max(kDefaultKeysPerClient, arguments.locks_per_request) * arguments.in_flight;
  }
  return arguments.zipf > 0 || arguments.locks_per_request > 1 ? kDefaultKeysToSpreadOver : 1;
}

// Each hold occupies a client, and twice their mean number covers random arrivals.
uint64_t DefaultClientsOfOpenLoop(const Arguments& arguments, IsGiven is_given) {
  const double holds = arguments.rate * arguments.MeanHoldSeconds();
  uint64_t clients = std::min(kSpareClients + static_cast<uint64_t>(2 * holds), kInFlightMax);
  if (is_given("--keys") && !Competes(arguments.workload)) {
    clients = std::min(clients, arguments.keys / arguments.locks_per_request);
  }
  return std::max({clients, kSpareClients, arguments.connections});
}

void FillInDefaults(Arguments& arguments, IsGiven is_given) {
  if (!is_given("--workload") && (is_given("--zipf") || is_given("--readers"))) {
    arguments.workload = Workload::kContended;
  }
  if (!is_given("--workload") && is_given("--api")) arguments.workload = Workload::kHttp;
  const bool has_threads =
      arguments.workload == Workload::kCached || HasPrograms(arguments.workload);
  if (is_given("--interval")) arguments.timeline = true;
  if (is_given("--max-p99")) arguments.check = true;
  if (!is_given("--warmup")) arguments.warmup += arguments.hold_max;
  arguments.client.session.owner_id = "lockbench";
  // A TTL above the default costs an HTTP acquire another commit, so only long holds get one.
  if (!is_given("--ttl") && !arguments.api.empty() &&
      arguments.hold_max > std::chrono::seconds(1)) {
    arguments.ttl += arguments.hold_max;
  }
  arguments.client.session.ttl = arguments.ttl;
  if (is_given("--threads")) {
    arguments.in_flight = arguments.threads;
  } else if (!is_given("--in-flight") && has_threads) {
    arguments.in_flight = is_given("--connections") ? arguments.connections : 1;
  } else if (!is_given("--in-flight") && arguments.rate > 0) {
    arguments.in_flight = DefaultClientsOfOpenLoop(arguments, is_given);
  }
  if (has_threads) arguments.threads = arguments.in_flight;
  if (HasPrograms(arguments.workload)) {
    arguments.connections = arguments.in_flight;
  } else if (arguments.workload == Workload::kIdle) {
    if (!is_given("--connections")) arguments.connections = kDefaultIdleSessions;
    arguments.in_flight = 0;
  } else if (!is_given("--connections")) {
    arguments.connections =
        arguments.threads > 0 ? 1 : std::min(kDefaultConnections, arguments.in_flight);
  }
  if (!is_given("--keys")) arguments.keys = DefaultKeys(arguments);
  if (IsOneCall(arguments.workload)) arguments.held = std::max(arguments.held, arguments.keys);
}

// Returns the flags that a workload has no use for.
std::vector<const char*> ExcludedBy(Workload workload) {
  if (workload == Workload::kHttp) return {"--connections", "--acquire"};
  if (workload == Workload::kSession) return {"--connections", "--acquire", "--api"};
  if (IsOneCall(workload)) return {"--connections", "--acquire", "--hold"};
  if (workload != Workload::kIdle) return {"--api"};
  return {"--api",  "--in-flight",         "--threads",  "--acquire",  "--keys",   "--hold",
          "--rate", "--locks-per-request", "--timeline", "--interval", "--max-p99"};
}

std::string CheckOwnKeys(const Arguments& arguments, IsGiven is_given) {
  for (const char* flag : {"--zipf", "--readers"}) {
    if (!is_given(flag)) continue;
    return absl::StrCat(flag, " needs keys that the clients share; remove --workload ",
                        ToString(arguments.workload));
  }
  const uint64_t needed = arguments.in_flight * arguments.locks_per_request;
  if (arguments.keys >= needed) return "";
  return absl::StrCat("--keys: ", arguments.keys, " is too few to give separate keys to ",
                      arguments.in_flight, " clients; allowed: ", needed, "..", kKeysMax,
                      ", or --workload contended");
}

std::string CheckThreads(const Arguments& arguments, IsGiven is_given) {
  if (is_given("--threads") && is_given("--in-flight")) {
    return "--in-flight cannot be combined with --threads, because each thread has one cycle in "
           "flight; remove one of them";
  }
  for (const char* flag :
       {"--rate", "--readers", "--locks-per-request", "--timeline", "--interval"}) {
    if (!is_given(flag)) continue;
    return absl::StrCat(flag, " cannot be combined with ",
                        is_given("--threads")
                            ? "--threads"
                            : absl::StrCat("--workload ", ToString(arguments.workload)),
                        "; remove one of them");
  }
  return "";
}

std::string CheckCached(const Arguments& arguments, IsGiven is_given) {
  const auto too_many = [](const char* flag, uint64_t count, uint64_t max) {
    return absl::StrCat(flag, ": ", count, " are too many for --workload cached; allowed: 1..",
                        max);
  };
  if (arguments.connections > kCachedThreadsMax) {
    return too_many("--connections", arguments.connections, kCachedThreadsMax);
  }
  if (arguments.in_flight > kCachedThreadsMax) {
    return too_many(is_given("--threads") ? "--threads" : "--in-flight", arguments.in_flight,
                    kCachedThreadsMax);
  }
  return arguments.keys > kCachedKeysMax ? too_many("--keys", arguments.keys, kCachedKeysMax) : "";
}

std::string CheckPrograms(const Arguments& arguments, IsGiven is_given) {
  if (arguments.in_flight > kProgramsMax) {
    return absl::StrCat(is_given("--threads") ? "--threads: " : "--in-flight: ",
                        arguments.in_flight, " are too many for --workload ",
                        ToString(arguments.workload), "; allowed: 1..", kProgramsMax);
  }
  if (arguments.workload == Workload::kHttp && arguments.api.empty()) {
    return "--workload http needs --api, with the address of a node's --api-listen";
  }
  if (!arguments.api.empty() && !arguments.client.tls.authority.empty()) {
    return "--api does not support TLS; measure a cluster without certificates";
  }
  const std::chrono::milliseconds ttl_min = arguments.hold_max + kHttpTtlReserve;
  if (!arguments.api.empty() && arguments.ttl < ttl_min) {
    return absl::StrCat("--ttl: leases of --api are not renewed; allowed with this --hold: ",
                        FormatDurationMs(ttl_min.count()), " or more");
  }
  return "";
}

std::string CheckAnyWorkload(const Arguments& arguments, IsGiven is_given) {
  if (arguments.uses_acquire && (!is_given("--threads") || arguments.connections > 1 ||
                                 arguments.workload == Workload::kCached)) {
    return "--acquire needs --threads, and uses the client's one session; it cannot be combined "
           "with "
           "more --connections, or with --workload cached";
  }
  if (is_given("--backlog") && arguments.rate == 0) {
    return "--backlog needs --rate: a closed loop has no backlog";
  }
  if (is_given("--arrivals") && arguments.rate == 0) {
    return "--arrivals needs --rate: a closed loop has no schedule";
  }
  if (arguments.zipf > 0 && arguments.keys == 1) {
    return "--zipf needs more than one key; raise --keys, or leave it out";
  }
  if (arguments.keys < arguments.locks_per_request) {
    return absl::StrCat("--keys: ", arguments.keys, " is too few for --locks-per-request ",
                        arguments.locks_per_request, "; allowed: ", arguments.locks_per_request,
                        "..", kKeysMax);
  }
  if (arguments.hold_max >= std::chrono::seconds(arguments.seconds)) {
    return absl::StrCat("--hold: no cycle of ", FormatDurationMs(arguments.hold_max.count()),
                        " ends within --seconds ", arguments.seconds, "; raise --seconds");
  }
  const auto interval_ms_min =
      static_cast<int64_t>((arguments.seconds * 1'000 + kIntervalsMax - 1) / kIntervalsMax);
  if (arguments.timeline && arguments.interval.count() < interval_ms_min) {
    return absl::StrCat("--interval: a timeline has at most ", kIntervalsMax,
                        " intervals; allowed with --seconds ", arguments.seconds, ": ",
                        FormatDurationMs(interval_ms_min), " or more");
  }
  return "";
}

}  // namespace

absl::string_view ToString(Workload workload) {
  return kWorkloadNames[static_cast<size_t>(workload)];
}

std::string Complete(Arguments& arguments, IsGiven is_given) {
  FillInDefaults(arguments, is_given);
  for (const char* flag : ExcludedBy(arguments.workload)) {
    if (!is_given(flag)) continue;
    return absl::StrCat(flag, " cannot be combined with --workload ", ToString(arguments.workload),
                        "; remove one of them");
  }
  std::string wrong = arguments.threads > 0 ? CheckThreads(arguments, is_given) : "";
  if (wrong.empty() && !Competes(arguments.workload)) wrong = CheckOwnKeys(arguments, is_given);
  if (wrong.empty() && HasPrograms(arguments.workload)) wrong = CheckPrograms(arguments, is_given);
  if (wrong.empty() && arguments.workload == Workload::kCached)
    wrong = CheckCached(arguments, is_given);
  return wrong.empty() ? CheckAnyWorkload(arguments, is_given) : wrong;
}

}  // namespace lockd::lockbench
