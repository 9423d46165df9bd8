// SearchPlan decides what a search dials, and when (rules 3 and 4 of "Finding the cluster" in
// docs/reference/protocol.md).
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_SEARCH_PLAN_H_
#define LOCKD_CLIENT_SESSION_LINK_SEARCH_PLAN_H_

#include <cstdint>

#include "client/session/link/address_book.h"
#include "client/session/link/pooled_connection.h"
#include "client/session/types.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"

namespace lockd::client {

class SearchPlan {
 public:
  using Address = AddressBook::Address;

  // The arguments must outlive the plan.
  SearchPlan(const FinderOptions& options, const PoolTimes& times, AddressBook& book,
             const PooledConnections& connections, Random& random);

  // A search continues until a node has served a request.
  [[nodiscard]] LocalTime began_at() const { return began_at_; }
  // It is zero until the first failure since then.
  [[nodiscard]] int64_t backoff_ms() const { return backoff_ms_; }

  // Both give each address its turn, and return the time of the first polls.
  LocalTime Start(LocalTime now);
  LocalTime Resume(LocalTime now);
  // No dial follows a failure or a hint before this time.
  void PauseUntil(LocalTime time) { paused_until_ = time; }
  // Delays all turns, because a dial has waited for this long in the process's queue.
  void Postpone(int64_t ns);

  [[nodiscard]] bool IsWanted(LocalTime now, const Address& address) const;
  // Returns the time from the dial to the hello, without the round trips.
  [[nodiscard]] int64_t LimitMs(LocalTime now, bool is_short) const;

  void OnLeaderNamed(LocalTime now, const AddressBook::Member& leader);
  // Records that the node has answered, but cannot be used yet.
  void OnKept(LocalTime now, const PooledConnection& connection);
  // Returns the end of the backoff.
  LocalTime OnFailure(LocalTime now, const PooledConnection& failed);
  void OnServed() { backoff_ms_ = 0; }

 private:
  LocalTime Begin(LocalTime at, bool is_first);
  [[nodiscard]] LocalTime BackOff(LocalTime now);
  [[nodiscard]] bool HasMajority(LocalTime now) const;

  const FinderOptions& options_;
  const PoolTimes& times_;
  AddressBook& book_;
  const PooledConnections& connections_;
  Random& random_;
  LocalTime began_at_;
  LocalTime paused_until_;
  int64_t backoff_ms_ = 0;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_SEARCH_PLAN_H_
