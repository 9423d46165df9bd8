// WatchIndex: finds the watches that wait for an event of a given lock.
//
// An event costs one lookup for its name, plus one for each distinct prefix length in use. The cost
// does not depend on the number of watches on other locks.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCH_INDEX_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCH_INDEX_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "server/node/clients/history/lock_filter.h"

namespace lockd::node {

// Identifies a watch. Ids ascend in order of arrival.
using WatchId = uint64_t;

class WatchIndex {
 public:
  void Add(const LockFilter& filter, WatchId watch);
  // The watch must be in the index.
  void Remove(const LockFilter& filter, WatchId watch);
  // Removes and returns the watches whose filters match `name`.
  [[nodiscard]] std::vector<WatchId> Take(absl::string_view name);

 private:
  using Groups = absl::flat_hash_map<std::string, absl::btree_set<WatchId>>;

  static void TakeGroup(absl::string_view text, Groups* groups, std::vector<WatchId>* taken);
  void ForgetLength(size_t length);

  Groups of_name_;
  Groups of_prefix_;
  absl::btree_map<size_t, size_t> prefix_lengths_;  // length -> number of prefixes in of_prefix_
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCH_INDEX_H_
