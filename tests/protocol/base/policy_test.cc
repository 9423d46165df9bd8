// Who may do what under a policy, and which policies there are.
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/base/policy.h"
#include "protocol/policy_wire.h"

namespace lockd {
namespace {

Policy TeamsPolicy() {
  return {
      .rules = {{{"admin"}, {Verb::kPolicy, Verb::kUnlock}, {""}},
                {{"billing-*"}, {Verb::kLock}, {"billing/", "common"}},
                {{"*"}, {Verb::kWatch}, {"news/"}},
                {{"anonymous"}, {Verb::kRead}, {"public/"}}},
      .quotas = {{{"billing-big"}, {.locks = 100}}, {{"billing-*"}, {.sessions = 2, .locks = 3}}},
      .tokens = {{"cron", std::string(kSha256Bytes, 'h')}}};
}

TEST(Rights, AreThoseOfAllRulesThatNameThePrincipal) {
  const Policy policy = TeamsPolicy();
  const struct {
    const char* who;
    Verb verb;
    const char* name;
    bool is_allowed;
  } rows[] = {
      // Whole principals, and groups.
      {"admin", Verb::kPolicy, "", true},
      {"admin2", Verb::kPolicy, "", false},
      {"billing-", Verb::kLock, "billing/a", true},
      {"billing", Verb::kLock, "billing/a", false},
      // Prefixes; verbs and names of different rules do not combine.
      {"billing-1", Verb::kLock, "commons", true},
      {"billing-1", Verb::kLock, "billing", false},
      {"billing-1", Verb::kLock, "news/a", false},
      // What includes what.
      {"billing-1", Verb::kRead, "billing/a", false},
      {"billing-1", Verb::kRead, "news/a", true},
      {"admin", Verb::kRead, "a", true},
      {"admin", Verb::kWatch, "a", false},
      {"admin", Verb::kSnapshot, "", false},
      // No group has strangers.
      {"anonymous", Verb::kRead, "news/a", false},
      {"anonymous", Verb::kRead, "public/a", true},
  };
  const Policy none;
  for (const auto& row : rows) {
    EXPECT_EQ(Rights(policy, row.who).Allow(row.verb, row.name), row.is_allowed)
        << row.who << " " << NameOf(row.verb) << " " << row.name;
    EXPECT_TRUE(Rights(none, row.who).Allow(row.verb, row.name));
    EXPECT_FALSE(Rights().Allow(row.verb, row.name));
  }
  EXPECT_TRUE(Rights(policy, "billing-1").AllowSome(Verb::kLock, "bill"));
  EXPECT_TRUE(Rights(policy, "billing-1").AllowSome(Verb::kLock, "billing/a"));
  EXPECT_FALSE(Rights(policy, "billing-1").AllowSome(Verb::kLock, "bills"));
}

TEST(QuotaOf, TakesEachLimitFromTheFirstThatHasIt) {
  EXPECT_EQ(QuotaOf(TeamsPolicy(), "billing-big"), (QuotaLimits{.sessions = 2, .locks = 100}));
  EXPECT_EQ(QuotaOf(TeamsPolicy(), "admin"), QuotaLimits{});
}

TEST(PolicyWire, CarriesAllOfItAndNoUnknownVerb) {
  pb::Policy wire;
  FillPolicy(TeamsPolicy(), &wire);
  EXPECT_EQ(PolicyOf(wire), TeamsPolicy());
  EXPECT_LE(wire.ByteSizeLong(), SizeOf(TeamsPolicy()));
  EXPECT_TRUE(Validate(PolicyOf(wire)).ok());
  wire.mutable_rules(1)->add_may("fly");
  EXPECT_EQ(Validate(PolicyOf(wire)).message(),
            "rule 2: may has a verb that this version does not know");
}

}  // namespace
}  // namespace lockd
