// AddressBook: chooses the address at which to dial each peer.
//
// The log has the registered address of each member, but a node may have moved since, for example
// in a container or through DHCP. If a peer does not respond, these addresses are tried in
// rotation:
//
//   1. the address at which it last responded to this process;
//   2. its registered address in the applied state;
//   3. the address in its latest hello;
//   4. the address at which it responded before its registration changed;
//   5. addresses from --peers, or from a registration that is not applied yet.
//
// A peer proves its identity with its incarnation. So a wrong or stale address only costs a dial,
// and never replaces a working one.
//
// A peer that responds at an unregistered address may simply have two names. The registered address
// is therefore dialled once more while the link is up. If that dial fails or reaches another node,
// the peer has moved (HasLeft). If this node is the leader, it then registers the peer's new
// address.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_PEERS_ADDRESS_BOOK_H_
#define LOCKD_SERVER_NODE_PEERS_ADDRESS_BOOK_H_

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "server/node/types.h"
#include "server/state/types.h"

namespace lockd::node {

class AddressBook {
 public:
  // These add a candidate address. They ignore addresses that cannot be dialled.
  void Suggest(NodeId node, const std::string& address);
  void OnHello(NodeId node, const std::string& address);
  // Call when the registered address of `node` has changed to `address`. Unless the node was last
  // reached at that address, discards the results of earlier dials, so that the next dial tries it.
  void OnRegistered(NodeId node, const std::string& address);
  void Forget(NodeId node) { places_.erase(node); }

  // Returns the address for a new dial. Only one dial for each peer may be in progress.
  [[nodiscard]] std::string NextFor(const state::Member& peer);
  // Call when the last dial has reached the expected node.
  void OnReached(NodeId node);
  // Call when the last dial has failed or has reached another node.
  void OnMissed(NodeId node);

  // Returns one extra dial to the registered address of each peer that has been reached at another
  // address since the last call. The working links stay up during these dials.
  [[nodiscard]] std::vector<PeerDial> TakeChecks(const std::vector<state::Member>& peers);
  [[nodiscard]] bool IsChecked(NodeId node) const;

  // Returns true if the last dial went to the address at which `node` is expected: the one at which
  // it last responded, or else the one in its hello. Also returns true if neither is known, or if
  // it has not been dialled yet. If the result is false, a refused connection does not mean that
  // `node` is down.
  [[nodiscard]] bool WasDialledAtHome(NodeId node) const;
  // Returns true if the member responds at another address, but not at its registered one.
  [[nodiscard]] bool HasLeft(const state::Member& member) const;
  // Returns the address at which the node last responded, or "" if there is none.
  [[nodiscard]] std::string ReachedAt(NodeId node) const;

 private:
  struct Place {
    std::vector<std::string> suggested;
    std::string said;
    std::string reached;
    std::string reached_before;  // `reached` before the registered address changed
    std::string dialled;         // the address of the last dial
    std::string missed;          // an address that failed after `reached` had worked
    bool is_checked = false;     // the last dial came from TakeChecks()
    size_t tries = 0;            // dials since the node was last reached
  };

  std::map<NodeId, Place> places_;
  std::set<NodeId> to_check_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_ADDRESS_BOOK_H_
