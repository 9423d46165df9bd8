#include "tools/lockbench/measure/timeline.h"

#include <algorithm>
#include <utility>

namespace lockd::lockbench {

void Timeline::Granted(Time now, Time latency) {
  AdvanceTo(now);
  acquire_.Record(latency.count());
  AddGap({.from = last_grant_, .length = now - last_grant_});
  last_grant_ = now;
}

void Timeline::Completed(Time now) {
  AdvanceTo(now);
  ++current_.cycles;
}

void Timeline::Failed(Time now) {
  AdvanceTo(now);
  ++current_.errors;
}

void Timeline::Note(Time now, const NodeEvent& event) {
  AdvanceTo(now);
  current_.events.push_back({now, event});
}

void Timeline::AdvanceTo(Time now) {
  while (now >= current_.from + interval_ && current_.from + interval_ < planned_end_) {
    CloseInterval(interval_);
  }
}

void Timeline::End(Time now) {
  AdvanceTo(now);
  if (now > current_.from) CloseInterval(now - current_.from);
  AddGap({.from = last_grant_, .length = now - last_grant_, .has_ended = false});
}

void Timeline::CloseInterval(Time length) {
  Interval next;
  next.from = current_.from + length;
  current_.length = length;
  current_.acquire = acquire_.Summarize();
  acquire_.Clear();
  record_.intervals.push_back(std::exchange(current_, std::move(next)));
}

void Timeline::AddGap(const Gap& gap) {
  std::vector<Gap>& gaps = record_.gaps;
  if (gap.length <= (gaps.size() < kGapsMax ? Time(0) : gaps.back().length)) return;
  const auto is_shorter = [&](const Gap& other) { return other.length < gap.length; };
  gaps.insert(std::find_if(gaps.begin(), gaps.end(), is_shorter), gap);
  if (gaps.size() > kGapsMax) gaps.pop_back();
}

}  // namespace lockd::lockbench
