// Site builds the response for each page of the HTTP port from the node's replies.
//
// Every read uses this node's local state, whatever its role, and is split into small queries that
// do not stall the loop. Queries carry the visitor's credentials, so the access policy determines
// what is shown.
//
// Threading: HTTP thread only.
#ifndef LOCKD_SERVER_HTTP_SITE_H_
#define LOCKD_SERVER_HTTP_SITE_H_

#include <boost/asio/awaitable.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "protocol/view/records.h"
#include "server/http/node_querier.h"
#include "server/http/response.h"
#include "server/http/router.h"

namespace lockd::http {

struct SiteOptions {
  size_t locks_max = 1'000;  // per response; a Link header points to the next page
  // How many locks are scanned to find the most contended ones, and how long the result is cached.
  size_t contended_from = 10'000;
  std::chrono::milliseconds contended_age{5'000};
};

struct Visit {
  std::string method;
  std::string target;
  std::string authorization{};  // the Authorization header
  node::Credentials asker{};    // from the connection's TLS handshake
};

class Site {
 public:
  // `querier` must outlive this object.
  explicit Site(NodeQuerier* querier, const SiteOptions& options = {})
      : querier_(*querier), options_(options) {}

  // Returns the response to any request. An invalid request gets an error response.
  [[nodiscard]] boost::asio::awaitable<Response> Respond(Visit visit);

 private:
  using Clock = std::chrono::steady_clock;
  struct LockPage {
    std::vector<LockRecord> locks;
    uint64_t next_cursor = 0;  // zero if there are no more locks
  };

  // The credentials must outlive the call that receives them.
  using Asker = const node::Credentials*;
  struct Contended {
    std::vector<LockRecord> locks;  // most waiters first
    Clock::time_point at;           // when the scan started
  };

  boost::asio::awaitable<Response> Show(Asker asker, Route route);
  boost::asio::awaitable<Response> Health(Asker asker);
  boost::asio::awaitable<Response> Live(Asker asker);
  boost::asio::awaitable<Response> Metrics(Asker asker);
  boost::asio::awaitable<Response> Locks(Asker asker, std::string prefix, uint64_t cursor);
  boost::asio::awaitable<Response> Explain(Asker asker, std::string name);
  boost::asio::awaitable<Response> Overview(Asker asker);

  boost::asio::awaitable<absl::StatusOr<LockPage>> ReadLocks(Asker asker, std::string prefix,
                                                             uint64_t cursor, size_t count_max);
  // Returns the locks with the most waiters among roughly the first `contended_from` locks. Reuses
  // a result that is younger than `contended_age` if the credentials and policy version are the
  // same.
  boost::asio::awaitable<absl::StatusOr<std::vector<LockRecord>>> LookForContended(
      Asker asker, uint64_t policy_version);

  NodeQuerier& querier_;
  const SiteOptions options_;
  std::map<std::string, Contended> contended_;  // keyed by policy version and credentials
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_SITE_H_
