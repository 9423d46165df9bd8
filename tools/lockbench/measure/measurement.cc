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

}  // namespace lockd::lockbench
