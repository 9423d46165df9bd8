// Progress prints status lines to stderr during a run. On a terminal, each line overwrites the
// previous one. With --timeline, the measurement prints one table row per interval instead.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKBENCH_PROGRESS_H_
#define LOCKD_TOOLS_LOCKBENCH_PROGRESS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

#include "tools/lockbench/arguments.h"
#include "tools/lockbench/measure/meter.h"

namespace lockd::lockbench {

class Progress {
 public:
  using Time = std::chrono::steady_clock::time_point;

  Progress(const Arguments& arguments, Meter& meter);

  void ShowHeld(uint64_t acquired);
  void Begin(Time now);
  // Prints the rate and the latencies since the last call or, with --timeline, the intervals that have ended since.
  void Show(Time now);
  void End(Time now);  // call this after the meter has ended its measurement

 private:
  void ShowLine(const std::string& line);
  void EndLine();
  void ShowIntervals(Time now);

  const Arguments& arguments_;
  Meter& meter_;
  const bool is_terminal_;
  bool is_line_open_ = false;
  Time began_;
  Time last_shown_;
  uint64_t cycles_shown_ = 0;
  size_t intervals_shown_ = 0;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_PROGRESS_H_
