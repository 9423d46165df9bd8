#include "server/node/clients/requests/failed_requests.h"

#include <variant>

namespace lockd::node {

std::optional<RequestRef> FailedRequests::Pop() {
  if (lists_.empty()) {
    QueuedRequests& queued = queued_.front();
    const RequestRef request = queued.begin()->second;
    queued.erase(queued.begin());
    if (queued.empty()) queued_.pop_front();
    return request;
  }
  const Waiter& waiter = lists_.front()[next_waiter_];
  const auto* const keep_alives = std::get_if<KeepAliveRefs>(&waiter);
  if (keep_alives != nullptr && next_keep_alive_ < keep_alives->size()) {
    return (*keep_alives)[next_keep_alive_++].request;
  }
  std::optional<RequestRef> request;
  if (const auto* const one = std::get_if<RequestRef>(&waiter)) request = *one;
  next_keep_alive_ = 0;
  if (++next_waiter_ == lists_.front().size()) {
    lists_.pop_front();
    next_waiter_ = 0;
  }
  return request;
}

}  // namespace lockd::node
