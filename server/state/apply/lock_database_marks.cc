// What owners have to know: that an operator has ended their hold, and how the one before them lost
// the lock.

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "protocol/base/reach.h"
#include "server/state/lock_database.h"

namespace lockd::state {

// ---- Revoked

uint32_t LockDatabase::WholeOf(uint32_t hold) const {
  const HoldRecord& record = locks_.hold(hold);
  if (!record.is_part()) return hold;
  // The names of a closed one open together.
  if (record.state() == HoldState::kClosed) return deadlines_.Get(record.deadline_handle).record;
  return sessions_.FindHold(record.session_slot, record.acquire);
}

CommandResult LockDatabase::Apply(const Unlock& command) {
  CommandResult result;
  UnlockResult& unlocked = result.value.emplace<UnlockResult>();
  const uint32_t lock = locks_.Find(command.name);
  if (lock == kNoRecord) return result;
  if (command.token.is_zero() && locks_.HoldsOf(lock) > 1) {
    unlocked.kind = UnlockResult::Kind::kSeveral;
    return result;
  }
  const uint32_t hold =
      command.token.is_zero() ? locks_[lock].first_hold : locks_.FindHold(lock, command.token);
  // The number of what is only reserved is no token.
  const bool is_held = hold != kNoRecord && (command.token.is_zero() ||
                                             locks_.hold(hold).state() != HoldState::kReserved);
  if (!is_held) return result;
  unlocked = UnlockHold(hold, command.is_now);
  HandOn();
  return result;
}

UnlockResult LockDatabase::UnlockHold(uint32_t part, bool is_now) {
  const UnlockResult freed{UnlockResult::Kind::kFreed, {}};
  const HoldState state = locks_.hold(part).state();
  if (state == HoldState::kReserved) {
    const HoldRecord& reserved = locks_.hold(part);
    const Session& session = sessions_[reserved.session_slot];
    (void)CancelWaiter(session.acquires.find(reserved.acquire)->second.record());
    return freed;
  }
  const uint32_t id = WholeOf(part);
  const HoldRecord& hold = locks_.hold(id);
  if (state == HoldState::kClosed) {
    OpenNames(id);
    return freed;
  }
  const Session& session = sessions_[hold.session_slot];
  const bool ends_anyway = hold.is_revoked() || HoldIsDead(hold) || !session.IsLiveAt(time_);
  if (!ends_anyway) {
    if (session.revoked().size() >= kMarkedHoldsMax) return {UnlockResult::Kind::kTooMany, {}};
    sessions_.AddRevoked(hold.session_slot, hold.acquire);
    events_->push_back(HoldMarked{hold.session, hold.acquire, /*is_revoked=*/true});
  }
  if (is_now) {
    LOCKD_REACH(kHoldFreedNow);
    EndHold(id, HoldEnd::kRevoked);
    return freed;
  }
  if (!ends_anyway) Revoke(id);
  const ClusterTime deadline = hold.deadline();
  return {UnlockResult::Kind::kRevoked,
          deadline == kNeverCluster ? session.effective_deadline() : deadline};
}

void LockDatabase::Revoke(uint32_t id) {
  DropConversionOf(id);
  const HoldRecord& hold = locks_.hold(id);
  HoldExtras more = *hold.spec.more;
  more.revoked_until = std::min(hold.deadline(), LeaseFromNow(sessions_[hold.session_slot].ttl_ms));
  locks_.ChangeHold(id, std::move(more));
  if (hold.deadline_handle == kNoRecord) {
    ArmHold(id);
  } else {
    deadlines_.Move(hold.deadline_handle, hold.deadline());
  }
}

void LockDatabase::ConfirmRevoked(uint32_t slot, const Reconcile& command) {
  const std::vector<Sequence> revoked = sessions_[slot].revoked();
  // From the end, where removing is cheap.
  for (auto acquire = revoked.rbegin(); acquire != revoked.rend(); ++acquire) {
    const bool is_covered = *acquire > command.after && *acquire <= command.watermark;
    if (is_covered &&
        !std::binary_search(command.live_acquires.begin(), command.live_acquires.end(), *acquire)) {
      sessions_.RemoveRevoked(slot, *acquire);
    }
  }
}

// ---- How the last one ended

void LockDatabase::NoteEnd(uint32_t hold, HoldEnd end) {
  if (feature_level_ < 2) return;
  const auto note = [&](absl::string_view name) {
    if (end == HoldEnd::kReleased) {
      hold_ends_.Forget(name);
    } else {
      hold_ends_.Remember(name, end, time_);
    }
  };
  const auto name_of = [&](uint32_t part) { return locks_[locks_.hold(part).lock].name.view(); };
  const auto is_exclusive = [&](uint32_t part) {
    return locks_.hold(part).spec.mode == LockMode::kExclusive;
  };
  if (locks_.hold(hold).next_part == kNoRecord) {
    if (is_exclusive(hold)) note(name_of(hold));
    return;
  }
  // Nodes have the parts of a hold in different orders.
  absl::btree_set<absl::string_view> names;
  for (uint32_t part = hold; part != kNoRecord; part = locks_.hold(part).next_part) {
    if (is_exclusive(part)) names.insert(name_of(part));
  }
  for (const absl::string_view name : names) note(name);
}

HoldEnd LockDatabase::PreviousOf(uint32_t hold) const {
  HoldEnds::Known last;
  for (uint32_t part = hold; part != kNoRecord; part = locks_.hold(part).next_part) {
    const LockRecord& lock = locks_[locks_.hold(part).lock];
    last = std::max(last, hold_ends_.Find(lock.name.view(), time_));
  }
  return last.end;
}

}  // namespace lockd::state
