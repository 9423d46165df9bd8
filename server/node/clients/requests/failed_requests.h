// FailedRequests: requests whose outcome is unknown because the node has lost leadership, and whose
// clients have not been notified yet. There can be hundreds of thousands, so the errors are sent
// one at a time, within the budgets of the following loop iterations.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_FAILED_REQUESTS_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_FAILED_REQUESTS_H_

#include <cstddef>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "protocol/base/ids.h"
#include "server/node/clients/requests/pending_requests.h"

namespace lockd::node {

// The requests of simple clients whose acquires are in the queue of a lock.
using QueuedRequests = absl::btree_map<std::pair<SessionId, Sequence>, RequestRef>;

class FailedRequests {
 public:
  // Both take constant time.
  void Add(std::vector<Waiter> waiters) {
    if (!waiters.empty()) lists_.push_back(std::move(waiters));
  }
  void Add(QueuedRequests queued) {
    if (!queued.empty()) queued_.push_back(std::move(queued));
  }

  [[nodiscard]] bool empty() const { return lists_.empty() && queued_.empty(); }
  // Removes the next entry, which must exist. Returns nullopt if no client waits for it.
  [[nodiscard]] std::optional<RequestRef> Pop();

 private:
  std::deque<std::vector<Waiter>> lists_;  // none is empty
  size_t next_waiter_ = 0;                 // in the first list
  size_t next_keep_alive_ = 0;             // in that waiter
  std::deque<QueuedRequests> queued_;      // none is empty
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_FAILED_REQUESTS_H_
