#include "server/state/tables/hold_ends.h"

#include "server/state/containers/chain.h"
#include "server/state/snapshot/snapshot_writer.h"

namespace lockd::state {
namespace {

// The limit for one entry, which keeps a loop iteration short.
constexpr int kForgottenMax = 1'024;

bool IsOld(const HoldEnds::Record& record, ClusterTime now, uint32_t feature_level) {
  const int64_t kept_ms =
      feature_level >= 5 ? kHoldEndKeptBelowLevel7Ms : kHoldEndKeptBelowLevel5Ms;
  return feature_level < 7 && record.at + kept_ms <= now;
}

Digest DigestOf(const HoldEnds::Record& record) {
  return Hasher(record.is_sibling ? DigestTag::kSiblingEnd : DigestTag::kHoldEnd)
      .Bytes(record.name)
      .Word(static_cast<uint64_t>(record.end))
      .Word(record.at)
      .Finish();
}
// Returns the digest of `lost_at_`, which stands for all names without a record.
Digest DigestOfLost(ClusterTime at) {
  return DigestOf({.name = "", .end = HoldEnd::kUnknown, .at = at});
}

}  // namespace

HoldEnds::Known HoldEnds::Find(absl::string_view name, ClusterTime now, uint32_t feature_level,
                               bool is_sole) const {
  const RecordSlot id = FindRecord(name);
  if (id != kNoRecord && !IsOld(records_[id], now, feature_level) &&
      (is_sole || !records_[id].is_sibling)) {
    return {records_[id].number, records_[id].end};
  }
  const bool is_certain = !lost_at_.has_value() || *lost_at_ + kHoldEndUnknownMs <= now;
  return {0, is_certain ? HoldEnd::kReleased : HoldEnd::kUnknown};
}

bool HoldEnds::Remember(absl::string_view name, HoldEnd end, ClusterTime at, bool is_sibling) {
  if (const RecordSlot earlier = FindRecord(name); earlier != kNoRecord) {
    if (is_sibling && !records_[earlier].is_sibling) return false;
    Remove(earlier);
  }
  const RecordSlot id =
      records_.Allocate(Record{std::string(name), end, at, is_sibling, ++last_number_});
  AppendToChain(records_, &first_, id);
  names_.Insert(names_.Hash(name), id);
  digest_->Add(DigestOf(records_[id]));
  if (records_.live_count() <= kHoldEndsMax) return false;
  set_lost_at(records_[first_].at);
  Remove(first_);
  return true;
}

void HoldEnds::Forget(absl::string_view name) {
  const RecordSlot id = FindRecord(name);
  if (id != kNoRecord) Remove(id);
}

void HoldEnds::ForgetOld(ClusterTime now, uint32_t feature_level) {
  for (int i = 0; i < kForgottenMax; ++i) {
    if (first_ == kNoRecord || !IsOld(records_[first_], now, feature_level)) break;
    Remove(first_);
  }
  if (lost_at_.has_value() && *lost_at_ + kHoldEndUnknownMs <= now) set_lost_at(std::nullopt);
}

void HoldEnds::set_lost_at(std::optional<ClusterTime> at) {
  if (lost_at_.has_value()) digest_->Subtract(DigestOfLost(*lost_at_));
  lost_at_ = at;
  if (lost_at_.has_value()) digest_->Add(DigestOfLost(*lost_at_));
}

void HoldEnds::Remove(RecordSlot id) {
  if (snapshot_ != nullptr) [[unlikely]]
    snapshot_->BeforeHoldEndGoes(id);
  digest_->Subtract(DigestOf(records_[id]));
  names_.Erase(names_.Hash(records_[id].name), id);
  RemoveFromChain(records_, &first_, id);
  records_.Free(id);
}

void HoldEnds::AddTo(DigestSum* digest) const {
  for (RecordSlot id = first_; id != kNoRecord; id = records_[id].next) {
    digest->Add(DigestOf(records_[id]));
  }
  if (lost_at_.has_value()) digest->Add(DigestOfLost(*lost_at_));
}

}  // namespace lockd::state
