// NodeQuerier sends queries from the HTTP thread to the node, which runs on the event loop.
//
//   HTTP thread ──post──► loop: the node replies at the end of the loop iteration
//        ▲                                    │
//        └───────────────post─────────────────┘
//
// The loop never waits for the HTTP thread. The HTTP thread waits until a timeout, and drops
// replies that arrive later.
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
#include "server/node/credentials.h"
#include "server/node/diagnostics.h"

namespace lockd::http {

struct QueryResult {
  // The payload of the node's reply. DeadlineExceeded means that the loop did not respond in time.
  // Any other error means that the node rejected the request.
  absl::StatusOr<std::string> reply;
  node::Diagnostics diagnostics;  // set only for Opcode::kStatus
};

class NodeQuerier {
 public:
  // Submits `request` to the node as if it had arrived on the client port. Calls `done` on the
  // loop, at most once.
  using QueryFunction =
      std::function<void(const node::Credentials& asker, Opcode opcode, const std::string& request,
                         std::function<void(QueryResult)> done)>;

  // `here` and `loop` must outlive this object, and `loop` must not run any handler after this
  // object is destroyed. `here` is the io_context of the HTTP thread.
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
