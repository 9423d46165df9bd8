// The settings of a lockbench run, and the check that they are compatible with each other.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_ARGUMENTS_H_
#define LOCKD_TOOLS_LOCKBENCH_ARGUMENTS_H_

#include <chrono>
#include <cstdint>
#include <string>

#include <lockd/options.h>
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"

namespace lockd::lockbench {

inline constexpr uint64_t kKeysMax = 10'000'000;

enum class Workload : uint8_t {
  kUncontended,  // each logical client has its own keys
  kContended,    // all logical clients compete for the same keys
  kCached,       // like kContended, but through CachedLock, with a thread per logical client
};
[[nodiscard]] absl::string_view ToString(Workload workload);

struct Arguments {
  ClientOptions client;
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
  std::chrono::milliseconds hold{0};
  uint64_t rate = 0;  // cycles per second, or 0 for a closed loop
  std::chrono::milliseconds backlog{5'000};
  uint64_t seconds = 10;
  std::chrono::milliseconds warmup{1'000};
  uint64_t held = 0;      // the number of extra locks that are held throughout the run
  bool snapshot = false;  // whether the nodes take a snapshot halfway through the measurement
  bool timeline = false;
  std::chrono::milliseconds interval{1'000};
  bool json = false;
};

// Returns whether the command line contains `flag`, such as "--keys".
using IsGiven = absl::FunctionRef<bool(const char* flag)>;

// Fills in the defaults that depend on other flags. Returns a usage error if the settings conflict,
// and an empty string otherwise.
[[nodiscard]] std::string Complete(Arguments& arguments, IsGiven is_given);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_ARGUMENTS_H_
