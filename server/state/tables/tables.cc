#include "server/state/tables/tables.h"

#include <limits>
#include <variant>

#include "protocol/base/check.h"
#include "server/state/fields.h"

namespace lockd::state {

uint64_t Tables::NextNumber() {
  LOCKD_CHECK(last_number < uint64_t{std::numeric_limits<int64_t>::max()},
              "the counter is used up");
  return ++last_number;
}

HoldSlot Tables::WholeOf(HoldSlot hold) const {
  const HoldRecord& record = locks.hold(hold);
  if (!record.is_part()) return hold;
  // A delayed hold has no session, but all its records share one deadline.
  if (record.state() == HoldState::kClosed) {
    return std::get<HoldSlot>(deadlines.Get(record.deadline_handle).owner);
  }
  return sessions.FindHold(record.session_slot, record.acquire);
}

bool Tables::IsRestored(const HoldRecord& hold) const {
  if (hold.session_slot == kNoRecord) return false;
  const Session& session = sessions[hold.session_slot];
  return session.ended && session.end_reason == SessionEndReason::kRefounded;
}

bool Tables::IsLockDelay(const HoldRecord& hold) const {
  if (!hold.is_closed()) return false;
  const HoldSlot whole = std::get<HoldSlot>(deadlines.Get(hold.deadline_handle).owner);
  return hold.deadline() > hold.granted_at + locks.hold(whole).spec.more->at_least_ms;
}

uint64_t Tables::NamesOf(AcquireRef ref) const {
  uint64_t names = 0;
  HoldSlot part = ref.is_waiting() ? locks.waiter(ref.waiter()).reserved : ref.hold();
  for (; part != kNoRecord; part = locks.hold(part).next_part) ++names;
  return names;
}

void Tables::SumYoung() {
  sessions.SumYoung();
  locks.SumYoung();
}

DigestSum Tables::DigestOfRecords() const {
  DigestSum sum = running_digest;
  sessions.AddYoungTo(&sum);
  locks.AddYoungTo(&sum);
  return sum;
}

Digest Tables::digest() const {
  DigestSum sum = DigestOfRecords();
  const Settings& settings = cluster.settings();
  sum.Add(Hasher(DigestTag::kCluster)
              .Word(time)
              .Word(wall_time)
              .Word(last_number)
              .Word(cluster.id())
              .Word(uint64_t{cluster.feature_level()})
              .Word(settings.session_ttl_ms_min)
              .Word(settings.session_ttl_ms_max)
              .Word(settings.grace_ms_min)
              .Word(settings.sessions_max)
              .Word(settings.locks_max)
              .Word(settings.waiters_max)
              .Word(settings.locks_per_session_max)
              .Word(settings.waiters_per_session_max)
              .Word(settings.cleanup_holds_max)
              .Finish());
  if (unanswered_opens != 0) {
    sum.Add(Hasher(DigestTag::kUnansweredOpens).Word(unanswered_opens).Finish());
  }
  if (restore_delay != RestoreDelay{}) {
    Hasher hasher(DigestTag::kRestoreDelay);
    RestoreDelayFields(hasher, restore_delay);
    sum.Add(hasher.Finish());
  }
  cluster.AddTo(&sum);
  return sum.value();
}

void Tables::set_snapshot(SnapshotWriter* snapshot) {
  sessions.set_snapshot(snapshot);
  hold_ends.set_snapshot(snapshot);
  locks.set_snapshot(snapshot);
}

}  // namespace lockd::state
