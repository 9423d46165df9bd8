// ApiConnection serves one connection of the API port, one request at a time. It reads and
// authenticates a request, runs its exchange on the connection's link, and writes the response.
//
// Threading: API thread only.
#ifndef LOCKD_SERVER_API_API_CONNECTION_H_
#define LOCKD_SERVER_API_API_CONNECTION_H_

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <memory>
#include <optional>
#include <string>

#include "server/api/api_options.h"
#include "server/api/exchange.h"
#include "server/api/node_links.h"
#include "server/http/channel.h"
#include "server/http/message.h"
#include "server/http/response.h"

namespace lockd::api {

class ApiConnection : public std::enable_shared_from_this<ApiConnection> {
 public:
  // `options` and `links` must outlive Serve. If `is_extra` is set, the port has too many
  // connections, and the first request gets a 503.
  ApiConnection(boost::asio::ip::tcp::socket socket, const ApiOptions* options, NodeLinks* links,
                bool is_extra);

  // The caller must keep this object alive until Serve has returned.
  [[nodiscard]] boost::asio::awaitable<void> Serve();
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
  boost::asio::awaitable<bool> Execute(const http::RequestParser* parser);

  // Returns the error response to a request that can be refused without its body.
  [[nodiscard]] std::optional<http::Response> CheckHead(const http::Request& request) const;
  [[nodiscard]] std::optional<http::Response> CheckCredentials(const http::Request& request) const;
  // Opens a link, unless there is one for this Authorization header.
  void OpenLink(const std::string& authorization);
  void CloseLink();
  void OnLinkClosed();
  // Replaces the link if no request comes soon. At a follower, that ends its relay to the leader.
  void RefreshLinkWhenIdle();
  // Passes all that has happened to the exchange, and sends its requests.
  void Advance(Exchange* exchange);
  void WatchCaller();
  void Wake() { timer_.cancel(); }

  const ApiOptions& options_;
  NodeLinks& links_;
  const bool is_extra_;
  boost::asio::steady_timer timer_;  // the exchange waits on it
  boost::asio::steady_timer idle_timer_;
  http::Channel channel_;
  node::Credentials credentials_;  // of the TLS handshake; read at the first request
  std::string unread_;

  NodeLinks::Id link_ = 0;  // zero if there is none
  std::string link_authorization_;
  LinkState link_state_;
  std::string frames_;  // from the node, for the current exchange

  bool is_idle_ = false;  // the idle timeout applies
  bool is_busy_ = false;
  bool is_stopping_ = false;
  bool is_dropped_ = false;  // the node has closed the link
  bool has_hung_up_ = false;
  bool awaits_input_ = false;  // a WhenReadable is pending
  bool may_have_input_ = false;
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_API_CONNECTION_H_
