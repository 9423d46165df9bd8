// ApiConnection serves one connection of the API port, one request at a time. It reads and
// authenticates a request, runs its exchange on the connection's link, and writes the response.
//
// If an exchange continues after its response, the channel closes. The request keeps its link and
// its admission until it is done, so the limits of the port also bound such exchanges.
//
// Threading: API thread only.
#ifndef LOCKD_SERVER_API_API_CONNECTION_H_
#define LOCKD_SERVER_API_API_CONNECTION_H_

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "server/api/admission.h"
#include "server/api/api_options.h"
#include "server/api/exchange.h"
#include "server/api/node_links.h"
#include "server/api/refusal_log.h"
#include "server/api/routes.h"
#include "server/http/capacity.h"
#include "server/http/channel.h"
#include "server/http/message.h"
#include "server/http/response.h"

namespace lockd::api {

// What the connections of a port share.
struct PortContext {
  // The first three arguments are those of NodeLinks. `port_options` must outlive this object.
  PortContext(boost::asio::io_context* here, boost::asio::io_context* loop,
              net::InnerClient* client, const ApiOptions* port_options)
      : options(*port_options),
        links(here, loop, client, options.relays_max, options.cluster_info) {}

  void ReportEviction() {
    ++options.metrics->evictions;
    refusals.OnEviction();
  }

  const ApiOptions& options;
  NodeLinks links;
  http::Capacity capacity{options.requests_max + options.spare_connections};
  Admission admission{options.requests_max};
  RefusalLog refusals{options.warn};
};

class ApiConnection : public std::enable_shared_from_this<ApiConnection> {
 public:
  // `port` must outlive this object.
  ApiConnection(boost::asio::ip::tcp::socket socket, PortContext* port);

  // The caller must keep this object alive until Serve has returned.
  [[nodiscard]] boost::asio::awaitable<void> Serve();
  // Disconnects from the node. If Serve has thrown, call it before this object is destroyed.
  void CloseLink();
  // Ends a request that waits, and refuses further requests.
  void Stop();
  // Ends a request that waits if the client's certificate is no longer trusted.
  void CheckTrust() { Wake(); }
  // Returns true if a request has been read and its response has not been written yet.
  [[nodiscard]] bool is_busy() const { return is_busy_; }

 private:
  // Each of these returns false if the connection must be closed.
  boost::asio::awaitable<bool> ServeRequest();
  boost::asio::awaitable<bool> Read(http::RequestParser* parser, http::RequestParser::Part part);
  boost::asio::awaitable<bool> Write(std::string bytes);
  boost::asio::awaitable<bool> Respond(const http::RequestParser* parser, http::Response response);
  boost::asio::awaitable<bool> WriteEvents(const http::Request* request, std::string events);

  // These return the response, or nullopt if the connection must be closed without one.
  using Outcome = boost::asio::awaitable<std::optional<http::Response>>;
  Outcome Execute(const http::RequestParser* parser);
  Outcome RunExchange(const http::RequestParser* parser, Exchange* exchange);
  // Waits for the turn that `pass_` has asked for. Returns false at the deadline or if evicted.
  boost::asio::awaitable<bool> AwaitTurn(std::chrono::steady_clock::time_point deadline);

  // Reports the size of all buffers to the port, which may evict this connection.
  void Charge();
  void OnEvicted();

  // Returns the error response to a request that can be refused without its body.
  [[nodiscard]] std::optional<http::Response> CheckHead(const http::Request& request) const;
  [[nodiscard]] std::optional<http::Response> CheckCredentials(const http::Request& request) const;
  // Opens a link, unless there is one for this Authorization header.
  void OpenLink(const std::string& authorization);
  void OnLinkClosed();
  // Replaces the link if no request comes soon. At a follower, that ends its relay to the leader.
  void RefreshLinkWhenIdle();
  // Passes all that has happened to the exchange, and sends its requests.
  void Advance(Exchange* exchange);
  void WatchCaller();
  void Wake() { timer_.cancel(); }

  PortContext& port_;
  const ApiOptions& options_;
  NodeLinks& links_;
  boost::asio::steady_timer timer_;  // the exchange waits on it
  boost::asio::steady_timer idle_timer_;
  http::Channel channel_;
  node::Credentials credentials_;  // of the TLS handshake; read at the first request
  std::string unread_;

  http::Capacity::Share share_;
  Admission::Pass pass_;
  RouteInfo route_;  // of the current request
  size_t request_bytes_ = 0;
  size_t response_bytes_ = 0;

  NodeLinks::Id link_ = 0;  // zero if there is none
  std::string link_authorization_;
  LinkState link_state_;
  std::string frames_;  // from the node, for the current exchange

  bool is_idle_ = false;  // the idle timeout applies
  bool is_busy_ = false;
  bool owes_response_ = false;  // a request has begun, and nothing of its response is written
  bool is_streaming_ = false;
  bool is_turned_away_ = false;  // by Admission
  bool is_stopping_ = false;
  bool is_dropped_ = false;  // the node has closed the link
  bool has_hung_up_ = false;
  bool has_half_closed_ = false;      // That hang-up came together with the request.
  LocalTime request_at_;              // when the request reached this machine; zero if unknown
  bool has_responded_early_ = false;  // the channel is closed, but the exchange continues
  bool awaits_input_ = false;         // a WhenReadable is pending
  bool may_have_input_ = false;
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_API_CONNECTION_H_
