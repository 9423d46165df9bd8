// Tests the output of `lockctl watch` and `lockctl observe`.
#include "tools/lockctl/watch/event_view.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

namespace lockd::lockctl {
namespace {

LockEvent GrantToWeb() {
  return {.index = 47,
          .kind = LockEventKind::kGranted,
          .lock_id = "primary",
          .token = FencingToken(7),
          .session_id = SessionId(5),
          .owner_id = "web-1",
          .value = "10.0.0.1:80\xff",
          .ends_entry = true};
}

TEST(EventView, AnEventIsALineOfJson) {
  EXPECT_EQ(ToJson(GrantToWeb()).dump(),
            R"({"index":47,"event":"granted","lock_id":"primary","token":"7","mode":"exclusive",)"
            R"("session_id":"5","owner_id":"web-1","value":"10.0.0.1:80\\xff","reason":null,)"
            R"("permits":null,"ends_entry":true,"starts_over":false,)"
            R"("lock_id_text":"primary","owner_id_text":"web-1","value_text":null})");
  EXPECT_EQ(ToJson(LockEvent{.index = 47, .lock_id = "primary", .starts_over = true}).dump(),
            R"({"index":47,"event":"state","lock_id":"primary","token":null,"mode":null,)"
            R"("session_id":null,"owner_id":null,"value":null,"reason":null,)"
            R"("permits":null,"ends_entry":false,"starts_over":true,)"
            R"("lock_id_text":"primary","owner_id_text":null,"value_text":null,"status":"free"})");
}

TEST(EventView, AnEventIsASentenceForPeople) {
  LockEvent event = GrantToWeb();
  EXPECT_EQ(ToText(event), "47 primary: granted to web-1, token 7, value 10.0.0.1:80\\xff\n");
  event.value = "";
  event.kind = LockEventKind::kQueued;
  event.mode = LockMode::kPermits;
  event.permits = 2;
  event.token = FencingToken(0);
  EXPECT_EQ(ToText(event), "47 primary: web-1 waits, 2 permits\n");
  event = GrantToWeb();
  event.value = "";
  event.kind = LockEventKind::kEnded;
  event.reason = HoldEnd::kMaxHold;
  EXPECT_EQ(ToText(event), "47 primary: lost by web-1 (max_hold), token 7\n");
  EXPECT_EQ(ToJson(event)["reason"], "max_hold");
  event.kind = LockEventKind::kState;
  event.timestamp = 1'700'000'000'123;
  EXPECT_EQ(ToText(event), "47 primary: held by web-1 since 2023-11-14T22:13:20.123Z, token 7\n");
  EXPECT_EQ(ToText(LockEvent{.index = 47, .lock_id = "primary"}), "47 primary: free\n");
  EXPECT_EQ(ToText(LockEvent{.index = 47}), "47 no lock is held\n");
}

TEST(EventView, AnElectionHasALeaderOrNone) {
  LockEvent event = GrantToWeb();
  EXPECT_EQ(ToLeaderText(event), "web-1 leads with token 7, value 10.0.0.1:80\\xff\n");
  event.kind = LockEventKind::kState;
  event.timestamp = 1'700'000'000'123;
  event.value = "";
  EXPECT_EQ(ToLeaderText(event), "web-1 leads since 2023-11-14T22:13:20.123Z with token 7\n");
  event.kind = LockEventKind::kReleased;
  EXPECT_EQ(ToLeaderText(event), "no leader: web-1 has resigned\n");
  event.kind = LockEventKind::kEnded;
  event.reason = HoldEnd::kExpired;
  EXPECT_EQ(ToLeaderText(event), "no leader: web-1 has lost the leadership (expired)\n");
  EXPECT_EQ(ToLeaderText(LockEvent()), "no leader\n");
}

}  // namespace
}  // namespace lockd::lockctl
