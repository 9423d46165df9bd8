#include "server/node/clients/requests/keep_alive_collector.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "protocol/base/reach.h"

namespace lockd::node {
namespace {

// What one keep-alive takes up in the log, generously.
size_t BytesOf(const state::KeepAlives::One& one) {
  return 32 + 8 * one.acknowledged_acquires.size();
}

// The work for replies is counted in bytes of an entry that take as long to apply.
constexpr size_t kFurtherReplyBytes = 32;
constexpr size_t kMarksPerByte = 2;
constexpr size_t kSlotReplyBytesMax = 32 * 1024;

}  // namespace

bool KeepAliveCollector::Add(state::KeepAlives::One keep_alive, KeepAliveRef waiter,
                             int64_t time_left_ms) {
  pause_ms_ = std::clamp<int64_t>(time_left_ms / kTimeLeftPerPause, 0, pause_ms_);
  const auto [place, is_new] = places_.try_emplace(keep_alive.session, nullptr);
  if (is_new) {
    slots_.push_back({std::move(keep_alive), waiter, {}, waiter.marks / kMarksPerByte});
    place->second = &slots_.back();
    return true;
  }
  Slot& slot = *place->second;
  std::vector<Sequence>& acknowledged = slot.keep_alive.acknowledged_acquires;
  if (acknowledged.size() + keep_alive.acknowledged_acquires.size() > kAcknowledgedAcquiresMax ||
      slot.reply_bytes >= kSlotReplyBytesMax) {
    return false;
  }
  acknowledged.insert(acknowledged.end(), keep_alive.acknowledged_acquires.begin(),
                      keep_alive.acknowledged_acquires.end());
  // A session is bound to one connection at a time: the newest one is the one that counts, and a
  // keep-alive of an older epoch would be refused.
  slot.keep_alive.epoch = std::max(slot.keep_alive.epoch, keep_alive.epoch);
  LOCKD_REACH(kKeepAlivesOfOneSessionMerged);
  slot.others.push_back(waiter);
  slot.reply_bytes += kFurtherReplyBytes + waiter.marks / kMarksPerByte;
  return true;
}

void KeepAliveCollector::AppendWaiters(const Slot& slot, size_t place, KeepAliveRefs* waiters) {
  waiters->emplace_back(slot.first).place = place;
  for (const KeepAliveRef& other : slot.others) waiters->emplace_back(other).place = place;
}

LocalTime KeepAliveCollector::NextWakeup() const {
  if (empty()) return kNeverLocal;
  return slots_.size() >= kBurst ? taken_at_ : AddMs(taken_at_, pause_ms_);
}

KeepAliveCollector::Taken KeepAliveCollector::Take(size_t bytes_max) {
  Taken taken;
  std::vector<state::KeepAlives::One>& sessions = taken.command.sessions;
  sessions.reserve(std::min(places_.size(), 1 + bytes_max / BytesOf({})));
  taken.waiters.reserve(sessions.capacity());
  for (size_t bytes = 0; !empty() && (sessions.empty() || bytes < bytes_max);) {
    std::deque<Slot>& queue = slots_.empty() ? flooded_ : slots_;
    Slot& slot = queue.front();
    bytes += BytesOf(slot.keep_alive);
    if (&queue == &slots_ && slot.others.size() > kOrdinaryRepeatsMax) {
      Slot& moved = flooded_.emplace_back(std::move(slot));
      places_[moved.keep_alive.session] = &moved;
    } else {
      places_.erase(slot.keep_alive.session);
      AppendWaiters(slot, sessions.size(), &taken.waiters);
      bytes += slot.reply_bytes;
      taken.reply_bytes += slot.reply_bytes;
      sessions.push_back(std::move(slot.keep_alive));
    }
    queue.pop_front();
  }
  taken_at_ = now_;
  pause_ms_ = empty() ? kPauseMs : 0;
  return taken;
}

KeepAliveRefs KeepAliveCollector::TakeAllWaiters() {
  KeepAliveRefs waiters;
  waiters.reserve(slots_.size());
  for (const Slot& slot : slots_) AppendWaiters(slot, 0, &waiters);
  for (const Slot& slot : flooded_) AppendWaiters(slot, 0, &waiters);
  slots_.clear();
  flooded_.clear();
  places_.clear();
  return waiters;
}

}  // namespace lockd::node
