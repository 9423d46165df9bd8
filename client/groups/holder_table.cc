#include "client/groups/holder_table.h"

#include <utility>

namespace lockd::client {

using Kind = HolderChange::Kind;

bool HolderTable::Apply(const LockEvent& event, std::vector<HolderChange>* changes) {
  if (event.token.is_zero()) return true;  // a waiter, or an empty state
  const std::string& name = event.lock_id;
  if (event.kind == LockEventKind::kReleased || event.kind == LockEventKind::kEnded) {
    Remove(name, event.token, changes);
    return true;
  }
  LockHolder holder{event.token,      event.value, event.owner_id,
                    event.session_id, event.mode,  event.permits};
  if (event.kind == LockEventKind::kConverted) {  // It carries no value.
    const LockHolder* const known = Find(name, event.token);
    const std::vector<LockHolder> replaced = Replaced(event);
    if (replaced.size() > 1) return false;
    if (known != nullptr) holder.value = known->value;
    if (!replaced.empty()) {
      holder.value = replaced.front().value;
      Remove(name, replaced.front().token, changes);
    }
  }
  Put(name, {std::move(holder), event.acquire_id}, changes);
  return true;
}

std::vector<LockHolder> HolderTable::Replaced(const LockEvent& upgrade) const {
  std::vector<LockHolder> candidates;
  const auto lock = locks_.find(upgrade.lock_id);
  if (lock == locks_.end()) return candidates;
  const bool has_token = lock->second.contains(upgrade.token);
  for (const auto& [token, entry] : lock->second) {
    if (token >= upgrade.token) break;
    if (entry.holder.session_id != upgrade.session_id) continue;
    if (entry.acquire_id == upgrade.converts_acquire_id) return {entry.holder};
    if (entry.acquire_id == 0 && !has_token) candidates.push_back(entry.holder);
  }
  return candidates;
}

const LockHolder* HolderTable::Find(std::string_view name, FencingToken token) const {
  const auto lock = locks_.find(name);
  if (lock == locks_.end()) return nullptr;
  const auto hold = lock->second.find(token);
  return hold == lock->second.end() ? nullptr : &hold->second.holder;
}

void HolderTable::Put(const std::string& name, Entry entry, std::vector<HolderChange>* changes) {
  const auto [hold, is_new] = locks_[name].try_emplace(entry.holder.token);
  if (hold->second.holder != entry.holder) {
    changes->push_back({is_new ? Kind::kAdded : Kind::kChanged, name, entry.holder});
  }
  hold->second = std::move(entry);
}

void HolderTable::Remove(const std::string& name, FencingToken token,
                         std::vector<HolderChange>* changes) {
  const auto lock = locks_.find(name);
  if (lock == locks_.end()) return;
  const auto hold = lock->second.extract(token);
  if (!hold.empty()) changes->push_back({Kind::kRemoved, name, std::move(hold.mapped().holder)});
  if (lock->second.empty()) locks_.erase(lock);
}

std::vector<HolderChange> HolderTable::ChangesSince(const HolderTable& old) const {
  std::vector<HolderChange> changes;
  for (const auto& [name, holds] : old.locks_) {
    for (const auto& [token, entry] : holds) {
      if (Find(name, token) == nullptr) changes.push_back({Kind::kRemoved, name, entry.holder});
    }
  }
  for (const auto& [name, holds] : locks_) {
    for (const auto& [token, entry] : holds) {
      const LockHolder* const before = old.Find(name, token);
      if (before != nullptr && *before == entry.holder) continue;
      changes.push_back({before == nullptr ? Kind::kAdded : Kind::kChanged, name, entry.holder});
    }
  }
  return changes;
}

std::vector<LockHolder> HolderTable::Holders(std::string_view name, size_t count_max) const {
  std::vector<LockHolder> holders;
  const auto lock = locks_.find(name);
  if (lock == locks_.end()) return holders;
  for (const auto& [token, entry] : lock->second) {
    if (holders.size() == count_max) break;
    holders.push_back(entry.holder);
  }
  return holders;
}

std::map<std::string, std::vector<LockHolder>> HolderTable::All() const {
  std::map<std::string, std::vector<LockHolder>> all;
  for (const auto& [name, holds] : locks_) all.emplace_hint(all.end(), name, Holders(name));
  return all;
}

}  // namespace lockd::client
