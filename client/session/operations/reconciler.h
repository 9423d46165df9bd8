// Reconciler: after each attach, lists for the server every acquire id that the session still waits
// for, holds or is releasing. The server drops all others. A correct client never loses track of an
// acquire, so this is only a safety net: a lock that a bug has leaked is freed at the next attach.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_RECONCILER_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_RECONCILER_H_

#include <cstddef>
#include <map>
#include <vector>

#include "client/session/operations/operation_table.h"
#include "client/session/operations/request_window.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"

namespace lockd::client {

class Reconciler {
 public:
  // The content of one request: `live` has the ids to keep in the range (after, watermark].
  struct Batch {
    Sequence sequence{};  // of the request
    Sequence after;
    Sequence watermark;
    std::vector<Sequence> live{};
  };

  // Adds reconcile requests for the ids in (`after`, `watermark`] to the window. Does nothing if those
  // of an earlier attach are still unanswered: the earlier requests can be resent unchanged, because
  // the live ids in their ranges have only become fewer.
  void Prepare(const OperationTable& table, RequestWindow& window, Sequence after,
               Sequence watermark);
  // The batches of the last Prepare(), until all of them are answered.
  [[nodiscard]] const std::vector<Batch>& batches() const { return batches_; }
  // Returns the batch of an unanswered reconcile request.
  [[nodiscard]] const Batch& BatchOf(Sequence sequence) const;
  void OnBatchAnswered();

  // Keeps listing a hold that has ended on the client, and that the server will have ended at
  // `until`. An unlisted hold would be released. Listing one that has ended is harmless.
  void AddEnding(Sequence acquire_id, ClusterTime until) { ending_.emplace(until, acquire_id); }
  void ForgetEnded(ClusterTime now) { ending_.erase(ending_.begin(), ending_.upper_bound(now)); }
  [[nodiscard]] const std::multimap<ClusterTime, Sequence>& ending() const { return ending_; }

  void Clear();

 private:
  // Returns the ids in ascending order.
  [[nodiscard]] std::vector<Sequence> LiveIds(const OperationTable& table) const;

  std::vector<Batch> batches_;  // their sequences are consecutive
  size_t unanswered_ = 0;
  std::multimap<ClusterTime, Sequence> ending_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_RECONCILER_H_
