// Tests of the policy in the replicated state: quotas, the principals of sessions, and snapshots.
#include <string>

#include "gtest/gtest.h"
#include "tests/server/state/driver.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

class Principals : public ::testing::Test {
 protected:
  Principals() { d_.Do(SetFeatureLevel{2}); }

  static Policy With(QuotaLimits limits) {
    return {.rules = {{{"*"}, {Verb::kLock}, {""}}}, .quotas = {{{"*"}, limits}}};
  }
  CommandResult TryOpen(const std::string& who, uint64_t nonce) {
    return d_.Do(OpenSession{Driver::NonceOf(nonce), 10'000, 0, "", who});
  }
  Client Open(const std::string& who, uint64_t nonce) {
    const auto opened = std::get<SessionResult>(TryOpen(who, nonce).value);
    return {opened.session, opened.epoch, Driver::NonceOf(nonce), {}, {}, {}};
  }

  Driver d_;
};

TEST_F(Principals, AQuotaCountsAllSessionsOfOneAlsoThoseOfBefore) {
  Client first = Open("ann", 1);
  Client second = Open("ann", 2);
  d_.Lock(first, "a");
  d_.Do(SetPolicy{With({.sessions = 2, .locks = 1, .waiters = 1})});
  EXPECT_STREQ(TryOpen("ann", 3).limit, "quota.sessions");
  EXPECT_EQ(d_.Acquire(second, "b").limit, LimitKind::kLocksQuota);
  Client ben = Open("ben", 4);
  d_.Lock(ben, "b");
  d_.Queue(first, "b");
  EXPECT_EQ(d_.Acquire(second, "b", kWaitForever).limit, LimitKind::kWaitersQuota);
  d_.Close(first);
  Client third = Open("ann", 3);
  d_.Lock(third, "c");
}

TEST_F(Principals, ANonceFindsNoSessionOfAnother) {
  const Client ann = Open("ann", 1);
  EXPECT_EQ(Open("ben", 1).id, ann.id) << "without a policy";
  d_.Do(SetPolicy{With({.locks = 1})});
  EXPECT_EQ(TryOpen("ben", 1).refusal, Refusal::kWrongSecret);
  EXPECT_EQ(Open("ann", 1).id, ann.id);
}

TEST_F(Principals, ASnapshotHasThemAndTheLargestPolicy) {
  const Client ann = Open("ann", 1);
  Policy policy = With({.locks = 1});
  for (uint64_t hash = 1; hash <= kUsedOverridesMax + 1; ++hash) d_.Do(SetPolicy{policy, hash});
  EXPECT_EQ(d_.Do(SetPolicy{policy, 2}).refusal, Refusal::kInvalid);
  policy.rules[0].names[0].assign(kPolicyBytesMax - SizeOf(policy), 'n');
  const Digest before = d_.db().digest();
  d_.Do(SetPolicy{policy});
  EXPECT_NE(d_.db().digest(), before);
  const auto loaded = LoadSnapshot(WriteSnapshot(d_.db()));
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  EXPECT_EQ((*loaded)->policy()->policy, policy);
  EXPECT_EQ((*loaded)->PrincipalOf(ann.id), "ann");
  EXPECT_TRUE((*loaded)->IsOverrideUsed(2));
  policy.rules[0].names[0] += 'n';
  EXPECT_EQ(d_.Do(SetPolicy{policy}).refusal, Refusal::kInvalid);
}

TEST_F(Principals, NeedFeatureLevelTwo) {
  Driver old;
  EXPECT_EQ(old.Do(SetPolicy{}).refusal, Refusal::kInvalid);
  EXPECT_EQ(old.Do(OpenSession{Driver::NonceOf(1), 10'000, 0, "", std::string("ann")}).refusal,
            Refusal::kInvalid);
}

}  // namespace
}  // namespace lockd::state
