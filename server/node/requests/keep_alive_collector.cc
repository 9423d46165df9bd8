#include "server/node/requests/keep_alive_collector.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "protocol/base/reach.h"

namespace lockd::node {
namespace {

// What one keep-alive takes up in the log, generously.
size_t BytesOf(const state::KeepAlives::One& one) {
  return 32 + 8 * one.acknowledged_acquires.size();
}

}  // namespace

bool KeepAliveCollector::Add(state::KeepAlives::One keep_alive, KeepAliveRef waiter) {
  const auto [place, is_new] = places_.try_emplace(keep_alive.session, slots_.size());
  waiter.place = place->second;
  if (is_new) {
    has_grown_ = true;
    slots_.push_back(std::move(keep_alive));
    waiters_.push_back(waiter);
    return true;
  }
  state::KeepAlives::One& slot = slots_[place->second];
  std::vector<Sequence>& acknowledged = slot.acknowledged_acquires;
  if (acknowledged.size() + keep_alive.acknowledged_acquires.size() > kAcknowledgedAcquiresMax) {
    return false;
  }
  acknowledged.insert(acknowledged.end(), keep_alive.acknowledged_acquires.begin(),
                      keep_alive.acknowledged_acquires.end());
  // A session is bound to one connection at a time: the newest one is the one that counts, and a
  // keep-alive of an older epoch would be refused.
  slot.epoch = std::max(slot.epoch, keep_alive.epoch);
  LOCKD_REACH(kKeepAlivesOfOneSessionMerged);
  waiters_.push_back(waiter);
  return true;
}

void KeepAliveCollector::OnTime(LocalTime now) {
  now_ = now;
  if (!std::exchange(has_grown_, false)) return;
  first_at_ = std::min(first_at_, now);
  last_at_ = now;
}

LocalTime KeepAliveCollector::due_at() const {
  if (empty()) return kNeverLocal;
  const auto bursts = static_cast<int64_t>(slots_.size() / kBurst);
  if (bursts > 0 && last_at_ - first_at_ <= bursts * kGapNs) return now_;
  return std::clamp(last_at_ + kGapNs, pause_until_, due_by_);
}

KeepAliveCollector::Taken KeepAliveCollector::Take(size_t bytes_max) {
  size_t count = 0;
  for (size_t bytes = 0; count < slots_.size() && (count == 0 || bytes < bytes_max); ++count) {
    bytes += BytesOf(slots_[count]);
  }
  Taken taken;
  const auto end = slots_.begin() + static_cast<std::ptrdiff_t>(count);
  taken.command.sessions.assign(std::make_move_iterator(slots_.begin()),
                                std::make_move_iterator(end));
  slots_.erase(slots_.begin(), end);
  taken.waiters.reserve(count);
  size_t left = 0;
  for (KeepAliveRef waiter : waiters_) {
    if (waiter.place < count) {
      taken.waiters.push_back(waiter);
      continue;
    }
    waiter.place -= count;
    waiters_[left++] = waiter;
  }
  waiters_.resize(left);
  places_.clear();
  places_.reserve(std::max(count, slots_.size()));
  for (size_t i = 0; i < slots_.size(); ++i) places_.emplace(slots_[i].session, i);
  const int64_t pause_ns = empty() ? pause_ns_ : 0;
  pause_until_ = now_ + pause_ns;
  due_by_ = now_ + kPausesMax * pause_ns;
  first_at_ = kNeverLocal;
  return taken;
}

KeepAliveRefs KeepAliveCollector::TakeAllWaiters() {
  slots_.clear();
  places_.clear();
  first_at_ = kNeverLocal;
  return std::exchange(waiters_, {});
}

}  // namespace lockd::node
