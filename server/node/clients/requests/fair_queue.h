// FairQueue: a queue that serves client connections in rotation, so that a connection with many
// items does not hold up the others. The items of one connection keep their order.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUESTS_FAIR_QUEUE_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUESTS_FAIR_QUEUE_H_

#include <cstddef>
#include <deque>
#include <list>
#include <map>
#include <utility>

#include "server/node/types.h"

namespace lockd::node {

template <typename Item>
class FairQueue {
 public:
  void Push(ConnectionId connection, Item item) {
    std::list<Item>& items = items_[connection];
    if (items.empty()) rotation_.push_back(connection);
    items.push_back(std::move(item));
    ++size_;
  }

  // Removes and returns the oldest item of the next connection. The queue must not be empty.
  [[nodiscard]] Item Pop() {
    const ConnectionId connection = rotation_.front();
    rotation_.pop_front();
    std::list<Item>& items = items_.at(connection);
    Item item = std::move(items.front());
    items.pop_front();
    --size_;
    if (items.empty()) {
      items_.erase(connection);
    } else {
      rotation_.push_back(connection);
    }
    return item;
  }

  [[nodiscard]] bool Has(ConnectionId connection) const { return items_.contains(connection); }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] size_t size() const { return size_; }

 private:
  std::map<ConnectionId, std::list<Item>> items_;  // no list is empty
  std::deque<ConnectionId> rotation_;              // the keys of items_, next to be served first
  size_t size_ = 0;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUESTS_FAIR_QUEUE_H_
