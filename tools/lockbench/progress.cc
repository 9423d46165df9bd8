#include "tools/lockbench/progress.h"

#include <unistd.h>

#include <iostream>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "tools/lockbench/report.h"

namespace lockd::lockbench {
namespace {

// Returns the stream for the timeline table. The table is part of the text report on stdout. With
// --json, stdout is reserved for the JSON, so the table goes to stderr.
std::ostream& TableStream(const Arguments& arguments) {
  return arguments.json ? std::cerr : std::cout;
}

}  // namespace

Progress::Progress(const Arguments& arguments, Meter& meter)
    : arguments_(arguments), meter_(meter), is_terminal_(isatty(STDERR_FILENO) == 1) {}

void Progress::ShowHeld(uint64_t acquired) {
  ShowLine(absl::StrFormat("%d of %d locks are held", acquired, arguments_.held));
}

void Progress::Begin(Time now) {
  began_ = now;
  last_shown_ = now;
  cycles_shown_ = meter_.cycles();
  EndLine();
  if (arguments_.timeline) TableStream(arguments_) << IntervalHeading() << std::flush;
}

void Progress::Show(Time now) {
  const LatencySummary recent = meter_.TakeRecent();
  if (arguments_.timeline) {
    ShowIntervals(now);
    return;
  }
  const std::chrono::duration<double> since_last = now - std::exchange(last_shown_, now);
  const std::chrono::duration<double> since_begin = now - began_;
  const uint64_t cycles = meter_.cycles() - std::exchange(cycles_shown_, meter_.cycles());
  const std::string latencies =
      recent.count > 0 ? absl::StrFormat("p50 %d us, p99 %d us, ", recent.p50_us, recent.p99_us)
                       : "";
  ShowLine(absl::StrFormat("%4.0f s of %d: %.0f cycles/s, %s%d errors", since_begin.count(),
                           arguments_.seconds, static_cast<double>(cycles) / since_last.count(),
                           latencies, meter_.errors()));
}

void Progress::End(Time now) {
  EndLine();
  if (arguments_.timeline) ShowIntervals(now);
}

void Progress::ShowLine(const std::string& line) {
  std::cerr << (is_terminal_ ? absl::StrFormat("\r%-79s", line) : line + "\n") << std::flush;
  is_line_open_ = is_terminal_;
}

void Progress::EndLine() {
  if (std::exchange(is_line_open_, false)) std::cerr << '\n';
}

void Progress::ShowIntervals(Time now) {
  const std::vector<Interval>& intervals = meter_.IntervalsAt(now);
  std::string rows;
  while (intervals_shown_ < intervals.size()) rows += ToText(intervals[intervals_shown_++]);
  TableStream(arguments_) << rows << std::flush;
}

}  // namespace lockd::lockbench
