// Link keeps a session attached to the leader. It finds the leader, opens or reattaches the
// session, and renews the lease. It disconnects from a node that is silent, is not the leader, or
// violates the protocol. If the leader is unreachable, a follower relays the session
// (leader_finder.h). A slow reply is not silence as long as the leader answers pings.
//
//            dial        hello       OpenSession       reply
//   backing off ──► dialing ──► greeting ──► opening or attaching ──► attached
//        ▲             │            │                 │                   │
//        └─────────────┴────────────┴─────────────────┴───────────────────┘
//          closed, refused, silent, or "go to the leader" (then without back-off)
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
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "client/session/context.h"
#include "client/session/link/leader_finder.h"
#include "client/session/link/session_timeouts.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"

namespace lockd::pb {
class AttachSessionReply;
class Error;
class OpenSessionReply;
class SessionTicket;
}  // namespace lockd::pb

namespace lockd::client {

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

  // -- The connection. Events of earlier connections are ignored. --
  void PutOffDial(LinkId link);
  void BeginDial(LocalTime now, LinkId link, absl::string_view leader);
  void OnConnected(LocalTime now, LinkId link, const LinkIdentity& identity);
  void OnStandbyTaken(LocalTime now, LinkId link, absl::string_view address,
                      const LinkIdentity& identity);
  void RelyOnStandbys(bool relies) { relies_on_standbys_ = relies; }
  void OnDisconnected(LocalTime now, LinkId link, absl::string_view why, Permanence permanence);
  void OnBytes(LinkId link, absl::string_view bytes);
  // Extracts the next complete frame. Returns false if there is none, or the connection is closed.
  // If the data is corrupt, calls Retry and returns false.
  bool NextFrame(LocalTime now, FrameView* frame);

  // -- frames --
  void OnReason(const FrameView& frame);
  bool OnHello(LocalTime now, const FrameView& frame);
  // Handles the reply to one of the link's own requests. Stores in `update` what concerns the
  // operations: the whole reply to an attach, or the marks in the reply to a keep-alive.
  bool OnReply(LocalTime now, const FrameView& frame, pb::AttachSessionReply* update);
  // Handles NOT_LEADER or UNAVAILABLE in the reply to any request.
  void OnLeaderError(LocalTime now, const pb::Error& error);
  // Handles STALE_EPOCH: the session has since been attached on another connection. If only another
  // client can have attached it, ends the session on this client and returns true. Returns false if
  // the cause may be a delayed attach of this client.
  bool OnStaleEpoch();

  // Returns the message of a denial that the link has answered with a retry, and forgets it.
  [[nodiscard]] std::optional<std::string> TakeDenial() {
    return std::exchange(denial_, std::nullopt);
  }

  // Records a timeout as the error of the current address. The message names the step that the node
  // has not completed: connecting, the hello, or a request.
  void NoteSilence();

  // -- leaving this node --
  void Drop();
  void Retry(LocalTime now, int64_t at_least_ms = 0);  // disconnects, and dials after a backoff
  void Redirect(LocalTime now, absl::string_view address);
  // Leaves a relay for the leader, unless a new attach might put the session in jeopardy.
  void OnLeaderReachable(LocalTime now);

  // Requests the end of the session. The caller repeats this after a reconnect.
  void SendClose(LocalTime now);

  [[nodiscard]] LinkId id() const { return id_; }  // of the latest connection
  [[nodiscard]] bool is_greeting() const { return state_ == State::kGreeting; }
  [[nodiscard]] bool is_attached() const { return state_ == State::kAttached; }
  // Returns the address of the current node, or an empty string if there is none.
  [[nodiscard]] const std::string& server_address() const { return server_address_; }
  [[nodiscard]] Attachment attachment() const;  // requires is_attached()
  [[nodiscard]] absl::string_view relayed_to() const {
    return is_attached() ? relayed_to_ : absl::string_view();
  }
  [[nodiscard]] const std::string& responsive_endpoint() const {
    return finder_.responsive_endpoint();
  }
  // The node's limit on requests in flight, minus a reserve for the link's own requests.
  [[nodiscard]] size_t in_flight_max() const { return in_flight_max_; }

 private:
  enum class State : uint8_t { kNone, kDialing, kGreeting, kOpening, kAttached };
  // A request of the link itself (open, attach, keep-alive, ping, close).
  struct Control {
    Opcode opcode = Opcode::kHello;
    uint32_t request_id = 0;
    uint64_t transmission = 0;
    LocalTime sent_at{};
  };

  // link.cc
  void StartDial(LocalTime now);
  // Ends a step of the handshake, and allows time for the round trips of the next one.
  void BeginNextStep(LocalTime now, int round_trips);
  [[nodiscard]] int64_t HandshakeTimeoutNs() const;
  // Waits for the reply to the open or attach until at least `deadline`, and pings halfway there.
  void AwaitAttach(LocalTime now, LocalTime deadline);
  void MeasureRoundTrip(LocalTime now, LocalTime sent_at);
  void GiveUp(LocalTime now);
  // Records why the node has closed the connection. May fail the open (SessionConfig::fails_fast).
  void NoteClose(absl::string_view why, Permanence permanence);
  void NoteNode(const std::string& address, NodeId node);
  // Returns true if the link has just left this node because it was silent. The other nodes may not
  // have noticed its failure yet, and following their redirect would cost another timeout.
  [[nodiscard]] bool WasJustSilent(LocalTime now, absl::string_view address) const {
    return now < silent_until_ && IsSilentNode(address);
  }
  // Returns true if `address` is any address of the node that was silent last.
  [[nodiscard]] bool IsSilentNode(absl::string_view address) const;
  uint32_t NextControlId();
  uint32_t NewControl(LocalTime now, Opcode opcode, uint64_t transmission);
  void SendOpenOrAttach(LocalTime now);
  void SendKeepAlive(LocalTime now);
  void SendPing(LocalTime now);
  void SendEarlyPing();
  void AskForMembers(LocalTime now);
  void ScheduleKeepAlive(LocalTime sent_at);
  [[nodiscard]] LocalTime PingAt(const Stake& stake) const;
  [[nodiscard]] LocalTime WaitingSince(const Stake& stake) const;
  [[nodiscard]] LocalTime SilentAt(const Stake& stake) const;

  // link_replies.cc
  bool OnOpenReply(LocalTime now, const Control& control, const pb::OpenSessionReply& reply);
  bool OnAttachReply(LocalTime now, const Control& control, const pb::AttachSessionReply& reply);
  bool OnError(LocalTime now, const Control& control, const pb::Error& error);
  // Returns true if the error has ended the open.
  bool OnOpenError(LocalTime now, const pb::Error& error);
  void OnOpened();
  void OnAttached(LocalTime now, LocalTime sent_at, ConnectionEpoch epoch);
  void OnEarlyPingReply(LocalTime now);
  bool OnMembers(const FrameView& frame);

  SessionContext& context_;
  const std::string nonce_;
  std::string nonce_before_;  // from a ticket; empty once the takeover is complete
  const SessionTimeouts timeouts_;
  Random random_;
  LeaderFinder finder_;

  State state_ = State::kNone;
  LinkId id_;
  bool is_closed_ = false;  // by the node
  bool was_standby_ = false;
  bool relies_on_standbys_ = false;
  bool has_fallback_ = false;  // see LinkIdentity
  std::optional<std::string> denial_;
  std::string server_address_;
  bool may_be_relayed_ = false;  // the node has accepted the request for a relay
  std::string relayed_to_;       // the leader's address; empty on a direct connection
  FrameDecoder decoder_;
  uint64_t cluster_id_;  // the only cluster to use; if zero, the first hello sets it
  ConnectionEpoch epoch_;
  uint64_t attaches_sent_ = 0;  // includes opens
  size_t in_flight_max_ = 0;

  LocalTime dial_at_;                         // kNone: when to dial
  LocalTime connect_deadline_ = kNeverLocal;  // the deadline for the whole handshake
  LocalTime step_began_at_;                   // of the current step of the handshake
  int64_t fastest_step_ns_ = 0;               // the hello or the fastest request on this connection
  LocalTime keep_alive_at_ = kNeverLocal;     // kAttached: when the next keep-alive is due
  LocalTime pinged_at_;                       // when the last ping or the attach was sent
  LocalTime heard_at_;                        // when the last frame arrived
  LocalTime busy_until_{};                    // see SessionTimeouts::standby_busy_ns
  std::string silent_address_;                // of the last node that fell silent while attached
  NodeId silent_node_;                        // the id of that node, or zero if unknown
  LocalTime silent_until_;                    // until then, other nodes are dialled first
  std::map<std::string, NodeId> node_at_;     // the node id of each address, where known
  LocalTime limit_retries_until_ = kNeverLocal;  // set when an open first meets a limit
  int give_ups_ = 0;  // connections that timed out since the last answered keep-alive

  uint64_t next_transmission_;
  uint32_t last_control_id_;
  std::deque<Control> controls_;  // unanswered, oldest first

  // A ping before the attach is answered. Its reply is an error, which shows that the leader lives.
  uint32_t early_ping_id_ = 0;  // zero if none is in flight
  LocalTime early_ping_at_ = kNeverLocal;
  int64_t commit_ns_ = 0;  // the duration of the last open, attach or keep-alive

  // The request for the member list is not in controls_, because no timeout applies to it.
  uint32_t members_request_id_ = 0;  // zero if no such request is in flight
  LocalTime ask_for_members_at_{};
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_LINK_H_
