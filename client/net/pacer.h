// Pacer: begins costly things a few at a time, behind all else that the loop has to do.
//
// After a failover all sessions of a client want to dial. If thousands did so at once, each would
// wait for the loop longer than it waits for a node, give up, and dial again: none would get in.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_NET_PACER_H_
#define LOCKD_CLIENT_NET_PACER_H_

#include <boost/asio/post.hpp>
#include <deque>
#include <functional>
#include <memory>
#include <utility>

#include "client/net/world.h"

namespace lockd::client {

class Pacer : public std::enable_shared_from_this<Pacer> {
 public:
  Pacer(Strand strand, int starts_a_round)
      : strand_(std::move(strand)), starts_a_round_(starts_a_round) {}

  // It is begun only if its owner still has it then.
  using Start = std::shared_ptr<std::function<void()>>;
  // `goes_on`: the next step of what has had its turn, so it comes before all others.
  [[nodiscard]] Start Add(std::function<void()> begin, bool goes_on = false) {
    Start start = std::make_shared<std::function<void()>>(std::move(begin));
    waiting_.emplace(goes_on ? waiting_.begin() : waiting_.end(), start);
    Schedule();
    return start;
  }

 private:
  void Schedule() {
    if (waiting_.empty() || std::exchange(is_scheduled_, true)) return;
    boost::asio::post(strand_, [self = shared_from_this()] { self->BeginNext(); });
  }
  void BeginNext() {
    for (int begun = 0; begun < starts_a_round_ && !waiting_.empty();) {
      const Start next = waiting_.front().lock();
      waiting_.pop_front();
      if (next == nullptr) continue;
      (*next)();
      ++begun;
    }
    is_scheduled_ = false;
    Schedule();
  }

  const Strand strand_;
  const int starts_a_round_;
  std::deque<Start::weak_type> waiting_;
  bool is_scheduled_ = false;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_PACER_H_
