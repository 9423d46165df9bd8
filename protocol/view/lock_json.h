// Converts a lock to the JSON that `lockctl get`, `list` and `explain` print.
//
// Bytes other than printable ASCII are escaped as \xNN. Tokens and 64-bit ids are decimal strings.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_LOCK_JSON_H_
#define LOCKD_PROTOCOL_VIEW_LOCK_JSON_H_

#include <cstddef>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "protocol/view/records.h"

namespace lockd {

// A lock that was read together with its queue and its recently ended holds.
struct ExplainedLock {
  LockRecord lock;
};

// The top-level keys describe the oldest hold. `holders` lists all holds.
[[nodiscard]] nlohmann::ordered_json ToJson(const LockRecord& lock);
// Adds the keys `queue`, `last_ends` and `last_ends_after_index`.
[[nodiscard]] nlohmann::ordered_json ToJson(const ExplainedLock& explained);

// Returns "free", "held" or "delayed". A lock is delayed if all its holds have ended, but a
// lock-delay or `at_least` still blocks the name.
[[nodiscard]] const char* StatusOf(const LockRecord& lock);
// Returns the oldest hold, or an empty record if the lock is free.
[[nodiscard]] HoldRecord FirstHold(const LockRecord& lock);
// Returns "held", "reserved", "delayed" or "revoked".
[[nodiscard]] const char* StateOf(const HoldRecord& hold);
// Returns the sum of the permits in `lock.holders`, which may not list all holds.
[[nodiscard]] uint64_t PermitsListed(const LockRecord& lock);

// Keeps the `count` locks with the most waiters, sorted by descending number of waiters. Drops
// locks without waiters.
void KeepMostContended(size_t count, std::vector<LockRecord>* locks);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_LOCK_JSON_H_
