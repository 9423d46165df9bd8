// ClientLinks: the client port's connections: hello, limits, and which sessions live on which
// connection.
//
// A session is bound to one connection at a time, with the epoch that its opening or attaching
// raised; what names a session comes from the connection that it is bound to, or is refused. Only a
// serving leader has bindings. When a connection ends, its bindings become orphans, which
// Disconnects takes.
//
// An orphan starts the grace only if its epoch is the first, or the client has pinged with it.
// Otherwise it may come from a delayed attach, and the client may be pinging a deposed leader on
// another connection. See docs/internals/model.md.
//
// A standby hello parks a connection. It then takes nothing but an ordinary hello, and is told when
// this node begins to serve. A repeated ordinary hello is a long poll for a leader.
//
// With kClientFeatureSpare, a connection is a *spare* from its hello or poll to its next request.
// It is told of every new leader.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_CLIENT_LINKS_H_
#define LOCKD_SERVER_NODE_CLIENTS_CLIENT_LINKS_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/access/caller.h"
#include "server/node/clients/access/journal.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/credentials.h"
#include "server/node/frame_deadlines.h"
#include "server/node/peers/peers.h"
#include "server/node/types.h"

namespace lockd::node {

struct SessionBinding {
  SessionId session;
  ConnectionEpoch epoch;
  friend bool operator==(const SessionBinding&, const SessionBinding&) = default;
};

struct Orphan {
  SessionBinding binding;
  bool starts_grace = false;
  bool is_polling = false;    // its client may be between two polls
  bool had_requests = false;  // unanswered ones, so an acquire may yet join a queue
};

class ClientLinks {
 public:
  // All arguments must outlive this object.
  ClientLinks(NodeContext& context, const Peers& peers)
      : context_(context),
        peers_(peers),
        frame_deadlines_(context.options.client_frame_timeout_ms) {}

  // -- connections --
  void OnConnected(ConnectionId id, Credentials credentials);
  void OnClosed(ConnectionId id) { Forget(id); }
  // True: a request after the hello, for the caller to handle. Else it was handled here.
  // A connection becomes a spare only if `has_room_for_spare` returns true.
  [[nodiscard]] bool OnFrame(ConnectionId id, const FrameView& frame,
                             absl::FunctionRef<bool()> has_room_for_spare);
  // A piece of a frame was left.
  void OnPartial(ConnectionId id) {
    if (IsOpen(id)) frame_deadlines_.OnPartial(id);
  }
  [[nodiscard]] bool IsOpen(ConnectionId id) const { return Find(id) != nullptr; }
  [[nodiscard]] size_t FrameBytesMax(ConnectionId id) const;
  [[nodiscard]] bool IsParked(ConnectionId id) const;
  [[nodiscard]] bool IsSpare(ConnectionId id) const;
  // Returns true if the client has asked for a spare, and the quota had no room for one.
  [[nodiscard]] bool IsDeclinedSpare(ConnectionId id) const;
  [[nodiscard]] bool IsPolling(ConnectionId id) const;
  // It knows no pushes, and gets each answer from the node that it asked.
  [[nodiscard]] bool IsSimple(ConnectionId id) const;
  // Record and return the units of clean-up of the largest acquire that a connection has sent.
  void OnLargeAcquire(ConnectionId id, size_t units);
  [[nodiscard]] size_t LargestAcquireOf(ConnectionId id) const;
  // Returns true if the client has asked for a relay, and is not itself a relaying node.
  [[nodiscard]] bool MayBeRelayed(ConnectionId id) const;
  // It learns from answers which of its holds are wanted or revoked.
  [[nodiscard]] bool KnowsMarks(ConnectionId id) const;
  // As it calls itself, for logs; only of clients that may be relayed.
  [[nodiscard]] std::string NameOf(ConnectionId id) const;
  // Those that are gone since the last call.
  [[nodiscard]] std::vector<ConnectionId> TakeClosed() { return std::exchange(closed_, {}); }
  // Says why, closes, forgets.
  void Refuse(ConnectionId id, pb::ErrorCode code, absl::string_view message,
              pb::ErrorCause cause = pb::ERROR_CAUSE_UNSPECIFIED);
  // Like Refuse, but starts no disconnect grace: the connection's sessions run to their deadline.
  void Distrust(ConnectionId id, absl::string_view message);
  void RefuseAll(pb::ErrorCode code, absl::string_view message);
  // Refuses those that did not say hello, or did not finish a frame, in time.
  void OnTime(LocalTime now);
  [[nodiscard]] LocalTime NextWakeup() const;

  // -- parked connections and spares --
  void OnServing() { tell_from_ = ConnectionId{0}; }
  void OnLeader(NodeId leader) {
    if (std::exchange(last_leader_, leader) != leader) tell_from_ = ConnectionId{0};
  }
  // Tells some more of them who leads. One call a turn keeps turns short.
  void TellParked();
  [[nodiscard]] bool has_parked_to_tell() const { return tell_from_.has_value(); }

  // -- polls for a leader --
  // Answers some of the polls that are due.
  void AnswerPolls();
  [[nodiscard]] bool has_polls() const { return !polls_.empty(); }
  // Requires has_polls().
  [[nodiscard]] LocalTime NextPollDue() const;

  // -- who is there; of a relay: its client; of a connection that is gone: nobody --
  [[nodiscard]] const Credentials& CredentialsOf(ConnectionId id) const {
    return IdentityOf(id).credentials;
  }
  // Under the policy that is applied now.
  [[nodiscard]] const Caller& CallerOf(ConnectionId id) const;
  [[nodiscard]] Caller CallerWith(const Credentials& credentials) const {
    return {context_.database->policy(), credentials, context_.database->settings()};
  }
  [[nodiscard]] const std::string& TraceIdOf(ConnectionId id) const {
    return IdentityOf(id).trace_id;
  }
  // If the connection's last denied request was an open, the reason for that denial.
  [[nodiscard]] std::string& DeniedOpenOf(ConnectionId id) { return IdentityOf(id).denied_open; }
  [[nodiscard]] bool KnowsDenials(ConnectionId id) const;
  // It sees the answers that pass here.
  [[nodiscard]] Journal& journal() { return journal_; }

  // -- requests --
  // False: too many are in flight. Else `request` is to be answered once, by Reply or ReplyError.
  [[nodiscard]] bool Begin(const RequestRef& request);
  // Nothing happens when the connection is gone.
  void Reply(const RequestRef& request, const google::protobuf::Message& reply);
  void ReplyError(const RequestRef& request, pb::ErrorCode code, absl::string_view message,
                  uint32_t retry_after_ms = 0, absl::string_view limit_name = {},
                  pb::ErrorCause cause = pb::ERROR_CAUSE_UNSPECIFIED);
  // The leader's address; nothing when it is unknown, or is this node and does not serve.
  void FillLeaderHint(pb::LeaderHint* hint) const;
  // NOT_LEADER with a hint, or UNAVAILABLE when there is nobody to point at.
  void ReplyNotServing(const RequestRef& request);
  // NOT_LEADER, with a hint if there is one: the command may have taken effect or may yet.
  void ReplyOutcomeUnknown(const RequestRef& request);
  // True: its connection is gone, and it counts as answered.
  [[nodiscard]] bool EndIfGone(const RequestRef& request);
  // Another node's answer.
  void Forward(const RequestRef& request, const FrameView& reply);
  void ForwardPush(ConnectionId id, const FrameView& push);
  // Simple clients are told nothing but why they are closed.
  void Push(ConnectionId id, Opcode opcode, const google::protobuf::MessageLite& message);

  // -- sessions --
  void Bind(ConnectionId id, SessionBinding binding);
  void Unbind(SessionId session);
  // Records that the client has pinged with the epoch of this session, which must be bound.
  void OnPinged(SessionId session) { bound_.at(session).starts_grace = true; }
  // Records that the client of this bound session may disconnect between two polls.
  void OnPolling(SessionId session) { bound_.at(session).is_polling = true; }
  // The epoch with which the session is bound to this very connection.
  [[nodiscard]] std::optional<ConnectionEpoch> EpochOn(ConnectionId id, SessionId session) const;
  // It was attached here, and since then on another connection.
  [[nodiscard]] bool IsSuperseded(ConnectionId id, SessionId session) const;
  [[nodiscard]] std::optional<ConnectionId> ConnectionOf(SessionId session) const;
  // Returns true if a session is bound to the connection, or was opened or attached through it at
  // the leader to which this node relays.
  [[nodiscard]] bool HasSession(ConnectionId id) const;
  // Bound, or about to be.
  [[nodiscard]] size_t SessionCount(ConnectionId id) const;
  // Adds the session's principal and connection to its record, as far as `viewer` may see them.
  void DescribeSession(const Caller& viewer, pb::SessionRecord* record) const;
  // Leadership is lost: bindings end, and whoever had one is told.
  void UnbindAll();
  [[nodiscard]] bool has_orphans() const { return !orphans_.empty(); }
  // Removes and returns the oldest orphan, which must exist.
  [[nodiscard]] Orphan TakeOrphan();

 private:
  struct Identity {
    Credentials credentials;
    std::string trace_id;
    mutable Caller caller;  // under the policy of its last use
    mutable std::string denied_open{};
  };
  struct Connection {
    std::unique_ptr<Identity> identity = std::make_unique<Identity>();
    bool is_greeted = false;  // by an ordinary hello
    bool is_plain = false;    // a socket without TLS
    bool has_relayed_session = false;
    bool is_parked = false;
    bool is_spare = false;
    bool is_declined_spare = false;
    bool is_simple = false;
    bool wants_relay = false;
    bool is_relay = false;  // of another node's client
    bool knows_marks = false;
    bool knows_denials = false;
    bool is_polling = false;
    uint64_t features = 0;  // of its ordinary hello, as far as this node supports them
    uint32_t version = 0;   // of the protocol, from its last hello
    uint32_t in_flight = 0;
    size_t largest_acquire = 0;
    uint32_t binding = 0;                 // of these, how many open or attach a session
    absl::btree_set<SessionId> sessions;  // bound
    // Were attached here, and then on another connection.
    absl::btree_set<SessionId> superseded;
    std::string name;  // only if wants_relay
  };
  struct HelloDeadline {
    ConnectionId connection;
    std::optional<LocalTime> at;  // set at the next OnTime
  };

  struct Poll {
    ConnectionId connection;
    LocalTime until;
  };

  struct Bound {
    ConnectionId connection;
    ConnectionEpoch epoch;
    bool starts_grace = false;  // when the connection closes
    bool is_polling = false;
  };

  // Null: it is gone.
  [[nodiscard]] const Connection* Find(ConnectionId id) const;
  [[nodiscard]] Connection* Find(ConnectionId id) {
    return const_cast<Connection*>(std::as_const(*this).Find(id));
  }
  // Both return false if the connection was closed or parked.
  bool OnHello(ConnectionId id, Connection& connection, const FrameView& frame);
  bool OnPoll(ConnectionId id, Connection& connection);
  void SendHello(ConnectionId id, uint32_t request_id, const Connection& connection);
  // Takes from the hello who the client is. False: it was refused.
  [[nodiscard]] bool Identify(ConnectionId id, const pb::ClientHello& hello, Identity* identity);
  [[nodiscard]] const Identity& IdentityOf(ConnectionId id) const;
  void Forget(ConnectionId id);
  // Counts the request as answered. False: its connection is gone.
  [[nodiscard]] bool End(const RequestRef& request);

  NodeContext& context_;
  const Peers& peers_;
  Journal journal_{context_};
  const Identity nobody_{};
  absl::btree_map<ConnectionId, Connection> connections_;
  // What Find found last; null after a change of connections_.
  mutable ConnectionId found_id_;
  mutable const Connection* found_ = nullptr;
  absl::flat_hash_map<SessionId, Bound> bound_;
  std::deque<HelloDeadline> hello_deadlines_;  // in order of connecting, hence of deadline
  std::deque<Poll> polls_;                     // oldest first
  FrameDeadlines<ConnectionId> frame_deadlines_;
  std::deque<Orphan> orphans_;
  std::vector<ConnectionId> closed_;
  uint64_t plain_count_ = 0;
  std::optional<ConnectionId> tell_from_;  // where TellParked goes on
  NodeId last_leader_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_CLIENT_LINKS_H_
