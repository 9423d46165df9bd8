// Site: what each page of the HTTP port says, made of the node's answers.
//
// All reads are of this node's own state, whatever its role, in steps that the loop hardly notices.
// They are made with the visitor's credentials, so the node's gate decides what is shown.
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
  size_t locks_max = 1'000;  // of one answer; the next one goes on
  // Locks that are looked at for the most contended ones, and how often at most.
  size_t contended_from = 10'000;
  std::chrono::milliseconds contended_age{5'000};
};

struct Visit {
  std::string method;
  std::string target;
  std::string authorization{};  // the value of that header
  node::Credentials asker{};    // what the connection says
};

class Site {
 public:
  // `querier` outlives this.
  explicit Site(NodeQuerier* querier, const SiteOptions& options = {})
      : querier_(*querier), options_(options) {}

  // Whatever is asked, and whatever is wrong with it.
  [[nodiscard]] boost::asio::awaitable<Response> Respond(Visit visit);

 private:
  using Clock = std::chrono::steady_clock;
  struct LockPage {
    std::vector<LockRecord> locks;
    uint64_t next_cursor = 0;  // zero: there are no more
  };

  // Outlives the call that it is given to.
  using Asker = const node::Credentials*;
  struct Contended {
    std::vector<LockRecord> locks;  // most waiters first
    Clock::time_point at;           // when somebody began to look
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
  // What was found for the same asker under the same policy a moment ago, or else a new look.
  boost::asio::awaitable<absl::StatusOr<std::vector<LockRecord>>> LookForContended(
      Asker asker, uint64_t policy_version);

  NodeQuerier& querier_;
  const SiteOptions options_;
  std::map<std::string, Contended> contended_;  // by policy and asker
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_SITE_H_
