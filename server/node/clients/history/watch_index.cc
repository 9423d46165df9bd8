#include "server/node/clients/history/watch_index.h"

#include "protocol/base/check.h"

namespace lockd::node {

void WatchIndex::Add(const LockFilter& filter, WatchId watch) {
  Groups& groups = filter.is_prefix ? of_prefix_ : of_name_;
  const auto [group, is_new] = groups.try_emplace(filter.text);
  group->second.insert(watch);
  if (is_new && filter.is_prefix) ++prefix_lengths_[filter.text.size()];
}

void WatchIndex::Remove(const LockFilter& filter, WatchId watch) {
  Groups& groups = filter.is_prefix ? of_prefix_ : of_name_;
  const auto group = groups.find(filter.text);
  LOCKD_CHECK(group != groups.end() && group->second.erase(watch) == 1, "watch ", watch,
              " does not wait");
  if (!group->second.empty()) return;
  groups.erase(group);
  if (filter.is_prefix) ForgetLength(filter.text.size());
}

std::vector<WatchId> WatchIndex::Take(absl::string_view name) {
  std::vector<WatchId> taken;
  TakeGroup(name, &of_name_, &taken);
  auto next = prefix_lengths_.begin();
  while (next != prefix_lengths_.end() && next->first <= name.size()) {
    const size_t length = next->first;
    const size_t groups = of_prefix_.size();
    TakeGroup(name.substr(0, length), &of_prefix_, &taken);
    if (of_prefix_.size() < groups) ForgetLength(length);
    next = prefix_lengths_.upper_bound(length);
  }
  return taken;
}

void WatchIndex::TakeGroup(absl::string_view text, Groups* groups, std::vector<WatchId>* taken) {
  const auto group = groups->find(text);
  if (group == groups->end()) return;
  taken->insert(taken->end(), group->second.begin(), group->second.end());
  groups->erase(group);
}

void WatchIndex::ForgetLength(size_t length) {
  const auto place = prefix_lengths_.find(length);
  if (--place->second == 0) prefix_lengths_.erase(place);
}

}  // namespace lockd::node
