// What goes into the session machine and what comes out of it (session_fsm.h).
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_TYPES_H_
#define LOCKD_CLIENT_SESSION_TYPES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <lockd/outcomes.h>
#include "protocol/base/ids.h"
#include "protocol/base/lock_mode.h"
#include "protocol/base/time.h"

namespace lockd::client {

// Names of links within one machine, counted up and never re-used.
using LinkId = StrongInt<struct LinkIdTag>;
// Names an acquire, and from its grant on the hold that it made; never re-used within a session.
using OperationId = StrongInt<struct OperationIdTag>;

inline constexpr char kUnlockedByOperator[] = "unlocked by an operator";

// What the server has granted. It stays whole from the reply to the caller's lock, as what the
// caller asked for (acquire_spec.h) does from the call to the request.
struct Grant {
  FencingToken token;
  FencingToken fence_floor;
  HoldEnd previous = HoldEnd::kReleased;
  Sequence acquire{};  // by which the server knows the hold
};

// What a client says of itself in each hello.
struct Greeting {
  std::string client_name{};  // for the servers' logs, at most 64 bytes
  std::string token{};        // secret
  std::string trace_id{};
};

struct SessionConfig {
  std::vector<std::string> endpoints;  // host:port of nodes; not empty
  ClusterId cluster_id{};              // others are not talked to; zero: that of the first node
  Greeting greeting;
  std::string owner_id;  // shown to people, at most 256 bytes
  int64_t ttl_ms = 10'000;
  int64_t grace_ms = 0;  // disconnect grace; 0: off, else at least 3,000
  // How long a call that needs no waiting (open, try, release, close) may go without an answer.
  int64_t operation_timeout_ms = 5'000;
  // How much longer than its own wait a timed acquire waits for the server to say that the time is
  // up. The measured round trip is added.
  int64_t answer_slack_ms = 500;
  int64_t connect_timeout_ms = 2'000;  // from dialing to attached
  int64_t backoff_ms_min = 20;
  int64_t backoff_ms_max = 1'000;
  size_t pending_operations_max = 65'536;
  bool has_standbys = false;  // its driver keeps them (standby_plan.h)
};

// What a machine counts as used up when it starts. Runs that are to cross the wrap of a number
// begin just below it; everybody else at zero.
struct UsedNumbers {
  Sequence sequence{};
  uint64_t transmission = 0;
  uint32_t control_id = 0;  // request ids of what is no mutation
};

using lockd::AcquireStatus;
using lockd::ConvertStatus;
using lockd::HoldEnd;
using lockd::ReleaseStatus;
using lockd::SessionState;
using lockd::SetValueStatus;

// A hold that is granted may be among those that are lost or wanted in the same turn: what came
// later in the same read is known, too. Whoever is told of the grant is to find that.
struct AcquireDone {
  OperationId operation;
  AcquireStatus status = AcquireStatus::kUnavailable;
  // kGranted:
  Grant grant;
  LocalTime hold_deadline = kNeverLocal;  // maximum hold as this client counts it
  bool is_wanted = false;                 // somebody waits for it already
  // kLimit, kInvalid:
  std::string message;
  int64_t retry_after_ms = 0;
};

struct ReleaseDone {
  OperationId hold;
  ReleaseStatus status = ReleaseStatus::kReleased;
};

struct ConvertDone {
  OperationId conversion;
  ConvertStatus status = ConvertStatus::kConverted;
  std::string message;  // kLimit, kInvalid
  int64_t retry_after_ms = 0;
};

// A request that waits would wait for itself, if those whom it names really wait for it.
struct DeadlockSeen {
  OperationId operation;
  std::string circle;  // for people
};

// How a hold is held from now on, and before anything that is sent in this turn.
struct HoldChanged {
  OperationId hold;
  LockMode mode = LockMode::kExclusive;
  Grant grant;
};

struct SetValueDone {
  OperationId change;
  SetValueStatus status = SetValueStatus::kDone;
};

enum class OpenStatus : uint8_t {
  kOpened,
  kUnavailable,
  kRefused,
  kDenied,  // by the cluster's policy
  // Of a session that is taken over with a ticket:
  kTicketWasUsed,
  kHasEnded,
};
struct OpenDone {
  OpenStatus status = OpenStatus::kOpened;
  std::string message;
};

struct CloseDone {
  bool acknowledged = false;  // false: no answer in time; the session ends by its TTL
};

// A hold ended without having been released. After the loss of the session it is reported for each
// of its holds.
struct HoldLost {
  OperationId hold;
  bool is_revoked = false;  // an operator has ended it
};

struct Dial {
  LinkId link;
  std::string address;
};

// The node that a session is attached to.
struct Attachment {
  std::string address;
  NodeId node;
  ClusterId cluster_id;
};

struct SessionActions {
  std::vector<LinkId> close;  // no event of these links is expected any more
  std::optional<Dial> dial;
  // For the current link, in one write.
  LinkId send_link;
  std::string send;
  std::optional<OpenDone> opened;
  std::vector<AcquireDone> acquires;
  std::vector<ReleaseDone> releases;
  std::vector<SetValueDone> values;
  std::vector<HoldChanged> changed;
  std::vector<ConvertDone> conversions;
  std::vector<DeadlockSeen> deadlocks;
  std::vector<HoldLost> lost;
  std::vector<OperationId> wanted;  // holds for which somebody else waits since
  std::optional<CloseDone> closed;
  bool session_lost = false;  // in the turn in which it happens
  LocalTime next_wakeup = kNeverLocal;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_TYPES_H_
