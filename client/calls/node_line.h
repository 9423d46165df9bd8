// NodeLine is the connection of one NodeReader, or of several. It finds a node with ConnectionPool,
// and passes each reply to the reader that has asked. The readers drive the search, and decide about
// timeouts and retries.
//
// A line stays with one cluster. A leader hint is only an address, and may lead to a node of another
// cluster. The line sends no request to such a node, and treats it as unreachable.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_CALLS_NODE_LINE_H_
#define LOCKD_CLIENT_CALLS_NODE_LINE_H_

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>

#include <lockd/boot_clock.h>
#include "absl/strings/string_view.h"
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

struct NodeLineOptions : FinderOptions {
  // Stop at the first failure instead of trying until the timeout.
  bool once = false;
  // The cluster to talk to. If it is zero, the first hello that names a cluster sets it. The
  // lines of one call share it.
  std::shared_ptr<ClusterId> cluster_id = std::make_shared<ClusterId>();
  std::shared_ptr<KeptConnections> kept;  // null unless the line only reads
  uint64_t seed = 0;
};

class NodeLine final : public std::enable_shared_from_this<NodeLine>, public Connection::Listener {
 public:
  // A reader with a request in progress.
  class User {
   public:
    // Receives its reply, or the reason for which the node closes the connection.
    virtual void OnFrame(const FrameView& frame) = 0;
    // The search or the connection has changed. With `has_failed`, errors() has a new entry.
    virtual void OnChange(bool has_failed) = 0;

   protected:
    ~User() = default;
  };
  // Names the connection in use. When it fails, only the first of its users starts the next search.
  using Generation = uint64_t;
  using Place = std::list<User*>::iterator;

  NodeLine(const Loop& loop, NodeLineOptions options);
  ~NodeLine();
  NodeLine(const NodeLine&) = delete;
  NodeLine& operator=(const NodeLine&) = delete;

  // A search continues only while the line has users.
  [[nodiscard]] Place Join(User* user);
  void Leave(Place user);

  // -- Without a connection --
  // Starts or continues the search. Returns when to call this again, unless there is a change first.
  [[nodiscard]] BootClock::time_point Search();
  // Returns true if the client has never worked, and no retry can change that.
  [[nodiscard]] bool IsMisconfigured() const;
  [[nodiscard]] bool IsAwaitingNode() const { return pool_.IsAwaitingNode(); }
  void NoteSilence() { pool_.NoteSilence(); }

  // -- With a connection --
  // Returns the id of the request. The requests of one loop iteration leave together.
  [[nodiscard]] uint32_t Send(User* user, Opcode opcode,
                              const google::protobuf::MessageLite& request);
  // Drops the reply to this request, if it still comes.
  void Abandon(uint32_t request_id);
  // The reply shows only in heard_at().
  void SendPing();
  // Records that the node has served a request.
  void OnServed();
  // These two close the connection, unless it has been replaced. The second also backs off.
  void Close(Generation of);
  void SearchAgain(Generation of, const std::string& hint);
  // Passes an idle connection to `options.kept`, if that is set.
  void KeepConnection();

  [[nodiscard]] const NodeLineOptions& options() const { return options_; }
  [[nodiscard]] const Loop& loop() const { return loop_; }
  [[nodiscard]] ClusterId cluster_id() const { return *options_.cluster_id; }
  [[nodiscard]] bool is_connected() const { return connection_ != nullptr; }
  [[nodiscard]] bool was_resumed() const { return is_connected() && connection_->was_resumed(); }
  [[nodiscard]] Generation generation() const { return generation_; }
  // These three describe the latest connection.
  [[nodiscard]] const std::string& address() const { return address_; }
  [[nodiscard]] const NodeHello& hello() const { return hello_; }
  [[nodiscard]] const DialCredentials& credentials() const { return credentials_; }
  // Returns when the last reply to any user has arrived.
  [[nodiscard]] BootClock::time_point heard_at() const { return heard_at_; }
  // Why no node has replied.
  [[nodiscard]] EndpointErrors& errors() { return errors_; }

 private:
  void OnFound(ConnectionPool::Found found);
  void CarryOut();  // the pool's actions
  void Write(absl::string_view bytes);
  void PassFrames();
  void Break(absl::string_view why);
  void Notify(bool has_failed);

  void OnConnected(Connection& connection) override;
  void OnHandshake(Connection& connection) override;
  void OnBytes(Connection& connection, absl::string_view bytes) override;
  void OnClosed(Connection& connection) override;

  struct Request {
    Opcode opcode;
    User* user;  // null if it was abandoned
  };

  const NodeLineOptions options_;
  const Loop loop_;
  std::list<User*> users_;
  LinkActions actions_;
  EndpointErrors errors_;
  ConnectionPool pool_;
  std::map<LinkId, std::shared_ptr<Connection>> dials_;
  bool is_searching_ = false;
  Generation generation_ = 0;

  std::shared_ptr<Connection> connection_;  // null: none, or it has been closed
  FrameDecoder decoder_;
  std::string address_;
  NodeHello hello_;
  DialCredentials credentials_;
  bool is_used_ = false;  // a request was sent, whose reader will react to a failure
  std::string unsent_;
  std::map<uint32_t, Request> requests_;  // unanswered
  uint32_t last_request_id_ = 0;
  BootClock::time_point heard_at_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_CALLS_NODE_LINE_H_
