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
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "protocol/client_messages.h"
#include "server/http/allowed_hosts.h"
#include "server/http/api_metrics.h"
#include "server/http/node_querier.h"
#include "server/http/response.h"
#include "server/http/router.h"
#include "server/http/ui_data.h"

namespace lockd::http {

struct SiteOptions {
  size_t locks_max = 1'000;  // per response; a Link header points to the next page
  AllowedHosts hosts{};
  const ApiMetrics* api_metrics = nullptr;
  // What a visitor needs for pages with locks or sessions, even without a policy.
  bool requires_tls = false;
  bool requires_certificate = false;  // of visitors that use TLS and have no access token
};

struct Visit {
  std::string method;
  std::string target;
  std::string authorization{};       // the Authorization header
  node::Credentials asker{};         // from the connection's TLS handshake
  std::vector<std::string> hosts{};  // the Host headers
  bool requires_host = false;        // true from HTTP/1.1 on
  bool has_certificate = false;
};

// Returns the response to /health, on either port.
[[nodiscard]] Response HealthPage(const pb::StatusReply& status);

class Site {
 public:
  // `querier` must outlive this object.
  explicit Site(NodeQuerier* querier, SiteOptions options = {})
      : querier_(*querier), options_(std::move(options)), ui_data_(querier) {}

  // Returns the response to any request. An invalid request gets an error response.
  [[nodiscard]] boost::asio::awaitable<Response> Respond(Visit visit);
  // Takes the samples for the charts, until the thread's io_context stops.
  [[nodiscard]] boost::asio::awaitable<void> KeepSampling() { return ui_data_.KeepSampling(); }

 private:
  // The credentials must outlive the call that receives them.
  using Asker = const node::Credentials*;

  // Returns an error response unless the policy lists the visitor's access token.
  boost::asio::awaitable<std::optional<Response>> CheckToken(Asker asker);
  boost::asio::awaitable<Response> Show(Asker asker, Route route);
  boost::asio::awaitable<Response> Health(Asker asker);
  boost::asio::awaitable<Response> Live(Asker asker);
  boost::asio::awaitable<Response> Metrics(Asker asker);
  boost::asio::awaitable<Response> Locks(Asker asker, std::string prefix, uint64_t cursor);
  boost::asio::awaitable<Response> Explain(Asker asker, std::string name);
  boost::asio::awaitable<Response> Overview(Asker asker);

  NodeQuerier& querier_;
  const SiteOptions options_;
  UiData ui_data_;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_SITE_H_
