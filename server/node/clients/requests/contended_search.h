// ContendedSearch: finds the locks with the most waiters among those that a client may read.
//
// The search visits only locks that have waiters, so its cost does not depend on how many locks are
// held. If very many have waiters, it takes several steps, and the state may change between them. A
// lock that has waiters throughout is visited exactly once.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_CONTENDED_SEARCH_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_CONTENDED_SEARCH_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/policy.h"
#include "server/state/lock_database.h"
#include "server/state/types.h"

namespace lockd::node {

class ContendedSearch {
 public:
  static constexpr size_t kCountMax = 32;

  // Visits the next locks, and keeps the `count_max` most contended of all that were visited.
  // Returns the work done, in examined records. Stops when it reaches `work_max`.
  size_t Step(const state::LockTable& locks, absl::string_view prefix, const Rights& rights,
              size_t count_max, size_t work_max);
  [[nodiscard]] bool is_done() const { return is_done_; }
  // Returns the present state of the locks that were kept and still have waiters, the most
  // contended first. Locks with equally many waiters are ordered by name.
  [[nodiscard]] std::vector<state::LockView> Result(const state::LockDatabase& database,
                                                    const Rights& rights) const;

 private:
  struct Kept {
    uint32_t waiters = 0;
    std::string name;
  };

  uint64_t next_slot_ = 0;
  bool is_done_ = false;
  std::vector<Kept> kept_;  // the most contended first
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_CONTENDED_SEARCH_H_
