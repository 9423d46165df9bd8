// What a run of lockbench is to do, and which of its settings fit together.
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
  kUncontended,  // each logical client has keys of its own
  kContended,    // all logical clients want the same keys
  kCached,       // the same through CachedLock; each logical client is a thread
};
[[nodiscard]] absl::string_view ToString(Workload workload);

struct Arguments {
  ClientOptions client;
  Workload workload = Workload::kUncontended;
  uint64_t connections = 8;
  uint64_t in_flight = 64;
  uint64_t keys = 0;  // once complete: enough for a request; uncontended, for one of each client
  double zipf = 0;    // the exponent; 0: all keys are equally likely
  uint64_t readers_percent = 0;
  uint64_t locks_per_request = 1;
  std::chrono::milliseconds hold{0};
  uint64_t rate = 0;  // cycles a second; 0: closed loop
  std::chrono::milliseconds backlog{5'000};
  uint64_t seconds = 10;
  std::chrono::milliseconds warmup{1'000};
  uint64_t held = 0;      // locks that are held all the time
  bool snapshot = false;  // the nodes take one in the middle of the measurement
  bool timeline = false;
  std::chrono::milliseconds interval{1'000};
  bool json = false;
};

// Whether the command line has this flag, such as "--keys".
using IsGiven = absl::FunctionRef<bool(const char* flag)>;

// Fills in the defaults that depend on other flags. Returns what does not fit together, or nothing.
[[nodiscard]] std::string Complete(Arguments& arguments, IsGiven is_given);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_ARGUMENTS_H_
