// SequenceMap: an ordered map from acquire ids to values, stored in sorted vectors.
//
// A session's ids mostly arrive in order and are removed soon. A sorted vector is fastest for that,
// and reuses its memory. But a session may hold a million locks, so the vector is split into runs:
//
//   runs_:  from 0 [3 4 9 ... 310]   from 311 [311 312 340 ...]   from 977 []
//
// A change moves at most the items of one run. Any two adjacent runs together have at least
// kRunItemsMax / 2 items, which bounds the unused memory. Only the last run may be empty.
//
// The interface follows std::map, but every change invalidates all iterators.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_SEQUENCE_MAP_H_
#define LOCKD_SERVER_STATE_CONTAINERS_SEQUENCE_MAP_H_

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "protocol/base/ids.h"

namespace lockd::state {

template <typename V>
class SequenceMap {
 public:
  // Unlike std::pair, this struct can be trivially copyable, so a vector moves items in bulk.
  struct Item {
    Sequence first;
    V second;
  };
  static constexpr size_t kRunItemsMax = 4096 / sizeof(Item);

  class Iterator {
   public:
    const Item& operator*() const { return *item_; }
    const Item* operator->() const { return item_; }
    Iterator& operator++() { return *this = map_->AtOrAfter(run_, item_ + 1); }
    friend bool operator==(const Iterator& a, const Iterator& b) { return a.item_ == b.item_; }

   private:
    friend class SequenceMap;
    const SequenceMap* map_ = nullptr;
    size_t run_ = 0;
    const Item* item_ = nullptr;  // null for end()
  };

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] Iterator begin() const { return lower_bound(Sequence(0)); }
  [[nodiscard]] Iterator end() const { return {}; }
  [[nodiscard]] Iterator lower_bound(Sequence key) const {
    if (empty()) return end();
    const size_t run = RunOf(key);
    return AtOrAfter(run, runs_[run].items.data() + PlaceIn(runs_[run].items, key));
  }
  [[nodiscard]] Iterator upper_bound(Sequence key) const {
    Iterator at = lower_bound(key);
    return at != end() && at->first == key ? ++at : at;
  }
  [[nodiscard]] Iterator find(Sequence key) const {
    const Iterator at = lower_bound(key);
    return at != end() && at->first == key ? at : end();
  }
  [[nodiscard]] bool contains(Sequence key) const { return find(key) != end(); }

  // Returns false, and changes nothing, if the key already exists.
  bool emplace(Sequence key, const V& value) {
    if (runs_.empty()) runs_.emplace_back();
    size_t run = RunOf(key);
    if (runs_[run].items.size() == kRunItemsMax) {
      if (contains(key)) return false;
      Split(run, key);
      run = RunOf(key);
    }
    std::vector<Item>& items = runs_[run].items;
    const auto place = items.begin() + PlaceIn(items, key);
    if (place != items.end() && place->first == key) return false;
    items.insert(place, {key, value});
    ++size_;
    return true;
  }

  void erase(Iterator at) {
    std::vector<Item>& items = runs_[at.run_].items;
    items.erase(items.begin() + (at.item_ - items.data()));
    --size_;
    if (at.run_ + 1 < runs_.size() && (items.empty() || AreFew(at.run_))) Join(at.run_);
    if (at.run_ > 0 && AreFew(at.run_ - 1)) Join(at.run_ - 1);
  }

  // Frees the retained memory if the map is empty.
  void Trim() {
    if (empty()) runs_ = std::vector<Run>();
  }

 private:
  struct Run {
    Sequence from;  // its keys are at least this, and below the next run's `from`
    std::vector<Item> items;
  };

  [[nodiscard]] size_t RunOf(Sequence key) const {
    if (runs_.back().from <= key) return runs_.size() - 1;
    const auto after = std::partition_point(runs_.begin(), runs_.end(),
                                            [key](const Run& run) { return run.from <= key; });
    return static_cast<size_t>(after - runs_.begin()) - 1;
  }
  // Returns the lower bound of `key`. Checks both ends first, because new keys are usually the
  // highest and removed keys the lowest.
  [[nodiscard]] static ptrdiff_t PlaceIn(const std::vector<Item>& items, Sequence key) {
    if (items.empty() || key <= items.front().first) return 0;
    if (items.back().first < key) return std::ssize(items);
    return std::partition_point(items.begin(), items.end(),
                                [key](const Item& item) { return item.first < key; }) -
           items.begin();
  }
  // `item` must point into `run` or to its end.
  [[nodiscard]] Iterator AtOrAfter(size_t run, const Item* item) const {
    if (item == runs_[run].items.data() + runs_[run].items.size()) {
      if (++run == runs_.size() || runs_[run].items.empty()) return end();
      item = runs_[run].items.data();
    }
    Iterator at;
    at.map_ = this;
    at.run_ = run;
    at.item_ = item;
    return at;
  }

  // Makes room for `key` in a full run. If `key` is above all keys of the map, starts a new run
  // instead of halving this one, so ascending keys produce full runs.
  void Split(size_t run, Sequence key) {
    std::vector<Item>& items = runs_[run].items;
    Run next{.from = key, .items = {}};
    next.items.reserve(kRunItemsMax);
    if (run + 1 < runs_.size() || key < items.back().first) {
      const auto half = items.begin() + std::ssize(items) / 2;
      next.from = half->first;
      next.items.assign(half, items.end());
      items.erase(half, items.end());
    }
    runs_.insert(runs_.begin() + static_cast<ptrdiff_t>(run) + 1, std::move(next));
  }
  // AreFew() and Join() act on `run` and the run after it.
  [[nodiscard]] bool AreFew(size_t run) const {
    return runs_[run].items.size() + runs_[run + 1].items.size() <= kRunItemsMax / 2;
  }
  void Join(size_t run) {
    const auto next = runs_.begin() + static_cast<ptrdiff_t>(run) + 1;
    runs_[run].items.insert(runs_[run].items.end(), next->items.begin(), next->items.end());
    runs_.erase(next);
  }

  std::vector<Run> runs_;
  size_t size_ = 0;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_SEQUENCE_MAP_H_
