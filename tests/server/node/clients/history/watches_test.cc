// Unit tests of Watches. Each entry is written as the names of the locks that it changes.
#include "server/node/clients/history/watches.h"

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/frame.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class WatchesTest : public ::testing::Test {
 protected:
  void Limit(const WatchLimits& limits) { watches_.emplace(*history_, limits); }
  void LimitHistory(const HistoryLimits& limits) {
    history_.emplace(limits);
    watches_.emplace(*history_);
  }
  // Applies the next entry.
  void Apply(const std::vector<std::string>& names, const std::string& value = {}) {
    std::string changes;
    for (const std::string& name : names) {
      state::LockChange change;
      change.kind = state::LockChangeKind::kGranted;
      change.name = name;
      change.token = FencingToken{++token_};
      change.value = value;
      state::AppendLockChange(&changes, change);
    }
    const raft::Index index{++index_};
    history_->Add(index, names.size(), std::move(changes));
  }

  static pb::WatchRequest OfName(const std::string& name, uint64_t after,
                                 uint32_t wait_ms = 1'000) {
    pb::WatchRequest request;
    request.set_name(name);
    request.set_after_index(after);
    request.set_wait_ms(wait_ms);
    return request;
  }
  static pb::WatchRequest OfPrefix(const std::string& prefix, uint64_t after,
                                   uint32_t wait_ms = 1'000) {
    pb::WatchRequest request = OfName("", after, wait_ms);
    request.set_prefix(prefix);
    return request;
  }
  // Adds a watch. Returns false if it is refused.
  bool Ask(const pb::WatchRequest& request, uint64_t connection = 1) {
    RequestRef ref;
    ref.connection = ConnectionId{connection};
    ref.request_id = ++request_id_;
    return watches_->Add(ref, request).empty();
  }
  // Advances the time by `ms`, runs a loop iteration, and returns its replies.
  std::vector<Watches::Answer> Turn(int64_t ms = 0) {
    now_ += ms * kNanosPerMilli;
    return watches_->OnTime(now_);
  }
  // Like Turn(), for tests with a single watch.
  std::optional<pb::WatchReply> Reply(int64_t ms = 0) {
    const std::vector<Watches::Answer> answers = Turn(ms);
    EXPECT_LE(answers.size(), 1u);
    if (answers.empty()) return std::nullopt;
    return answers[0].reply;
  }
  static std::vector<std::string> NamesIn(const pb::WatchReply& reply) {
    std::vector<std::string> names;
    for (const pb::LockEvent& event : reply.events()) names.push_back(event.lock_id());
    return names;
  }

  std::optional<ChangeHistory> history_{std::in_place};
  std::optional<Watches> watches_{std::in_place, *history_};
  LocalTime now_{int64_t{5'000'000'000}};
  uint64_t index_ = 0;
  uint64_t token_ = 0;
  uint32_t request_id_ = 0;
};

TEST_F(WatchesTest, AnEventIsToldToThoseWhoWaitForItsLock) {
  Apply({"a"});
  ASSERT_TRUE(Ask(OfName("a", 1)));
  EXPECT_FALSE(Reply(500).has_value());
  Apply({"b"});
  EXPECT_FALSE(Reply().has_value()) << "another lock";
  Apply({"b", "a"});
  const auto reply = Reply();
  ASSERT_TRUE(reply.has_value());
  EXPECT_THAT(NamesIn(*reply), ElementsAre("a"));
  EXPECT_EQ(reply->events(0).index(), 3u);
  EXPECT_EQ(reply->events(0).token(), 4u);
  EXPECT_EQ(reply->events(0).kind(), pb::LOCK_EVENT_KIND_GRANTED);
  EXPECT_EQ(reply->through_index(), 3u);
  EXPECT_EQ(reply->through_events(), 0u);
  EXPECT_EQ(watches_->count(), 0u);
}

TEST_F(WatchesTest, APrefixStandsForAllNamesThatBeginSo) {
  Apply({"x"});
  for (const char* prefix : {"", "a", "ab", "abc", "b"}) ASSERT_TRUE(Ask(OfPrefix(prefix, 1)));
  EXPECT_THAT(Turn(), IsEmpty());
  Apply({"ab"});
  EXPECT_EQ(Turn().size(), 3u) << "all but abc and b";
  Apply({"abcd"});
  EXPECT_EQ(Turn().size(), 1u);
  Apply({"a", "c"});
  EXPECT_THAT(Turn(), IsEmpty());
  Apply({"b"});
  EXPECT_EQ(Turn().size(), 1u);
}

TEST_F(WatchesTest, WhatHappenedBetweenTwoRequestsIsAnsweredAtOnce) {
  Apply({"a"});
  Apply({"a", "b", "a"});
  Apply({"b"});
  Apply({"a"});
  ASSERT_TRUE(Ask(OfName("a", 1)));
  const auto reply = Reply();
  ASSERT_TRUE(reply.has_value());
  ASSERT_EQ(reply->events_size(), 3);
  EXPECT_EQ(reply->events(0).index(), 2u);
  EXPECT_EQ(reply->events(1).index(), 2u);
  EXPECT_EQ(reply->events(2).index(), 4u);
  EXPECT_EQ(reply->through_index(), 4u);
}

TEST_F(WatchesTest, WithoutAnEventTheAnswerComesWhenTheTimeIsOver) {
  Apply({"a"});
  ASSERT_TRUE(Ask(OfName("a", 1, 700)));
  EXPECT_FALSE(Reply().has_value());
  EXPECT_EQ(watches_->NextWakeup(), now_ + 700 * kNanosPerMilli);
  Apply({"b"});
  EXPECT_FALSE(Reply(699).has_value());
  const auto reply = Reply(1);
  ASSERT_TRUE(reply.has_value());
  EXPECT_EQ(reply->events_size(), 0);
  EXPECT_EQ(reply->through_index(), 2u) << "nothing was missed up to there";
  EXPECT_EQ(watches_->NextWakeup(), kNeverLocal);
  ASSERT_TRUE(Ask(OfName("a", 2, 0)));
  EXPECT_TRUE(Reply().has_value()) << "who does not want to wait does not";
}

TEST_F(WatchesTest, FromNowOnIsAnsweredWithWhereThatIs) {
  Apply({"a"});
  Apply({"a"});
  ASSERT_TRUE(Ask(OfName("a", 0)));
  const auto reply = Reply();
  ASSERT_TRUE(reply.has_value());
  EXPECT_EQ(reply->events_size(), 0);
  EXPECT_EQ(reply->through_index(), 2u);
  EXPECT_FALSE(reply->is_gone());
}

// The client has seen entry 3 at another node.
TEST_F(WatchesTest, APlaceAheadOfTheNodeIsWaitedFor) {
  Apply({"a"});
  ASSERT_TRUE(Ask(OfName("a", 3)));
  EXPECT_FALSE(Reply().has_value());
  Apply({"a"});
  Apply({"a"});
  EXPECT_FALSE(Reply().has_value()) << "it knows these";
  Apply({"a"});
  const auto reply = Reply();
  ASSERT_TRUE(reply.has_value());
  ASSERT_EQ(reply->events_size(), 1);
  EXPECT_EQ(reply->events(0).index(), 4u);

  pb::WatchRequest ahead = OfName("a", 10);
  ahead.set_after_events(2);
  ASSERT_TRUE(Ask(ahead));
  EXPECT_FALSE(Reply().has_value());
  const auto late = Reply(1'000);
  ASSERT_TRUE(late.has_value());
  EXPECT_EQ(late->through_index(), 10u) << "never back";
  EXPECT_EQ(late->through_events(), 2u);
}

// ---- What does not fit into a reply

TEST_F(WatchesTest, AnEntryThatDoesNotFitAnyMoreIsInTheNextReply) {
  const std::string value(4'000, 'v');
  Apply({"a"});
  Apply(std::vector<std::string>(10, "a"), value);
  Apply(std::vector<std::string>(10, "a"), value);
  ASSERT_TRUE(Ask(OfName("a", 1)));
  const auto first = Reply();
  ASSERT_TRUE(first.has_value());
  EXPECT_EQ(first->events_size(), 10);
  EXPECT_EQ(first->through_index(), 2u);
  EXPECT_EQ(first->through_events(), 0u);
  ASSERT_TRUE(Ask(OfName("a", 2)));
  EXPECT_EQ(Reply()->events_size(), 10);
}

TEST_F(WatchesTest, AnEntryThatIsTooLongForAReplyComesInParts) {
  const std::string value(4'000, 'v');
  std::vector<std::string> names;
  names.reserve(40);
  for (int i = 0; i < 40; ++i) names.emplace_back(i % 2 == 0 ? "a" : "b");
  Apply({"a"});
  Apply(names, value);
  Apply({"a"});
  std::vector<uint64_t> tokens;
  pb::WatchRequest request = OfName("a", 1);
  while (request.after_index() < index_) {
    ASSERT_TRUE(Ask(request));
    const auto reply = Reply();
    ASSERT_TRUE(reply.has_value());
    ASSERT_GT(reply->events_size(), 0);
    EXPECT_LE(reply->ByteSizeLong() + 128, kClientFrameBytesMax);
    for (const pb::LockEvent& event : reply->events()) tokens.push_back(event.token());
    request.set_after_index(reply->through_index());
    request.set_after_events(reply->through_events());
  }
  ASSERT_EQ(tokens.size(), 21u) << "each once";
  for (size_t i = 0; i < 20; ++i) EXPECT_EQ(tokens[i], 2 + 2 * i);
}

// ---- Events that have left the history

TEST_F(WatchesTest, OldEventsAreForgottenAndWhoWantsThemIsTold) {
  LimitHistory({.changes_max = 3});
  Apply({"a"});
  Apply({"a", "a"});
  Apply({"a"});  // evicts entry 1
  EXPECT_EQ(history_->count(), 3u);
  ASSERT_TRUE(Ask(OfName("a", 1)));
  EXPECT_EQ(Reply()->events_size(), 3);
  Apply({"a"});  // evicts entry 2, which has two events
  EXPECT_EQ(history_->count(), 2u);
  ASSERT_TRUE(Ask(OfName("a", 1)));
  const auto reply = Reply();
  ASSERT_TRUE(reply.has_value());
  EXPECT_TRUE(reply->is_gone());
  EXPECT_EQ(reply->events_size(), 0);
  EXPECT_EQ(reply->through_index(), 4u);
  ASSERT_TRUE(Ask(OfName("a", 2)));
  EXPECT_EQ(Reply()->events_size(), 2);
}

TEST_F(WatchesTest, LongEventsAreForgottenSooner) {
  LimitHistory({.bytes_max = 20'000});
  for (int i = 0; i < 100; ++i) Apply({"a"}, std::string(4'000, 'v'));
  EXPECT_GE(history_->count(), 2u);
  EXPECT_LE(history_->count(), 4u);
}

// A waiting watch misses nothing, even if changes of other locks overflow the history.
TEST_F(WatchesTest, WhoWaitsIsNotTooLateWhateverIsForgotten) {
  LimitHistory({.changes_max = 3});
  Apply({"a"});
  ASSERT_TRUE(Ask(OfName("a", 1)));
  EXPECT_FALSE(Reply().has_value());
  for (int i = 0; i < 10; ++i) {
    Apply({"b"});
    EXPECT_FALSE(Reply().has_value());
  }
  Apply({"a"});
  const auto reply = Reply();
  ASSERT_TRUE(reply.has_value());
  EXPECT_FALSE(reply->is_gone());
  EXPECT_THAT(NamesIn(*reply), ElementsAre("a"));
}

TEST_F(WatchesTest, ChangesThatAreDroppedBeforeTheyAreMatchedAreReportedAsAGap) {
  LimitHistory({.changes_max = 3});
  Apply({"a"});
  ASSERT_TRUE(Ask(OfName("a", 1)));
  EXPECT_FALSE(Reply().has_value());
  for (const char* const name : {"a", "b", "b", "b"}) Apply({name});
  const auto reply = Reply();
  ASSERT_TRUE(reply.has_value());
  EXPECT_TRUE(reply->is_gone());
}

TEST_F(WatchesTest, AStateFromElsewhereTellsNothingOfWhatHappened) {
  Apply({"a"});
  ASSERT_TRUE(Ask(OfName("a", 1)));
  EXPECT_FALSE(Reply().has_value());
  watches_->OnStateReplaced();
  history_->Restart(raft::Index{50});
  const auto reply = Reply();
  ASSERT_TRUE(reply.has_value());
  EXPECT_TRUE(reply->is_gone());
  EXPECT_EQ(reply->through_index(), 50u);
  index_ = 50;
  Apply({"a"});
  ASSERT_TRUE(Ask(OfName("a", 50)));
  EXPECT_EQ(Reply()->events_size(), 1);
}

// ---- Many watches

TEST_F(WatchesTest, TheirNumberIsBoundedOnAConnectionAndAtTheNode) {
  Limit({.watches_max = 3, .watches_of_connection_max = 2});
  Apply({"a"});
  EXPECT_TRUE(Ask(OfName("a", 1), 1));
  EXPECT_TRUE(Ask(OfName("a", 1), 1));
  EXPECT_FALSE(Ask(OfName("a", 1), 1));
  EXPECT_TRUE(Ask(OfName("a", 1), 2));
  EXPECT_FALSE(Ask(OfName("a", 1), 2));
  EXPECT_THAT(Turn(), IsEmpty());
  watches_->OnClientClosed(ConnectionId{1});
  EXPECT_EQ(watches_->count(), 1u);
  EXPECT_TRUE(Ask(OfName("a", 1), 2));
  Apply({"a"});
  EXPECT_EQ(Turn().size(), 2u);
}

TEST_F(WatchesTest, PrefixesHaveFewDifferentLengths) {
  Limit({.prefix_lengths_max = 2});
  Apply({"a"});
  EXPECT_TRUE(Ask(OfPrefix("a", 1), 1));
  EXPECT_TRUE(Ask(OfPrefix("ab", 1), 2));
  EXPECT_FALSE(Ask(OfPrefix("abc", 1)));
  EXPECT_TRUE(Ask(OfPrefix("cd", 1))) << "as long as another one";
  EXPECT_TRUE(Ask(OfName("abc", 1)));
  watches_->OnClientClosed(ConnectionId{2});
  EXPECT_FALSE(Ask(OfPrefix("abc", 1))) << "cd is still watched";
  Apply({"cde"});
  EXPECT_EQ(Turn().size(), 1u);
  EXPECT_TRUE(Ask(OfPrefix("abc", 1)));
}

TEST_F(WatchesTest, OneConnectionLeavesPrefixLengthsToOthers) {
  Limit({.prefix_lengths_max = 3, .prefix_lengths_of_connection_max = 2});
  Apply({"a"});
  EXPECT_TRUE(Ask(OfPrefix("a", 1), 1));
  EXPECT_TRUE(Ask(OfPrefix("ab", 1), 1));
  EXPECT_FALSE(Ask(OfPrefix("abc", 1), 1));
  EXPECT_TRUE(Ask(OfPrefix("cd", 1), 1)) << "as long as another one";
  EXPECT_TRUE(Ask(OfName("abc", 1), 1));
  EXPECT_TRUE(Ask(OfPrefix("abc", 1), 2));
  EXPECT_FALSE(Ask(OfPrefix("abc", 1), 1)) << "others watch this length, and its own are used up";
  EXPECT_THAT(Turn(), IsEmpty());
  Apply({"ax"});
  EXPECT_EQ(Turn().size(), 1u);
  EXPECT_TRUE(Ask(OfPrefix("abc", 1), 1)) << "a length is free when its last watch is answered";
}

TEST_F(WatchesTest, ManyAnswersAreSpreadOverSeveralTurns) {
  Limit({.turn_bytes_max = 100'000});
  constexpr size_t kWatches = 1'000;
  Apply({"a"});
  for (size_t i = 0; i < kWatches; ++i) ASSERT_TRUE(Ask(OfPrefix("", 1)));
  while (watches_->NextWakeup() <= now_) EXPECT_THAT(Turn(), IsEmpty());
  Apply({"a"}, std::string(1'000, 'v'));
  size_t answers = 0;
  int turns = 0;
  for (; answers < kWatches; ++turns) {
    EXPECT_LE(watches_->NextWakeup(), now_) << "the next turn follows at once";
    const size_t more = Turn().size();
    ASSERT_GT(more, 0u);
    EXPECT_LE(more, 100u);
    answers += more;
  }
  EXPECT_GE(turns, 10);
}

TEST_F(WatchesTest, MatchingIsSpreadOverSeveralTurnsAndATimeoutSkipsNoEvent) {
  Limit({.turn_bytes_max = 2'000});
  Apply({"b"});
  ASSERT_TRUE(Ask(OfName("a", 1, 5)));
  ASSERT_TRUE(Ask(OfName("a", 1)));
  EXPECT_THAT(Turn(), IsEmpty());
  std::vector<std::string> names(1'000, "b");
  names.emplace_back("a");
  Apply(names);
  const auto timed_out = Reply(10);
  ASSERT_TRUE(timed_out.has_value());
  EXPECT_EQ(timed_out->through_index(), 1u);
  std::optional<pb::WatchReply> woken;
  int turns = 0;
  for (; !woken.has_value() && watches_->NextWakeup() <= now_; ++turns) woken = Reply();
  ASSERT_TRUE(woken.has_value());
  EXPECT_EQ(woken->events_size(), 1);
  EXPECT_GT(turns, 10);
}

// Each watch searches a long history without finding an event.
TEST_F(WatchesTest, LookingBackIsSpreadOverSeveralTurns) {
  Limit({.turn_bytes_max = 20'000});
  for (int i = 0; i < 1'000; ++i) Apply({"b"});
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(Ask(OfName("a", 1)));
  int turns = 0;
  for (; watches_->NextWakeup() <= now_; ++turns) EXPECT_THAT(Turn(), IsEmpty());
  EXPECT_GE(turns, 6);
  EXPECT_LE(turns, 30);
  Apply({"a"});
  EXPECT_EQ(Turn().size(), 3u);
}

// Otherwise a client with a short timeout would restart from the same position forever.
TEST_F(WatchesTest, WhoseTimeIsOverLearnsHowFarTheNodeHasLooked) {
  Limit({.turn_bytes_max = 10'000});
  for (int i = 0; i < 1'000; ++i) Apply({"b"});
  ASSERT_TRUE(Ask(OfName("a", 1, 5)));
  EXPECT_FALSE(Reply().has_value());
  const auto reply = Reply(5);
  ASSERT_TRUE(reply.has_value());
  EXPECT_EQ(reply->events_size(), 0);
  EXPECT_GT(reply->through_index(), 100u);
  EXPECT_LT(reply->through_index(), 1'000u);
}

}  // namespace
}  // namespace lockd::node
