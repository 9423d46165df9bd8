// NodeReader: one read call, from finding a node that answers to its reply.
//
//   auto reader = std::make_shared<NodeReader>(loop, endpoints, ...);
//   absl::Status status = co_await reader->Read(Opcode::kGetLock, request, &reply);
//
// Asks the node that ConnectionPool has found, and searches again until the reply is not "go
// elsewhere", or until the deadline. Asking again is always right: reads change nothing, and what
// operators ask for may be done twice. A connection that has answered is kept for the next Read of
// the same reader (the pages of a list), and with KeepConnection for another reader.
//
// A leader that is slow to reply gets up to three connect timeouts, if it answers pings meanwhile.
//
// A reader stays with one cluster. A leader hint is only an address, and may lead to a node of
// another cluster. The reader sends no request to such a node, and treats it as unreachable.
//
// Threading: loop only; one Read at a time.
#ifndef LOCKD_CLIENT_CALLS_NODE_READER_H_
#define LOCKD_CLIENT_CALLS_NODE_READER_H_

#include <boost/asio/awaitable.hpp>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <lockd/boot_clock.h>
#include "absl/status/status.h"
#include "client/net/boot_timer.h"
#include "client/net/connection.h"
#include "client/net/kept_connections.h"
#include "client/net/loop.h"
#include "client/session/link/connection_pool.h"
#include "client/session/link/endpoint_errors.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/frame_decoder.h"
#include "protocol/opcode.h"

namespace google::protobuf {
class MessageLite;
}

namespace lockd::client {

struct NodeReaderOptions : FinderOptions {
  std::chrono::milliseconds timeout{5'000};
  // Stop at the first failure instead of trying until the timeout.
  bool once = false;
  // The node replies without delay, so silence for 500 ms plus the network's time ends an attempt.
  bool expects_prompt_reply = false;
  bool expects_slow_reply = false;  // The reply may take the whole timeout.
  // The cluster to talk to. If it is zero, the first hello that names a cluster sets it. The
  // readers of one call share it.
  std::shared_ptr<ClusterId> cluster_id = std::make_shared<ClusterId>();
  std::shared_ptr<KeptConnections> kept;  // null unless the reader only reads
  uint64_t seed = 0;
};

class NodeReader final : public std::enable_shared_from_this<NodeReader>,
                         public Connection::Listener {
 public:
  NodeReader(const Loop& loop, NodeReaderOptions options);
  ~NodeReader();
  NodeReader(const NodeReader&) = delete;
  NodeReader& operator=(const NodeReader&) = delete;

  // `request` and `reply` must live until it has completed. A request that names a session fails
  // with NotFound if the session has ended, with Unauthenticated if its nonce is wrong, and with
  // Aborted if the session is not attached to the current connection. A close by nonce that had to
  // be repeated succeeds if the session is already closed.
  boost::asio::awaitable<absl::Status> Read(Opcode opcode,
                                            const google::protobuf::MessageLite& request,
                                            google::protobuf::MessageLite* reply);
  // The timeout begins anew: for calls of many Reads, of which each may take that long.
  void RenewDeadline() { deadline_ = BootClock::now() + options_.timeout; }
  // From now on a node may keep back its answers for so long, because it waits for news. This does
  // not count for the timeouts.
  void set_news_wait(std::chrono::milliseconds wait) { news_wait_ = wait; }
  // The Read that is under way ends soon, with Cancelled, and so does every later one.
  void Cancel();
  // Passes the connection to `options.kept`, if that is set.
  void KeepConnection();
  // The last answer is not good enough (it goes backwards): close, and try another node next time.
  void Reject() { Close(); }
  [[nodiscard]] const std::string& address() const { return address_; }
  [[nodiscard]] NodeId node_id() const { return hello_.node; }
  // Identifies the node that has produced the last reply, whose stamp has this term. The address
  // alone does not, because it may be that of a load balancer or a relay.
  [[nodiscard]] std::string SourceOf(uint64_t term) const;
  // Returns a time just before the transmission that the last successful Read got its reply for.
  [[nodiscard]] BootClock::time_point asked_at() const { return asked_at_; }
  [[nodiscard]] ClusterId cluster_id() const { return *options_.cluster_id; }
  // Returns true if the last read has met a node of another cluster.
  [[nodiscard]] bool has_met_other_cluster() const { return troubles_.HasOtherCluster(); }

 private:
  enum class Attempt : uint8_t {
    kAnswered,
    kFinal,
    kFailed,
    kThrottled,
    kDeniedWithNewCredentials
  };

  boost::asio::awaitable<Attempt> TryOnce(Opcode opcode,
                                          const google::protobuf::MessageLite& request,
                                          google::protobuf::MessageLite* reply);
  void AwaitReply();  // starts the timeout
  void SendPing();
  // False: troubles_ say why.
  boost::asio::awaitable<bool> Connect();
  void OnFound(ConnectionPool::Found found);
  void SearchAgain(const std::string& hint);
  void CarryOut();  // the pool's actions
  [[nodiscard]] bool is_relayed() const { return hello_.offers_relay && !hello_.leads(); }
  [[nodiscard]] std::chrono::milliseconds attempt_timeout() const;
  boost::asio::awaitable<bool> Receive(FrameView* frame);
  Attempt OnError(absl::string_view payload);
  // Returns true if the denied request should be repeated with other credentials.
  bool FallsBack(absl::string_view denial);
  bool Fail(absl::string_view why, Permanence permanence = Permanence::kTransient);
  // Returns true if the client has never worked, and no retry can change that.
  [[nodiscard]] bool IsMisconfigured() const;
  // The node closes the connection and says why. Always false.
  bool OnReason(absl::string_view payload);
  // Why there is no answer.
  [[nodiscard]] absl::Status Unreached();
  void Close();

  void OnConnected(Connection& connection) override;
  void OnHandshake(Connection& connection) override;
  void OnBytes(Connection& connection, absl::string_view bytes) override;
  void OnClosed(Connection& connection) override;

  const NodeReaderOptions options_;
  const Loop loop_;
  std::chrono::milliseconds news_wait_{0};
  bool is_cancelled_ = false;
  int timeouts_ = 0;          // requests that have timed out in this Read
  bool is_repeated_ = false;  // an earlier request of this Read may have been executed
  LinkActions actions_;
  EndpointErrors troubles_;  // why no node has replied
  ConnectionPool pool_;
  std::map<LinkId, std::shared_ptr<Connection>> dials_;
  bool is_searching_ = false;
  bool has_tried_leader_ = false;
  BootClock::time_point deadline_;
  BootClock::time_point attempt_deadline_;
  BootClock::time_point ping_at_ = BootClock::time_point::max();
  BootClock::time_point asked_at_;
  std::shared_ptr<Connection> connection_;  // null: none, or it has been closed
  BootTimer news_;                          // cancelled when something has happened to it
  FrameDecoder decoder_;
  std::string address_;
  NodeHello hello_;
  std::string hint_;  // after Attempt::kFailed: the leader's address, or empty
  std::chrono::milliseconds retry_after_{0};  // after Attempt::kThrottled
  absl::Status refusal_;  // the last answer, if a node was reached and would not do it
  bool has_fallen_back_ = false;
  DialCredentials credentials_;  // of the latest connection
  uint32_t last_request_id_ = 0;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_CALLS_NODE_READER_H_
