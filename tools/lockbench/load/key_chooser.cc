#include "tools/lockbench/load/key_chooser.h"

#include <algorithm>
#include <charconv>

namespace lockd::lockbench {

KeyChooser::KeyChooser(const Arguments& arguments, uint64_t seed)
    : are_keys_shared_(Competes(arguments.workload)),
      keys_(arguments.keys),
      clients_(arguments.in_flight),
      readers_percent_(arguments.readers_percent),
      hold_min_(arguments.hold_min),
      hold_max_(arguments.hold_max),
      random_(seed) {
  if (arguments.zipf > 0) zipf_.emplace(keys_, arguments.zipf);
}

uint64_t KeyChooser::DrawKey(uint32_t client) {
  if (!are_keys_shared_) {
    const uint64_t own = (keys_ - client + clients_ - 1) / clients_;
    return client + random_.Below(own) * clients_;
  }
  if (keys_ == 1) return 0;
  return zipf_.has_value() ? zipf_->Draw(random_) : random_.Below(keys_);
}

// A duplicate is replaced by the next unused key instead of being drawn again. Drawing again could
// take very long, because a steep Zipf curve yields few distinct keys.
void KeyChooser::DrawKeys(uint32_t client, std::span<uint64_t> keys) {
  const uint64_t first = are_keys_shared_ ? 0 : client;
  const uint64_t step = are_keys_shared_ ? 1 : clients_;
  for (auto next = keys.begin(); next != keys.end(); ++next) {
    uint64_t key = DrawKey(client);
    while (std::find(keys.begin(), next, key) != next) {
      key = key + step < keys_ ? key + step : first;
    }
    *next = key;
  }
}

LockMode KeyChooser::DrawMode() {
  const bool reads = readers_percent_ > 0 && random_.Chance(readers_percent_, 100);
  return reads ? LockMode::kShared : LockMode::kExclusive;
}

std::chrono::nanoseconds KeyChooser::DrawHold() {
  if (hold_min_ == hold_max_) return hold_min_;
  const auto span = static_cast<uint64_t>((hold_max_ - hold_min_).count());
  return hold_min_ + std::chrono::nanoseconds(random_.Between(0, span));
}

std::string LockName(const std::string& prefix, uint64_t key) {
  char digits[20];
  const auto [end, error] = std::to_chars(digits, digits + sizeof(digits), key);
  std::string name = prefix;
  name.append(digits, end);
  return name;
}

}  // namespace lockd::lockbench
