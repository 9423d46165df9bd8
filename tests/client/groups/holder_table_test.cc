// Tests of how HolderTable applies events, also those that repeat a state.
#include "client/groups/holder_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace lockd::client {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Kind = LockEventKind;

// Returns texts such as "+7 x", "~7 y" and "-7 y".
std::vector<std::string> Texts(const std::vector<HolderChange>& changes) {
  std::vector<std::string> texts;
  texts.reserve(changes.size());
  for (const HolderChange& change : changes) {
    texts.push_back(absl::StrCat(std::string(1, "+~-"[static_cast<int>(change.kind)]),
                                 change.holder.token.value(), " ", change.holder.value));
  }
  return texts;
}

LockEvent Event(Kind kind, uint64_t token, std::string value = "", uint64_t acquire = 0,
                uint64_t converts = 0) {
  return {.kind = kind,
          .lock_id = "a",
          .token = FencingToken(token),
          .mode = kind == Kind::kConverted ? LockMode::kUpdate : LockMode::kShared,
          .session_id = SessionId(1),
          .acquire_id = acquire,
          .converts_acquire_id = converts,
          .value = std::move(value)};
}

class Holders : public ::testing::Test {
 protected:
  std::vector<std::string> Apply(const LockEvent& event) {
    std::vector<HolderChange> changes;
    EXPECT_TRUE(table_.Apply(event, &changes));
    return Texts(changes);
  }

  HolderTable table_;
};

TEST_F(Holders, IgnoreWhatTheStateHasAlreadyShown) {
  EXPECT_THAT(Apply(Event(Kind::kState, 7, "x")), ElementsAre("+7 x"));
  EXPECT_THAT(Apply(Event(Kind::kGranted, 7, "x", 3)), IsEmpty());
  EXPECT_THAT(Apply(Event(Kind::kReleased, 5)), IsEmpty());
  EXPECT_THAT(Apply(Event(Kind::kQueued, 0)), IsEmpty());
  EXPECT_THAT(Apply(Event(Kind::kValue, 7, "y", 3)), ElementsAre("~7 y"));
  EXPECT_THAT(Apply(Event(Kind::kEnded, 7)), ElementsAre("-7 y"));
  EXPECT_THAT(table_.All(), IsEmpty());
}

TEST_F(Holders, KeepTheirValueThroughConversions) {
  Apply(Event(Kind::kState, 7, "x"));
  Apply(Event(Kind::kGranted, 8, "y", 2));
  EXPECT_THAT(Apply(Event(Kind::kConverted, 9, "", 3, 1)), ElementsAre("-7 x", "+9 x"));
  EXPECT_THAT(Apply(Event(Kind::kConverted, 10, "", 4, 2)), ElementsAre("-8 y", "+10 y"));
  LockEvent downgrade = Event(Kind::kConverted, 10, "", 5, 4);
  downgrade.mode = LockMode::kShared;
  EXPECT_THAT(Apply(downgrade), ElementsAre("~10 y"));
}

TEST_F(Holders, AnUpgradeThatTheStateHasShownRemovesNoOtherHold) {
  Apply(Event(Kind::kState, 6, "other"));
  Apply(Event(Kind::kState, 9, "x"));
  Apply(Event(Kind::kConverted, 9, "", 3, 1));
  EXPECT_THAT(Texts(table_.ChangesSince({})), ElementsAre("+6 other", "+9 x"));
}

TEST_F(Holders, MustBeLoadedAgainIfAnUpgradeFitsTwoOfThem) {
  Apply(Event(Kind::kState, 6));
  Apply(Event(Kind::kState, 7));
  std::vector<HolderChange> changes;
  EXPECT_FALSE(table_.Apply(Event(Kind::kConverted, 9, "", 3, 1), &changes));
}

TEST_F(Holders, OfANewStateAreComparedWithTheOld) {
  for (const uint64_t token : {5U, 6U, 7U}) Apply(Event(Kind::kState, token, "x"));
  const HolderTable old = std::exchange(table_, {});
  Apply(Event(Kind::kState, 5, "x"));
  Apply(Event(Kind::kState, 6, "y"));
  Apply(Event(Kind::kState, 8, "z"));
  EXPECT_THAT(Texts(table_.ChangesSince(old)), ElementsAre("-7 x", "~6 y", "+8 z"));
}

}  // namespace
}  // namespace lockd::client
