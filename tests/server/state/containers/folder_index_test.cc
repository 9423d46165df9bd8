#include "server/state/containers/folder_index.h"

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "protocol/base/random.h"

namespace lockd::state {
namespace {

struct Search {
  std::vector<uint32_t> slots;
  int calls = 0;
};

Search Find(const FolderIndex& index, absl::string_view prefix, uint32_t end) {
  Search search;
  for (uint64_t at = 0; at < end; ++search.calls) {
    const uint64_t next = index.Skip(at, FolderKey(prefix));
    EXPECT_GE(next, at);
    if (next == at) search.slots.push_back(static_cast<uint32_t>(at));
    at = next > at ? next : at + 1;
  }
  return search;
}

std::string RandomName(Random& random) {
  std::string name;
  for (uint64_t length = random.Below(12); length > 0; --length)
    name += "ab\xff//"[random.Below(5)];
  return name;
}

TEST(FolderIndex, MissesNoNameWithThePrefix) {
  constexpr uint32_t kSlots = 5'000;
  Random random(1);
  FolderIndex index;
  std::map<uint32_t, std::string> names;
  for (int round = 0; round < 300; ++round) {
    for (uint64_t changes = random.Below(200); changes > 0; --changes) {
      const auto slot = static_cast<uint32_t>(random.Below(kSlots));
      if (names.erase(slot) > 0) {
        index.Remove(slot);
      } else {
        index.Add(slot, FolderKey(names[slot] = RandomName(random)));
      }
    }
    const std::string prefix = RandomName(random).substr(0, random.Below(8));
    const auto has_prefix = [&](uint32_t slot) {
      return names.contains(slot) && absl::StartsWith(names[slot], prefix);
    };
    std::vector<uint32_t> expected;
    for (const auto& [slot, name] : names) {
      if (has_prefix(slot)) expected.push_back(slot);
    }
    std::vector<uint32_t> found = Find(index, prefix, kSlots).slots;
    std::erase_if(found, [&](uint32_t slot) { return !has_prefix(slot); });
    ASSERT_EQ(found, expected) << "round " << round;
  }
}

TEST(FolderIndex, FindsOneNameBesideAMillionInAFewSteps) {
  constexpr uint32_t kSlots = 1'000'000;
  for (const std::string parent : {"", "shop/", "prod/shop/"}) {
    FolderIndex index;
    const FolderKey order(parent + "orders/1");
    for (uint32_t slot = 0; slot < kSlots; ++slot) index.Add(slot, order);
    index.Remove(700'000);
    index.Add(700'000, FolderKey(parent + "members/eu/a"));
    const Search search = Find(index, parent + "members/", kSlots);
    EXPECT_EQ(search.slots, std::vector<uint32_t>{700'000}) << parent;
    EXPECT_LE(search.calls, 34) << parent;  // 16 for the chunks, 17 within one, and the end
  }
}

TEST(FolderIndex, AFolderThatWasLargeIsCheapOnceItIsEmpty) {
  constexpr uint32_t kSlots = 100'000;
  FolderIndex index;
  for (uint32_t slot = 0; slot < kSlots; ++slot) index.Add(slot, FolderKey("orders/1"));
  for (uint32_t slot = 0; slot < kSlots; ++slot) index.Remove(slot);
  const Search search = Find(index, "orders/", kSlots);
  EXPECT_TRUE(search.slots.empty());
  EXPECT_LE(search.calls, 3);
}

TEST(FolderIndex, FewNamesMatchByChanceIfEachHasItsOwnFolder) {
  constexpr uint32_t kSlots = 100'000;
  FolderIndex index;
  for (uint32_t slot = 0; slot < kSlots; ++slot) {
    index.Add(slot, FolderKey(absl::StrCat("users/", slot, "/cart")));
  }
  const Search search = Find(index, "users/77/", kSlots);
  EXPECT_LE(search.slots.size(), kSlots / 500);
  EXPECT_LE(search.calls, kSlots / 50);
}

}  // namespace
}  // namespace lockd::state
