// The input and output types of the session's state machine, SessionFsm (session_fsm.h).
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

// Identifies a connection within one SessionFsm. Ids increase and are never reused.
using LinkId = StrongInt<struct LinkIdTag>;
// Identifies an operation. A hold keeps the id of its acquire. A session never reuses an id.
using OperationId = StrongInt<struct OperationIdTag>;

inline constexpr char kUnlockedByOperator[] = "unlocked by an operator";
inline constexpr char kEndedByOperator[] = "an operator ended the session";

// The details of a grant. They are passed as one value from the server's reply to the caller's
// lock, just as an AcquireSpec (acquire_spec.h) is passed from the call to the request.
struct Grant {
  FencingToken token;
  FencingToken fence_floor;
  HoldEnd previous = HoldEnd::kReleased;
  Sequence acquire{};      // the acquire's sequence number, by which the server identifies the hold
  WallTime leader_time{};  // when the leader sent the grant; zero if it is unknown
};

// The fields with which a client identifies itself in each hello.
struct Greeting {
  std::string client_name{};  // for the servers' logs, at most 64 bytes
  std::string trace_id{};
};

// What the session needs to know about the credentials of one connection.
struct LinkIdentity {
  std::string access_token{};  // secret
  // If true, other credentials may belong to the right principal. A denied open or attach is then
  // repeated on a new connection, and does not end the session.
  bool has_fallback = false;
};

// An error is permanent if the same dial would fail again until a configuration changes: an
// untrusted or expired certificate, a wrong host name, or TLS on only one side.
// kOtherCluster is permanent only for a caller that insists on its cluster.
enum class Permanence : uint8_t { kTransient, kPermanent, kOtherCluster };

// See ConnectionPool.
struct FinderOptions {
  std::vector<std::string> endpoints;  // host:port of nodes; not empty
  std::string first_endpoint;          // if this is not an endpoint, a random one comes first
  Greeting greeting;
  int64_t connect_timeout_ms = 5'000;  // from the dial to the hello
  // From the request of a NodeReader to its reply. It is less than a dial gets, so that a call with
  // the default timeout can try another node.
  int64_t attempt_timeout_ms = 2'000;
  // If set, it replaces the connect timeout until the node begins a TLS handshake.
  std::optional<int64_t> silence_ms{};
  int64_t backoff_ms_min = 20;
  int64_t backoff_ms_max = 1'000;
  bool any_node = false;       // accept every node of the cluster, and ask for no relay
  int64_t relay_after_ms = 0;  // for this long, a search accepts only the leader itself
  bool has_standbys = false;   // keep spares without a budget
};

// What the next open of a session is like (docs/reference/protocol.md, "Sessions").
enum class OpenKind : uint8_t {
  kPlain,
  // It carries the first acquire, if that is waiting and the hello allows it. A refusal ends the
  // session with kDeclined. A close does not wait for the open, so a grant would last until the
  // session expires. To avoid that, cancel the acquire, and close the session once it is open.
  kWithAcquire,
  // An open with an acquire is unanswered. This one makes sure that it is not executed later.
  kAfterUnanswered,
};

struct SessionConfig : FinderOptions {
  // The session uses only nodes of this cluster. If zero, it adopts the cluster of the first node.
  ClusterId cluster_id{};
  std::string owner_id;  // a human-readable label, at most 256 bytes
  int64_t ttl_ms = 10'000;
  int64_t grace_ms = 0;       // grace period after a disconnect: 0 for none, or at least 3,000
  int64_t keep_alive_ms = 0;  // if positive, an upper limit for the interval of keep-alives
  // The timeout of operations that do not wait for a lock, such as open, try, release and close.
  int64_t operation_timeout_ms = 5'000;
  // After the wait of a timed acquire has passed, the client allows this much time, plus the
  // measured round trip, for the server to report the timeout.
  int64_t answer_slack_ms = 500;
  size_t pending_operations_max = 65'536;
  // If true, the open fails without waiting for its timeout once every endpoint has reported an
  // error that a retry cannot fix.
  bool fails_fast = false;
  // Whether the caller has chosen cluster_id, so that another open would not accept another one.
  bool insists_on_cluster = false;
  // If not 0, the session is a lease with this TTL, and `ttl_ms` is its confirm_within_ms. Only a
  // user of its ticket confirms it.
  int64_t confirmed_ttl_ms = 0;
  // See OpenTerms (client_shared.h) and SessionOptions.
  int64_t linger_ms = 0;
  OpenKind open_kind = OpenKind::kPlain;
};

// The initial values of a SessionFsm's counters. They are zero, except in tests and simulations
// that start just below the point where a counter wraps around.
struct UsedNumbers {
  Sequence sequence{};
  uint64_t transmission = 0;
  uint32_t control_id = 0;  // the counter for the ids of requests that are not mutations
};

using lockd::AcquireStatus;
using lockd::ConvertStatus;
using lockd::HoldEnd;
using lockd::ReleaseStatus;
using lockd::SessionState;
using lockd::SetValueStatus;

// The result of an acquire. One read from the socket can contain both a grant and a later event, so
// the same SessionActions may also list the new hold in `lost` or `wanted`. The driver must apply
// those events to the hold before the caller sees the grant.
struct AcquireDone {
  OperationId operation;
  AcquireStatus status = AcquireStatus::kUnavailable;
  // Set if the status is kGranted:
  Grant grant;
  LocalTime hold_deadline = kNeverLocal;  // when the maximum hold ends, on the client's clock
  bool is_wanted = false;                 // whether this hold already blocks another request
  // Set if the status is kLimit or kInvalid:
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
  std::string message;  // set if the status is kLimit or kInvalid
  int64_t retry_after_ms = 0;
};

// Reports that a queued request is part of a possible deadlock. The request keeps waiting. The
// deadlock is real only if each holder in the cycle keeps its lock until its own request is
// granted.
struct DeadlockSeen {
  OperationId operation;
  std::string circle;  // a human-readable description of the cycle
};

// The new mode and grant of a hold. The driver must show the change to the caller before it writes
// SessionActions::send, because the requests in `send` may downgrade the hold.
struct HoldChanged {
  OperationId hold;
  LockMode mode = LockMode::kExclusive;
  Grant grant;
};

struct SetValueDone {
  OperationId change;
  SetValueStatus status = SetValueStatus::kDone;
  OperationId hold{};
  std::string message{};  // set if the status is kLimit
};

enum class OpenStatus : uint8_t {
  kOpened,
  kUnavailable,
  kMisconfigured,  // every endpoint gave a permanent error
  kRefused,
  kDenied,    // the cluster's policy does not allow the session
  kDeclined,  // the acquire of the open was refused at once, so the cluster has kept no session
  // These occur when a session is taken over with a session ticket:
  kTicketWasUsed,
  kHasEnded,
};
struct OpenDone {
  OpenStatus status = OpenStatus::kOpened;
  std::string message;
};

// What the program has done under the holds that a close releases.
enum class HoldUse : uint8_t {
  kUsed,
  kUnused,  // At-least does not apply, and the record of a crash stays.
  kCutOff,  // The next holder is told kUnknown.
};

struct CloseDone {
  bool acknowledged = false;  // if false, the session may remain until its TTL expires
};

// Reports that a hold has ended without a release. If the session is lost, each of its holds is
// reported.
struct HoldLost {
  OperationId hold;
  bool is_revoked = false;  // whether an operator ended the hold
};

struct Dial {
  LinkId link;
  std::string address;
};

// Asks the node for another hello.
struct Poll {
  LinkId link;
  std::string bytes;
};

// The driver first closes links, and then dials. Several dials can be open at once.
struct LinkActions {
  std::vector<LinkId> close;  // no more events are expected from these links
  std::vector<Dial> dial;
  std::vector<Poll> poll;

  void Close(LinkId link) {
    std::erase_if(poll, [link](const Poll& pending) { return pending.link == link; });
    const auto is_unseen = [link](const Dial& pending) { return pending.link == link; };
    if (std::erase_if(dial, is_unseen) == 0) close.push_back(link);
  }
};

// The node that a session is attached to.
struct Attachment {
  std::string address;
  NodeId node;
  ClusterId cluster_id;
};

// A session keeps a buffer for reuse only up to this size.
inline constexpr size_t kRecycledBytesMax = 128 * 1024;

struct SessionActions : LinkActions {
  // The driver writes `send` to `send_link`, the current link, in a single write.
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
  std::vector<OperationId> wanted;             // holds that have begun to block another request
  std::vector<std::string> members;            // addresses that the session may have to dial later
  std::optional<std::string> version_warning;  // set if the node is too old for this client
  std::optional<CloseDone> closed;
  bool session_lost = false;  // set only once, in the first actions after the loss
  LocalTime next_wakeup = kNeverLocal;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_TYPES_H_
