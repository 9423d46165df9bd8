#include "tools/lockbench/measure/measurement.h"

#include <algorithm>

namespace lockd::lockbench {

uint64_t Measurement::Cycles() const {
  return release.count + (snapshot.has_value() ? snapshot->release.count : 0);
}

double Measurement::CyclesPerSecond() const {
  return elapsed_s > 0 ? static_cast<double>(Cycles()) / elapsed_s : 0;
}

std::optional<double> Measurement::ClientCpuPer1000() const {
  if (Cycles() == 0) return std::nullopt;
  return client_cpu_s * 1'000.0 / static_cast<double>(Cycles());
}

uint64_t Measurement::Unfinished() const {
  return schedule.due - std::min(schedule.due, schedule.dropped + Cycles() + errors);
}

// Even a cluster that keeps up still has the most recent cycles in flight at the end.
bool WasRateKept(const Arguments& arguments, const Measurement& measurement) {
  const auto last_ms = static_cast<uint64_t>(50 + arguments.hold.count());
  const uint64_t due = measurement.schedule.due;
  const uint64_t excused = std::max(due / 100, arguments.rate * last_ms / 1'000) + 1;
  return measurement.schedule.dropped == 0 && measurement.Cycles() > 0 &&
         measurement.Cycles() + excused >= due;
}

}  // namespace lockd::lockbench
