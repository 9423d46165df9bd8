// Tests which hold `lockctl unlock` chooses, and what it prints.
#include "tools/lockctl/view/unlock_view.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <vector>

namespace lockd::lockctl {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

LockRecord HeldWith(const std::vector<uint64_t>& tokens) {
  LockRecord lock;
  lock.lock_id = "a";
  lock.held = !tokens.empty();
  lock.holds = tokens.size();
  for (const uint64_t token : tokens) {
    lock.holders.push_back({.session_id = SessionId(token + 100),
                            .owner_id = "web-" + std::to_string(token),
                            .token = FencingToken(token),
                            .timestamp = 1'700'000'000'123,
                            .value = {}});
  }
  return lock;
}

TEST(ChooseHold, TakesTheOnlyOneOrTheOneWithTheToken) {
  const LockRecord one = HeldWith({7});
  EXPECT_EQ(ChooseHold(one, FencingToken(0)).hold, &one.holders[0]);
  const LockRecord two = HeldWith({7, 8});
  EXPECT_EQ(ChooseHold(two, FencingToken(8)).hold, &two.holders[1]);
}

TEST(ChooseHold, SaysWhatThereIsInstead) {
  const UnlockChoice free = ChooseHold(HeldWith({}), FencingToken(0));
  EXPECT_EQ(free.refusal, "a is free");
  EXPECT_EQ(free.exit_status, 1);
  const UnlockChoice other = ChooseHold(HeldWith({7}), FencingToken(8));
  EXPECT_EQ(other.refusal, "a is not held with token 8, but with token 7 (web-7)");
  EXPECT_EQ(other.exit_status, 1);
  const UnlockChoice several = ChooseHold(HeldWith({7, 8}), FencingToken(0));
  EXPECT_EQ(several.refusal,
            "a has 2 holds; name one with --token: token 7 (web-7), token 8 (web-8)");
  EXPECT_EQ(several.exit_status, 4);
}

// Without a token, the cluster would revoke whichever hold exists when the request arrives.
TEST(ChooseHold, RefusesWhatIsOnlyReserved) {
  LockRecord lock = HeldWith({7});
  lock.holders[0].is_reserved = true;
  lock.holders[0].token = FencingToken(0);
  const UnlockChoice choice = ChooseHold(lock, FencingToken(0));
  EXPECT_EQ(choice.hold, nullptr);
  EXPECT_EQ(choice.exit_status, 4);
  EXPECT_THAT(choice.refusal, HasSubstr("only reserved, by session 107,"));
  EXPECT_THAT(choice.refusal, HasSubstr("lockctl session end 107"));
  lock.holders.push_back(HeldWith({8}).holders[0]);
  lock.holds = 2;
  EXPECT_THAT(ChooseHold(lock, FencingToken(0)).refusal,
              HasSubstr(": reserved (web-7), token 8 ("));
}

// A reservation has no token to identify it.
TEST(ChooseHold, PointsToTheSessionsWhenAllHoldsAreOnlyReserved) {
  LockRecord lock = HeldWith({7, 8});
  for (HoldRecord& hold : lock.holders) {
    hold.is_reserved = true;
    hold.token = FencingToken(0);
  }
  const UnlockChoice choice = ChooseHold(lock, FencingToken(0));
  EXPECT_EQ(choice.hold, nullptr);
  EXPECT_EQ(choice.exit_status, 4);
  EXPECT_THAT(choice.refusal, HasSubstr("(107, 108): lockctl session end ID"));
  EXPECT_THAT(choice.refusal, Not(HasSubstr("--token")));
}

TEST(ChooseHold, LeavesItToTheClusterWhenNotAllHoldsAreShown) {
  LockRecord lock = HeldWith({7});
  lock.holds = 200;
  const UnlockChoice choice = ChooseHold(lock, FencingToken(8));
  EXPECT_EQ(choice.hold, nullptr);
  EXPECT_EQ(choice.refusal, "");
}

TEST(UnlockView, SaysWhoseItWasAndWhenItIsFree) {
  Unlocked unlocked{.lock_id = "a",
                    .token = FencingToken(7),
                    .hold = HeldWith({7}).holders[0],
                    .record = {.status = UnlockStatus::kRevoked, .free_in_ms = 10'050}};
  EXPECT_EQ(ToText(unlocked),
            "a was held by web-7 since 2023-11-14T22:13:20.123Z with token 7\n"
            "The lock is released when its owner confirms the loss, or in 11s at the latest.\n");
  EXPECT_EQ(ToJson(unlocked).dump(),
            R"({"lock_id":"a","result":"revoked","token":"7","session_id":"107",)"
            R"("owner_id":"web-7","free_in_ms":10050,"lock_id_text":"a",)"
            R"("owner_id_text":"web-7"})");
  unlocked.record.free_in_ms = 900'000;
  EXPECT_THAT(ToText(unlocked), HasSubstr("with --now"));
  unlocked.record = {.status = UnlockStatus::kFreed};
  EXPECT_THAT(ToText(unlocked), HasSubstr("now free"));
  unlocked.hold.mode = LockMode::kShared;
  EXPECT_THAT(ToText(unlocked), Not(HasSubstr("free")));
  unlocked.hold.is_closed = true;
  EXPECT_THAT(ToText(unlocked), HasSubstr("was delayed until"));
}

// If the first reply is lost, the retry finds no hold to revoke.
TEST(UnlockView, DoesNotSayThatNothingWasUnlockedWhenTheHoldIsOver) {
  Unlocked refused{.lock_id = "a",
                   .token = FencingToken(7),
                   .hold = HeldWith({7}).holders[0],
                   .record = {.status = UnlockStatus::kNotHeld}};
  EXPECT_EQ(Refusal(refused),
            "a is not held with token 7, perhaps because this request has ended the hold");
  refused.record.status = UnlockStatus::kTooMany;
  EXPECT_THAT(Refusal(refused), HasSubstr("nothing was unlocked: this session has too many"));
}

TEST(UnlockView, SaysWhenASessionEnds) {
  const EndedSession revoked{SessionId(9),
                             {.status = EndSessionStatus::kRevoked, .ends_in_ms = 5'000}};
  EXPECT_THAT(ToText(revoked), HasSubstr("in 5s at the latest"));
  EXPECT_EQ(ToJson(revoked).dump(), R"({"session_id":"9","result":"revoked","ends_in_ms":5000})");
  EXPECT_EQ(ToText(EndedSession{SessionId(9), {}}),
            "session 9 has ended, and its locks are released\n");
}

}  // namespace
}  // namespace lockd::lockctl
