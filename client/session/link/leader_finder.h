// LeaderFinder: which address to dial next, and when.
//
// The configured endpoints in turn, starting at a random one. Members of the cluster that are not
// among them are taken in between, once a node has named them: so a client outlives the replacement
// of all its endpoints, and loses one dial at most to an address that only other nodes can reach.
//
//   endpoints a b c, members c d e:    a d b e c
//
// A hint of a server ("the leader is at ...") is tried next, without delay, but only a few times in
// a row: servers whose hints form a circle meet the back-off like a server that is down. Delays
// double from backoff_ms_min to backoff_ms_max and are drawn uniformly from [delay / 2, delay], so
// that clients that lost one server together do not come back together.
//
// If a hinted address does not lead to the leader, or the leader falls silent, the finder marks it
// as unreachable. The client then asks for a relay, and stays at a follower that names this leader.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_LEADER_FINDER_H_
#define LOCKD_CLIENT_SESSION_LINK_LEADER_FINDER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"

namespace lockd::pb {
class ServerHello;
}

namespace lockd::client {

class LeaderFinder {
 public:
  // `endpoints` is not empty.
  LeaderFinder(std::vector<std::string> endpoints, int64_t backoff_ms_min, int64_t backoff_ms_max,
               uint64_t seed);

  // Makes `endpoint` the first to dial. Any other address is ignored.
  void StartAt(absl::string_view endpoint);

  // The address to dial now.
  [[nodiscard]] std::string Next();
  // In the place of what Next() has said.
  void OnDialledInstead(absl::string_view address);

  // Returns true if the cluster has supplied the current address. This client may have no route to
  // it, so its dial gets a short timeout, which doubles timeouts() times.
  [[nodiscard]] bool is_learned() const { return is_hinted_ || !IsEndpoint(last_); }
  [[nodiscard]] int timeouts() const;
  // Records that the current address has sent no hello in time.
  void OnDialTimeout();

  enum class Route : uint8_t {
    kDirect,  // the node leads, or knows of no leader
    kRelayed,
    kRedirected,  // the caller passes the leader's address to OnHint
  };
  // Decides what to do with a valid hello from the current address.
  [[nodiscard]] Route OnHello(const pb::ServerHello& hello);
  // Records that the leader at the current address has stopped replying after its hello.
  void OnLeaderSilent(NodeId node);
  void OnLeaderReachable();
  [[nodiscard]] const std::string& unreachable() const { return unreachable_; }
  void set_unreachable(const std::string& address) { unreachable_ = address; }
  [[nodiscard]] bool wants_relay() const { return !unreachable_.empty(); }
  // Returns the configured endpoint that has last sent a hello, or an empty string.
  [[nodiscard]] const std::string& responsive_endpoint() const { return responsive_endpoint_; }

  // The addresses of all members, as a node knows them.
  void OnMembers(const std::vector<std::string>& addresses);
  // A server named the leader's address. True: dial it at once (Next() returns it). False: too many
  // hints in a row; treat it as a failure.
  [[nodiscard]] bool OnHint(absl::string_view address);
  // The last dial did not lead to a session: how long to wait before the next one.
  [[nodiscard]] int64_t OnFailureNs();
  // The last dial led to the leader. The next Next() after a disconnect starts afresh.
  void OnAttached();

 private:
  static constexpr size_t kMembersMax = 32;

  // A new leader may not serve at the first dial, and the node that named it may be gone by the
  // second. So its address takes turns with the others until the members are known.
  void KeepHinted(absl::string_view address);
  [[nodiscard]] bool IsEndpoint(absl::string_view address) const;

  const std::vector<std::string> endpoints_;
  std::vector<std::string> addresses_;  // endpoints and members, in the order of their turns
  bool has_hinted_ = false;             // the last of them is known only from a hint
  int64_t backoff_ms_min_;
  int64_t backoff_ms_max_;
  Random random_;
  size_t next_ = 0;   // of addresses_
  std::string hint_;  // to be dialled next; empty: none
  std::string last_;  // dialled last
  int hints_in_a_row_ = 0;
  int64_t backoff_ms_ = 0;  // of the last failure

  // The current connection.
  bool is_hinted_ = false;
  bool is_greeted_ = false;
  bool is_at_leader_ = false;

  std::string hinted_by_;    // the address that gave the last hint
  std::string unreachable_;  // an address of the unreachable leader, or empty
  NodeId unreachable_node_;  // its id, or zero if only this address has failed
  std::string responsive_endpoint_;
  std::map<std::string, int> timeouts_;  // for each address, since the last attach
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_LEADER_FINDER_H_
