#include "tests/bench/compare/drivers/driver.h"

#include "protocol/base/time.h"
#include "tests/bench/compare/drivers/system.h"

namespace lockd::compare {

absl::Status Driver::RunUntil(absl::FunctionRef<bool()> is_over) {
  constexpr int64_t kSilenceNsMax = 30'000 * kNanosPerMilli;
  int64_t heard_ns = NowNs();
  while (status_.ok() && !is_over()) {
    if (StopSignal() != 0) return absl::CancelledError("interrupted");
    const uint64_t calls_before = calls_done_;
    Poll();
    if (calls_done_ != calls_before) {
      heard_ns = NowNs();
    } else if (NowNs() - heard_ns > kSilenceNsMax) {
      return absl::DeadlineExceededError("no answer for 30 s");
    }
  }
  return status_;
}

absl::Status Driver::RunFor(int64_t ms) {
  const int64_t end_ns = NowNs() + ms * kNanosPerMilli;
  return RunUntil([end_ns] { return NowNs() >= end_ns; });
}

absl::Status Driver::AwaitCalls(uint64_t count) {
  const uint64_t end = calls_done_ + count;
  return RunUntil([this, end] { return calls_done_ >= end; });
}

}  // namespace lockd::compare
