// Link keeps a session attached to the leader, directly or through a relay. It opens or attaches
// the session at the node that ConnectionPool has found, and renews the lease. It leaves a node that
// has lost the leader, or violates the protocol.
//
//                a usable hello                reply
//   searching ───────────────────► attaching ────────► attached
//       ▲                              │                   │
//       └──────────────────────────────┴───────────────────┘
//                   closed, refused, or NOT_LEADER
//
// If the node is silent, even to pings, Link searches beside the connection. A frame on it ends the
// search. If the search ends first, Link closes the connection before it attaches elsewhere, so no
// late reply can extend the lease (docs/internals/model.md).
//
// Link knows the session's operations only through their summary, Stake (context.h). SessionFsm
// passes Link every frame that does not belong to an operation. If a frame handler returns false,
// no correct leader would have sent the frame, and SessionFsm calls Retry.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_LINK_H_
#define LOCKD_CLIENT_SESSION_LINK_LINK_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "client/session/context.h"
#include "client/session/link/connection_pool.h"
#include "client/session/link/session_timeouts.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"

namespace lockd::client::pb {
class AcquireReply;
class AttachSessionReply;
class Error;
class OpenSessionReply;
class SessionTicket;
}  // namespace lockd::client::pb

namespace lockd::client {

struct FirstAcquire;

class Link {
 public:
  // `context` must outlive the link.
  Link(SessionContext& context, std::string nonce, uint64_t seed, LocalTime now,
       const UsedNumbers& used);

  // Makes the link take over the session of another process. This must be the first call.
  void TakeOver(const pb::SessionTicket& ticket);
  void WriteTo(pb::SessionTicket* ticket) const;

  void OnTime(LocalTime now, const Stake& stake);
  [[nodiscard]] LocalTime NextWakeup(const Stake& stake) const;

  // -- The connections, as in SessionFsm. Events of closed ones are ignored. --
  [[nodiscard]] ConnectionPool& pool() { return pool_; }
  // If the session has standbys, it may then ping less while one would announce a new leader.
  void MayRelyOnStandbys(bool may) {
    relies_on_standbys_ = may && context_.config.has_standbys && pool_.AwaitsNotice();
  }
  void OnDisconnected(LocalTime now, LinkId link, absl::string_view why, Permanence permanence);
  void OnBytes(LocalTime now, LinkId link, absl::string_view bytes);
  // Extracts the next complete frame. Returns false if there is none, or the connection is closed.
  // If the data is corrupt, calls Retry and returns false.
  bool NextFrame(LocalTime now, FrameView* frame);

  // -- An open with an acquire (OpenKind) --
  // Returns true if the open may carry an acquire, and waits for SendOpen.
  [[nodiscard]] bool awaits_first_acquire() const { return open_index_ != 0; }
  void SendOpen(LocalTime now, const FirstAcquire& first);
  [[nodiscard]] OpenKind open_kind() const { return open_kind_; }

  // -- frames --
  void OnReason(const FrameView& frame);
  // Handles the reply to one of the link's own requests. Stores in `update` what concerns the
  // operations: the whole reply to an attach, or the marks in the reply to a keep-alive. Stores in
  // `first` the reply to an acquire that has travelled with the open.
  bool OnReply(LocalTime now, const FrameView& frame, pb::AttachSessionReply* update,
               std::optional<pb::AcquireReply>* first);
  // Handles NOT_LEADER or UNAVAILABLE in the reply to any request.
  void OnLeaderError(LocalTime now, const pb::Error& error);
  // Handles STALE_EPOCH: the session has since been attached on another connection. If only another
  // client can have attached it, ends the session on this client. If the cause may be a delayed
  // attach of this client, attaches again, if possible on the same connection.
  void OnStaleEpoch(LocalTime now);

  // Returns the message of a denial that the link has answered with a retry, and forgets it.
  [[nodiscard]] std::optional<std::string> TakeDenial() {
    return std::exchange(denial_, std::nullopt);
  }

  // Records a timeout as the error of each address that has yet to reply.
  void NoteSilence();

  // -- leaving this node --
  void Drop();  // closes all connections, and dials no more
  // Disconnects, and searches again after a backoff. `hint` is the leader's address, if known.
  void Retry(LocalTime now, std::string hint, int64_t at_least_ms = 0);
  void Retry(LocalTime now) { Retry(now, relayed_to_); }
  // The same for a node that responds, but has lost its leader. The search may keep the connection.
  void OnLeaderLost(LocalTime now, std::string hint, int64_t at_least_ms = 0);

  // Requests the end of the session. The caller repeats this after a reconnect.
  void SendClose(LocalTime now);

  [[nodiscard]] LinkId id() const { return id_; }  // of the latest connection that was used
  // A session with a silent node does not count as attached, so that its requests wait.
  [[nodiscard]] bool is_attached() const { return has_epoch() && !is_silent_; }
  // Returns the address of the current node, or an empty string during a search.
  [[nodiscard]] const std::string& server_address() const { return server_address_; }
  // Requires is_attached().
  [[nodiscard]] Attachment attachment() const {
    return {.address = server_address_, .node = node_, .cluster_id = pool_.cluster_id()};
  }
  [[nodiscard]] const std::string& relayed_to() const { return relayed_to_; }
  // The node's limit on requests in flight, minus a reserve for the link's own requests.
  [[nodiscard]] size_t in_flight_max() const { return in_flight_max_; }

 private:
  enum class State : uint8_t { kSearching, kAttaching, kAttached };
  // A request of the link itself (open, attach, keep-alive, ping, close).
  struct Control {
    Opcode opcode = Opcode::kHello;
    uint32_t request_id = 0;
    uint64_t transmission = 0;
    LocalTime sent_at{};
    bool has_acquire = false;
  };

  [[nodiscard]] bool has_epoch() const { return state_ == State::kAttached; }

  // link.cc
  void OnSilence(LocalTime now);
  // Makes this the session's connection.
  void Use(LocalTime now, ConnectionPool::Found found);
  void Search(LocalTime now, std::string hint, int64_t at_least_ms);
  void Disconnect();
  void MeasureRoundTrip(LocalTime now, LocalTime sent_at);
  void SetRoundTrip(int64_t ns);
  void FailIfMisconfigured();
  uint32_t NextControlId();
  uint32_t NewControl(LocalTime now, Opcode opcode, uint64_t transmission);
  void SendOpenOrAttach(LocalTime now);
  void SendKeepAlive(LocalTime now);
  void SendPing(LocalTime now);
  void AskForMembers(LocalTime now);
  [[nodiscard]] int64_t RenewalIntervalNs(int64_t usual_ns) const;
  void ScheduleKeepAlive(LocalTime sent_at);
  [[nodiscard]] LocalTime PingAt(const Stake& stake) const;
  [[nodiscard]] LocalTime WaitingSince(const Stake& stake) const;
  [[nodiscard]] LocalTime SilentAt(const Stake& stake) const;
  [[nodiscard]] LocalTime GiveUpAt(const Stake& stake) const;

  // link_replies.cc
  bool OnOpenReply(LocalTime now, const Control& control, const pb::OpenSessionReply& reply);
  bool OnOpenWithoutSession(LocalTime now, const pb::OpenSessionReply& reply);
  bool OnAttachReply(LocalTime now, const Control& control, const pb::AttachSessionReply& reply);
  bool OnError(LocalTime now, const Control& control, const pb::Error& error);
  // Returns true if the error has ended the open.
  bool OnOpenError(LocalTime now, const pb::Error& error);
  void OnOpened();
  void OnAttached(LocalTime now, LocalTime sent_at, ConnectionEpoch epoch);
  bool OnMembers(LocalTime now, const FrameView& frame);

  SessionContext& context_;
  const std::string nonce_;
  std::string nonce_before_;  // from a ticket; empty once the takeover is complete
  const SessionTimeouts timeouts_;
  Random random_;
  ConnectionPool pool_;

  State state_ = State::kSearching;
  bool is_silent_ = false;
  LinkId id_;
  bool offers_poll_ = false;
  bool offers_spare_ = false;
  bool was_spare_ = false;  // The connection leads to the leader, and needed no dial.
  bool relies_on_standbys_ = false;
  bool has_fallback_ = false;  // see LinkIdentity
  std::optional<std::string> denial_;
  std::string server_address_;
  NodeId node_;
  NodeId leader_;           // as named in the hello
  std::string relayed_to_;  // the leader's address; empty on a direct connection
  FrameDecoder decoder_;
  ConnectionEpoch epoch_;
  uint64_t attaches_sent_ = 0;  // includes opens
  size_t in_flight_max_ = 0;
  OpenKind open_kind_;
  uint64_t open_index_ = 0;  // of the hello, until the open is sent

  int64_t fastest_step_ns_ = 0;            // the hello or the fastest request on this connection
  LocalTime keep_alive_at_ = kNeverLocal;  // kAttached: when the next keep-alive is due
  LocalTime pinged_at_;                    // when the last ping or the attach was sent
  int64_t waiter_ping_ns_ = 0;             // see PingReply.waiter_interval_ms
  LocalTime heard_at_;                     // when the last frame arrived
  LocalTime busy_until_{};                 // see SessionTimeouts::standby_busy_ns
  LocalTime limit_retries_until_ = kNeverLocal;  // set when an open first meets a limit
  int give_ups_ = 0;      // connections that fell silent since the last answered keep-alive
  NodeId silent_leader_;  // the leader of the last of them

  uint64_t next_transmission_;
  uint32_t last_control_id_;
  std::deque<Control> controls_;  // unanswered, oldest first

  // The request for the member list is not in controls_, because no timeout applies to it.
  uint32_t members_request_id_ = 0;          // zero if no such request is in flight
  LocalTime ask_for_members_at_{};           // with a keep-alive
  LocalTime need_members_at_ = kNeverLocal;  // even without one
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_LINK_H_
