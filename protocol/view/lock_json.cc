#include "protocol/view/lock_json.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/view/blockers.h"
#include "protocol/view/json.h"
#include "protocol/view/text_keys.h"

namespace lockd {
namespace {

Json HoldToJson(const HoldRecord& hold) {
  Json json = {{"session_id", absl::StrCat(hold.session_id)},
               {"owner_id", EscapeName(hold.owner_id)},
               {"token", TextOrNull(!hold.token.is_zero(), absl::StrCat(hold.token))},
               {"mode", std::string(ToString(hold.mode))},
               {"permits",
                NumberOrNull(hold.mode == LockMode::kPermits, static_cast<int64_t>(hold.permits))},
               {"timestamp", hold.timestamp},
               {"expiration_time", hold.expiration_time},
               {"value", TextOrNull(!hold.value.empty(), EscapeName(hold.value))},
               {"state", StateOf(hold)},
               {"of", NumberOrNull(hold.of != 0, static_cast<int64_t>(hold.of))}};
  if (hold.is_lock_delay) json["is_lock_delay"] = true;
  return json;
}

Json BlockerToJson(const Blocker& blocker) {
  if (blocker.holder != nullptr) {
    const HoldRecord& holder = *blocker.holder;
    return {{"position", nullptr},
            {"token", TextOrNull(!holder.token.is_zero(), absl::StrCat(holder.token))},
            {"mode", std::string(ToString(holder.mode))},
            {"session_id", absl::StrCat(holder.session_id)},
            {"owner_id", EscapeName(holder.owner_id)}};
  }
  if (blocker.waiter == nullptr) return nullptr;
  return {{"position", blocker.position},
          {"token", nullptr},
          {"mode", std::string(ToString(blocker.waiter->mode))},
          {"session_id", absl::StrCat(blocker.waiter->session_id)},
          {"owner_id", EscapeName(blocker.waiter->owner_id)}};
}

Json EndToJson(const EndRecord& end) {
  return {
      {"index", end.index},
      {"reason", std::string(ToString(end.reason))},
      {"token", absl::StrCat(end.token)},
      {"mode", std::string(ToString(end.mode))},
      {"permits", NumberOrNull(end.mode == LockMode::kPermits, static_cast<int64_t>(end.permits))},
      {"session_id", absl::StrCat(end.session_id)},
      {"owner_id", EscapeName(end.owner_id)}};
}

}  // namespace

HoldRecord FirstHold(const LockRecord& lock) {
  return lock.holders.empty() ? HoldRecord() : lock.holders.front();
}

const char* StateOf(const HoldRecord& hold) {
  if (hold.is_closed || hold.is_restored) return "delayed";
  if (hold.is_revoked) return "revoked";
  return hold.is_reserved ? "reserved" : "held";
}

uint64_t PermitsListed(const LockRecord& lock) {
  uint64_t permits = 0;
  for (const HoldRecord& hold : lock.holders) permits += hold.permits;
  return permits;
}

const char* StatusOf(const LockRecord& lock) {
  if (!lock.held) return "free";
  return lock.is_delayed ? "delayed" : "held";
}

Json ToJson(const LockRecord& lock) {
  const HoldRecord first = FirstHold(lock);
  const uint64_t permits = PermitsListed(lock);
  Json holders = Json::array();
  for (const HoldRecord& hold : lock.holders) holders.push_back(WithTextKeys(HoldToJson(hold)));
  Json json = {{"lock_id", EscapeName(lock.lock_id)},
               {"owner_id", TextOrNull(lock.held, EscapeName(lock.owner_id))},
               {"timestamp", NumberOrNull(lock.held, lock.timestamp)},
               {"expiration_time", NumberOrNull(lock.held, lock.expiration_time)},
               {"status", StatusOf(lock)},
               {"token", TextOrNull(lock.held && !lock.token.is_zero(), absl::StrCat(lock.token))},
               {"mode", TextOrNull(lock.held, std::string(ToString(first.mode)))},
               {"session_id", TextOrNull(lock.held, absl::StrCat(lock.session_id))},
               {"waiters", lock.waiters},
               {"applied_index", lock.applied_index},
               {"holds", lock.holds},
               {"holders", std::move(holders)},
               {"previous", std::string(ToString(lock.previous))},
               {"permits_in_use", NumberOrNull(permits > 0 && lock.holds == lock.holders.size(),
                                               static_cast<int64_t>(permits))}};
  if (lock.restore_delay_until != 0) json["restore_delay_until"] = lock.restore_delay_until;
  if (lock.age.is_stale) json["age_ms"] = NumberOrNull(lock.age.ms);
  return WithTextKeys(std::move(json));
}

Json ToJson(const ExplainedLock& explained) {
  const LockRecord& lock = explained.lock;
  Json json = ToJson(lock);
  Json queue = Json::array();
  for (size_t i = 0; i < lock.queue.size(); ++i) {
    const WaiterRecord& waiter = lock.queue[i];
    const bool wants_permits = waiter.mode == LockMode::kPermits;
    queue.push_back(WithTextKeys(
        {{"position", i + 1},
         {"mode", std::string(ToString(waiter.mode))},
         {"permits", NumberOrNull(wants_permits, static_cast<int64_t>(waiter.permits))},
         {"of", NumberOrNull(wants_permits, static_cast<int64_t>(waiter.of))},
         {"waiting_ms", waiter.waiting_ms},
         {"session_id", absl::StrCat(waiter.session_id)},
         {"owner_id", EscapeName(waiter.owner_id)},
         {"blocked_by", WithTextKeys(BlockerToJson(BlockerOf(lock, i)))},
         {"is_convert", waiter.is_convert},
         {"is_absent", waiter.is_absent}}));
  }
  json["queue"] = std::move(queue);
  Json ends = Json::array();
  for (const EndRecord& end : lock.last_ends) ends.push_back(WithTextKeys(EndToJson(end)));
  json["last_ends"] = std::move(ends);
  json["last_ends_after_index"] = lock.last_ends_after_index;
  return json;
}

void KeepMostContended(size_t count, std::vector<LockRecord>* locks) {
  std::erase_if(*locks, [](const LockRecord& lock) { return lock.waiters == 0; });
  std::sort(locks->begin(), locks->end(), [](const LockRecord& a, const LockRecord& b) {
    return std::pair(b.waiters, a.lock_id) < std::pair(a.waiters, b.lock_id);
  });
  if (locks->size() > count) locks->resize(count);
}

}  // namespace lockd
