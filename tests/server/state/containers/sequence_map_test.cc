#include "server/state/containers/sequence_map.h"

#include <cstdint>
#include <map>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/base/random.h"

namespace lockd::state {
namespace {

// Applies each change to a SequenceMap and to a reference map, and compares the results.
class BothMaps {
 public:
  void Insert(uint64_t key) {
    ASSERT_EQ(flat_.emplace(Sequence(key), key * 3), tree_.emplace(key, key * 3).second) << key;
  }
  void EraseAtOrAfter(uint64_t key) {
    const auto in_tree = tree_.lower_bound(key);
    const auto in_flat = flat_.lower_bound(Sequence(key));
    ASSERT_EQ(in_flat == flat_.end(), in_tree == tree_.end()) << key;
    if (in_tree == tree_.end()) return;
    ASSERT_EQ(in_flat->first.value(), in_tree->first);
    flat_.erase(in_flat);
    tree_.erase(in_tree);
  }
  void CompareAt(uint64_t key) const {
    ASSERT_EQ(flat_.contains(Sequence(key)), tree_.contains(key)) << key;
    const auto in_tree = tree_.upper_bound(key);
    const auto in_flat = flat_.upper_bound(Sequence(key));
    ASSERT_EQ(in_flat == flat_.end() ? 0 : in_flat->second,
              in_tree == tree_.end() ? 0 : in_tree->second);
  }
  void CompareAll() {
    flat_.Trim();
    std::vector<std::pair<const uint64_t, uint64_t>> walked;
    for (const auto& [key, value] : flat_) walked.emplace_back(key.value(), value);
    ASSERT_EQ(walked, std::vector(tree_.begin(), tree_.end()));
    ASSERT_EQ(flat_.size(), tree_.size());
  }

 private:
  SequenceMap<uint64_t> flat_;
  std::map<uint64_t, uint64_t> tree_;
};

// The test runs in phases, so that runs fill up, split, empty and join.
TEST(SequenceMap, IsLikeAMapWhateverTheOrderOfKeys) {
  Random random(1);
  BothMaps maps;
  uint64_t highest = 1;
  for (int phase = 0; phase < 300 && !HasFailure(); ++phase) {
    const uint64_t inserts_of_ten = random.Below(11);
    const bool is_in_order = random.Chance(1, 2);
    const uint64_t from = random.Chance(1, 2) ? 0 : random.Below(highest);
    for (int step = 0; step < 700; ++step) {
      const uint64_t any = random.Between(1, highest);
      if (random.Chance(inserts_of_ten, 10)) {
        maps.Insert(is_in_order ? highest += random.Between(1, 3) : any);
      } else {
        maps.EraseAtOrAfter(is_in_order ? from : any);
      }
      maps.CompareAt(random.Below(highest + 2));
    }
    maps.CompareAll();
  }
}

}  // namespace
}  // namespace lockd::state
