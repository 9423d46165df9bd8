// ConnectionPool has the connections of a session (link.h) or of a call without one
// (client/calls/node_reader.h), apart from the one in use. It follows "Finding the cluster" in
// docs/reference/protocol.md.
//
// During a *search*, the pool polls its connections, and dials what SearchPlan wants, until
// ConnectionChoice takes one. While the caller uses that, SparePlan decides what to dial and keep.
//
// Only OnTime dials and polls, so it is due after each input.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_CONNECTION_POOL_H_
#define LOCKD_CLIENT_SESSION_LINK_CONNECTION_POOL_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "client/session/link/address_book.h"
#include "client/session/link/connection_choice.h"
#include "client/session/link/endpoint_errors.h"
#include "client/session/link/node_hello.h"
#include "client/session/link/pooled_connection.h"
#include "client/session/link/search_plan.h"
#include "client/session/link/spare_plan.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"

namespace lockd::client {

class ConnectionPool {
 public:
  using Found = FoundConnection;
  using Member = AddressBook::Member;
  // Why the caller searches again.
  struct Failure {
    std::string hint{};       // the leader's address, if a node has named one
    int64_t at_least_ms = 0;  // the least pause
    bool is_silent = false;   // The connection in use has served, stays open, and may still answer.
  };

  // The references must outlive the pool.
  ConnectionPool(const FinderOptions& options, uint64_t seed, LinkActions& actions,
                 EndpointErrors& errors);
  ConnectionPool(const ConnectionPool&) = delete;
  ConnectionPool& operator=(const ConnectionPool&) = delete;

  // -- The search --
  void Start(LocalTime now);
  // Starts a search after a backoff.
  void Search(LocalTime now, const Failure& failure);
  // Keeps the connection of a node that has lost its leader. Call this after Search.
  void TakeBack(LocalTime now, Found used, bool has_served);
  // Ends the search, because the connection that was found last has answered after all.
  void Settle(LocalTime now);
  // Records that the node in use has served a request, which resets the backoff.
  void OnServed();
  // `leader` has an empty address unless the node in use relays to it.
  void OnMembers(LocalTime now, const std::vector<Member>& members, const Member& leader);
  void Stop();  // closes all connections
  void OnTime(LocalTime now) {
    if (now >= wakeup_) Advance(now);
  }
  [[nodiscard]] LocalTime NextWakeup() const { return wakeup_; }

  // -- Spares --
  [[nodiscard]] size_t spares_wanted() const { return spares_.spares_wanted(); }
  [[nodiscard]] size_t budget() const { return spares_.budget(); }
  void set_budget(size_t spares);  // With standbys, the budget has no limit.
  // Returns the link for a connection that the driver has already, and will report like a dial.
  [[nodiscard]] LinkId Adopt(LocalTime now, const std::string& address);
  // Dials the node of this spare once more. The spare stays unless the new connection answers.
  void Replace(LinkId link);
  // Dials `address`, that of the connection in use, and offers the new connection if it works.
  void ReplaceUsed(LocalTime now, absl::string_view address);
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
  void set_round_trip_ns(int64_t ns) { times_.round_trip_ns = ns; }
  // See PoolTimes.
  void set_patience(int64_t spare_ns, int64_t member_ns) {
    times_.spare_patience_ns = spare_ns;
    times_.member_patience_ns = member_ns;
  }
  // Returns the endpoint at which a search has last ended, or an empty string.
  [[nodiscard]] const std::string& found_endpoint() const { return found_endpoint_; }

 private:
  enum class Mode : uint8_t { kStopped, kSearching, kSettled };
  using Address = AddressBook::Address;
  using Connection = PooledConnection;
  using State = PooledConnection::State;

  void Advance(LocalTime now);
  void BeginSearch(LocalTime polls_start_at);

  // Returns the time of the next dial.
  [[nodiscard]] LocalTime StartDials(LocalTime now);
  Connection& StartDial(LocalTime now, Address& address);
  void StartClock(LocalTime now, Connection& dial) const;
  [[nodiscard]] int64_t DialsTo(absl::string_view address) const;
  [[nodiscard]] bool MayBePaused() const;

  // Returns nullopt, and closes the connection, unless the frame is a valid hello.
  [[nodiscard]] std::optional<NodeHello> ReadHello(LocalTime now, Connection& connection,
                                                   const FrameView& frame);
  [[nodiscard]] bool IsUsable(LocalTime now, const Connection& connection) const;
  [[nodiscard]] Found Take(LocalTime now, Connection& connection);
  void KeepOrClose(LocalTime now, Connection& connection);
  [[nodiscard]] LocalTime PollAt(LocalTime now, const Connection& spare) const;

  // Closes the connection, and records `why` unless that is empty.
  void Fail(LocalTime now, const Connection& connection, absl::string_view why,
            Permanence permanence = Permanence::kTransient, bool is_refused = false);
  void NoteSilence(const Connection& dial);
  // Returns null if the link is not in the pool. Otherwise OnTime becomes due.
  [[nodiscard]] Connection* Touch(LinkId link);
  void Close(LinkId link);
  void CloseIf(absl::FunctionRef<bool(const Connection&)> is_unwanted);

  const FinderOptions& options_;
  LinkActions& actions_;
  EndpointErrors& errors_;
  Random random_;
  PoolTimes times_;
  PooledConnections connections_;
  AddressBook book_;
  SearchPlan search_;
  SparePlan spares_;
  ConnectionChoice choice_;

  ClusterId cluster_id_;
  Mode mode_ = Mode::kStopped;
  LocalTime wakeup_ = kNeverLocal;
  LocalTime polls_start_at_;
  LinkId last_link_;
  NodeHello used_;           // of the connection that was found last
  bool has_served_ = false;  // that connection
  std::string found_endpoint_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_CONNECTION_POOL_H_
