// Link: keeps a session attached to the leader. Finds it, opens the session there or comes back to
// it, renews the lease, and leaves a node that is silent, does not lead or misbehaves.
//
//            dial        hello       OpenSession       reply
//   backing off ──► dialing ──► greeting ──► opening or attaching ──► attached
//        ▲             │            │                 │                   │
//        └─────────────┴────────────┴─────────────────┴───────────────────┘
//          closed, refused, silent, or "go to the leader" (then without back-off)
//
// Of the operations it knows only what they have at stake (context.h). The session machine gives it
// each frame that is not theirs; a frame function that returns false says that no correct leader
// sends this, and the machine then calls Retry.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_LINK_H_
#define LOCKD_CLIENT_SESSION_LINK_LINK_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>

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
  // `context` outlives it.
  Link(SessionContext& context, std::string nonce, uint64_t seed, LocalTime now,
       const UsedNumbers& used);

  // Before it does anything: the session of another process, which this one attaches to and takes.
  void TakeOver(const pb::SessionTicket& ticket);
  void WriteTo(pb::SessionTicket* ticket) const;

  void OnTime(LocalTime now, const Stake& stake);
  [[nodiscard]] LocalTime NextWakeup(const Stake& stake) const;

  // -- the connection; events of any but the current one are ignored --
  void PutOffDial(LinkId link);
  void BeginDial(LocalTime now, LinkId link, absl::string_view leader);
  void OnConnected(LocalTime now, LinkId link);
  void OnStandbyTaken(LocalTime now, LinkId link, absl::string_view address);
  void OnDisconnected(LocalTime now, LinkId link, absl::string_view why);
  void OnBytes(LinkId link, absl::string_view bytes);
  // The next whole frame that came. False: there is none now, or no link any more.
  bool NextFrame(LocalTime now, FrameView* frame);

  // -- frames --
  void OnReason(const FrameView& frame);
  bool OnHello(LocalTime now, const FrameView& frame);
  // To what the link has asked. `update` is what the reply says of the operations: all of the reply
  // that attaches an open session, and the marks of a keep-alive's.
  bool OnReply(LocalTime now, const FrameView& frame, pb::AttachSessionReply* update);
  // To whatever was asked: this node does not lead, or cannot say.
  void OnLeaderError(LocalTime now, const pb::Error& error);
  // To whatever was asked: the session was attached elsewhere since. True: by another client, which
  // has it now; this one has lost it. False: perhaps by this one.
  bool OnStaleEpoch();

  // Notes what the node has not done yet, as the reason why the cluster is not reached.
  void NoteSilence();

  // -- leaving this node --
  void Drop();
  void Retry(LocalTime now, int64_t at_least_ms = 0);  // drops it and dials after a while
  void Redirect(LocalTime now, absl::string_view address);

  // Requests the end of the session. The caller repeats this after a reconnect.
  void SendClose(LocalTime now);

  [[nodiscard]] LinkId id() const { return id_; }  // the last one dialled
  [[nodiscard]] bool is_greeting() const { return state_ == State::kGreeting; }
  [[nodiscard]] bool is_attached() const { return state_ == State::kAttached; }
  // Where it leads to; empty without one.
  [[nodiscard]] const std::string& server_address() const { return server_address_; }
  [[nodiscard]] Attachment attachment() const;  // while it is attached
  // Mutations that the node takes at a time, less some places.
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
  void MeasureRoundTrip(LocalTime now, LocalTime sent_at);
  void GiveUp(LocalTime now);
  void NoteNode(const std::string& address, NodeId node);
  // Was given up for its silence a moment ago. The others may not know yet, and would send this
  // client back there, to wait once more.
  [[nodiscard]] bool WasJustSilent(LocalTime now, absl::string_view address) const {
    return now < silent_until_ && IsSilentNode(address);
  }
  // The one that was silent last, perhaps under another of its addresses.
  [[nodiscard]] bool IsSilentNode(absl::string_view address) const;
  uint32_t NextControlId();
  uint32_t NewControl(LocalTime now, Opcode opcode, uint64_t transmission);
  void SendOpenOrAttach(LocalTime now);
  void SendKeepAlive(LocalTime now);
  void SendPing(LocalTime now);
  void AskForMembers(LocalTime now);
  void ScheduleKeepAlive(LocalTime sent_at);
  [[nodiscard]] LocalTime PingAt(const Stake& stake) const;
  [[nodiscard]] LocalTime WaitingSince(const Stake& stake) const;
  [[nodiscard]] LocalTime SilentAt(const Stake& stake) const;

  // link_replies.cc
  bool OnOpenReply(LocalTime now, const Control& control, const pb::OpenSessionReply& reply);
  bool OnAttachReply(LocalTime now, const Control& control, const pb::AttachSessionReply& reply);
  bool OnError(LocalTime now, const Control& control, const pb::Error& error);
  void OnOpened();
  void OnAttached(LocalTime now, LocalTime sent_at, ConnectionEpoch epoch);
  bool OnMembers(const FrameView& frame);

  SessionContext& context_;
  const std::string nonce_;
  std::string nonce_before_;  // of another process, whose session is not taken over yet
  const SessionTimeouts timeouts_;
  Random random_;
  LeaderFinder finder_;

  State state_ = State::kNone;
  LinkId id_;
  bool is_closed_ = false;  // by the other side
  bool was_standby_ = false;
  std::string server_address_;
  FrameDecoder decoder_;
  uint64_t cluster_id_;  // zero: that of the first hello; other clusters are not talked to
  ConnectionEpoch epoch_;
  uint64_t attaches_sent_ = 0;  // and opens
  size_t in_flight_max_ = 0;

  LocalTime dial_at_;                         // kNone: when to dial
  LocalTime connect_deadline_ = kNeverLocal;  // dialing to opening: when to give up
  LocalTime step_began_at_;                   // of the current step of the handshake
  int64_t fastest_step_ns_ = 0;               // the hello or the fastest request on this connection
  LocalTime keep_alive_at_ = kNeverLocal;     // attached: when the next one is due
  LocalTime pinged_at_;                       // the last ping, or the attach, was sent
  LocalTime heard_at_;                        // last frame from it
  LocalTime busy_until_{};                    // attached through a standby: see SessionTimeouts
  std::string silent_address_;                // of the last node that it was attached to in vain
  NodeId silent_node_;                        // which one that was; zero: not known
  LocalTime silent_until_;                    // not dialled before then, if there is another one
  std::map<std::string, NodeId> node_at_;     // which node has an address, as far as it was said
  int give_ups_ = 0;  // links given up for silence since the last answered keep-alive

  uint64_t next_transmission_;
  uint32_t last_control_id_;
  std::deque<Control> controls_;  // unanswered, oldest first

  // The question who the members are is no control: nothing depends on its answer.
  uint32_t members_request_id_ = 0;  // zero: nothing was asked on this link
  LocalTime ask_for_members_at_{};
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_LINK_H_
