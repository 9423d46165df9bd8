// NodeQuerier: how the HTTP thread asks the node.
//
//   HTTP thread ──post──► loop: the node answers at the end of its turn
//        ▲                                    │
//        └───────────────post─────────────────┘
//
// The loop never waits for this thread. This thread waits for a limited time: what is answered
// later is dropped.
//
// Threading: HTTP thread only; `QueryFunction` runs on the loop.
#ifndef LOCKD_SERVER_HTTP_NODE_QUERIER_H_
#define LOCKD_SERVER_HTTP_NODE_QUERIER_H_

#include <boost/asio/awaitable.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/container/btree_map.h"
#include "absl/status/statusor.h"
#include "protocol/opcode.h"
#include "server/node/access/credentials.h"
#include "server/node/diagnostics.h"

namespace lockd::http {

struct QueryResult {
  // The payload of the node's reply. DeadlineExceeded: the loop did not answer in time; another
  // error: it did, and that is why there is no reply.
  absl::StatusOr<std::string> reply;
  node::Diagnostics diagnostics;  // with kStatus
};

class NodeQuerier {
 public:
  // Puts the question to the node, as a request of the client port; calls `done` on the loop, at
  // most once.
  using QueryFunction =
      std::function<void(const node::Credentials& asker, Opcode opcode, const std::string& request,
                         std::function<void(QueryResult)> done)>;

  // All outlive this, and this outlives all that runs on `loop`.
  NodeQuerier(boost::asio::io_context* here, boost::asio::io_context* loop, QueryFunction ask,
              std::chrono::milliseconds timeout)
      : here_(here), loop_(loop), ask_(std::move(ask)), timeout_(timeout) {}

  [[nodiscard]] boost::asio::awaitable<QueryResult> Query(node::Credentials asker, Opcode opcode,
                                                          std::string request);

 private:
  struct Waiting;
  void Deliver(uint64_t id, QueryResult answer);

  boost::asio::io_context* const here_;
  boost::asio::io_context* const loop_;
  const QueryFunction ask_;
  const std::chrono::milliseconds timeout_;
  uint64_t last_id_ = 0;
  absl::btree_map<uint64_t, Waiting*> waiting_;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_NODE_QUERIER_H_
