// Tests of the lock changes that apply records for watches, and of their order.
#include "server/state/lock_changes.h"

#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/server/state/driver.h"

namespace lockd::state {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr auto kUnused = true;

class LockChanges : public ::testing::Test {
 protected:
  LockChanges() {
    d_.Do(SetFeatureLevel{2});
    for (Client* client : {&ann_, &ben_, &cat_}) *client = d_.Open(10'000);
    d_.db().set_records_changes(true);
  }

  // Returns one line for each change of the last entry, such as "granted a to owner-1".
  [[nodiscard]] std::vector<std::string> Told() const {
    std::vector<std::string> lines;
    absl::string_view changes = d_.changes();
    for (LockChange change; NextLockChange(&changes, &change);) {
      lines.push_back(absl::StrCat(NameOf(change), " ", change.name, " ", change.owner_id));
      if (!change.value.empty()) absl::StrAppend(&lines.back(), " ", change.value);
    }
    return lines;
  }
  [[nodiscard]] LockChange First() const {
    absl::string_view changes = d_.changes();
    LockChange change;
    EXPECT_TRUE(NextLockChange(&changes, &change));
    return change;
  }
  void Free(Client& client, Sequence acquire, bool is_unused = false) {
    d_.Do(state::Release{client.NextHead(), "", FencingToken(0), acquire, is_unused});
  }

  Driver d_;
  Client ann_, ben_, cat_;

 private:
  static std::string NameOf(const LockChange& change) {
    switch (change.kind) {
      case LockChangeKind::kQueued:
        return "queued";
      case LockChangeKind::kGranted:
        return "granted";
      case LockChangeKind::kConverted:
        return "converted";
      case LockChangeKind::kValue:
        return "value";
      case LockChangeKind::kReleased:
        return "released";
      case LockChangeKind::kEnded:
        return absl::StrCat("ended(", static_cast<int>(change.end), ")");
      case LockChangeKind::kLeft:
        return "left";
    }
    return "?";
  }
};

TEST_F(LockChanges, AreToldOnlyWhenAskedFor) {
  d_.db().set_records_changes(false);
  d_.Lock(ann_, "a");
  EXPECT_THAT(Told(), IsEmpty());
  d_.db().set_records_changes(true);
  d_.Lock(ann_, "b");
  EXPECT_THAT(Told(), ElementsAre("granted b owner-1"));
}

TEST_F(LockChanges, FollowALockFromHandToHand) {
  d_.Lock(ann_, "a");
  const Sequence anns = ann_.last;
  d_.Queue(ben_, "a");
  EXPECT_THAT(Told(), ElementsAre("queued a owner-2"));
  EXPECT_TRUE(First().token.is_zero());
  EXPECT_EQ(First().acquire, ben_.last);
  const Sequence cats = d_.Queue(cat_, "a");
  Free(ann_, anns);
  EXPECT_THAT(Told(), ElementsAre("released a owner-1", "granted a owner-2"));
  d_.Cancel(cat_, cats);
  EXPECT_THAT(Told(), ElementsAre("left a owner-3"));
  d_.Close(ben_);
  EXPECT_THAT(Told(), ElementsAre("released a owner-2"));
}

TEST_F(LockChanges, OfSeveralNamesComeTogetherAndInTheirOrder) {
  const Grant b = d_.Lock(ann_, "b");
  d_.Ask(ben_, {{"a"}, {"b"}, {"c"}, {"d"}}, kWaitForever);
  EXPECT_THAT(Told(), ElementsAre("queued b owner-2")) << "what is reserved is not granted";
  const Grant d = d_.Lock(cat_, "d");
  d_.Release(ann_, "b", b.token);
  EXPECT_THAT(Told(), ElementsAre("released b owner-1", "left b owner-2", "queued d owner-2"));
  d_.Release(cat_, "d", d.token);
  EXPECT_THAT(Told(), ElementsAre("released d owner-3", "granted a owner-2", "granted b owner-2",
                                  "granted c owner-2", "granted d owner-2"));
  Free(ben_, ben_.last, kUnused);
  EXPECT_THAT(Told(), ElementsAre("released a owner-2", "released b owner-2", "released c owner-2",
                                  "released d owner-2"));
}

TEST_F(LockChanges, TellOfValuesAndConversions) {
  Acquire leads = Driver::AcquireCommand(ann_.NextHead(), "a");
  leads.spec.more.Set(HoldExtras{.value = "host-a"});
  d_.Do(leads);
  EXPECT_THAT(Told(), ElementsAre("granted a owner-1 host-a"));
  const Sequence anns = ann_.last;
  d_.Do(SetValue{ann_.NextHead(), anns, "host-b"});
  EXPECT_THAT(Told(), ElementsAre("value a owner-1 host-b"));
  d_.Ask(ben_, {{"a", kShared}}, kWaitForever);

  Acquire shares = Driver::AcquireCommand(ann_.NextHead(), "a");
  shares.spec.mode = kShared;
  shares.spec.more.Set(HoldExtras{.converts = anns});
  d_.Do(shares);
  EXPECT_THAT(Told(), ElementsAre("converted a owner-1", "granted a owner-2"));
  EXPECT_EQ(First().converts, anns);
  EXPECT_EQ(First().acquire, ann_.last);
  EXPECT_EQ(First().mode, kShared);

  shares = Driver::AcquireCommand(ann_.NextHead(), "a", kWaitForever);
  shares.spec.more.Set(HoldExtras{.converts = ann_.last - 1});
  d_.Do(shares);
  EXPECT_THAT(Told(), ElementsAre("queued a owner-1"));
  Free(ann_, ann_.last - 1);
  EXPECT_THAT(Told(), ElementsAre("left a owner-1", "released a owner-1"));
}

TEST_F(LockChanges, SayHowAHoldHasEnded) {
  d_.Lock(ann_, "a", 1'000);
  d_.Lock(ben_, "b");
  d_.Queue(ben_, "a");
  d_.TickAt(ServerDurationMs(1'000));
  EXPECT_THAT(Told(), ElementsAre("ended(4) a owner-1", "granted a owner-2"));
  EXPECT_EQ(First().end, HoldEnd::kMaxHold);
  d_.TickAt(ServerDurationMs(10'000));
  EXPECT_THAT(Told(), ElementsAre("ended(1) b owner-2", "ended(1) a owner-2"));
}

}  // namespace
}  // namespace lockd::state
