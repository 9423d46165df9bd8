// The invariants of marks on holds (wanted, revoked) and of the table of hold ends.

#include <algorithm>
#include <functional>

#include "absl/container/btree_set.h"
#include "absl/strings/str_cat.h"
#include "server/state/invariants/invariants_walk.h"

namespace lockd::state {

std::string WantedKnown(const LockDatabase& db) {
  uint64_t wanted = 0;
  uint64_t unmarked = 0;
  std::string wrong = ForEachHold(db, [&](HoldSlot id, const HoldRecord& hold) {
    for (; hold.awaits_mark() && id != kNoRecord; id = db.locks().hold(id).next_part) {
      ++unmarked;
      if (db.locks().IsWaitedFor(id) && !db.HasBacklog()) {
        return absl::StrCat(NameOf(db, hold), " is waited for and not marked");
      }
    }
    if (!hold.spec.more || !hold.spec.more->is_wanted) return std::string();
    ++wanted;
    const HoldMarks* const marks = db.sessions()[hold.session_slot].marks.get();
    if (marks != nullptr && marks->wanted.contains(hold.acquire)) return std::string();
    return absl::StrCat("session ", hold.session, " does not know it of ", NameOf(db, hold));
  });
  uint64_t known = 0;
  (void)ForEachSession(db, [&](SessionSlot, const Session& session) {
    if (session.marks != nullptr) known += session.marks->wanted.size();
    return std::string();
  });
  if (wrong.empty() && known != wanted) wrong = absl::StrCat(known, " known, ", wanted, " wanted");
  if (wrong.empty() && unmarked != db.notices().tracked_count()) {
    wrong =
        absl::StrCat(unmarked, " await a mark, ", db.notices().tracked_count(), " are known to");
  }
  return wrong;
}

std::string RevokedKnown(const LockDatabase& db) {
  std::string wrong = ForEachSession(db, [](SessionSlot, const Session& session) {
    const std::vector<Sequence>& revoked = session.revoked();
    const bool ascends =
        std::adjacent_find(revoked.begin(), revoked.end(), std::greater_equal<>()) == revoked.end();
    if (ascends && revoked.size() <= kMarkedHoldsMax) return std::string();
    return absl::StrCat("session ", session.id, " has ", revoked.size(), " revoked acquires");
  });
  if (!wrong.empty()) return wrong;
  return ForEachHold(db, [&](HoldSlot, const HoldRecord& hold) {
    // An expired hold may already be confirmed, and only awaits the clean-up.
    if (!hold.is_revoked() || hold.deadline() <= db.time()) return std::string();
    const Session& session = db.sessions()[hold.session_slot];
    const bool is_known =
        std::binary_search(session.revoked().begin(), session.revoked().end(), hold.acquire);
    const ClusterTime latest = db.time() + ServerDurationMs(session.ttl_ms);
    if (is_known && hold.deadline() <= latest) return std::string();
    return absl::StrCat(NameOf(db, hold), " is held until ", hold.deadline(),
                        is_known ? "" : ", unknown to its session");
  });
}

std::string HoldEndsInOrder(const LockDatabase& db) {
  const HoldEnds& ends = db.hold_ends();
  uint64_t count = 0;
  uint64_t number = 0;
  ClusterTime at = ends.lost_at().value_or(ClusterTime(0));
  for (HoldEnds::RecordSlot id = ends.first(); id != kNoRecord; id = ends[id].next) {
    const bool is_next = ends.slab().Contains(id) && ++count <= ends.slab().live_count() &&
                         ends[id].number > number && ends[id].at >= at && ends[id].at <= db.time();
    if (!is_next) return absl::StrCat("after the one at ", at);
    if (ends.FindRecord(ends[id].name) != id) {
      return absl::StrCat("that of '", ends[id].name, "' is not found");
    }
    number = ends[id].number;
    at = ends[id].at;
  }
  if (count == ends.slab().live_count() && count == ends.name_count() && count <= kHoldEndsMax) {
    return "";
  }
  return absl::StrCat(count, " in order, ", ends.slab().live_count(), " remembered, ",
                      ends.name_count(), " names");
}

}  // namespace lockd::state
