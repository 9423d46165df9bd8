// Questions: how the HTTP thread asks the node.
//
//   HTTP thread ──post──► loop: the node answers at the end of its turn
//        ▲                                    │
//        └───────────────post─────────────────┘
//
// The loop never waits for this thread. This thread waits for a limited time: what is answered
// later is dropped.
//
// Threading: HTTP thread only; `Ask` runs on the loop.
#ifndef LOCKD_SERVER_HTTP_QUESTIONS_H_
#define LOCKD_SERVER_HTTP_QUESTIONS_H_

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
#include "server/node/insight.h"

namespace lockd::http {

struct Answer {
  // The payload of the node's reply. DeadlineExceeded: the loop did not answer in time; another
  // error: it did, and that is why there is no reply.
  absl::StatusOr<std::string> reply;
  node::Insight insight;  // with kStatus
};

class Questions {
 public:
  // Puts the question to the node, as a request of the client port; calls `done` on the loop, at
  // most once.
  using Ask = std::function<void(const node::Credentials& asker, Opcode opcode,
                                 const std::string& request, std::function<void(Answer)> done)>;

  // All outlive this, and this outlives all that runs on `loop`.
  Questions(boost::asio::io_context* here, boost::asio::io_context* loop, Ask ask,
            std::chrono::milliseconds patience)
      : here_(here), loop_(loop), ask_(std::move(ask)), patience_(patience) {}

  [[nodiscard]] boost::asio::awaitable<Answer> Put(node::Credentials asker, Opcode opcode,
                                                   std::string request);

 private:
  struct Waiting;
  void Deliver(uint64_t id, Answer answer);

  boost::asio::io_context* const here_;
  boost::asio::io_context* const loop_;
  const Ask ask_;
  const std::chrono::milliseconds patience_;
  uint64_t last_id_ = 0;
  absl::btree_map<uint64_t, Waiting*> waiting_;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_QUESTIONS_H_
