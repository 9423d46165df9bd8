// SparePlan decides what to dial and keep between searches (rule 2 of "Finding the cluster" in
// docs/reference/protocol.md). It wants a spare to each other node, as far as the budget allows, or
// else one through a balancer. If the client uses a relay, it also wants the leader.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_SPARE_PLAN_H_
#define LOCKD_CLIENT_SESSION_LINK_SPARE_PLAN_H_

#include <cstddef>
#include <vector>

#include "client/session/link/address_book.h"
#include "client/session/link/node_hello.h"
#include "client/session/link/pooled_connection.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"

namespace lockd::client {

class SparePlan {
 public:
  using Address = AddressBook::Address;

  // The references must outlive the plan.
  SparePlan(AddressBook& book, PooledConnections& connections, Random& random, size_t budget)
      : book_(book), connections_(connections), random_(random), budget_(budget) {}

  [[nodiscard]] size_t budget() const { return budget_; }
  void set_budget(size_t spares) { budget_ = spares; }
  [[nodiscard]] size_t spares_wanted() const;

  // `used` is the hello of the connection in use.
  void Begin(LocalTime now, const NodeHello& used);
  [[nodiscard]] LocalTime NextDialAt(LocalTime now, const Address& address);
  [[nodiscard]] bool IsWanted(LocalTime now, const Address& address) const;
  // Returns true if the connection can be a spare.
  [[nodiscard]] bool OnHello(const NodeHello& hello);
  // Returns the connections to close.
  [[nodiscard]] std::vector<LinkId> Surplus() const;

  void OnFailure(LocalTime now, const PooledConnection& failed, bool is_refused);
  void EndRefusals(LocalTime now);

 private:
  // `node` is zero for an address that has never answered.
  [[nodiscard]] bool Needs(NodeId node) const;

  AddressBook& book_;
  PooledConnections& connections_;
  Random& random_;
  size_t budget_;
  NodeId used_node_;
  int misses_ = 0;  // dials in a row that a balancer has led to the node in use
  // If the node in use has not counted the connection as a spare, the principal is at its quota of
  // spares, and probably at the other nodes too.
  bool is_supported_ = true;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_SPARE_PLAN_H_
