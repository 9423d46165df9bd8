// The settings of a lockbench run, and the check that they are compatible with each other.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_ARGUMENTS_H_
#define LOCKD_TOOLS_LOCKBENCH_ARGUMENTS_H_

#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include <lockd/options.h>
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "protocol/base/text.h"

namespace lockd::lockbench {

inline constexpr uint64_t kKeysMax = 10'000'000;
inline constexpr uint64_t kInFlightMax = 65'536;
// An open loop gets this many logical clients by default, in addition to those for its holds.
inline constexpr uint64_t kSpareClients = 1'024;

enum class Workload : uint8_t {
  kUncontended,  // each logical client has its own keys
  kContended,    // all logical clients compete for the same keys
  kCached,       // like kContended, but through CachedLock, with a thread per logical client
  kSession,      // each cycle creates a client, locks a key of its own, and destroys the client
  kHttp,         // like kUncontended, but through the HTTP API
  kTry,          // a cycle is one try of a held lock
  kRead,         // a cycle is one linearizable read of a held lock
  kIdle,         // each session holds one lock, and there are no cycles
};
inline constexpr std::array<absl::string_view, 8> kWorkloadNames = {
    "uncontended", "contended", "cached", "session", "http", "try", "read", "idle"};
[[nodiscard]] absl::string_view ToString(Workload workload);
// Returns whether the logical clients compete for their keys.
[[nodiscard]] inline bool Competes(Workload workload) {
  return workload == Workload::kContended || workload == Workload::kCached;
}
// Returns whether a cycle is a single call on one of the held locks, without a release.
[[nodiscard]] inline bool IsOneCall(Workload workload) {
  return workload == Workload::kTry || workload == Workload::kRead;
}
// Returns whether each logical client is a thread with a Program of its own (load/programs.h).
[[nodiscard]] inline bool HasPrograms(Workload workload) {
  return workload == Workload::kSession || workload == Workload::kHttp || IsOneCall(workload);
}

struct Arguments {
  ClientOptions client;       // All sessions of the run use its `session`.
  std::vector<HostPort> api;  // if not empty, the programs use the HTTP API at these addresses
  std::string prefix;         // of all lock names
  std::chrono::milliseconds ttl = kDefaultTtl;  // Complete copies it into `client`.
  Workload workload = Workload::kUncontended;
  uint64_t connections = 8;
  uint64_t in_flight = 64;
  // 0 for the asynchronous API. Otherwise each logical client is a thread, and after Complete this
  // equals `in_flight`.
  uint64_t threads = 0;
  bool uses_acquire = false;  // The threads call BlockingClient::Acquire.
  // After Complete succeeds, there are enough keys for one request. With kUncontended, there are
  // enough for one request per logical client.
  uint64_t keys = 0;
  double zipf = 0;  // the Zipf exponent; if 0, all keys are equally likely
  uint64_t readers_percent = 0;
  uint64_t locks_per_request = 1;
  std::chrono::milliseconds hold_min{0};  // Holds are uniformly distributed up to `hold_max`.
  std::chrono::milliseconds hold_max{0};
  double rate = 0;  // cycles per second, or 0 for a closed loop
  bool has_random_arrivals = false;
  std::chrono::milliseconds backlog{5'000};
  uint64_t seconds = 10;
  std::chrono::milliseconds warmup{1'000};
  uint64_t held = 0;      // the number of extra locks that are held throughout the run
  bool snapshot = false;  // whether the nodes take a snapshot halfway through the measurement
  bool timeline = false;
  std::chrono::milliseconds interval{1'000};
  bool json = false;
  bool check = false;
  std::chrono::milliseconds max_p99{0};  // of acquires, or 0 for no limit

  [[nodiscard]] double MeanHoldSeconds() const {
    return std::chrono::duration<double>(hold_min + hold_max).count() / 2;
  }
};

// Returns whether the command line contains `flag`, such as "--keys".
using IsGiven = absl::FunctionRef<bool(const char* flag)>;

// Fills in the defaults that depend on other flags. Returns a usage error if the settings conflict,
// and an empty string otherwise.
[[nodiscard]] std::string Complete(Arguments& arguments, IsGiven is_given);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_ARGUMENTS_H_
