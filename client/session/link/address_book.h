// AddressBook has the addresses that a client knows: its endpoints, and those that the cluster has
// named.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_ADDRESS_BOOK_H_
#define LOCKD_CLIENT_SESSION_LINK_ADDRESS_BOOK_H_

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"

namespace lockd::client {

class AddressBook {
 public:
  struct Member {
    NodeId node;
    std::string address;
  };
  struct Address {
    [[nodiscard]] bool may_have_spare() const { return is_own || is_endpoint; }

    std::string name;
    bool is_endpoint = false;
    bool is_own = false;    // Exactly one member has it. Any other address may be a balancer's.
    bool is_tried = false;  // in this search, by a dial or a poll
    NodeId node{};          // where it has last led
    LocalTime dial_at = kNeverLocal;  // the earliest time for the next dial; the pool sets it
    LocalTime lost_at{};              // since when its node has lacked a spare
  };

  AddressBook(const FinderOptions& options, Random& random);

  // First the endpoints, in the order of the next search. Learn and SetMembers move the addresses.
  [[nodiscard]] std::span<Address> addresses() { return addresses_; }
  [[nodiscard]] int64_t endpoint_count() const { return endpoint_count_; }
  [[nodiscard]] Address* Find(absl::string_view name);
  // Returns null if `name` is not an address.
  Address* Learn(LocalTime now, absl::string_view name);
  // Makes the next search start at any other endpoint, so that a crowd spreads over the nodes.
  // Returns false if `name` is not an endpoint.
  bool PutLast(absl::string_view name, Random& random);
  // Returns the number of endpoints, or of learned addresses, which take turns with this one.
  [[nodiscard]] int64_t PeersOf(const Address& address) const;
  // A single endpoint is probably a balancer, through which a client cannot choose a node.
  [[nodiscard]] bool IsBalancer(const Address& address) const {
    return address.is_endpoint && endpoint_count_ == 1 && !address.is_own;
  }
  // Returns the node that the next dial will probably reach, or zero.
  [[nodiscard]] NodeId NodeAt(const Address& address) const {
    return IsBalancer(address) ? NodeId() : address.node;
  }

  [[nodiscard]] const std::vector<NodeId>& members() const { return members_; }
  // Replaces the learned addresses with those of the members.
  void SetMembers(LocalTime now, const std::vector<Member>& members);

  // The last one that was named. Its address is empty while the client uses the leader itself.
  [[nodiscard]] const Member& leader() const { return leader_; }
  // Returns the leader's address, or null.
  Address* SetLeader(LocalTime now, Member leader);
  // Returns true if the address or the node is that of the named leader.
  [[nodiscard]] bool IsLeaders(absl::string_view address, NodeId node) const;

 private:
  std::vector<Address> addresses_;
  int64_t endpoint_count_ = 0;
  std::vector<NodeId> members_;
  Member leader_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_ADDRESS_BOOK_H_
