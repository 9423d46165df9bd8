// Pacer: begins costly things one at a time, each behind all else that the loop has to do.
//
// After a failover all sessions of a client dial at once. If each drew its TLS keys then, the loop
// would stand still for longer than any of them waits for an answer. The newest goes first, because
// it has the most time left.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_NET_PACER_H_
#define LOCKD_CLIENT_NET_PACER_H_

#include <boost/asio/post.hpp>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "client/net/world.h"

namespace lockd::client {

class Pacer : public std::enable_shared_from_this<Pacer> {
 public:
  explicit Pacer(Strand strand) : strand_(std::move(strand)) {}

  // It is begun only if its owner still has it then.
  using Start = std::shared_ptr<std::function<void()>>;
  [[nodiscard]] Start Add(std::function<void()> begin) {
    Start start = std::make_shared<std::function<void()>>(std::move(begin));
    waiting_.emplace_back(start);
    Schedule();
    return start;
  }

 private:
  void Schedule() {
    if (waiting_.empty() || std::exchange(is_scheduled_, true)) return;
    boost::asio::post(strand_, [self = shared_from_this()] { self->BeginNext(); });
  }
  void BeginNext() {
    is_scheduled_ = false;
    Start next;
    for (; next == nullptr && !waiting_.empty(); waiting_.pop_back()) next = waiting_.back().lock();
    if (next != nullptr) (*next)();
    Schedule();
  }

  const Strand strand_;
  std::vector<Start::weak_type> waiting_;
  bool is_scheduled_ = false;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_PACER_H_
