// One lock as JSON, with the keys that `lockctl get`, `list` and `explain` have.
//
// Bytes that are not printable ASCII come out as \xNN; tokens and 64-bit ids are decimal strings.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_LOCK_JSON_H_
#define LOCKD_PROTOCOL_VIEW_LOCK_JSON_H_

#include <cstddef>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "protocol/view/records.h"

namespace lockd {

// A lock that was read with its queue and its last ends.
struct ExplainedLock {
  LockRecord lock;
};

// The first keys describe the oldest hold, as if there were no other; `holders` has all.
[[nodiscard]] nlohmann::ordered_json ToJson(const LockRecord& lock);
// ... and `queue`, `last_ends`, `last_ends_after_index`.
[[nodiscard]] nlohmann::ordered_json ToJson(const ExplainedLock& explained);

// "free", "held", or "delayed": nobody has it, and nobody gets it for a time.
[[nodiscard]] const char* StatusOf(const LockRecord& lock);
// The oldest hold, of a held lock.
[[nodiscard]] HoldRecord FirstHold(const LockRecord& lock);
// Returns "held", "reserved", "delayed" or "revoked".
[[nodiscard]] const char* StateOf(const HoldRecord& hold);
// Returns the sum of the permits in `lock.holders`, which may not list all holds.
[[nodiscard]] uint64_t PermitsListed(const LockRecord& lock);

// Leaves so many locks, those for which most wait; none for which nobody does.
void KeepMostContended(size_t count, std::vector<LockRecord>* locks);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_LOCK_JSON_H_
