// KeyChooser: picks the keys, mode and hold of each cycle. A key is a number, and a lock name is a
// prefix followed by a key.
//
// If the clients compete, each draws from all keys. Otherwise client c of n uses the keys c, c + n,
// c + 2n, ...
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_KEY_CHOOSER_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_KEY_CHOOSER_H_

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>

#include "protocol/base/lock_mode.h"
#include "protocol/base/random.h"
#include "tools/lockbench/arguments.h"
#include "tools/lockbench/load/zipf.h"

namespace lockd::lockbench {

class KeyChooser {
 public:
  KeyChooser(const Arguments& arguments, uint64_t seed);

  [[nodiscard]] uint64_t DrawKey(uint32_t client);
  // Fills `keys` with distinct keys. A duplicate is replaced by the client's next key.
  void DrawKeys(uint32_t client, std::span<uint64_t> keys);
  [[nodiscard]] LockMode DrawMode();
  [[nodiscard]] std::chrono::nanoseconds DrawHold();

 private:
  const bool are_keys_shared_;
  const uint64_t keys_;
  const uint64_t clients_;
  const uint64_t readers_percent_;
  const std::chrono::nanoseconds hold_min_;
  const std::chrono::nanoseconds hold_max_;
  std::optional<Zipf> zipf_;
  Random random_;
};

[[nodiscard]] std::string LockName(const std::string& prefix, uint64_t key);

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_KEY_CHOOSER_H_
