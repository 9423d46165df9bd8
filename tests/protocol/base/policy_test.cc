// Tests what a policy allows, and which policies are valid.
#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "gtest/gtest.h"
#include "protocol/base/policy.h"
#include "protocol/base/policy_chunks.h"
#include "protocol/base/policy_index.h"
#include "protocol/base/random.h"
#include "protocol/lock.pb.h"
#include "protocol/policy_wire.h"
#include "tests/support/teams_policy.h"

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

Policy RandomPolicy(Random& random, const std::vector<std::string>& names) {
  const auto some = [&random](const std::vector<std::string>& texts) {
    std::vector<std::string> chosen(random.Between(1, random.Chance(1, 3) ? 12 : 2));
    for (std::string& text : chosen) text = texts[random.Between(0, texts.size() - 1)];
    return chosen;
  };
  const std::vector<std::string> patterns = {"*", "a*", "an*", "ann", "ann*", "anonymous", "b"};
  Policy policy;
  for (int i = 0; i < 4; ++i) {
    policy.rules.push_back(
        {some(patterns), {static_cast<Verb>(random.Between(0, 6))}, some(names)});
    policy.quotas.push_back({some(patterns), {}});
    policy.quotas.back().limits.*kQuotaKeys[random.Between(3, 5)].limit = random.Between(0, 99);
  }
  return policy;
}

// Returns true if a rule gives `who` the verb on a prefix that satisfies `matches`.
template <typename Matches>
bool IsGranted(const Policy& policy, const std::string& who, Verb verb, const Matches& matches) {
  return std::any_of(policy.rules.begin(), policy.rules.end(), [&](const Policy::Rule& rule) {
    const Verb may = rule.may[0];
    const bool includes = verb == Verb::kRead && (may == Verb::kWatch || may == Verb::kUnlock);
    return AppliesTo(rule, who) && (may == verb || includes) &&
           (!IsForNames(verb) || std::any_of(rule.names.begin(), rule.names.end(), matches));
  });
}

TEST(PolicyIndex, AgreesWithAScanOfThePolicy) {
  const std::vector<std::string> names = {"a", "ab", "abb", "aa", "b", "ba", "bab", "c", "cc"};
  Random random(1);
  for (int round = 0; round < 100; ++round) {
    Policy policy;
    PolicyIndex index;
    for (int i = 0; i < 2; ++i) {
      const Policy chunk = RandomPolicy(random, names);
      AppendChunk(chunk, &policy);
      index.Add(chunk);
    }
    for (const std::string who : {"a", "ann", "anna", "anonymous", "b", "c"}) {
      ASSERT_EQ(index.QuotaOf(who), QuotaOf(policy, who)) << round << " " << who;
      const Rights rights = index.RightsOf(who);
      for (const absl::string_view word : kVerbNames) {
        const Verb verb = *FindVerb(word);
        const std::vector<absl::string_view> listed = rights.ListPrefixes(verb, 100).prefixes;
        for (const std::string& name : names) {
          const auto covers = [&](absl::string_view p) { return absl::StartsWith(name, p); };
          const auto meets = [&](absl::string_view p) {
            return covers(p) || absl::StartsWith(p, name);
          };
          ASSERT_EQ(rights.Allow(verb, name), IsGranted(policy, who, verb, covers)) << round;
          ASSERT_EQ(rights.AllowSome(verb, name), IsGranted(policy, who, verb, meets)) << round;
          ASSERT_EQ(std::count_if(listed.begin(), listed.end(), covers),
                    rights.Allow(verb, name) ? 1 : 0);
        }
      }
    }
  }
}

TEST(PolicyChunks, AreSmallAndAddUpToThePolicy) {
  const Policy policy = testing::PolicyOfTeams(2'000);
  ASSERT_EQ(Validate(policy), absl::OkStatus());
  Policy joined;
  for (const Policy& chunk : SplitPolicy(policy)) {
    EXPECT_LE(SizeOf(chunk), kPolicyChunkBytesMax);
    pb::Policy wire;
    FillPolicy(chunk, &wire);
    EXPECT_LE(wire.ByteSizeLong(), SizeOf(chunk));
    AppendChunk(PolicyOf(wire), &joined);
  }
  EXPECT_TRUE(joined == policy);
}

TEST(PolicyLimits, SayWhatToChange) {
  const auto refuses = [](const Policy& policy, absl::string_view why) {
    return absl::StrContains(Validate(policy).message(), why);
  };
  Policy policy = TeamsPolicy();
  policy.rules[1].names.assign(40, std::string(1'000, 'n'));
  EXPECT_TRUE(refuses(policy, "Split it into several"));
  policy.rules[1].names.resize(30);
  policy.rules.resize(80, Policy::Rule(policy.rules[1]));
  EXPECT_TRUE(refuses(policy, "allowed: 2097152"));

  const std::vector<std::string> many = {"a", "b", "c", "d", "e", "f", "g"};
  policy = {.rules = {kWideRulesMax + 1, {many, {Verb::kLock}, many}}};
  EXPECT_EQ(Validate(policy), absl::OkStatus()) << "in one piece";
  policy.quotas = {{{"a"}, {.value_bytes = 0}}};
  EXPECT_TRUE(refuses(policy, "give it a rule of its own"));
  policy.rules.pop_back();
  EXPECT_EQ(Validate(policy), absl::OkStatus());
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
