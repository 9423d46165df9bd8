// Reconciler: after each attach, lists for the server every acquire id that the session still waits
// for, holds or is releasing. The server drops all others. A correct client never loses track of an
// acquire, so this is only a safety net: a lock that a bug has leaked is freed at the next attach.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_RECONCILER_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_RECONCILER_H_

#include <cstddef>
#include <deque>
#include <vector>

#include "client/session/operations/operation_table.h"
#include "client/session/operations/request_window.h"
#include "protocol/base/ids.h"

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

  // Adds the reconcile requests to the window. Does nothing if those of an earlier attach are still
  // unanswered: the earlier requests can be resent unchanged, because the live ids in their ranges
  // have only become fewer.
  void Prepare(const OperationTable& table, RequestWindow& window);
  // The batches of the last Prepare(), until all of them are answered.
  [[nodiscard]] const std::vector<Batch>& batches() const { return batches_; }
  // Returns the batch of an unanswered reconcile request.
  [[nodiscard]] const Batch& BatchOf(Sequence sequence) const;
  void OnBatchAnswered();

  // Keeps listing a hold that has ended on the client, and that the server is about to end by
  // itself. An unlisted hold would be released as unused, which skips `at_least` and `lock_delay`.
  // Listing a hold that has ended at the server is harmless. Only the newest ids are kept.
  void AddEnding(Sequence acquire_id);
  [[nodiscard]] const std::deque<Sequence>& ending() const { return ending_; }

  void Clear();

 private:
  // Returns the ids in ascending order.
  [[nodiscard]] std::vector<Sequence> LiveIds(const OperationTable& table) const;

  std::vector<Batch> batches_;  // their sequences are consecutive
  size_t unanswered_ = 0;
  std::deque<Sequence> ending_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_RECONCILER_H_
