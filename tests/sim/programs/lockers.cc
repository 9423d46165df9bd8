#include "tests/sim/programs/lockers.h"

#include <algorithm>
#include <utility>

#include <lockd/lock_tree.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include "protocol/base/check.h"
#include "protocol/view/blockers.h"

namespace lockd::sim {

using std::chrono::milliseconds;

Claim Lockers::DrawClaim() {
  return {stage_.random.Chance(1, 2) ? "a" : "b",
          stage_.random.Chance(1, 2) ? LockMode::kShared : LockMode::kExclusive};
}

std::vector<Claim> Lockers::DrawTree() {
  const Claim parent = DrawClaim();
  const Claim child{parent.name + (stage_.random.Chance(1, 2) ? "/1" : "/2"), DrawClaim().mode};
  if (stage_.random.Chance(1, 2)) return {child};
  return {parent, child};
}

void Lockers::Step() {
  Locker& locker = lockers_.at(stage_.random.Below(lockers_.size()));
  const Claim claim = DrawClaim();
  const uint64_t choice = stage_.random.Below(20);
  if (choice == 0) return TakeAway(claim.name);
  if (choice < 2) return Explain(claim.name);
  if (locker.section) return Unlock(locker);
  if (!Revive(locker)) return;
  if (choice < 6) {
    // Queue a few requests to wait behind. They release the lock as soon as they get it.
    for (uint64_t left = stage_.random.Between(1, 3); left > 0; --left) {
      locker.session->async().Acquire(claim.name,
                                      {.wait = milliseconds(500), .mode = DrawClaim().mode},
                                      [](const AcquireResult&) {});
      stage_.cluster.Advance({});
    }
    return Explain(claim.name);
  }
  Lock(locker, stage_.random.Chance(1, 2) ? kTry : stage_.UpTo(milliseconds(500)));
}

bool Lockers::Revive(Locker& locker) {
  // Not every program checks its session before it locks.
  if (locker.session && (!locker.session->lost().stop_requested() || stage_.random.Chance(1, 2)))
    return true;
  locker.cached.clear();
  locker.session.reset();
  absl::StatusOr<BlockingSession> opened = stage_.client.OpenSession({.ttl = Stage::kTtl});
  if (!opened.ok()) return false;
  locker.session = *std::move(opened);
  return true;
}

void Lockers::Lock(Locker& locker, milliseconds wait) {
  const Claim claim = DrawClaim();
  const auto begin = [&](const char* kind, auto lock, std::vector<Claim> claims) {
    LOCKD_CHECK(lock->held(), "SectionsBeginHeld: ", kind);
    ++stage_.counts[kind];
    locker.section = {std::move(claims), &lock->distributed_lock(), [lock] { lock->unlock(); }};
  };
  if (stage_.random.Chance(1, 4)) {
    const std::vector<Claim> claims = DrawTree();
    const auto lock = std::make_shared<MultiLock>(*locker.session, WithParents(claims));
    if (lock->try_lock_for(wait)) begin("section in a tree", lock, claims);
  } else if (stage_.random.Chance(1, 2)) {
    CachedLock& lock =
        locker.cached.try_emplace(claim.name, *locker.session, claim.name).first->second;
    if (lock.try_lock_for(wait)) begin("cached section", &lock, {{claim.name}});
  } else if (stage_.random.Chance(1, 3)) {
    const std::vector<Claim> claims = {{"b", claim.mode}, {"a", DrawClaim().mode}};
    const auto lock = std::make_shared<MultiLock>(*locker.session, claims);
    if (lock->try_lock_for(wait)) begin("section of several names", lock, claims);
  } else {
    const auto lock = std::make_shared<SharedLockable>(*locker.session, claim.name);
    const bool reads = claim.mode == LockMode::kShared;
    if (reads ? lock->try_lock_shared_for(wait) : lock->try_lock_for(wait)) {
      begin(reads ? "shared section" : "exclusive section", lock, {claim});
    }
  }
}

void Lockers::Unlock(Locker& locker) {
  if (!locker.section) return;
  if (!locker.section->lock->held()) ++stage_.counts["lost section"];
  locker.section->unlock();
  locker.section.reset();
}

std::vector<FencingToken> Lockers::HeldAt(const std::string& name) const {
  std::vector<FencingToken> tokens;
  for (const Locker& locker : lockers_) {
    if (!locker.section || !locker.section->lock->held()) continue;
    for (const Claim& claim : locker.section->claims) {
      if (claim.name == name) tokens.push_back(locker.section->lock->token());
    }
  }
  return tokens;
}

void Lockers::TakeAway(const std::string& name) {
  if (!HeldAt(name).empty()) ++stage_.counts["lock taken away"];
  stage_.cluster.TakeLock(name);
  LOCKD_CHECK(HeldAt(name).empty(), "SectionsExclude: ", name, " is held after TakeLock");
  stage_.cluster.GiveBack(name);
}

void Lockers::Explain(const std::string& name) {
  const absl::StatusOr<LockRecord> lock =
      stage_.client.GetLock(name, {.timeout = milliseconds(1'000), .queue_max = 100});
  if (!lock.ok()) return;
  for (const FencingToken token : HeldAt(name)) {
    const auto is_it = [token](const HoldRecord& hold) { return hold.token == token; };
    LOCKD_CHECK(std::any_of(lock->holders.begin(), lock->holders.end(), is_it),
                "ExplainIsTrue: a holder of ", name, " is missing");
  }
  LOCKD_CHECK(lock->queue.size() == lock->waiters, "ExplainIsTrue: a waiter is missing");
  for (size_t place = 0; place < lock->queue.size(); ++place) {
    const WaiterRecord& waiter = lock->queue[place];
    LOCKD_CHECK(place == 0 || waiter.waiting_ms <= lock->queue[place - 1].waiting_ms,
                "ExplainIsTrue: the queue is out of order");
    const Blocker blocker = BlockerOf(*lock, place);
    LOCKD_CHECK(blocker.holder != nullptr || blocker.waiter != nullptr,
                "ExplainIsTrue: somebody waits for nothing");
    const LockMode mode = blocker.holder != nullptr ? blocker.holder->mode : blocker.waiter->mode;
    LOCKD_CHECK(!AreCompatible(mode, waiter.mode), "ExplainIsTrue: a reader waits for a reader");
    ++stage_.counts["wait explained"];
  }
}

void Lockers::CheckChildren(const Locker& holder, const Claim& parent) const {
  for (const Locker& other : lockers_) {
    if (&other == &holder || !other.section || !other.section->lock->held()) continue;
    for (const Claim& claim : other.section->claims) {
      LOCKD_CHECK(
          !claim.name.starts_with(parent.name + "/") || AreCompatible(claim.mode, parent.mode),
          "TreesExclude: ", claim.name, " is held beside ", parent.name);
    }
  }
}

void Lockers::Check() {
  for (const Locker& locker : lockers_) {
    if (!locker.section || !locker.section->lock->held()) continue;
    const DistributedLock& lock = *locker.section->lock;
    for (const Claim& claim : locker.section->claims) {
      LOCKD_CHECK(claim.mode == LockMode::kShared || HeldAt(claim.name).size() <= 1,
                  "SectionsExclude: a writer of ", claim.name, " is not alone");
      CheckChildren(locker, claim);
      const bool is_admitted =
          gates_[claim.name].Admit(lock.token(), claim.mode, lock.fence_floor());
      LOCKD_CHECK(is_admitted, "GatesAdmitHolders: token ", lock.token(), " of ", claim.name);
    }
  }
}

void Lockers::Finish() {
  for (Locker& locker : lockers_) Unlock(locker);
  stage_.Heal();
  stage_.cluster.Advance(2 * Stage::kTtl);
  for (Locker& locker : lockers_) {
    while (!locker.session || locker.session->lost().stop_requested()) {
      LOCKD_CHECK(Revive(locker), "LocksComeBack: no session");
    }
    Lock(locker, Stage::kTtl);
    LOCKD_CHECK(locker.section.has_value(), "LocksComeBack: a lock that nobody uses is kept");
    Unlock(locker);
  }
}

}  // namespace lockd::sim
