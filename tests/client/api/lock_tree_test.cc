// Tests of WithParents: which parents it adds, and how it merges claims on the same name.
#include <lockd/lock_tree.h>

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace lockd {
namespace {

constexpr LockMode kIs = LockMode::kIntentShared;
constexpr LockMode kIx = LockMode::kIntentExclusive;
constexpr LockMode kS = LockMode::kShared;
constexpr LockMode kU = LockMode::kUpdate;
constexpr LockMode kSix = LockMode::kSharedIntentExclusive;
constexpr LockMode kX = LockMode::kExclusive;

std::string ShownClaims(const std::vector<Claim>& claims) {
  std::string text;
  for (const Claim& claim : claims) {
    absl::StrAppend(&text, claim.name, " ", ToString(claim.mode), " ", claim.permits, "/", claim.of,
                    "\n");
  }
  return text;
}

TEST(LockTree, AddsEachParentOnceWithTheIntentOfItsChildren) {
  const Claim pool{.name = "a/pool", .permits = 1, .of = 3};
  const std::vector<std::pair<std::vector<Claim>, std::vector<Claim>>> rows = {
      // No parents.
      {{}, {}},
      {{{"a", kS}}, {{"a", kS}}},
      // The intent of each mode.
      {{{"a/b", kS}}, {{"a", kIs}, {"a/b", kS}}},
      {{{"a/b", kIs}}, {{"a", kIs}, {"a/b", kIs}}},
      {{{"a/b", kU}}, {{"a", kIx}, {"a/b", kU}}},
      {{{"a/b", kIx}}, {{"a", kIx}, {"a/b", kIx}}},
      {{{"a/b", kSix}}, {{"a", kIx}, {"a/b", kSix}}},
      {{{"a/b/c", kX}}, {{"a", kIx}, {"a/b", kIx}, {"a/b/c", kX}}},
      {{pool}, {{"a", kIx}, pool}},
      // Common parents, and parents that are claimed themselves.
      {{{"a/2", kS}, {"a/1", kX}}, {{"a", kIx}, {"a/1", kX}, {"a/2", kS}}},
      {{{"a/b", kS}, {"a/b/c", kX}}, {{"a", kIx}, {"a/b", kSix}, {"a/b/c", kX}}},
      {{{"a/b", kS}, {"a", kX}}, {{"a", kX}, {"a/b", kS}}},
      // A name that begins like another one is not its child.
      {{{"a", kS}, {"a-b/c", kX}}, {{"a", kS}, {"a-b", kIx}, {"a-b/c", kX}}},
      // Separators at the ends, and in a row.
      {{{"/", kX}}, {{"/", kX}}},
      {{{"/a/b", kX}}, {{"/a", kIx}, {"/a/b", kX}}},
      {{{"a/", kX}}, {{"a", kIx}, {"a/", kX}}},
      {{{"a//b", kX}}, {{"a", kIx}, {"a/", kIx}, {"a//b", kX}}},
      // Left for Acquire to refuse.
      {{{"", kX}}, {{"", kX}}},
      {{pool, pool}, {{"a", kIx}, pool, pool}},
      {{pool, {"a/pool/1", kS}}, {{"a", kIx}, pool, {"a/pool", kIs}, {"a/pool/1", kS}}},
  };
  for (const auto& [asked, expected] : rows) {
    EXPECT_EQ(ShownClaims(WithParents(asked)), ShownClaims(expected)) << ShownClaims(asked);
  }
}

TEST(LockTree, MergesEveryPairOfModes) {
  constexpr std::array kModes = {kIs, kIx, kS, kU, kSix, kX};
  constexpr std::array<std::array<LockMode, 6>, 6> kMerged = {{
      {kIs, kIx, kS, kU, kSix, kX},
      {kIx, kIx, kSix, kSix, kSix, kX},
      {kS, kSix, kS, kU, kSix, kX},
      {kU, kSix, kU, kU, kSix, kX},
      {kSix, kSix, kSix, kSix, kSix, kX},
      {kX, kX, kX, kX, kX, kX},
  }};
  for (size_t a = 0; a < kModes.size(); ++a) {
    for (size_t b = 0; b < kModes.size(); ++b) {
      EXPECT_EQ(ShownClaims(WithParents({{"a", kModes.at(a)}, {"a", kModes.at(b)}})),
                ShownClaims({{"a", kMerged.at(a).at(b)}}))
          << a << ", " << b;
    }
  }
}

TEST(LockTree, TakesAnotherSeparator) {
  EXPECT_EQ(ShownClaims(WithParents({{"a/b:c"}}, ':')), ShownClaims({{"a/b", kIx}, {"a/b:c"}}));
}

}  // namespace
}  // namespace lockd
