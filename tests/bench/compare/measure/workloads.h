// Measurer runs the steps of a comparison, from starting their servers to removing their data.
//
// Threading: the main thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_MEASURE_WORKLOADS_H_
#define LOCKD_TESTS_BENCH_COMPARE_MEASURE_WORKLOADS_H_

#include <filesystem>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "tests/bench/compare/measure/servers.h"
#include "tests/bench/compare/plan.h"
#include "tests/bench/compare/results.h"

namespace lockd::compare {

class Measurer {
 public:
  // The constructor and the destructor remove the directory `data`.
  Measurer(const Settings& settings, std::filesystem::path data);
  ~Measurer();

  // If the step fails, the output of its servers is moved to `kept_log`.
  [[nodiscard]] absl::StatusOr<Figures> Measure(const Step& step,
                                                const std::filesystem::path& kept_log);

 private:
  void RemoveAll();

  const Settings& settings_;
  const std::filesystem::path data_;
  // With --goals or --figures, the steps of one round and profile share their servers, by Step::ServersName.
  std::map<std::string, Servers> servers_;
  Step previous_;
};

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_MEASURE_WORKLOADS_H_
