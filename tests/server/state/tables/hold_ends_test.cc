// Unit tests of HoldEnds: what it reports, for how long, and for how many names.

#include "server/state/tables/hold_ends.h"

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace lockd::state {
namespace {

constexpr uint32_t kLevel = 5;

class HoldEndsTable : public ::testing::Test {
 protected:
  [[nodiscard]] HoldEnd Of(absl::string_view name, int64_t now) const {
    return ends_.Find(name, ClusterTime(now), kLevel).end;
  }
  [[nodiscard]] bool IsDigestExact() const {
    DigestSum sum;
    ends_.AddTo(&sum);
    return sum.value() == digest_.value();
  }

  DigestSum digest_;
  HoldEnds ends_{&digest_, HashKey{}};
};

TEST_F(HoldEndsTable, RemembersTheLastEndOfAName) {
  EXPECT_TRUE(ends_.empty());
  ends_.Remember("a", HoldEnd::kExpired, ClusterTime(5));
  ends_.Remember("b", HoldEnd::kMaxHold, ClusterTime(5));
  EXPECT_LT(ends_.Find("a", ClusterTime(5), kLevel), ends_.Find("b", ClusterTime(5), kLevel));
  ends_.Remember("a", HoldEnd::kRevoked, ClusterTime(5));
  EXPECT_GT(ends_.Find("a", ClusterTime(5), kLevel), ends_.Find("b", ClusterTime(5), kLevel));
  EXPECT_EQ(Of("a", 5), HoldEnd::kRevoked);
  EXPECT_EQ(Of("c", 5), HoldEnd::kReleased);
  EXPECT_TRUE(IsDigestExact());
  ends_.Forget("a");
  ends_.Forget("b");
  ends_.Forget("c");
  EXPECT_TRUE(ends_.empty());
  EXPECT_EQ(digest_.value(), Digest{});
}

TEST_F(HoldEndsTable, ForgetsTheOldestFirstAndFewAtATime) {
  constexpr int kEnds = 1'500;
  for (int i = 0; i < kEnds; ++i) {
    ends_.Remember(absl::StrCat("old ", i), HoldEnd::kExpired, ClusterTime(10));
  }
  ends_.Remember("new", HoldEnd::kExpired, ClusterTime(11));
  ends_.ForgetOld(ClusterTime(kHoldEndKeptBelowLevel7Ms + 9), kLevel);
  EXPECT_EQ(ends_.name_count(), kEnds + 1U);
  EXPECT_EQ(Of("old 1499", kHoldEndKeptBelowLevel7Ms + 10), HoldEnd::kReleased) << "removed or not";
  ends_.ForgetOld(ClusterTime(kHoldEndKeptBelowLevel7Ms + 10), kLevel);
  EXPECT_EQ(ends_.name_count(), kEnds + 1U - 1'024);
  EXPECT_EQ(ends_[ends_.first()].name, "old 1024");
  ends_.ForgetOld(ClusterTime(kHoldEndKeptBelowLevel7Ms + 10), kLevel);
  EXPECT_EQ(ends_.name_count(), 1U);
  EXPECT_EQ(Of("new", kHoldEndKeptBelowLevel7Ms + 10), HoldEnd::kExpired);
}

TEST_F(HoldEndsTable, IsUncertainForAnHourWhenOneHadToGo) {
  for (size_t i = 0; i < kHoldEndsMax; ++i) {
    ASSERT_FALSE(
        ends_.Remember(absl::StrCat(i), HoldEnd::kExpired, ClusterTime(i < 2 ? 100 : 200)));
  }
  EXPECT_EQ(Of("never held", 300), HoldEnd::kReleased);
  EXPECT_TRUE(ends_.Remember("one more", HoldEnd::kMaxHold, ClusterTime(300)));
  EXPECT_EQ(ends_.name_count(), kHoldEndsMax);
  EXPECT_EQ(Of("0", 300), HoldEnd::kUnknown);
  EXPECT_EQ(Of("1", 300), HoldEnd::kExpired);
  EXPECT_EQ(Of("never held", 300), HoldEnd::kUnknown);
  EXPECT_LT(ends_.Find("never held", ClusterTime(300), kLevel),
            ends_.Find("1", ClusterTime(300), kLevel));
  EXPECT_TRUE(IsDigestExact());
  EXPECT_EQ(Of("never held", 100 + kHoldEndUnknownMs), HoldEnd::kReleased);
  ends_.ForgetOld(ClusterTime(100 + kHoldEndUnknownMs), kLevel);
  EXPECT_EQ(ends_.lost_at(), std::nullopt);
  EXPECT_EQ(ends_.name_count(), kHoldEndsMax);

  // The eviction of a record that is over an hour old leaves the other names certain.
  constexpr int64_t kLater = 200 + kHoldEndUnknownMs;
  EXPECT_TRUE(ends_.Remember("the last", HoldEnd::kExpired, ClusterTime(kLater)));
  EXPECT_EQ(Of("never held", kLater), HoldEnd::kReleased);
  EXPECT_EQ(Of("2", kLater), HoldEnd::kExpired);
  EXPECT_TRUE(IsDigestExact());
}

}  // namespace
}  // namespace lockd::state
