#include "server/state/apply/change_recorder.h"

#include <algorithm>
#include <vector>

namespace lockd::state {

uint32_t ChangeRecorder::MsSince(ClusterTime start) const {
  if (start == kNeverCluster) return LockChange::kNoDuration;
  return static_cast<uint32_t>(
      std::min<int64_t>(tables_.time - start, LockChange::kNoDuration - 1));
}

LockChange ChangeRecorder::ChangeOf(LockChangeKind kind, const HoldRecord& hold) {
  LockChange change;
  change.kind = kind;
  change.name = tables_.locks[hold.lock].name.view();
  change.session = hold.session;
  change.acquire = hold.acquire;
  change.token = hold.token;
  change.mode = hold.spec.mode;
  change.permits = hold.spec.more->permits;
  change.owner_id = tables_.sessions[hold.session_slot].owner_id;
  if (kind == LockChangeKind::kReleased || kind == LockChangeKind::kEnded) {
    change.duration_ms = MsSince(hold.granted_at);
  } else if (hold.lock == served_lock_) {
    change.duration_ms = served_wait_ms_;
    served_lock_ = kNoRecord;
  }
  return change;
}

void ChangeRecorder::AppendHold(LockChangeKind kind, HoldSlot hold, HoldEnd end) {
  const LockTable& locks = tables_.locks;
  const auto change_of = [&](const HoldRecord& part) {
    LockChange change = ChangeOf(kind, part);
    change.end = end;
    if (kind == LockChangeKind::kGranted) change.value = part.spec.more->value;
    return change;
  };
  const HoldRecord& first = locks.hold(hold);
  if (first.next_part == kNoRecord) {
    AppendLockChange(&buffer_, change_of(first));
    return;
  }
  std::vector<LockChange> changes;
  for (HoldSlot part = hold; part != kNoRecord; part = locks.hold(part).next_part) {
    changes.push_back(change_of(locks.hold(part)));
  }
  // The order of the parts differs between replicas, so sort the changes by name.
  std::sort(changes.begin(), changes.end(),
            [](const LockChange& a, const LockChange& b) { return a.name < b.name; });
  for (const LockChange& change : changes) AppendLockChange(&buffer_, change);
}

void ChangeRecorder::AppendConversion(HoldSlot hold, Sequence converts) {
  LockChange change = ChangeOf(LockChangeKind::kConverted, tables_.locks.hold(hold));
  change.converts = converts;
  AppendLockChange(&buffer_, change);
}

void ChangeRecorder::AppendValue(HoldSlot hold) {
  const HoldRecord& record = tables_.locks.hold(hold);
  LockChange change = ChangeOf(LockChangeKind::kValue, record);
  change.value = record.spec.more->value;
  AppendLockChange(&buffer_, change);
}

void ChangeRecorder::AppendWaiter(LockChangeKind kind, WaiterSlot slot) {
  const WaiterRecord& waiter = tables_.locks.waiter(slot);
  LockChange change;
  change.kind = kind;
  change.name = tables_.locks[waiter.lock].name.view();
  change.session = waiter.session;
  change.acquire = waiter.acquire;
  change.mode = waiter.spec.mode;
  change.permits = waiter.spec.more->permits;
  change.owner_id = tables_.sessions[waiter.session_slot].owner_id;
  if (kind == LockChangeKind::kQueued) change.converts = waiter.spec.more->converts;
  if (kind == LockChangeKind::kLeft) change.duration_ms = MsSince(waiter.queued_at);
  AppendLockChange(&buffer_, change);
}

}  // namespace lockd::state
