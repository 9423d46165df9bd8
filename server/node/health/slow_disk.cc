#include "server/node/health/slow_disk.h"

#include <algorithm>

namespace lockd::node {

void SlowDisk::OnWriteDone(LocalTime now, int64_t took_ns) {
  if (period_.writes++ == 0) period_.began = now;
  const bool is_slow_write = took_ns > threshold_ns_;
  is_last_write_slow_ = is_slow_write;
  if (!is_slow_write) has_hung_ = false;
  period_.slow_writes += is_slow_write ? 1 : 0;
  period_.slow_excess_ns += is_slow_write ? took_ns : -took_ns;
  if (period_.writes < kPeriodWritesMin || now - period_.began < kPeriodMs * kNanosPerMilli) return;
  if (period_.slow_writes > 1 && period_.slow_excess_ns > 0) {
    slow_periods_ = std::min(slow_periods_ + 1, kSlowPeriods);
    suspect_until_ = AddMs(now, kMemoryMs);
  } else {
    slow_periods_ = 0;
  }
  period_ = {};
}

void SlowDisk::OnTime(LocalTime now, int64_t in_flight_ns, bool is_hanging) {
  // The leader must know before it receives the acknowledgement of this write.
  if (in_flight_ns > threshold_ns_) is_last_write_slow_ = true;
  if (is_hanging) {
    has_hung_ = true;
    suspect_until_ = AddMs(now, kMemoryMs);
  }
  if (!suspect_until_ || now < *suspect_until_) return;
  // An idle node writes nothing, so the findings have to expire.
  suspect_until_.reset();
  has_hung_ = false;
  is_last_write_slow_ = false;
  slow_periods_ = 0;
}

}  // namespace lockd::node
