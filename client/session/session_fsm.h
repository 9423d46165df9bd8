// SessionFsm: the client's half of a session. Inputs in, actions out; no clock, socket or thread.
//
// client/net over Asio, or the simulator, owns sockets, clock and timers:
//
//   for each thing that happens:  fsm.On...(now, ...) or fsm.Acquire(now, ...), ...
//   then, once per turn:          SessionActions actions = fsm.TakeActions(now);
//                                 carry out all, in the order of the fields
//   and at actions.next_wakeup:   fsm.OnTime(now)
//
// `now` is a fresh reading of the BootClock, and never decreases. Calls that follow each other
// without any wait may share one reading. Every input first looks at it: once the session's
// deadline has passed, the session is lost before anything else is considered, also before a reply
// that lay in the socket and would have renewed it. Loss is final.
//
// It has two halves. Link (link.h) finds the leader and keeps the session attached to it;
// Operations (operations.h) are the acquires and holds, and the requests that carry them. What is
// here decides about the session as a whole, and who gets which frame.
//
// What it promises:
//   - One deadline: send time of the transmission whose reply counts + TTL (and + grace of the last
//     answered ping, for a session with a disconnect grace). A reply credits its own transmission
//     only.
//   - Exactly once: a request keeps its sequence through every reconnect until it is answered.
//   - No orphans: an acquire belongs to the machine until its final outcome. One whose caller has
//     gone (cancelled, out of time) is cancelled at the server, and released if it was granted.
//   - "Unknown" does not leave it: each operation completes exactly once with a definite result.
//   - Whatever bytes a server sends, it answers by closing the link, never by crashing.
//
// Bounds: at most kSequenceWindow requests are unanswered at a time; acquires beyond wait here, at
// most SessionConfig::pending_operations_max of them. A link exists between Dial and
// Close/OnDisconnected, and its later events are ignored. Several links can be open
// (connection_pool.h), but only one carries the session.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_SESSION_FSM_H_
#define LOCKD_CLIENT_SESSION_SESSION_FSM_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include <lockd/options.h>
#include "absl/strings/string_view.h"
#include "client/session/context.h"
#include "client/session/lease.h"
#include "client/session/link/link.h"
#include "client/session/operations/acquire_spec.h"
#include "client/session/operations/operations.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"

namespace lockd::client::pb {
class SessionTicket;
}

namespace lockd::client {

class SessionFsm {
 public:
  // `nonce` is secret, kNonceBytes long, and drawn anew for each session. Starts to open at once.
  SessionFsm(SessionConfig config, std::string nonce, uint64_t seed, LocalTime now,
             const UsedNumbers& used = {});
  SessionFsm(const SessionFsm&) = delete;
  SessionFsm& operator=(const SessionFsm&) = delete;

  // -- tickets: another process goes on with the session --
  // Ends the session here, as if it was lost, but for what the other one needs. Nothing is sent any
  // more. Otherwise why it is not possible now.
  [[nodiscard]] std::string WriteTicket(LocalTime now, pb::SessionTicket* ticket);
  // Right after the constructor: instead of opening a session, takes over that of the ticket. When
  // it is open, each of its holds completes as an acquire does; FindAsked says what it is.
  void TakeOver(LocalTime now, const pb::SessionTicket& ticket);
  [[nodiscard]] const AcquireSpec* FindAsked(OperationId hold) const {
    return operations_.FindSpec(hold);
  }

  // -- operations --
  // Each completes once, in some later TakeActions (also when refused at once).
  OperationId Acquire(LocalTime now, const AcquireSpec& asked);
  OperationId Acquire(LocalTime now, absl::string_view name, const AcquireOptions& options) {
    return Acquire(now, MakeAcquireSpec(std::string(name), options));
  }
  // Replaces what others see as the value of this hold.
  OperationId SetValue(LocalTime now, OperationId hold, std::string value);
  // Gives a hold another mode. One that lets in more others counts from its sending, any other from
  // its answer.
  OperationId Convert(LocalTime now, OperationId hold, LockMode mode, ConvertOptions options);
  // Completes the acquire with kCancelled unless it has completed already. A conversion completes
  // when it is certain what has become of it.
  void Cancel(LocalTime now, OperationId acquire);
  // False, and no completion follows, when there is nothing to release: never granted, released or
  // lost.
  bool Release(LocalTime now, OperationId hold, bool is_unused = false);
  // Ends the session and all that it holds. Everything pending completes with kSessionLost.
  // If the server may still have a hold that has passed `max_hold`, the other holds are released one
  // by one, and the session is left to expire.
  void Close(LocalTime now, HoldUse use = HoldUse::kUsed);

  // -- the link --
  // A driver that dials later than the actions ask calls PutOff and Begin on the pool.
  [[nodiscard]] ConnectionPool& pool() { return link_.pool(); }
  // Returns the hello, which the driver must send on this link.
  [[nodiscard]] std::string OnConnected(LocalTime now, LinkId link,
                                        const LinkIdentity& identity = {});
  // Records that the node has sent a part of the TLS handshake. It causes no action.
  void OnHandshake(LocalTime now, LinkId link) {
    link_.pool().OnHandshake(now, link, operations_.stake().has_holds);
  }
  // While a standby would announce a new leader, the session probes its own node less eagerly.
  void MayRelyOnStandbys(bool may) { link_.MayRelyOnStandbys(may); }
  // Also: could not connect. `why` is for people.
  void OnDisconnected(LocalTime now, LinkId link, absl::string_view why = kClosedByNode,
                      Permanence permanence = Permanence::kTransient);
  void OnBytes(LocalTime now, LinkId link, absl::string_view bytes);
  // After OnBytes: the message of a denial that calls for other credentials (LinkIdentity).
  [[nodiscard]] std::optional<std::string> TakeDenial() { return link_.TakeDenial(); }
  // Returns the leader's address if a follower relays the session, and otherwise an empty string.
  [[nodiscard]] const std::string& relayed_to() const { return link_.relayed_to(); }

  // Returns true if the next TakeActions sends an open that can carry an acquire (OpenKind).
  [[nodiscard]] bool awaits_first_acquire() const { return link_.awaits_first_acquire(); }
  // After a failed open: the kind of open with which a new session continues.
  [[nodiscard]] OpenKind open_kind() const { return link_.open_kind(); }

  // Returns the errors of the addresses that an open has tried so far.
  [[nodiscard]] std::string DescribeSearch() {
    link_.NoteSilence();
    return context_.open_refusal.empty() ? context_.endpoint_errors.ToString()
                                         : context_.open_refusal;
  }

  [[nodiscard]] const EndpointErrors& endpoint_errors() const { return context_.endpoint_errors; }

  // -- time --
  void OnTime(LocalTime now) { Advance(now); }
  // Another thread looked at its clock and saw the deadline pass before this machine did.
  void OnLost(LocalTime now);

  [[nodiscard]] SessionActions TakeActions(LocalTime now);
  // Optional: takes the memory of actions that have been carried out, for the next ones.
  void Recycle(SessionActions& done);

  // -- what the clock decides; compares at each call --
  [[nodiscard]] SessionState state(LocalTime now) const;
  [[nodiscard]] bool IsHeld(OperationId hold, LocalTime now) const {
    return operations_.IsHeld(hold, now);
  }
  // The hold is lost from this time on, unless the session is renewed before.
  [[nodiscard]] LocalTime SafeUntil(OperationId hold) const { return operations_.SafeUntil(hold); }

  [[nodiscard]] SessionId session_id() const { return context_.session_id; }
  [[nodiscard]] const Lease& lease() const { return context_.lease; }
  [[nodiscard]] LocalTime lost_at() const { return context_.lost_at(); }
  // Why the session was lost or could not be opened, for people; empty while it lives.
  [[nodiscard]] const std::string& end_message() const { return context_.end_message; }
  [[nodiscard]] const SessionConfig& config() const { return context_.config; }
  [[nodiscard]] bool is_over() const { return context_.is_over(); }
  // Returns true if the session was lost by its own deadline, and not by a ticket or a reply.
  [[nodiscard]] bool has_timed_out() const { return has_timed_out_; }
  // Returns true if a close that the caller repeats might release a hold as complete, although that
  // hold was lost, or was granted to a wait without the session's knowledge.
  [[nodiscard]] bool must_not_repeat_close(HoldUse use) const {
    return context_.must_stay_open() || (has_closed_over_waits_ && use != HoldUse::kUnused);
  }
  [[nodiscard]] bool is_attached() const { return link_.is_attached(); }
  [[nodiscard]] bool Uses(LinkId link) const {
    return link == link_.id() && !server_address().empty();
  }
  [[nodiscard]] bool IsAttachedOn(LinkId link) const { return is_attached() && link == link_.id(); }
  [[nodiscard]] Attachment attachment() const { return link_.attachment(); }
  // Where the current link leads to; empty without one.
  [[nodiscard]] const std::string& server_address() const { return link_.server_address(); }

  // -- for checks --
  // Whether nothing is under way: no acquire without final outcome, no release without answer.
  [[nodiscard]] bool IsIdle() const { return operations_.IsIdle(); }
  [[nodiscard]] size_t hold_count() const { return operations_.hold_count(); }

 private:
  void Advance(LocalTime now);
  void CheckDeadlines(LocalTime now);
  void ClearAway();
  [[nodiscard]] LocalTime NextWakeup() const;

  // False: the server misbehaves, the link is to be closed.
  bool OnFrame(LocalTime now, const FrameView& frame);
  bool OnPush(LocalTime now, const FrameView& frame);
  bool OnLinkReply(LocalTime now, const FrameView& frame);
  bool OnOperationReply(LocalTime now, const FrameView& frame);

  SessionContext context_;
  Link link_;
  Operations operations_;
  int64_t open_timeout_ms_;
  LocalTime open_deadline_;  // while opening
  LocalTime close_deadline_ = kNeverLocal;
  bool has_timed_out_ = false;
  bool has_closed_over_waits_ = false;
  bool close_waits_ = false;  // for grants on their way, which are given back unused first
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_SESSION_FSM_H_
