// ConnectionPool has the connections of a session (link.h) or of a call without one
// (client/calls/node_reader.h), apart from the one in use. It follows the five rules of "Finding the
// cluster" in docs/reference/protocol.md. A connection has these states:
//
//            turn             connect              hello          usable
//   queued ────────► dialling ───────► connected ────────► idle ──────────► in use, by the caller
//                                                         │  ▲ ▲                    │
//                                                    poll ▼  │ └────────────────────┘
//                                                        polled        TakeBack
//
// During a *search*, the pool polls its connections and dials, until a node leads or relays. While
// the caller uses a connection, the pool keeps a *spare* to each other node, as far as its budget
// allows. If the caller uses a relay, the pool also tries to reach the leader.
//
// Only OnTime dials and polls, so it is due after each input.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_CONNECTION_POOL_H_
#define LOCKD_CLIENT_SESSION_LINK_CONNECTION_POOL_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "client/session/link/endpoint_errors.h"
#include "client/session/link/node_hello.h"
#include "client/session/link/timers.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"

namespace lockd::client {

// A longer time comes from a slow node or a paused process, and not from the network.
inline constexpr int64_t kRoundTripNsMax = kRoundTripMsMax * kNanosPerMilli;

class ConnectionPool {
 public:
  struct Found {
    LinkId link;
    std::string address;
    NodeHello hello{};  // the last one; before the first, `node` is the expected node, or zero
    FrameDecoder decoder{kHelloFrameBytesMax};  // has the bytes that followed the hello
    int64_t handshake_ns = 0;                   // from the dial to the first hello
    int64_t hello_ns = 0;                       // from the connect to the first hello
    LinkIdentity identity{};
  };
  struct Member {
    NodeId node;
    std::string address;
  };
  // Why the caller searches again.
  struct Failure {
    std::string hint{};       // the leader's address, if a node has named one
    int64_t at_least_ms = 0;  // the least pause
  };

  // The references must outlive the pool.
  ConnectionPool(const FinderOptions& options, uint64_t seed, LinkActions& actions,
                 EndpointErrors& errors);

  // -- The search --
  void Start(LocalTime now);
  // Starts a search after a backoff.
  void Search(LocalTime now, const Failure& failure);
  // Keeps the connection of a node that has lost its leader. Call this after Search.
  void TakeBack(LocalTime now, Found used, bool has_served);
  // Ends the search, because the connection that was found last has answered after all.
  void Settle(LocalTime now);
  // Records that the node in use has served a request, which resets the backoff.
  void OnServed() { backoff_ms_ = 0; }
  // `leader` has an empty address unless the node in use relays to it.
  void OnMembers(LocalTime now, const std::vector<Member>& members, const Member& leader);
  void Stop();  // closes all connections
  void OnTime(LocalTime now) {
    if (now >= wakeup_) Advance(now);
  }
  [[nodiscard]] LocalTime NextWakeup() const { return wakeup_; }

  // -- Spares --
  [[nodiscard]] size_t spares_wanted() const;
  [[nodiscard]] size_t budget() const { return budget_; }
  void set_budget(size_t spares);  // With standbys, the budget has no limit.
  // Returns the link for a connection that the driver has already, and will report like a dial.
  [[nodiscard]] LinkId Adopt(LocalTime now, const std::string& address);
  // Dials the node of this spare once more. The spare stays unless the new connection answers.
  void Replace(LinkId link);
  // Ends the pauses after refusals, because the nodes may accept the new credentials.
  void OnNewCredentials(LocalTime now);
  // Returns true if a spare would announce a new leader, and none has done so.
  [[nodiscard]] bool AwaitsNotice() const;

  // -- The connections. Events of other links are ignored. --
  // From PutOff to Begin, the dial has no deadline and a search starts no other. Begin returns the
  // address to dial: `leader` if that is set, and an empty string if the dial is no longer wanted.
  void PutOff(LinkId link);
  [[nodiscard]] std::string Begin(LocalTime now, LinkId link, absl::string_view leader);
  // Returns the hello to send.
  [[nodiscard]] std::string OnConnected(LocalTime now, LinkId link, const LinkIdentity& identity);
  // Records that the node has sent a part of the TLS handshake.
  void OnHandshake(LocalTime now, LinkId link, bool has_holds);
  [[nodiscard]] std::optional<Found> OnBytes(LocalTime now, LinkId link, absl::string_view bytes);
  void OnClosed(LocalTime now, LinkId link, absl::string_view why, Permanence permanence);
  // Records a timeout as the error of each address that is being dialled.
  void NoteSilence();
  // Returns true while a dial waits for a node that has begun to answer.
  [[nodiscard]] bool IsAwaitingNode() const;

  [[nodiscard]] bool is_searching() const { return mode_ == Mode::kSearching; }
  // The only cluster to use. If it is zero, the first hello sets it.
  [[nodiscard]] ClusterId cluster_id() const { return cluster_id_; }
  void set_cluster_id(ClusterId cluster_id) { cluster_id_ = cluster_id; }
  void set_round_trip_ns(int64_t ns) { round_trip_ns_ = ns; }
  // How long a search waits for a spare's first reply before it dials, and for a new leader that
  // has accepted a connection before it takes a relay.
  void set_patience(int64_t spare_ns, int64_t leader_ns) {
    spare_patience_ns_ = spare_ns;
    leader_patience_ns_ = leader_ns;
  }
  // Returns the endpoint at which a search has last ended, or an empty string.
  [[nodiscard]] const std::string& found_endpoint() const { return found_endpoint_; }

 private:
  enum class Mode : uint8_t { kStopped, kSearching, kSettled };
  enum class State : uint8_t { kQueued, kDialling, kConnected, kIdle, kPolled };
  struct Connection : Found {
    State state = State::kDialling;
    LocalTime since{};  // when it was dialled or polled
    LocalTime due{};    // when to poll it if it is idle, and otherwise when to close it
    LocalTime connected_at{};
    LocalTime dial_overdue_at{};
    LocalTime relay_at{};  // until when it must not relay to the leader that it has failed to reach
    bool is_short = false;     // the last dial that its address may have
    bool is_awaited = false;   // The node has begun to answer, so a second dial would not help.
    bool is_unheard = false;   // It is a spare, and has not answered in this search.
    bool is_outdated = false;  // see Replace

    [[nodiscard]] bool has_answered() const { return state >= State::kIdle; }
  };
  struct Address {
    std::string name;
    bool is_endpoint = false;
    bool is_own = false;    // Exactly one member has it. Any other address may be a balancer's.
    bool is_tried = false;  // in this search, by a dial or a poll
    NodeId node{};          // where it has last led
    LocalTime dial_at{};
    LocalTime lost_at{};  // since when its node has lacked a spare
  };

  // connection_pool.cc: what to dial, poll and close
  void Advance(LocalTime now);
  void StartDial(LocalTime now, Address& address);
  void BeginSearch(LocalTime at, const Address* hinted, bool is_first);
  void OnLeaderNamed(LocalTime now, const Member& leader);
  [[nodiscard]] bool IsWantedInSearch(LocalTime now, const Address& address) const;
  [[nodiscard]] bool IsWantedAsSpare(LocalTime now, const Address& address) const;
  [[nodiscard]] bool MayHaveSpare(const Address& address) const;
  [[nodiscard]] bool NeedsSpare(NodeId node) const;
  [[nodiscard]] bool IsLeaders(absl::string_view address, NodeId node) const;
  [[nodiscard]] bool HasMajority(LocalTime now) const;
  void CloseSurplus();
  [[nodiscard]] bool IsUsable(LocalTime now, const Connection& connection) const;
  [[nodiscard]] LocalTime RelayAt(const Connection& connection) const;
  void OnFailed(LocalTime now, const Connection& failed, bool is_refused);
  [[nodiscard]] LocalTime BackOff(LocalTime now);
  [[nodiscard]] LocalTime NextSpareAt(LocalTime now, const Address& address);
  [[nodiscard]] int64_t JitteredNs(int64_t ms);
  Address* Learn(LocalTime now, absl::string_view name);
  // Returns the number of endpoints, or of learned addresses, which take turns with this one.
  [[nodiscard]] int64_t PeersOf(const Address& address) const;
  [[nodiscard]] Address* FindAddress(absl::string_view name);

  // pooled_connection.cc: the life of one connection
  Connection& Add(LocalTime now, const std::string& address);
  void StartClock(LocalTime now, Connection& dial) const;
  // Returns the time from the dial to the hello, without the round trips.
  [[nodiscard]] int64_t LimitMs(const Connection& dial) const;
  [[nodiscard]] int64_t ConnectTimeoutMs() const;
  [[nodiscard]] bool MayBePaused() const;
  void Poll(LocalTime now, Connection& connection);
  // From this time on, an unanswered connection counts as absent.
  [[nodiscard]] LocalTime OverdueAt(const Connection& connection) const;
  // Returns nullopt, and closes the connection, unless the frame is a valid hello.
  [[nodiscard]] std::optional<NodeHello> ReadHello(LocalTime now, Connection& connection,
                                                   const FrameView& frame);
  [[nodiscard]] std::optional<Found> OnHello(LocalTime now, Connection& connection,
                                             NodeHello hello);
  void Keep(LocalTime now, Connection& connection);
  [[nodiscard]] Found Take(LocalTime now, Connection& connection);
  // Closes the connection, and records `why` unless that is empty.
  void Fail(LocalTime now, const Connection& connection, absl::string_view why,
            Permanence permanence = Permanence::kTransient, bool is_refused = false);
  void NoteSilence(const Connection& dial);
  // Returns null if the link is not in the pool. Otherwise OnTime becomes due.
  [[nodiscard]] Connection* Touch(LinkId link);
  [[nodiscard]] size_t Count(absl::FunctionRef<bool(const Connection&)> matches) const;
  void CloseIf(absl::FunctionRef<bool(const Connection&)> is_unwanted);

  const FinderOptions& options_;
  Random random_;
  LinkActions& actions_;
  EndpointErrors& errors_;
  ClusterId cluster_id_;
  int64_t round_trip_ns_ = 0;
  int64_t spare_patience_ns_ = 0;
  int64_t leader_patience_ns_ = 0;
  size_t budget_;

  Mode mode_ = Mode::kStopped;
  LocalTime wakeup_ = kNeverLocal;
  std::list<Connection> connections_;
  LinkId last_link_;
  std::vector<Address> addresses_;  // first the endpoints, in the order of the next search
  std::vector<NodeId> members_;
  Member leader_;  // the last one that was named; empty while the caller uses the leader itself

  // Of the connection that was found last:
  NodeHello used_{.is_spare = true};
  bool is_direct_ = false;  // It leads to the leader's own address.
  std::string found_endpoint_;

  LocalTime search_began_at_;
  NodeId named_leader_;  // by the last hello of this search that named one
  LocalTime named_at_;
  LocalTime polls_start_at_;
  LocalTime paused_until_;  // see Failure::at_least_ms
  int64_t backoff_ms_ = 0;  // zero until the first failure since a node has served
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_CONNECTION_POOL_H_
