// Loop is the strand of one client, together with the state that its connections share, such as
// resolved host names and the cluster id. All sockets and timers of the client use the strand, so
// their handlers never run concurrently, however many threads run the executor. Objects that open
// connections keep a copy of the Loop.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_LOOP_H_
#define LOCKD_CLIENT_NET_LOOP_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/strand.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include <lockd/detail/completion.h>
#include "absl/cleanup/cleanup.h"
#include "client/net/background_loop.h"
#include "client/net/client_tls.h"
#include "client/net/dial_queue.h"
#include "client/net/environment.h"
#include "client/net/forks.h"
#include "client/net/hand_over.h"
#include "client/net/handler_queue.h"
#include "client/net/known_cluster.h"
#include "client/net/warnings.h"
#include "protocol/net/names.h"
#include "protocol/net/socket_poller.h"

namespace lockd::client {

// A forked child shares the poller's set of sockets with its parent. The child must neither add
// sockets to the set nor destroy the poller, which would stop the parent's waits.
class ClientPoller {
 public:
  explicit ClientPoller(std::shared_ptr<net::SocketPoller> poller) : poller_(std::move(poller)) {}
  ~ClientPoller() {
    if (process_.IsInherited()) NeverDestroy(std::move(poller_));
  }
  ClientPoller(const ClientPoller&) = delete;
  ClientPoller& operator=(const ClientPoller&) = delete;

  // Returns null in a forked child.
  [[nodiscard]] std::shared_ptr<net::SocketPoller> Get() const {
    return process_.IsInherited() ? nullptr : poller_;
  }

 private:
  const ProcessMark process_;
  std::shared_ptr<net::SocketPoller> poller_;
};

class KeptConnections;

struct Loop {
  // With an `owner`, `executor` must be that of its io_context.
  explicit Loop(const boost::asio::any_io_executor& executor,
                std::shared_ptr<ClientTls> with_tls = {},
                const std::shared_ptr<internal::BackgroundLoop>& owner = {},
                const ClientOptions& options = {}, std::weak_ptr<KeptConnections> with_kept = {});

  // Posts `handler` to the strand. On an io_context, it avoids the cost of the type-erased executor.
  template <typename Handler>
  void Schedule(Handler handler) const {
    if (io_strand.has_value()) return boost::asio::post(*io_strand, std::move(handler));
    boost::asio::post(strand, absl::AnyInvocable<void()>(std::move(handler)));
  }
  // Runs `handler` on the strand, even if the BlockingClient has been destroyed. The caller must
  // hold a handle of the client.
  template <typename Handler>
  void Post(Handler handler) const {
    if (HandOver::IsInterrupted()) return;
    {
      const HandOver hand_over;
      Schedule(std::move(handler));
    }
    if (background != nullptr) background->RunIfStopped();
  }
  // Runs code of the program outside the strand, so that it cannot block the client. A
  // BlockingClient uses its callback thread.
  void PostCallback(absl::AnyInvocable<void()> callback) const {
    if (background != nullptr) return internal::PostCallback(*background, std::move(callback));
    handlers->Add(std::move(callback));
  }
  // The same for a stop request, because the token may have callbacks of the program. The stop is
  // requested even if the io_context is destroyed first.
  void RequestStop(std::stop_source source) const {
    if (background != nullptr) return background->callbacks().RequestStop(std::move(source));
    absl::Cleanup request = [stop = std::move(source)]() mutable { stop.request_stop(); };
    handlers->Add([stop = std::move(request)]() mutable { std::move(stop).Invoke(); });
  }
  // For a BlockingClient, the result shares ownership of the BackgroundLoop. A handler in that
  // loop's own io_context must therefore not keep it for long.
  [[nodiscard]] internal::CompletionContext MakeCompletionContext() const {
    return {.io = {anchor.lock(), io}, .background = background, .handlers = handlers};
  }

  std::shared_ptr<internal::HandlerQueue> handlers;  // null for a BlockingClient
  // Both are empty unless the executor is that of an io_context.
  boost::asio::io_context* io;
  std::optional<boost::asio::strand<boost::asio::io_context::executor_type>> io_strand;
  Strand strand;
  std::shared_ptr<void> registration;  // with the Environment of a test, or null
  // Both are null if the executor belongs to the program.
  internal::BackgroundLoop* background;
  std::weak_ptr<internal::BackgroundLoop> anchor;
  std::shared_ptr<net::Names> names;
  std::shared_ptr<const internal::Warnings> warnings;
  std::shared_ptr<ClientTls> tls;       // null for plain TCP
  std::weak_ptr<KeptConnections> kept;  // weak, because each connection has a copy of the Loop
  std::shared_ptr<ClientPoller> poller =
      std::make_shared<ClientPoller>(std::make_shared<net::SocketPoller>(strand));
  // The dials of sessions. Several start in each iteration, because an iteration of a busy loop is
  // long. With TLS only one does, because the handshake is expensive.
  std::shared_ptr<DialQueue> dials = std::make_shared<DialQueue>(strand, tls == nullptr ? 8 : 1);
  // The address at which a session was last opened or attached, and a count of those events.
  struct Leader {
    std::string address;
    uint64_t finds = 0;
  };
  std::shared_ptr<Leader> leader = std::make_shared<Leader>();
  std::shared_ptr<KnownCluster> cluster = std::make_shared<KnownCluster>();
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_LOOP_H_
