// SessionContext is the state that the two halves of a session share. Link (link.h) keeps the
// session attached to the leader, and Operations (operations.h) manages its acquires and holds.
//
//   kOpening ──► kLive ──► kClosing ──► kClosed
//      │           └───────────┴──────► kLost
//      └─► kOpenFailed, or kClosed if the session is closed while opening
//
// If either half finds that the session is over, it calls FailOpen, Lose, FinishClose or OnEnded,
// and returns without cleaning up. SessionFsm then drops the link and ends the operations before it
// handles the next input.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_CONTEXT_H_
#define LOCKD_CLIENT_SESSION_CONTEXT_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/session/lease.h"
#include "client/session/link/endpoint_errors.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"

namespace lockd::client::pb {
class Stamp;
}

namespace lockd::client {

class RequestEncoder;

enum class Life : uint8_t { kOpening, kLive, kClosing, kClosed, kLost, kOpenFailed };

// A summary of the session's pending work. Link uses it to decide when to ping the node, and how
// long the node may be silent.
struct Stake {
  // Whether the session has an operation outside its local queue, such as a hold or a waiter.
  bool can_be_lost = false;
  bool has_holds = false;
  // Since this time, at least one request has always been in flight. kNeverLocal if none is.
  LocalTime unanswered_since = kNeverLocal;
  // When the oldest unanswered request was sent. kNeverLocal if that request is not in flight.
  LocalTime oldest_sent_at = kNeverLocal;
};

struct SessionContext {
  explicit SessionContext(SessionConfig the_config);
  ~SessionContext();

  [[nodiscard]] bool is_over() const {
    return life == Life::kClosed || life == Life::kLost || life == Life::kOpenFailed;
  }
  // Returns when the session is given up unless it is renewed. Only with SessionConfig::linger_ms
  // is that later than the lease's deadline.
  [[nodiscard]] LocalTime lost_at() const {
    return AddMs(lease.deadline(), life == Life::kLive ? config.linger_ms : 0);
  }
  // Returns true if a close might release a lost hold as complete. The session is then left to
  // expire, or is given back as lost.
  [[nodiscard]] bool must_stay_open() const {
    return seen_cluster_time_ms < lost_holds_end_at.value() && close_use != HoldUse::kCutOff;
  }
  void FailOpen(OpenStatus status, absl::string_view message);
  void Lose(absl::string_view message);
  void FinishClose(bool acknowledged);
  // Handles the server's report that the session has ended. The report completes a close in
  // progress, fails an open in progress, and otherwise means that the session is lost.
  void OnEnded(absl::string_view message);

  // Checks and records the stamp of a leader's reply. Returns false if the stamp is missing, out of
  // range, or older than one already accepted, as when the reply comes from a deposed leader.
  [[nodiscard]] bool AcceptStamp(const pb::Stamp& stamp);

  const SessionConfig config;
  const std::unique_ptr<RequestEncoder> encoder;
  Life life = Life::kOpening;
  HoldUse close_use = HoldUse::kUsed;
  ClusterTime
      lost_holds_end_at{};  // when the server has ended all holds that have passed `max_hold` here
  std::string end_message;  // why the session was lost or could not be opened
  // While opening: why the leader has refused the session for now, such as a quota.
  std::string open_refusal;
  SessionId session_id;  // zero while opening
  Lease lease;
  // The acquires whose outcomes the server may now forget. They are sent along with later requests.
  std::vector<Sequence> acknowledgements;
  SessionActions actions;          // collected until the next SessionFsm::TakeActions
  EndpointErrors endpoint_errors;  // errors since the session was last attached
  // The shortest time that a request took on the last connection with a reply; 0 before the first.
  int64_t round_trip_ns = 0;

  // The newest stamp that was accepted.
  uint64_t seen_term = 0;
  uint64_t seen_applied_index = 0;
  int64_t seen_cluster_time_ms = 0;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_CONTEXT_H_
