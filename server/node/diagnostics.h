// Diagnostic data that a node offers to operators in addition to its status.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_DIAGNOSTICS_H_
#define LOCKD_SERVER_NODE_DIAGNOSTICS_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/latencies.h"
#include "protocol/lock.pb.h"
#include "protocol/view/jobs.h"

namespace lockd::node {

struct FollowerLag {
  NodeId node_id;
  uint64_t entries = 0;      // entries of the leader's log that it lacks
  bool is_connected = true;  // it has responded within an election timeout
};

// Compared with LatencyHistogram, this reaches further and has fewer buckets, because there are two
// for each prefix.
struct DurationHistogram {
  static constexpr std::array<uint32_t, 12> kBoundsMs = {
      10,     100,     1'000,   3'000,     10'000,     30'000,
      60'000, 300'000, 900'000, 3'600'000, 21'600'000, 86'400'000};

  void Record(uint32_t ms) {
    size_t bucket = 0;
    while (bucket < kBoundsMs.size() && ms > kBoundsMs[bucket]) ++bucket;
    ++counts[bucket];
    sum_ms += ms;
  }

  std::array<uint64_t, kBoundsMs.size() + 1> counts{};  // not cumulative; the last has no bound
  uint64_t sum_ms = 0;
};

struct PrefixMetrics {
  std::string prefix;
  DurationHistogram waits;
  DurationHistogram holds;
  uint64_t oldest_hold_ms = 0;
  uint64_t held_locks = 0;  // without the delayed ones
  uint64_t waiters = 0;
};

struct LongHold {
  std::string name;
  SessionId session;
  std::string owner_id;
  WallTime granted_wall;
  uint32_t waiters = 0;
};

struct JobReport {
  // Immutable, so another thread may read it. Null before the first scan has ended. It is not
  // filtered by the policy: show only its totals, and the jobs that the configuration names.
  std::shared_ptr<const JobTable> all;
  std::vector<const ScheduledJob*> readable;            // points into `all`
  std::vector<const ScheduledJob*> markers_readable{};  // the same, but their `lock` is not
  bool is_complete = true;                              // false if these two may lack a job
  WallTime now;
};

struct Diagnostics {
  LatencyValues latencies;
  std::vector<FollowerLag> followers;    // on a leader: the other members, by node id
  std::vector<pb::LockEvent> last_lost;  // holds that ended without a release, oldest first
  std::vector<PrefixMetrics> prefixes{};
  std::vector<LongHold> longest_holds{};  // oldest first
  uint64_t delayed_locks = 0;             // closed and restored holds at the last scan
  JobReport jobs{};
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_DIAGNOSTICS_H_
