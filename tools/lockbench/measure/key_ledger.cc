#include "tools/lockbench/measure/key_ledger.h"

#include <algorithm>

namespace lockd::lockbench {

KeyLedger::KeyLedger(uint64_t keys) : keys_(std::min(keys, kKeysMax)) {}

KeyLedger::Last KeyLedger::LastConflicting(Keys keys, LockMode mode) const {
  Last newest{};
  for (const uint64_t key : keys) {
    if (key >= keys_.size()) continue;
    const Last& last = mode == LockMode::kShared ? keys_[key].of_writers : keys_[key].of_all;
    newest.token = std::max(newest.token, last.token);
    newest.release = std::max(newest.release, last.release);
  }
  return newest;
}

bool KeyLedger::Grant(Keys keys, LockMode mode, FencingToken token) {
  const bool is_in_order = LastConflicting(keys, mode).token < token;
  for (const uint64_t key : keys) {
    if (key >= keys_.size()) continue;
    Key& state = keys_[key];
    state.of_all.token = std::max(state.of_all.token, token);
    if (mode != LockMode::kShared) state.of_writers.token = std::max(state.of_writers.token, token);
  }
  return is_in_order;
}

bool KeyLedger::IsOvertaken(Keys keys, LockMode mode, FencingToken token) const {
  return LastConflicting(keys, mode).token > token;
}

void KeyLedger::Release(Keys keys, LockMode mode, Time at) {
  for (const uint64_t key : keys) {
    if (key >= keys_.size()) continue;
    keys_[key].of_all.release = std::max(keys_[key].of_all.release, at);
    if (mode != LockMode::kShared) keys_[key].of_writers.release = at;
  }
}

KeyLedger::Time KeyLedger::LastConflictingRelease(Keys keys, LockMode mode) const {
  return LastConflicting(keys, mode).release;
}

}  // namespace lockd::lockbench
