// What LockDatabase tells those who watch locks (lock_changes.h).

#include <algorithm>
#include <vector>

#include "server/state/lock_changes.h"
#include "server/state/lock_database.h"

namespace lockd::state {

LockChange LockDatabase::ChangeOf(LockChangeKind kind, const HoldRecord& hold) const {
  LockChange change;
  change.kind = kind;
  change.name = locks_[hold.lock].name.view();
  change.session = hold.session;
  change.acquire = hold.acquire;
  change.token = hold.token;
  change.mode = hold.spec.mode;
  change.permits = hold.spec.more->permits;
  change.owner_id = sessions_[hold.session_slot].owner_id;
  return change;
}

void LockDatabase::RecordHold(LockChangeKind kind, uint32_t hold, HoldEnd end) {
  const auto change_of = [&](const HoldRecord& part) {
    LockChange change = ChangeOf(kind, part);
    change.end = end;
    if (kind == LockChangeKind::kGranted) change.value = part.spec.more->value;
    return change;
  };
  const HoldRecord& first = locks_.hold(hold);
  if (first.next_part == kNoRecord) {
    AppendLockChange(changes_, change_of(first));
    return;
  }
  std::vector<LockChange> names;
  for (uint32_t id = hold; id != kNoRecord; id = locks_.hold(id).next_part) {
    names.push_back(change_of(locks_.hold(id)));
  }
  // The order of the parts is each node's own.
  std::sort(names.begin(), names.end(),
            [](const LockChange& a, const LockChange& b) { return a.name < b.name; });
  for (const LockChange& change : names) AppendLockChange(changes_, change);
}

void LockDatabase::RecordConversion(uint32_t hold, Sequence converts) {
  LockChange change = ChangeOf(LockChangeKind::kConverted, locks_.hold(hold));
  change.converts = converts;
  AppendLockChange(changes_, change);
}

void LockDatabase::RecordValue(uint32_t hold) {
  LockChange change = ChangeOf(LockChangeKind::kValue, locks_.hold(hold));
  change.value = locks_.hold(hold).spec.more->value;
  AppendLockChange(changes_, change);
}

void LockDatabase::RecordWaiter(LockChangeKind kind, uint32_t id) {
  const WaiterRecord& waiter = locks_.waiter(id);
  LockChange change;
  change.kind = kind;
  change.name = locks_[waiter.lock].name.view();
  change.session = waiter.session;
  change.acquire = waiter.acquire;
  change.mode = waiter.spec.mode;
  change.permits = waiter.spec.more->permits;
  change.owner_id = sessions_[waiter.session_slot].owner_id;
  if (kind == LockChangeKind::kQueued) change.converts = waiter.spec.more->converts;
  AppendLockChange(changes_, change);
}

}  // namespace lockd::state
