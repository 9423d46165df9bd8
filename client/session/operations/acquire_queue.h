// AcquireQueue: the acquires and conversions that have not been sent yet, in the order of their
// calls. They wait here while the session is not attached, the request window is full or the node
// applies backpressure.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRE_QUEUE_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRE_QUEUE_H_

#include <cstddef>
#include <deque>
#include <string>

#include "client/session/context.h"
#include "client/session/operations/operation.h"
#include "client/session/operations/operation_table.h"
#include "client/session/types.h"
#include "protocol/base/time.h"

namespace lockd::client {

class AcquireQueue {
 public:
  // The arguments must outlive the queue.
  AcquireQueue(const SessionContext& context, OperationTable& table)
      : context_(context), table_(table) {}

  // Appends an acquire or a conversion, and starts its timer. A try gets the operation timeout, and
  // a limited wait gets that wait plus time for the reply. An unlimited wait has no timer.
  void Push(LocalTime now, Operation& operation);
  // Removes an acquire or a conversion from the table, and from the queue if it is still unsent.
  void Remove(Operation& operation);

  // Returns the operation at the front. Returns null if the queue is empty, or if that operation
  // has been removed: its entry stays until PopRemoved().
  [[nodiscard]] Operation* front() const {
    return entries_.empty() ? nullptr : table_.Find(entries_.front());
  }
  void PopRemoved() { entries_.pop_front(); }
  // Pops the operation at the front, whose request is about to be sent for the first time.
  void PopToSend(LocalTime now);
  // Drops the entries after all operations have been removed.
  void Clear() { entries_.clear(); }

  [[nodiscard]] bool has_entries() const { return !entries_.empty(); }
  // The number of unsent operations.
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] bool is_full() const { return size_ >= context_.config.pending_operations_max; }
  // The error message for a call that finds the queue full.
  [[nodiscard]] std::string FullMessage() const;

 private:
  const SessionContext& context_;
  OperationTable& table_;
  std::deque<OperationId> entries_;
  size_t size_ = 0;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_ACQUIRE_QUEUE_H_
