#include "server/state/tables/lock_table.h"

#include <algorithm>
#include <cstring>
#include <numeric>
#include <utility>

#include "protocol/base/check.h"
#include "server/state/containers/chain.h"
#include "server/state/fields.h"
#include "server/state/snapshot/snapshot_writer.h"

namespace lockd::state {
namespace {

// ---- Canonical bytes

Digest HoldDigest(const LockRecord& lock, const HoldRecord& hold) {
  Hasher hasher(DigestTag::kHold);
  hasher.Bytes(lock.name.view())
      .Word(hold.session)
      .Word(hold.acquire)
      .Word(hold.token)
      .Word(hold.granted_at)
      .Word(hold.granted_wall);
  HoldSpecFields(hasher, hold.spec);
  return hasher.Finish();
}

Digest WaiterDigest(const LockRecord& lock, const WaiterRecord& waiter) {
  Hasher hasher(waiter.queued_at == kNeverCluster ? DigestTag::kWaiter : DigestTag::kTimedWaiter);
  if (waiter.queued_at != kNeverCluster) hasher.Word(waiter.queued_at);
  hasher.Bytes(lock.name.view())
      .Word(waiter.session)
      .Word(waiter.acquire)
      .Word(waiter.position)
      .Word(waiter.deadline);
  HoldSpecFields(hasher, waiter.spec);
  if (waiter.is_absent || waiter.first_position != 0) {
    hasher.Word(uint64_t{waiter.is_absent}).Word(waiter.first_position);
  }
  return hasher.Finish();
}

uint64_t ModeQueueOf(LockSlot lock, LockMode mode) {
  return lock.index() * uint64_t{kLockModeEnd} + static_cast<uint64_t>(mode);
}

}  // namespace

// ---- LockName

LockName::~LockName() {
  if (length_ > kInlineBytes) delete[] long_name();
}

void LockName::Set(absl::string_view name) {
  LOCKD_CHECK(length_ == 0 && !name.empty() && name.size() <= kLockNameBytesMax, "a name of ",
              name.size(), " bytes");
  length_ = static_cast<uint16_t>(name.size());
  if (length_ <= kInlineBytes) {
    std::memcpy(bytes_, name.data(), name.size());
    return;
  }
  char* copy = new char[name.size()];
  std::memcpy(copy, name.data(), name.size());
  std::memcpy(bytes_, &copy, sizeof(copy));
}

absl::string_view LockName::view() const {
  return {length_ <= kInlineBytes ? bytes_ : long_name(), length_};
}

char* LockName::long_name() const {
  char* name;
  std::memcpy(&name, bytes_, sizeof(name));
  return name;
}

uint32_t ModeCounts::held_modes() const {
  uint32_t modes = 0;
  for (size_t mode = 0; mode < holds.size(); ++mode) modes |= uint32_t{holds[mode] > 0} << mode;
  return modes;
}

// ---- LockTable

LockSlot LockTable::Create(const HashedName& name) {
  const LockSlot lock = locks_.Allocate();
  locks_[lock].name.Set(name.name);
  names_.Insert(name, lock);
  lock_folders_.Add(lock.index(), FolderKey(name.name));
  return lock;
}

LockSlot LockTable::FindOrCreate(absl::string_view name) {
  const HashedName hashed = Hash(name);
  const LockSlot lock = Find(hashed);
  return lock == kNoRecord ? Create(hashed) : lock;
}

void LockTable::Erase(LockSlot lock) {
  const LockRecord& record = locks_[lock];
  LOCKD_CHECK(record.first_hold == kNoRecord && record.first_waiter == kNoRecord,
              "a lock in use is erased");
  const absl::string_view name = record.name.view();
  names_.Erase(found_.lock == lock ? HashedName{name, found_.hash} : Hash(name), lock);
  found_.lock = kNoRecord;
  lock_folders_.Remove(lock.index());
  if (ever_closed_.Has(lock)) ever_closed_.Remove(lock);
  if (record.modes != kNoRecord) modes_.Free(record.modes);
  locks_.Free(lock);
}

// ---- Who may have it

ModeCounts& LockTable::ModesOf(LockSlot lock) {
  LockRecord& record = locks_[lock];
  if (record.modes == kNoRecord) {
    record.modes = modes_.Allocate();
    // All that there is has come in exclusive mode.
    ModeCounts& modes = modes_[record.modes];
    const auto exclusive = static_cast<size_t>(LockMode::kExclusive);
    modes.first_waiter[exclusive] = record.first_waiter;
    if (record.first_hold != kNoRecord) {
      const HoldRecord& hold = holds_[record.first_hold];
      modes.holds[exclusive] = 1;
      modes.closed_holds = hold.is_closed() ? 1 : 0;
      if (hold.state() != HoldState::kReserved) modes.first_granted = record.first_hold;
      holds_by_token_.Insert({hold.token.value(), lock}, record.first_hold);
    }
  }
  return modes_[record.modes];
}

WaiterSlot* LockTable::FirstAlike(LockRecord& record, LockMode mode, WaiterSlot* spare) {
  if (record.modes != kNoRecord) {
    return &modes_[record.modes].first_waiter[static_cast<size_t>(mode)];
  }
  *spare = record.first_waiter;
  return spare;
}

bool LockTable::Fits(LockSlot lock, const Demand& demand) const {
  const LockRecord& record = locks_[lock];
  if (record.modes == kNoRecord) return record.first_hold == kNoRecord;
  const ModeCounts& modes = modes_[record.modes];
  if ((modes.held_modes() & ConflictingHolds(demand.mode)) != 0) return false;
  const uint64_t total = modes.permits + demand.permits;
  return demand.permits == 0 ||
         (total <= demand.of &&
          (!enforces_sizes_ || total <= sizes_.SmallestOfOthers(lock, demand.session)));
}

bool LockTable::IsInTheWay(HoldSlot hold, const Demand& demand) const {
  const HoldRecord& record = holds_[hold];
  return !AreCompatible(record.spec.mode, demand.mode) ||
         (demand.mode == LockMode::kPermits && !Fits(record.lock, demand));
}

bool LockTable::IsWaitedFor(HoldSlot hold) const {
  const LockRecord& record = locks_[holds_[hold].lock];
  if (record.modes == kNoRecord) return record.waiter_count > 0;
  const auto waits_for_it = [&](WaiterSlot waiter) {
    return waiter != kNoRecord &&
           IsInTheWay(hold, DemandOf(waiters_[waiter].session, waiters_[waiter].spec));
  };
  const ModeCounts& modes = modes_[record.modes];
  return (modes.converting != hold && waits_for_it(modes.conversion)) ||
         std::any_of(modes.first_waiter.begin(), modes.first_waiter.end(), waits_for_it);
}

bool LockTable::CanConvert(HoldSlot hold, LockMode mode) const {
  const LockRecord& record = locks_[holds_[hold].lock];
  if (record.modes == kNoRecord) return true;  // it is the only one
  const ModeCounts& modes = modes_[record.modes];
  uint32_t others = modes.held_modes();
  const LockMode own = holds_[hold].spec.mode;
  if (modes.holds[static_cast<size_t>(own)] == 1) others &= ~BitOf(own);
  return (others & ConflictingHolds(mode)) == 0;
}

bool LockTable::IsBehindConversion(const ModeCounts& modes, LockMode mode) const {
  return modes.conversion != kNoRecord &&
         (ConflictingWaiters(mode) & BitOf(waiters_[modes.conversion].spec.mode)) != 0;
}

bool LockTable::IsOpenTo(LockSlot lock, const Demand& demand) const {
  const LockRecord& record = locks_[lock];
  const LockMode mode = demand.mode;
  if (!Fits(lock, demand)) return false;
  if (record.modes == kNoRecord) return record.first_waiter == kNoRecord;
  const ModeCounts& modes = modes_[record.modes];
  if (IsBehindConversion(modes, mode)) return false;
  for (size_t other = 0; other < kLockModeEnd; ++other) {
    const bool conflicts = (ConflictingWaiters(mode) & uint32_t{1} << other) != 0;
    if (conflicts && modes.first_waiter[other] != kNoRecord) return false;
  }
  return true;
}

size_t LockTable::CountOpen(SessionId session, const std::vector<Claim>& claims) const {
  size_t open = 0;
  for (const Claim& claim : claims) {
    const LockSlot lock = Find(claim.name);
    if (lock != kNoRecord && !IsOpenTo(lock, DemandOf(session, claim))) break;
    ++open;
  }
  return open;
}

// Whoever waits behind another one of the same mode waits for all that this one waits for: only the
// first of each mode can be next.
WaiterSlot LockTable::NextToTake(LockSlot lock) const {
  const LockRecord& record = locks_[lock];
  if (record.modes == kNoRecord) {
    return record.first_hold == kNoRecord ? record.first_waiter : kNoRecord;
  }
  const ModeCounts& modes = modes_[record.modes];
  if (modes.conversion != kNoRecord &&
      CanConvert(modes.converting, waiters_[modes.conversion].spec.mode)) {
    return modes.conversion;
  }
  WaiterSlot next = kNoRecord;
  for (const WaiterSlot first : modes.first_waiter) {
    if (first == kNoRecord) continue;
    const WaiterRecord& waiter = waiters_[first];
    if (next != kNoRecord && waiters_[next].position < waiter.position) continue;
    if (!Fits(lock, DemandOf(waiter.session, waiter.spec))) continue;
    bool is_next = !IsBehindConversion(modes, waiter.spec.mode);
    for (size_t other = 0; other < kLockModeEnd && is_next; ++other) {
      const WaiterSlot before = modes.first_waiter[other];
      is_next = before == kNoRecord || waiters_[before].position >= waiter.position ||
                (ConflictingWaiters(waiter.spec.mode) & uint32_t{1} << other) == 0;
    }
    if (is_next) next = first;
  }
  return next;
}

uint64_t LockTable::HoldsOf(LockSlot lock) const {
  const LockRecord& record = locks_[lock];
  if (record.modes == kNoRecord) return record.first_hold == kNoRecord ? 0 : 1;
  const auto& holds = modes_[record.modes].holds;
  return std::accumulate(holds.begin(), holds.end(), uint64_t{0});
}

bool LockTable::IsClosed(LockSlot lock) const {
  const LockRecord& record = locks_[lock];
  if (record.modes == kNoRecord) return holds_[record.first_hold].is_closed();
  return modes_[record.modes].closed_holds == HoldsOf(lock);
}

FencingToken LockTable::FloorOf(LockSlot lock) const {
  const LockRecord& record = locks_[lock];
  const HoldSlot first =
      record.modes == kNoRecord ? record.first_hold : modes_[record.modes].first_granted;
  return holds_[first].first_token();
}

// ---- Holds and waiters

HoldSlot LockTable::FindHold(LockSlot lock, FencingToken token) const {
  const LockRecord& record = locks_[lock];
  if (record.modes != kNoRecord) {
    const HoldSlot* const id = holds_by_token_.Find({token.value(), lock});
    return id == nullptr ? kNoRecord : *id;
  }
  const HoldSlot only = record.first_hold;
  return only == kNoRecord || holds_[only].token != token ? kNoRecord : only;
}

HoldSlot LockTable::AddHold(LockSlot lock, const HoldRecord& hold) {
  LockRecord& record = locks_[lock];
  const HoldSlot last = LastOfChain(holds_, record.first_hold);
  LOCKD_CHECK(last == kNoRecord || holds_[last].first_token() < hold.first_token(),
              "holds out of order");
  if (record.modes != kNoRecord || hold.spec.mode != LockMode::kExclusive) {
    ModeCounts& modes = ModesOf(lock);
    ++modes.holds[static_cast<size_t>(hold.spec.mode)];
    if (hold.is_closed()) ++modes.closed_holds;
    modes.permits += hold.spec.more->permits;
    if (hold.spec.more->of != 0) sizes_.Count(lock, hold.session, hold.spec.more->of, 1);
  }
  if (hold.spec.more) {
    value_bytes_ += hold.spec.more->value.size();
    part_count_ += hold.is_part() ? 1 : 0;
    if (hold.is_closed()) ever_closed_.Add(lock);
  }
  if (const uint64_t bulk = BulkOf(lock, hold.spec); bulk > 0) {
    bulk_ += bulk;
    AddYoungBulk(bulk);
  }
  if (young_holds_.is_full()) SumYoung();
  const HoldSlot id = holds_.Allocate(hold);
  if (!young_holds_.Has(id)) young_holds_.Add(id);
  holds_[id].lock = lock;
  hold_folders_.Add(id.index(), lock_folders_.KeyOf(lock.index()));
  if (record.modes != kNoRecord) {
    holds_by_token_.Insert({hold.token.value(), lock}, id);
    HoldSlot& first = modes_[record.modes].first_granted;
    if (first == kNoRecord && hold.state() != HoldState::kReserved) first = id;
  }
  AppendToChain(holds_, &record.first_hold, id);
  return id;
}

void LockTable::RemoveHold(HoldSlot hold) {
  if (snapshot_ != nullptr) [[unlikely]]
    snapshot_->BeforeHoldEnds(hold);
  const HoldRecord& gone = holds_[hold];
  LockRecord& record = locks_[gone.lock];
  MakeHoldYoung(hold);
  if (record.modes != kNoRecord) {
    ModeCounts& modes = modes_[record.modes];
    --modes.holds[static_cast<size_t>(gone.spec.mode)];
    if (gone.is_closed()) --modes.closed_holds;
    modes.permits -= gone.spec.more->permits;
    if (gone.spec.more->of != 0) sizes_.Count(gone.lock, gone.session, gone.spec.more->of, -1);
    holds_by_token_.Erase({gone.token.value(), gone.lock});
    // What is only reserved never becomes a hold in its place: this goes forward only.
    while (modes.first_granted == hold ||
           (modes.first_granted != kNoRecord &&
            holds_[modes.first_granted].state() == HoldState::kReserved)) {
      modes.first_granted = holds_[modes.first_granted].next;
    }
  }
  if (gone.spec.more) {
    value_bytes_ -= gone.spec.more->value.size();
    part_count_ -= gone.is_part() ? 1 : 0;
  }
  bulk_ -= BulkOf(gone);
  RemoveFromChain(holds_, &record.first_hold, hold);
  hold_folders_.Remove(hold.index());
  holds_.Free(hold);
}

void LockTable::ChangeHold(HoldSlot hold, HoldExtras extras) {
  if (snapshot_ != nullptr) [[unlikely]]
    snapshot_->BeforeHoldChanges(hold);
  HoldRecord& record = holds_[hold];
  const uint64_t bulk = BulkOfLarge(locks_[record.lock].name.size(), extras);
  bulk_ = bulk_ - BulkOf(record) + bulk;
  AddYoungBulk(bulk);
  MakeHoldYoung(hold);
  if (const ModeCountsSlot modes = locks_[record.lock].modes; modes != kNoRecord) {
    if (record.is_closed()) --modes_[modes].closed_holds;
    if (extras.state == HoldState::kClosed) ++modes_[modes].closed_holds;
  }
  if (extras.state == HoldState::kClosed) ever_closed_.Add(record.lock);
  value_bytes_ -= record.spec.more->value.size();
  record.spec.more.Set(std::move(extras));
  value_bytes_ += record.spec.more->value.size();
}

void LockTable::ConvertHold(HoldSlot hold, Sequence acquire, LockMode mode, FencingToken token) {
  if (snapshot_ != nullptr) [[unlikely]]
    snapshot_->BeforeHoldChanges(hold);
  HoldRecord& record = holds_[hold];
  const LockRecord& lock = locks_[record.lock];
  AddYoungBulk(BulkOf(record));
  MakeHoldYoung(hold);
  if (lock.modes != kNoRecord || mode != LockMode::kExclusive) {
    ModeCounts& modes = ModesOf(record.lock);
    --modes.holds[static_cast<size_t>(record.spec.mode)];
    ++modes.holds[static_cast<size_t>(mode)];
    holds_by_token_.Erase({record.token.value(), record.lock});
    holds_by_token_.Insert({token.value(), record.lock}, hold);
  }
  if (token != record.token) {
    HoldExtras extras = *record.spec.more;
    extras.first_token = record.first_token();
    record.spec.more.Set(std::move(extras));
  }
  record.acquire = acquire;
  record.spec.mode = mode;
  record.token = token;
}

WaiterSlot LockTable::Enqueue(LockSlot lock, const WaiterRecord& waiter) {
  LockRecord& record = locks_[lock];
  const LockMode mode = waiter.spec.mode;
  if (mode != LockMode::kExclusive) (void)ModesOf(lock);
  const WaiterSlot id = AddWaiter(lock, waiter);
  if (waiter.is_absent) {
    ++ModesOf(lock).absent_waiters[static_cast<size_t>(mode)];
  } else {
    WaiterSlot spare = kNoRecord;
    mode_queues_.Insert(ModeQueueOf(lock, mode), record.waiter_count,
                        FirstAlike(record, mode, &spare), id);
  }
  queues_.Insert(lock.index(), record.waiter_count, &record.first_waiter, id);
  if (snapshot_ != nullptr) [[unlikely]]
    snapshot_->OnWaiterQueued(id);
  return id;
}

WaiterSlot LockTable::AddConversion(HoldSlot hold, const WaiterRecord& waiter) {
  const LockSlot lock = holds_[hold].lock;
  ModeCounts& modes = ModesOf(lock);
  LOCKD_CHECK(modes.conversion == kNoRecord, "two conversions wait at one lock");
  modes.converting = hold;
  modes.conversion = AddWaiter(lock, waiter);
  return modes.conversion;
}

// All but its place in the queue.
WaiterSlot LockTable::AddWaiter(LockSlot lock, const WaiterRecord& waiter) {
  LockRecord& record = locks_[lock];
  if (const uint64_t bulk = BulkOf(lock, waiter.spec); bulk > 0) {
    bulk_ += bulk;
    AddYoungBulk(bulk);
  }
  if (young_waiters_.is_full()) SumYoung();
  const WaiterSlot id = waiters_.Allocate(waiter);
  if (!young_waiters_.Has(id)) young_waiters_.Add(id);
  waiters_[id].lock = lock;
  waiting_names_ += waiter.names();
  if (waiter.spec.more) value_bytes_ += waiter.spec.more->value.size();
  if (++record.waiter_count == 1) contended_.Add(lock);
  return id;
}

void LockTable::RemoveWaiter(WaiterSlot waiter) {
  if (snapshot_ != nullptr) [[unlikely]]
    snapshot_->BeforeWaiterGoes(waiter);
  const WaiterRecord& gone = waiters_[waiter];
  LockRecord& record = locks_[gone.lock];
  MakeWaiterYoung(waiter);
  waiting_names_ -= gone.names();
  bulk_ -= BulkOf(gone);
  if (gone.spec.more) value_bytes_ -= gone.spec.more->value.size();
  if (gone.is_conversion()) {
    modes_[record.modes].converting = kNoRecord;
    modes_[record.modes].conversion = kNoRecord;
  } else {
    const LockMode mode = gone.spec.mode;
    WaiterSlot spare = kNoRecord;
    if (gone.is_absent) {
      --modes_[record.modes].absent_waiters[static_cast<size_t>(mode)];
    } else {
      mode_queues_.Remove(ModeQueueOf(gone.lock, mode), FirstAlike(record, mode, &spare), waiter);
    }
    queues_.Remove(gone.lock.index(), &record.first_waiter, waiter);
  }
  if (--record.waiter_count == 0) contended_.Remove(gone.lock);
  waiters_.Free(waiter);
}

// ---- Bulk

uint64_t LockTable::BulkOfLarge(size_t name_bytes, const HoldExtras& more) {
  constexpr size_t kClaimBytes = 128;
  constexpr size_t kBytesPerUnit = 256;
  size_t bytes = name_bytes + more.value.size();
  for (const Claim& claim : more.also) bytes += kClaimBytes + claim.name.size();
  return bytes < kBulkyBytesMin ? 0 : bytes / kBytesPerUnit;
}

uint64_t LockTable::BulkOfEnding(HoldSlot hold) const {
  uint64_t bulk = 0;
  for (HoldSlot part = hold; part != kNoRecord; part = holds_[part].next_part) {
    const WaiterSlot next = locks_[holds_[part].lock].first_waiter;
    bulk += BulkOf(holds_[part]) + (next == kNoRecord ? 0 : BulkOf(waiters_[next]));
  }
  return bulk;
}

uint64_t LockTable::BulkOfEnding(WaiterSlot waiter) const {
  return BulkOf(waiters_[waiter]) + BulkOfEnding(waiters_[waiter].reserved);
}

void LockTable::AddYoungBulk(uint64_t bulk) {
  if (young_bulk_ + bulk > kYoungRecordsMax) SumYoung();
  young_bulk_ += bulk;
}

// ---- Digest

void LockTable::MakeHoldYoung(HoldSlot hold) {
  if (young_holds_.Has(hold)) return;
  if (young_holds_.is_full()) SumYoung();
  digest_->Subtract(HoldDigest(locks_[holds_[hold].lock], holds_[hold]));
  young_holds_.Add(hold);
}

void LockTable::MakeWaiterYoung(WaiterSlot waiter) {
  if (young_waiters_.Has(waiter)) return;
  if (young_waiters_.is_full()) SumYoung();
  digest_->Subtract(WaiterDigest(locks_[waiters_[waiter].lock], waiters_[waiter]));
  young_waiters_.Add(waiter);
}

void LockTable::AddYoungTo(DigestSum* digest) const {
  for (const HoldSlot id : young_holds_.slots()) {
    if (holds_.IsLive(id)) digest->Add(HoldDigest(locks_[holds_[id].lock], holds_[id]));
  }
  for (const WaiterSlot id : young_waiters_.slots()) {
    if (waiters_.IsLive(id)) digest->Add(WaiterDigest(locks_[waiters_[id].lock], waiters_[id]));
  }
}

void LockTable::SumYoung() {
  AddYoungTo(digest_);
  young_holds_.Clear();
  young_waiters_.Clear();
  young_bulk_ = 0;
}

void LockTable::AddTo(DigestSum* digest) const {
  for (const LockSlot lock : locks_.live_slots()) {
    const LockRecord& record = locks_[lock];
    for (HoldSlot id = record.first_hold; id != kNoRecord; id = holds_[id].next) {
      digest->Add(HoldDigest(record, holds_[id]));
    }
    for (WaiterSlot id = record.first_waiter; id != kNoRecord; id = waiters_[id].next) {
      digest->Add(WaiterDigest(record, waiters_[id]));
    }
    const WaiterSlot conversion = ConversionAt(lock);
    if (conversion != kNoRecord) digest->Add(WaiterDigest(record, waiters_[conversion]));
  }
}

}  // namespace lockd::state
