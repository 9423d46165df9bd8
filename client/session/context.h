// SessionContext: all that the two halves of a session share. The link (link.h) keeps the session
// attached to the leader; the operations (operations.h) are what the session is for.
//
//   kOpening ──► kLive ──► kClosing ──► kClosed
//      │           └───────────┴──────► kLost
//      └─► kOpenFailed; or kClosed, by a close while opening
//
// Either half may learn that the session is over, and says so here. It then leaves everything as it
// is and returns: the machine drops the link and ends the operations before it takes another input.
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

namespace lockd::pb {
class Stamp;
}

namespace lockd::client {

class RequestEncoder;

enum class Life : uint8_t { kOpening, kLive, kClosing, kClosed, kLost, kOpenFailed };

// What the operations have at stake on the link, which judges by it how long a node may be silent.
struct Stake {
  bool can_be_lost = false;                  // a hold, or a place in a queue
  LocalTime unanswered_since = kNeverLocal;  // some request has been, without a break
  LocalTime oldest_sent_at = kNeverLocal;    // the oldest unanswered request, if it is in flight
  bool needs_feature_level = false;          // something waits for it to be known
};

struct SessionContext {
  explicit SessionContext(SessionConfig the_config);
  ~SessionContext();

  [[nodiscard]] bool is_over() const {
    return life == Life::kClosed || life == Life::kLost || life == Life::kOpenFailed;
  }
  void FailOpen(OpenStatus status, absl::string_view message);
  void Lose(absl::string_view message);
  void FinishClose(bool acknowledged);
  // The server says so: what a close waits for, and a loss otherwise.
  void OnEnded(absl::string_view message);

  // Of every reply of a leader. False when it is missing or goes backwards: a deposed leader, or a
  // state of before.
  [[nodiscard]] bool AcceptStamp(const pb::Stamp& stamp);

  const SessionConfig config;
  const std::unique_ptr<RequestEncoder> encoder;
  Life life = Life::kOpening;
  std::string end_message;  // why the session was lost or could not be opened
  SessionId session_id;     // zero while opening
  Lease lease;
  std::vector<Sequence> acknowledgements;  // outcomes that the server may forget; any request tells
  SessionActions actions;                  // of this turn
  EndpointErrors troubles;                 // since the session was attached last
  uint64_t feature_level = 0;  // the cluster's, which only goes up, as last heard; 0: not yet
  // The shortest time that a request took on the last connection with a reply; 0 before the first.
  int64_t round_trip_ns = 0;

  // The newest stamp that was accepted.
  uint64_t seen_term = 0;
  uint64_t seen_applied_index = 0;
  int64_t seen_cluster_time_ms = 0;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_CONTEXT_H_
