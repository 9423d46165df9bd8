#include "server/http/node_querier.h"

#include <boost/asio/as_tuple.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace lockd::http {

namespace asio = boost::asio;

struct NodeQuerier::Waiting {
  asio::steady_timer timer;  // expires at the timeout; cancelled when the reply arrives
  std::optional<QueryResult> answer{};
};

asio::awaitable<QueryResult> NodeQuerier::Query(node::Credentials asker, Opcode opcode,
                                                std::string request) {
  Waiting waiting{.timer = asio::steady_timer(*here_, timeout_)};
  const uint64_t id = ++last_id_;
  waiting_.emplace(id, &waiting);
  asio::post(*loop_, [this, id, opcode, who = std::move(asker), asked = std::move(request)] {
    ask_(who, opcode, asked, [this, id](QueryResult answer) {
      asio::post(*here_,
                 [this, id, told = std::move(answer)]() mutable { Deliver(id, std::move(told)); });
    });
  });
  (void)co_await waiting.timer.async_wait(asio::as_tuple(asio::use_awaitable));
  waiting_.erase(id);
  if (waiting.answer) co_return *std::move(waiting.answer);
  co_return QueryResult{.reply = absl::DeadlineExceededError(absl::StrCat(
                            "the node did not respond within ", timeout_.count(), " ms")),
                        .diagnostics = {}};
}

void NodeQuerier::Deliver(uint64_t id, QueryResult answer) {
  const auto waiting = waiting_.find(id);
  if (waiting == waiting_.end()) return;  // the query has timed out
  waiting->second->answer = std::move(answer);
  waiting->second->timer.cancel();
}

}  // namespace lockd::http
