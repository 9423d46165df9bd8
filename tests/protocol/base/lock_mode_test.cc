// The client's table of modes says what the servers' does.
#include "protocol/base/lock_mode.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "server/state/lock_modes.h"

namespace lockd {
namespace {

struct ModePair {
  LockMode mode;
  state::LockMode of_server;
};

TEST(LockModeTable, IsTheOneOfTheServers) {
  const std::vector<ModePair> modes = {
      {LockMode::kExclusive, state::LockMode::kExclusive},
      {LockMode::kShared, state::LockMode::kShared},
      {LockMode::kUpdate, state::LockMode::kUpdate},
      {LockMode::kIntentShared, state::LockMode::kIntentShared},
      {LockMode::kIntentExclusive, state::LockMode::kIntentExclusive},
      {LockMode::kSharedIntentExclusive, state::LockMode::kSharedIntentExclusive},
      {LockMode::kPermits, state::LockMode::kPermits},
  };
  ASSERT_EQ(modes.size(), state::kLockModes.size()) << "a mode is missing here";
  for (const ModePair& a : modes) {
    for (const ModePair& b : modes) {
      EXPECT_EQ(AreCompatible(a.mode, b.mode), state::AreCompatible(a.of_server, b.of_server))
          << ToString(a.mode) << " beside " << ToString(b.mode);
    }
  }
}

}  // namespace
}  // namespace lockd
