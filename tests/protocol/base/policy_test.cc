// Tests what a policy allows, and which policies are valid.
#include <string>
#include <vector>

#include "absl/strings/match.h"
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
      // Verbs that include other verbs.
      {"billing-1", Verb::kRead, "billing/a", false},
      {"billing-1", Verb::kRead, "news/a", true},
      {"admin", Verb::kRead, "a", true},
      {"admin", Verb::kWatch, "a", false},
      {"admin", Verb::kSnapshot, "", false},
      // No group matches the anonymous principal.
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

// Compares the lookup with its definition for every subset of some nested and adjacent prefixes.
TEST(Rights, MatchEverySetOfNestedPrefixes) {
  const std::vector<std::string> prefixes = {"b", "ab", "", "a\xff", "abb", "a", "aa", "ba"};
  std::vector<std::string> names = {"abba", "aba", "ac", "a\xff\xff", "bb", "c", "A"};
  names.insert(names.end(), prefixes.begin(), prefixes.end());
  for (size_t subset = 0; subset < size_t{1} << prefixes.size(); ++subset) {
    Policy policy{.rules = {{{"ann"}, {Verb::kRead}, {}}, {{"a*"}, {Verb::kWatch}, {}}}};
    for (size_t i = 0; i < prefixes.size(); ++i) {
      if (((subset >> i) & 1) != 0) policy.rules[i % 2].names.push_back(prefixes[i]);
    }
    const Rights rights(policy, "ann");
    for (const std::string& name : names) {
      bool is_covered = false;
      bool is_extended = false;
      for (const Policy::Rule& rule : policy.rules) {
        for (const std::string& prefix : rule.names) {
          is_covered |= absl::StartsWith(name, prefix);
          is_extended |= absl::StartsWith(prefix, name);
        }
      }
      ASSERT_EQ(rights.Allow(Verb::kRead, name), is_covered) << subset << " " << name;
      ASSERT_EQ(rights.AllowSome(Verb::kRead, name), is_covered || is_extended)
          << subset << " " << name;
    }
  }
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
