// What others want of the holds of a session: somebody waits for one, or an operator has ended it.
//
// Every answer to a keep-alive repeats the marks. So whatever cannot be done about one now may be
// left for the next time.
#include "absl/strings/string_view.h"
#include "client/session/operations/operations.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"

namespace lockd::client {

bool Operations::OnMarks(const pb::HoldMarks& marks) {
  const auto is_used = [this](uint64_t acquire) {
    return acquire != 0 && Sequence(acquire) <= window_.last();
  };
  for (const uint64_t acquire : marks.revoked_acquire_ids()) {
    if (!is_used(acquire)) return false;
    OnRevoked(Sequence(acquire));
  }
  for (const uint64_t acquire : marks.wanted_acquire_ids()) {
    if (!is_used(acquire)) return false;
    OnWanted(Sequence(acquire));
  }
  return true;
}

// The server frees it when its owner confirms the loss, or one TTL after the mark. The answer that
// names it may renew the session, so nothing may be held by it for a moment longer.
void Operations::OnRevoked(Sequence acquire) {
  const auto found = by_sequence_.find(acquire);
  Operation* operation = found == by_sequence_.end() ? nullptr : Find(found->second);
  if (operation == nullptr) {
    // It is over here already. The server names it until a release does.
    if (urgent_.size() < kMarkedHoldsMax) ReleaseById(acquire);
    return;
  }
  if (operation->is_conversion) operation = Find(operation->hold);
  // A release that is under way confirms it, or what comes after it.
  if (operation == nullptr || operation->phase == Phase::kReleasing) return;
  operation->is_revoked = true;
  if (operation->phase != Phase::kHeld) return;  // its grant is on the way
  context_.actions.lost.push_back({.hold = operation->id, .is_revoked = true});
  --hold_count_;
  SetTimer(*operation, kNeverLocal);
  StartRelease(*operation, acquire);
}

// A hold of which nothing else is known here any more.
void Operations::ReleaseById(Sequence acquire) {
  Operation& release = NewOperation(LocalTime(0));
  release.sequence = acquire;
  release.is_revoked = true;  // those are released by their acquire ids
  by_sequence_[acquire] = release.id;
  StartRelease(release, acquire);
}

void Operations::OnWanted(Sequence acquire) {
  const auto found = by_sequence_.find(acquire);
  Operation* operation = found == by_sequence_.end() ? nullptr : Find(found->second);
  if (operation != nullptr && operation->is_conversion) operation = Find(operation->hold);
  if (operation == nullptr || operation->is_wanted) return;
  operation->is_wanted = true;
  if (operation->phase == Phase::kHeld) context_.actions.wanted.push_back(operation->id);
}

}  // namespace lockd::client
