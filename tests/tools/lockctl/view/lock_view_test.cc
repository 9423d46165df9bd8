// Tests the output for locks with several holders, and what blocks each waiter.
#include "tools/lockctl/view/lock_view.h"
#include "protocol/base/text.h"
#include "protocol/view/text_keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "protocol/view/blockers.h"
#include "tools/lockctl/view/lock_list.h"

namespace lockd::lockctl {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

HoldRecord HoldOf(uint64_t token, LockMode mode, uint64_t permits = 0) {
  return {.session_id = SessionId(token + 100),
          .owner_id = "holder-" + std::to_string(token),
          .token = FencingToken(token),
          .mode = mode,
          .permits = permits,
          .timestamp = 1'700'000'000'123,
          .expiration_time = 1'700'000'010'123,
          .value = {}};
}

WaiterRecord WaiterOf(LockMode mode, uint64_t permits = 0, uint64_t of = 0) {
  return {.session_id = SessionId(900),
          .owner_id = "waiter",
          .mode = mode,
          .permits = permits,
          .of = of,
          .waiting_ms = 61'234};
}

LockRecord LockWith(std::vector<HoldRecord> holders, std::vector<WaiterRecord> queue = {}) {
  LockRecord lock;
  lock.lock_id = "a";
  lock.held = !holders.empty();
  if (lock.held) {
    lock.token = holders.front().token;
    lock.owner_id = holders.front().owner_id;
    lock.session_id = holders.front().session_id;
  }
  lock.holds = holders.size();
  lock.holders = std::move(holders);
  lock.waiters = queue.size();
  lock.queue = std::move(queue);
  return lock;
}

// Returns what blocks each waiter: "token 7", "position 1", or an empty string.
std::vector<std::string> Blockers(const LockRecord& lock) {
  std::vector<std::string> blockers;
  for (size_t i = 0; i < lock.queue.size(); ++i) {
    const Blocker blocker = BlockerOf(lock, i);
    if (blocker.holder != nullptr) {
      blockers.push_back("token " + std::to_string(blocker.holder->token.value()));
    } else if (blocker.waiter != nullptr) {
      blockers.push_back("position " + std::to_string(blocker.position));
    } else {
      blockers.emplace_back();
    }
  }
  return blockers;
}

TEST(Blockers, IsAHolderOrAnEarlierWaiterThatDoesNotShare) {
  const LockRecord lock =
      LockWith({HoldOf(7, LockMode::kShared), HoldOf(8, LockMode::kUpdate)},
               {WaiterOf(LockMode::kUpdate), WaiterOf(LockMode::kExclusive),
                WaiterOf(LockMode::kShared), WaiterOf(LockMode::kIntentExclusive)});
  EXPECT_THAT(Blockers(lock), ElementsAre("token 8", "token 7", "position 2", "token 7"));
}

TEST(Blockers, PermitsAreGivenInTheOrderOfTheRequests) {
  const LockRecord lock =
      LockWith({HoldOf(7, LockMode::kPermits, 2)},
               {WaiterOf(LockMode::kPermits, 2, 3), WaiterOf(LockMode::kPermits, 1, 3)});
  EXPECT_THAT(Blockers(lock), ElementsAre("token 7", "position 1"));
}

TEST(Blockers, AConversionWaitsForOthersOnly) {
  WaiterRecord convert = WaiterOf(LockMode::kExclusive);
  convert.session_id = SessionId(107);
  convert.is_convert = true;
  EXPECT_THAT(Blockers(LockWith({HoldOf(7, LockMode::kShared), HoldOf(8, LockMode::kShared)},
                                {convert, WaiterOf(LockMode::kExclusive)})),
              ElementsAre("token 8", "token 7"));
}

TEST(Blockers, AnAbsentWaiterIsShownAndBlocksNobody) {
  WaiterRecord absent = WaiterOf(LockMode::kExclusive);
  absent.is_absent = true;
  const ExplainedLock explained{LockWith({}, {absent, WaiterOf(LockMode::kExclusive)})};
  EXPECT_THAT(Blockers(explained.lock), ElementsAre("", ""));
  EXPECT_EQ(ToJson(explained)["queue"][0]["is_absent"], true);
  EXPECT_THAT(ToText(explained), HasSubstr("absent: passed over"));
}

TEST(Blockers, NothingIsWhenTheRequestIsAboutToBeGranted) {
  EXPECT_THAT(Blockers(LockWith({}, {WaiterOf(LockMode::kExclusive)})), ElementsAre(""));
  EXPECT_THAT(Blockers(LockWith({HoldOf(7, LockMode::kShared)}, {WaiterOf(LockMode::kShared)})),
              ElementsAre(""));
}

TEST(LockView, SaysHowTheLastHoldHasEndedWhenThatWasNoRelease) {
  LockRecord lock = LockWith({});
  EXPECT_EQ(ToJson(lock)["previous"], "released");
  EXPECT_THAT(ToText(lock), Not(HasSubstr("previous")));
  lock.previous = HoldEnd::kMaxHold;
  EXPECT_EQ(ToJson(lock)["previous"], "max_hold");
  EXPECT_THAT(ToText(lock), HasSubstr("previous  max_hold: it reached its maximum hold time\n"));
}

TEST(LockView, AHoldThatAnOperatorHasEndedSaysSo) {
  LockRecord lock = LockWith({HoldOf(7, LockMode::kExclusive)});
  lock.holders[0].is_revoked = true;
  EXPECT_EQ(ToJson(lock)["holders"][0]["state"], "revoked");
  EXPECT_THAT(ToText(lock), HasSubstr("An operator has revoked the hold with token 7."));
}

TEST(LockView, OldKeysDescribeTheFirstHoldAndHoldersHasAll) {
  LockRecord lock = LockWith({HoldOf(7, LockMode::kShared), HoldOf(8, LockMode::kShared)});
  lock.holders[1].value = "10.0.0.1:80\n";
  const nlohmann::ordered_json json = ToJson(lock);
  EXPECT_EQ(json["status"], "held");
  EXPECT_EQ(json["token"], "7");
  EXPECT_EQ(json["mode"], "shared");
  EXPECT_EQ(json["holds"], 2);
  ASSERT_EQ(json["holders"].size(), 2u);
  EXPECT_EQ(json["holders"][1].dump(),
            R"({"session_id":"108","owner_id":"holder-8","token":"8","mode":"shared",)"
            R"("permits":null,"timestamp":1700000000123,"expiration_time":1700000010123,)"
            R"("value":"10.0.0.1:80\\x0a","state":"held","of":null,)"
            R"("owner_id_text":"holder-8","value_text":"10.0.0.1:80\n"})");
}

// The JSON writer throws on invalid UTF-8, so the two must agree on what is valid.
TEST(TextKeys, AreNullExactlyIfTheWriterRejectsTheText) {
  const std::string edges = "\x7f\x80\x8f\x90\x9f\xa0\xbf\xc0";
  for (int first = 0; first < 256; ++first) {
    for (const char second : edges) {
      for (const char* const rest : {"", "\x80", "\x80\xbf", "\x80z"}) {
        const std::string text = std::string{static_cast<char>(first), second} + rest;
        const auto dump = [&text](Json::error_handler_t handler) {
          return Json(text).dump(-1, ' ', false, handler);
        };
        const bool is_valid =
            dump(Json::error_handler_t::ignore) == dump(Json::error_handler_t::replace);
        ASSERT_EQ(WithTextKeys({{"value", EscapeName(text)}})["value_text"],
                  is_valid ? Json(text) : Json(nullptr))
            << EscapeName(text);
      }
    }
  }
}

TEST(LockView, ALockIsDelayedWhenNobodyHasItAnyMore) {
  LockRecord lock = LockWith({HoldOf(7, LockMode::kShared), HoldOf(8, LockMode::kShared)});
  lock.holders[0].is_closed = true;
  EXPECT_STREQ(StatusOf(lock), "held");
  lock.holders[1].is_closed = lock.is_delayed = true;
  EXPECT_STREQ(StatusOf(lock), "delayed");
  EXPECT_EQ(ToJson(lock)["holders"][0]["state"], "delayed");
  EXPECT_THAT(ToText(lock),
              HasSubstr("token 7 has ended, but delays the lock until 2023-11-14T22:13:30"));
  EXPECT_STREQ(StatusOf(LockRecord()), "free");
}

TEST(LockView, AReservedHoldHasNoToken) {
  LockRecord lock = LockWith({HoldOf(0, LockMode::kExclusive)});
  lock.holders[0].is_reserved = true;
  const nlohmann::ordered_json json = ToJson(lock);
  EXPECT_TRUE(json["token"].is_null());
  EXPECT_TRUE(json["holders"][0]["token"].is_null());
  EXPECT_EQ(json["holders"][0]["state"], "reserved");
  EXPECT_THAT(ToText(lock), AllOf(HasSubstr("token     none"), HasSubstr("reserved for holder-0")));
}

TEST(LockView, SeveralHoldersAreATable) {
  LockRecord lock = LockWith({HoldOf(7, LockMode::kPermits, 1), HoldOf(8, LockMode::kPermits, 2)});
  lock.holds = 5;
  EXPECT_THAT(ToText(lock), AllOf(HasSubstr("holders   5\n"), HasSubstr("\n7      1 permit "),
                                  HasSubstr("\n8      2 permits "), HasSubstr("\nand 3 more\n"),
                                  HasSubstr("permits   more than 3 in use\n")));
  lock = LockWith({HoldOf(7, LockMode::kPermits, 1)});
  lock.holders[0].value = "v";
  EXPECT_THAT(ToText(lock), AllOf(HasSubstr("mode      1 permit\n"), HasSubstr("value     v\n"),
                                  Not(HasSubstr("TOKEN"))));
}

TEST(LockView, AnExplanationHasThoseThatWaitInOrder) {
  ExplainedLock explained{LockWith({HoldOf(7, LockMode::kShared)},
                                   {WaiterOf(LockMode::kExclusive), WaiterOf(LockMode::kShared)})};
  explained.lock.waiters = 3;
  const nlohmann::ordered_json json = ToJson(explained);
  EXPECT_EQ(json["holders"].size(), 1u);
  ASSERT_EQ(json["queue"].size(), 2u);
  EXPECT_EQ(json["queue"][0].dump(),
            R"({"position":1,"mode":"exclusive","permits":null,"of":null,"waiting_ms":61234,)"
            R"("session_id":"900","owner_id":"waiter","blocked_by":{"position":null,"token":"7",)"
            R"("mode":"shared","session_id":"107","owner_id":"holder-7",)"
            R"("owner_id_text":"holder-7"},)"
            R"("is_convert":false,"is_absent":false,"owner_id_text":"waiter"})");
  EXPECT_EQ(json["queue"][1]["blocked_by"]["position"], 1);
  EXPECT_THAT(ToText(explained),
              AllOf(HasSubstr("1         exclusive  61s      waiter  holder-7, token 7\n"),
                    HasSubstr("2         shared     61s      waiter  position 1\n"),
                    HasSubstr("and 1 more\n")));
}

TEST(LockView, AnExplanationHasTheLastEnds) {
  ExplainedLock explained{LockWith({})};
  EXPECT_EQ(ToJson(explained)["last_ends"].dump(), "[]");
  EXPECT_THAT(ToText(explained), Not(HasSubstr("LAST ENDS")));
  explained.lock.last_ends = {
      {31, SessionId(4), "", FencingToken(8), LockMode::kPermits, 2, HoldEnd::kReleased},
      {20, SessionId(3), "web\n", FencingToken(7), LockMode::kExclusive, 0, HoldEnd::kExpired}};
  explained.lock.last_ends_after_index = 19;
  EXPECT_EQ(ToJson(explained)["last_ends"][1].dump(),
            R"({"index":20,"reason":"expired","token":"7","mode":"exclusive","permits":null,)"
            R"("session_id":"3","owner_id":"web\\x0a","owner_id_text":"web\n"})");
  EXPECT_EQ(ToJson(explained)["last_ends_after_index"], 19);
  EXPECT_THAT(ToText(explained),
              ::testing::EndsWith("\nLAST ENDS  TOKEN  MODE       OWNER      LOG ENTRY\n"
                                  "released   8      2 permits  session 4  31\n"
                                  "expired    7      exclusive  web\\x0a    20\n"));
  explained.lock.last_ends_after_index = 25;
  EXPECT_THAT(ToText(explained), HasSubstr("Ends up to log entry 25 may be missing.\n"));
}

TEST(LockView, AListShowsHowManyOthersHoldALock) {
  LockRecord lock = LockWith({HoldOf(7, LockMode::kShared)});
  lock.holds = 3;
  std::ostringstream out;
  LockList list(out, false, {});
  EXPECT_TRUE(list.Add({lock}).ok());
  list.End();
  EXPECT_THAT(out.str(), HasSubstr("holder-7 and 2 more"));
}

}  // namespace
}  // namespace lockd::lockctl
