// DialQueue starts dials a few at a time, and lets the loop's other work run in between.
//
// After a failover, all sessions of a client reconnect. If thousands dialled at once, the loop
// would be so busy that every dial would time out and be repeated, and no session would get
// through.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_NET_DIAL_QUEUE_H_
#define LOCKD_CLIENT_NET_DIAL_QUEUE_H_

#include <boost/asio/post.hpp>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/net/environment.h"

namespace lockd::client {

class DialQueue : public std::enable_shared_from_this<DialQueue> {
 public:
  DialQueue(Strand strand, int starts_per_round)
      : strand_(std::move(strand)), starts_per_round_(starts_per_round) {}

  // A queued dial. The queue keeps only a weak reference, so dropping this pointer cancels the
  // dial.
  using Start = std::shared_ptr<std::function<void()>>;
  // Queues `begin`. A continuation, the next step of a dial that has already started, goes first.
  [[nodiscard]] Start Add(std::function<void()> begin, bool is_continuation = false) {
    Start start = std::make_shared<std::function<void()>>(std::move(begin));
    waiting_.emplace(is_continuation ? waiting_.begin() : waiting_.end(), start);
    Schedule();
    return start;
  }

  // A spare is a dial outside a search. No caller waits for it, so
  // it starts after all other dials. At most kSparesMax spares to one address are in progress at a
  // time. A spare counts until its owner drops the Start and calls Schedule.
  static constexpr size_t kSparesMax = 8;
  [[nodiscard]] Start AddSpare(const std::string& address, std::function<void()> begin) {
    Start start = std::make_shared<std::function<void()>>(std::move(begin));
    spares_[address].waiting.emplace_back(start);
    Schedule();
    return start;
  }

  void Schedule() {
    if (is_scheduled_ || (waiting_.empty() && FindSparesWithRoom() == nullptr)) return;
    is_scheduled_ = true;
    boost::asio::post(strand_, [self = shared_from_this()] { self->BeginNext(); });
  }

 private:
  using Queue = std::deque<Start::weak_type>;
  struct Spares {
    Queue waiting;
    std::vector<Start::weak_type> begun;
  };

  // Pops the first dial that has not been cancelled. Returns null if there is none.
  static Start TakeFirst(Queue& queue) {
    Start first;
    for (; first == nullptr && !queue.empty(); queue.pop_front()) first = queue.front().lock();
    return first;
  }
  Spares* FindSparesWithRoom() {
    for (auto& [address, spares] : spares_) {
      std::erase_if(spares.begun, [](const Start::weak_type& start) { return start.expired(); });
      if (!spares.waiting.empty() && spares.begun.size() < kSparesMax) return &spares;
    }
    return nullptr;
  }
  Start TakeNext() {
    Start next = TakeFirst(waiting_);
    if (Spares* const spares = next == nullptr ? FindSparesWithRoom() : nullptr) {
      next = TakeFirst(spares->waiting);
      spares->begun.emplace_back(next);
    }
    return next;
  }
  void BeginNext() {
    for (int begun = 0; begun < starts_per_round_; ++begun) {
      if (const Start next = TakeNext()) (*next)();
    }
    is_scheduled_ = false;
    Schedule();
  }

  const Strand strand_;
  const int starts_per_round_;
  Queue waiting_;
  std::map<std::string, Spares> spares_;
  bool is_scheduled_ = false;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_DIAL_QUEUE_H_
