// Tests of how WatchProgress turns replies into events.
#include "client/calls/watch_progress.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

namespace lockd::client {
namespace {

using ::testing::ElementsAre;
using namespace std::chrono_literals;

pb::WatchReply EventsAt(const std::vector<uint64_t>& indexes, uint64_t through_index,
                        uint32_t through_events = 0) {
  pb::WatchReply reply;
  for (const uint64_t index : indexes) {
    pb::LockEvent& event = *reply.add_events();
    event.set_index(index);
    event.set_kind(pb::LOCK_EVENT_KIND_GRANTED);
    event.set_lock_id("a");
    event.set_token(index);
  }
  reply.mutable_stamp()->set_applied_index(through_index);
  reply.set_through_index(through_index);
  reply.set_through_events(through_events);
  return reply;
}

pb::WatchReply Gone() {
  pb::WatchReply reply;
  reply.set_is_gone(true);
  reply.set_through_index(100);
  return reply;
}

void HoldIn(pb::LockRecord* lock, const std::string& name, uint64_t token) {
  lock->set_lock_id(name);
  lock->set_status(pb::LOCK_STATUS_HELD);
  lock->set_token(token);
  pb::HoldRecord& hold = *lock->add_holds();
  hold.set_token(token);
  hold.set_session_id(5);
  hold.set_owner_id("web-1");
  hold.set_timestamp(1'000);
}

pb::ListLocksReply PageOf(uint64_t index, const std::vector<std::string>& names,
                          uint64_t next_cursor = 0) {
  pb::ListLocksReply reply;
  reply.mutable_stamp()->set_applied_index(index);
  for (const std::string& name : names) HoldIn(reply.add_locks(), name, 7);
  reply.set_next_cursor(next_cursor);
  return reply;
}

// Returns the events as texts such as "state a 7 over." and "granted a 9". "over" stands for
// `starts_over`, and the full stop for `ends_entry`.
std::vector<std::string> TakeAll(WatchProgress* watch) {
  std::vector<std::string> texts;
  while (watch->has_event()) {
    const LockEvent event = watch->Take();
    texts.push_back((event.kind == LockEventKind::kState ? "state " : "event ") + event.lock_id +
                    "@" + std::to_string(event.index) + (event.starts_over ? " over" : "") +
                    (event.ends_entry ? "." : ""));
  }
  return texts;
}

TEST(WatchProgress, ALockIsToldAsItIsAlsoWhenItIsFree) {
  WatchProgress watch({.name = "a"}, 1);
  ASSERT_TRUE(watch.needs_state());
  EXPECT_EQ(watch.LockRequest().name(), "a");
  pb::GetLockReply reply;
  reply.mutable_stamp()->set_applied_index(40);
  reply.mutable_lock()->set_lock_id("a");
  watch.OnLock(reply);
  EXPECT_THAT(TakeAll(&watch), ElementsAre("state a@40 over."));
  EXPECT_FALSE(watch.needs_state());
  EXPECT_EQ(watch.EventsRequest(5ms).after_index(), 40u);
  EXPECT_EQ(watch.EventsRequest(5ms).wait_ms(), 5u);
  EXPECT_EQ(watch.EventsRequest(5ms).name(), "a");
}

TEST(WatchProgress, ThePagesOfALongListAreOneState) {
  WatchProgress watch({.prefix = "x"}, 1);
  EXPECT_EQ(watch.PageRequest().prefix(), "x");
  watch.OnPage(PageOf(40, {"xa", "xb"}, 9));
  EXPECT_TRUE(watch.needs_state());
  EXPECT_EQ(watch.PageRequest().cursor(), 9u);
  watch.OnPage(PageOf(45, {"xc"}));
  EXPECT_THAT(TakeAll(&watch), ElementsAre("state xa@40 over", "state xb@40", "state xc@40."));
  EXPECT_EQ(watch.EventsRequest(1ms).after_index(), 40u) << "what happened to xa meanwhile?";
}

TEST(WatchProgress, AHoldThatNobodyUsesIsNoState) {
  WatchProgress watch({.prefix = ""}, 1);
  pb::ListLocksReply reply = PageOf(40, {"a", "b"});
  reply.mutable_locks(0)->mutable_holds(0)->set_is_closed(true);
  watch.OnPage(reply);
  EXPECT_THAT(TakeAll(&watch), ElementsAre("state b@40 over."));
}

// Returns a record of "a" that lists `tokens`, out of `hold_count` holds.
pb::GetLockReply LockWith(const std::vector<uint64_t>& tokens, uint64_t hold_count) {
  pb::GetLockReply reply;
  reply.mutable_stamp()->set_applied_index(40);
  for (const uint64_t token : tokens) HoldIn(reply.mutable_lock(), "a", token);
  reply.mutable_lock()->set_hold_count(hold_count);
  return reply;
}

pb::ListLocksReply HoldsOf(const std::vector<uint64_t>& tokens, uint64_t next_cursor) {
  pb::ListLocksReply reply = PageOf(41, {}, next_cursor);
  for (const uint64_t token : tokens) HoldIn(reply.add_locks(), "a", token);
  return reply;
}

std::vector<uint64_t> TakeTokens(WatchProgress* watch) {
  std::vector<uint64_t> tokens;
  while (watch->has_event()) tokens.push_back(watch->Take().token.value());
  return tokens;
}

TEST(WatchProgress, TheStateOfALockHasEveryUsableHold) {
  WatchProgress watch({.name = "a"}, 1);
  pb::GetLockReply reply = LockWith({5, 0, 9, 7}, 4);
  reply.mutable_lock()->mutable_holds(0)->set_is_closed(true);
  watch.OnLock(reply);
  EXPECT_THAT(TakeTokens(&watch), ElementsAre(9, 7));
  EXPECT_FALSE(watch.needs_state());
}

TEST(WatchProgress, PagesThroughALockWithMoreHoldsThanItsRecordLists) {
  WatchProgress watch({.name = "a"}, 1);
  watch.OnLock(LockWith({5}, 3));
  ASSERT_TRUE(watch.needs_state() && !watch.needs_lock_record());
  EXPECT_EQ(watch.PageRequest().prefix(), "a");
  EXPECT_TRUE(watch.PageRequest().each_hold() && watch.PageRequest().whole_name());
  watch.OnPage(HoldsOf({9, 7}, 2));
  watch.OnPage(HoldsOf({5}, 0));
  EXPECT_THAT(TakeTokens(&watch), ElementsAre(5, 7, 9));
  EXPECT_EQ(watch.EventsRequest(1ms).after_index(), 41u);
}

TEST(WatchProgress, DropsCollectedHoldsWhenThePagingRestarts) {
  WatchProgress watch({.name = "a"}, 1);
  watch.OnLock(LockWith({5}, 3));
  watch.OnPage(HoldsOf({9}, 2));
  watch.StartOver();
  ASSERT_TRUE(watch.needs_lock_record());
  watch.OnLock(LockWith({5}, 3));
  watch.OnPage(HoldsOf({}, 0));
  EXPECT_THAT(TakeTokens(&watch), ElementsAre(0)) << "the lock has become free";
}

TEST(WatchProgress, AListThatIsReadAnewSaysSo) {
  WatchProgress watch({.prefix = ""}, 1);
  watch.OnPage(PageOf(40, {"a", "c"}, 9));
  watch.StartOver();
  EXPECT_EQ(watch.PageRequest().cursor(), 0u);
  watch.OnPage(PageOf(41, {"b"}));
  EXPECT_THAT(TakeAll(&watch), ElementsAre("state a@40 over", "state b@41 over."));
}

TEST(WatchProgress, AnEntryEndsWithItsLastEvent) {
  WatchProgress watch({.name = "a", .after_index = 4}, 1);
  ASSERT_FALSE(watch.needs_state());
  EXPECT_TRUE(watch.OnEvents(EventsAt({5, 5, 6}, 5, 1)));
  EXPECT_THAT(TakeAll(&watch), ElementsAre("event a@5", "event a@5.", "event a@6"));
  EXPECT_EQ(watch.EventsRequest(1ms).after_index(), 5u);
  EXPECT_EQ(watch.EventsRequest(1ms).after_events(), 1u);
  EXPECT_TRUE(watch.OnEvents(EventsAt({6}, 8)));
  EXPECT_THAT(TakeAll(&watch), ElementsAre("event a@6."));
  EXPECT_EQ(watch.EventsRequest(1ms).after_index(), 8u);
  EXPECT_EQ(watch.EventsRequest(1ms).after_events(), 0u);
}

TEST(WatchProgress, StartsOverWhenNoNodeHasWhatFollows) {
  WatchProgress watch({.prefix = "", .after_index = 4}, 3);
  EXPECT_FALSE(watch.OnEvents(Gone()));
  EXPECT_FALSE(watch.OnEvents(Gone()));
  EXPECT_FALSE(watch.needs_state());
  EXPECT_TRUE(watch.OnEvents(Gone()));
  ASSERT_TRUE(watch.needs_state());
  watch.OnPage(PageOf(100, {}));
  // This event means that all earlier holds have ended.
  EXPECT_THAT(TakeAll(&watch), ElementsAre("state @100 over."));
  EXPECT_EQ(watch.EventsRequest(1ms).after_index(), 100u);
}

TEST(WatchProgress, GoesOnWithoutAGapWhenOneNodeHasWhatFollows) {
  WatchProgress watch({.prefix = "", .after_index = 4}, 2);
  EXPECT_FALSE(watch.OnEvents(Gone()));
  EXPECT_TRUE(watch.OnEvents(EventsAt({5}, 5)));
  EXPECT_FALSE(watch.OnEvents(Gone())) << "counts from the start";
  EXPECT_FALSE(watch.needs_state());
}

TEST(WatchProgress, AnEmptyStateHasAnEventToo) {
  WatchProgress watch({.prefix = "x"}, 1);
  watch.OnPage(PageOf(40, {}));
  EXPECT_THAT(TakeAll(&watch), ElementsAre("state @40 over."));
}

TEST(WatchProgress, AStateEndsWithAMarkedEventEvenIfItsLastPageIsEmpty) {
  WatchProgress watch({.prefix = "x"}, 1);
  watch.OnPage(PageOf(40, {"xa", "xb"}, 9));
  EXPECT_THAT(TakeAll(&watch), ElementsAre("state xa@40 over"));
  watch.OnPage(PageOf(45, {}));
  EXPECT_THAT(TakeAll(&watch), ElementsAre("state xb@40."));
  EXPECT_TRUE(watch.OnEvents(EventsAt({}, 44)));
  EXPECT_FALSE(watch.is_consistent());
  EXPECT_TRUE(watch.OnEvents(EventsAt({}, 45)));
  EXPECT_TRUE(watch.is_consistent());
}

TEST(WatchProgress, LeavesANodeThatIsCutOff) {
  WatchProgress watch({.name = "a", .after_index = 4}, 3);
  EXPECT_TRUE(watch.OnEvents(EventsAt({}, 9)));
  watch.OnCommitted(12);
  EXPECT_FALSE(watch.OnEvents(EventsAt({}, 9)));
  EXPECT_TRUE(watch.OnEvents(EventsAt({}, 12)));
}

TEST(WatchProgress, StartsOverInALogThatHasNeverBeenSoLong) {
  WatchProgress watch({.name = "a", .after_index = 1'000}, 3);
  watch.OnCommitted(12);
  EXPECT_TRUE(watch.needs_state());
}

TEST(WatchProgress, PassesOverEventsThatCameLater) {
  WatchProgress watch({.name = "a", .after_index = 4}, 1);
  pb::WatchReply reply = EventsAt({5, 6}, 6);
  reply.mutable_events(0)->set_kind(static_cast<pb::LockEventKind>(99));
  EXPECT_TRUE(watch.OnEvents(reply));
  EXPECT_THAT(TakeAll(&watch), ElementsAre("event a@6."));
}

}  // namespace
}  // namespace lockd::client
