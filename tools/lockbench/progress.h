// Progress: what is shown while a run goes on. At a terminal, each line replaces the one before.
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
  // The rate since the last call; with a timeline, the intervals that have ended since.
  void Show(Time now);
  void End(Time now);  // after the meter's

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
