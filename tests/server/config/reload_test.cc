#include "server/config/reload.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace lockd {
namespace {

TEST(Reload, NamesWhatWaitsForTheNextStart) {
  const std::vector<EffectiveSetting> running = {
      {"node-id", "1", "f:1"}, {"heartbeat", "50ms", "default"}, {"log-level", "info", "default"}};
  std::vector<EffectiveSetting> again = running;
  again[0].source = "f:2";
  EXPECT_TRUE(NeedRestart(running, again).empty());
  again[1].value = "40ms";
  again[2].value = "debug";  // needs no restart
  EXPECT_THAT(NeedRestart(running, again), ::testing::ElementsAre("heartbeat (50ms -> 40ms)"));
}

}  // namespace
}  // namespace lockd
