// LeaderFinder dials nodes until one of them leads, or relays to the leader. It follows the rule
// "Finding the cluster" of docs/reference/protocol.md, for sessions (link.h) and for calls without
// a session (client/calls/node_reader.h).
//
//          Start, OnFailure             a usable hello            Approach
//   idle ───────────────────► searching ──────────────► idle ──────────────► approaching
//                                                        ▲                        │
//                                                        └── the leader's hello ──┘
//
// The finder owns a link from its dial to a usable hello, and then passes it to the caller. If a node
// answers but is not usable yet, the finder *keeps* the link, and polls the node for another hello.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_LEADER_FINDER_H_
#define LOCKD_CLIENT_SESSION_LINK_LEADER_FINDER_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "client/session/link/endpoint_errors.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"

namespace lockd::client {

// A longer time comes from a slow node or a paused process, and not from the network.
inline constexpr int64_t kRoundTripNsMax = 600 * kNanosPerMilli;

// The content of a ServerHello.
struct NodeHello {
  uint32_t version = 0;
  ClusterId cluster_id{};  // zero if the cluster has not formed yet
  NodeId node;
  NodeId leader{};               // zero if the node knows none
  std::string leader_address{};  // empty unless another node leads
  std::string own_address{};     // empty unless this node leads
  bool offers_relay = false;
  bool offers_poll = false;
  bool is_repeated = false;  // the hello is the reply to a poll
  bool is_parked = false;    // the hello belongs to a standby connection
  uint32_t requests_in_flight_max = 0;
  uint64_t open_index = 0;  // zero unless an open may carry an acquire

  [[nodiscard]] bool leads() const { return leader == node; }
};
// Returns nullopt if the frame is not the hello of a lockd node.
[[nodiscard]] std::optional<NodeHello> ParseHello(const FrameView& frame);

class LeaderFinder {
 public:
  struct Found {
    LinkId link;
    std::string address;
    NodeHello hello;
    FrameDecoder decoder;      // has the bytes that followed the hello
    int64_t handshake_ns = 0;  // from the dial to the first hello
    int64_t hello_ns = 0;      // from the connect to the first hello
    LinkIdentity identity;
  };

  // The references must outlive the finder.
  LeaderFinder(const FinderOptions& options, uint64_t seed, LinkActions& actions,
               EndpointErrors& errors);

  // -- The search --
  void Start(LocalTime now);
  // Continues the search after a backoff. `hint` is the leader's address, or empty.
  void OnFailure(LocalTime now, absl::string_view hint = {}, int64_t at_least_ms = 0);
  // Keeps the link of a node that was found, and has lost its leader. Call this after OnFailure.
  void TakeBack(LocalTime now, Found used);
  // Records that the node that was found has served a request, which resets the backoff.
  void OnServed() { backoff_ms_ = 0; }
  // For this long, a search that follows a direct link waits for a member that accepts its dial.
  void set_patience_ns(int64_t ns) { patience_ns_ = ns; }
  // Dials the leader now and then, while the caller uses a relay.
  void Approach(LocalTime now, const std::string& leader);
  void Stop();  // closes all dials
  void OnMembers(const std::vector<std::string>& addresses);
  void OnTime(LocalTime now) {
    if (mode_ != Mode::kIdle) Advance(now);
  }
  [[nodiscard]] LocalTime NextWakeup() const { return mode_ == Mode::kIdle ? kNeverLocal : Due(); }

  // -- The dials. Events of other links are ignored. --
  // From PutOff to Begin, the dial has no deadline and no further dial starts. Begin returns the
  // address to dial: `leader` if that is set, and an empty string if the dial is no longer wanted.
  void PutOff(LinkId link);
  [[nodiscard]] std::string Begin(LocalTime now, LinkId link, absl::string_view leader);
  // Returns the hello to send.
  [[nodiscard]] std::string OnConnected(LocalTime now, LinkId link, const LinkIdentity& identity);
  // Records that the node has sent a part of the TLS handshake.
  void OnHandshake(LocalTime now, LinkId link, bool has_holds);
  [[nodiscard]] std::optional<Found> OnBytes(LocalTime now, LinkId link, absl::string_view bytes);
  void OnClosed(LocalTime now, LinkId link, absl::string_view why, Permanence permanence);
  // Ends the search with this link, which leads to `address`. Returns false if it is not a dial.
  bool Choose(LinkId link, absl::string_view address);
  // Records a timeout as the error of each address that is being dialled.
  void NoteSilence();
  // Returns true while a dial waits for a node that has begun to answer.
  [[nodiscard]] bool IsAwaitingNode() const;

  // Returns nullopt, and records the error of `address`, unless the frame is a valid hello.
  [[nodiscard]] std::optional<NodeHello> ReadHello(const std::string& address,
                                                   const FrameView& frame);

  // The only cluster to use. If it is zero, the first hello sets it.
  [[nodiscard]] ClusterId cluster_id() const { return cluster_id_; }
  void set_cluster_id(ClusterId cluster_id) { cluster_id_ = cluster_id; }
  void set_round_trip_ns(int64_t ns) { round_trip_ns_ = ns; }
  // Returns the endpoint at which a search has last ended, or an empty string.
  [[nodiscard]] const std::string& found_endpoint() const { return found_endpoint_; }

 private:
  enum class Mode : uint8_t { kIdle, kSearching, kApproaching };
  enum class Slot : uint8_t { kLong, kShortEndpoint, kShortLearned, kKept };
  struct OpenDial {
    LinkId link;
    std::string address;
    Slot slot;
    LocalTime began_at{};
    LocalTime deadline = kNeverLocal;  // kNeverLocal while it is put off, or kept without a poll
    std::optional<LocalTime> connected_at{};
    bool is_awaited = false;  // A second dial to its address would not help.
    LinkIdentity identity{};
    FrameDecoder decoder{kHelloFrameBytesMax};
    // From the first hello:
    NodeId node{};
    int64_t handshake_ns = 0;
    int64_t hello_ns = 0;

    [[nodiscard]] bool is_kept() const { return slot == Slot::kKept; }
  };
  // Where an address has led in this search.
  struct Answer {
    NodeId node;
    LocalTime rests_until;
  };

  void Advance(LocalTime now);
  [[nodiscard]] LocalTime Due() const;
  void StartRound(LocalTime now);
  // Takes a long slot, or else `short_slot`. Returns false if none is free.
  bool StartDial(LocalTime now, const std::string& address, Slot short_slot);
  void StartClock(LocalTime now, OpenDial& dial) const;
  // Returns the time from the dial to the hello, without the round trips.
  [[nodiscard]] int64_t LimitMs(const OpenDial& dial) const;
  [[nodiscard]] int64_t ConnectTimeoutMs() const;
  [[nodiscard]] bool IsPutOff() const;
  [[nodiscard]] std::optional<Found> OnHello(LocalTime now, OpenDial& dial, NodeHello hello);
  // Returns true if the leader that this follower names should get its chance before the relay.
  [[nodiscard]] bool PrefersLeader(LocalTime now, const OpenDial& dial,
                                   const NodeHello& hello) const;
  // Returns true if the search just waits for a member, or for the one at `address`.
  [[nodiscard]] bool IsPatient(LocalTime now, absl::string_view address = {}) const;
  [[nodiscard]] bool IsConnectedTo(const std::string& address) const;
  // Closes an older link to the same node, which invalidates `dial`.
  void Keep(LocalTime now, OpenDial& dial);
  void Poll(LocalTime now, OpenDial& dial);
  [[nodiscard]] size_t CountOf(Slot slot) const;
  // Returns true if a dial to this address would probably reach a node that has a link already.
  [[nodiscard]] bool Rests(LocalTime now, const std::string& address) const;
  // Any address but a member's own may be a balancer's, and lead to another node next time.
  [[nodiscard]] bool IsOfOneMember(const std::string& address) const;
  void CloseIf(absl::FunctionRef<bool(const OpenDial&)> is_unwanted);
  [[nodiscard]] bool IsUsable(LocalTime now, const NodeHello& hello) const;
  void Fail(LocalTime now, LinkId link, absl::string_view hint = {});
  void Learn(absl::string_view address);
  void NoteSilence(const OpenDial& dial);
  [[nodiscard]] OpenDial* Find(LinkId link);
  void Forget(LinkId link);
  [[nodiscard]] int64_t JitteredNs(int64_t ms);

  const FinderOptions& options_;
  Random random_;
  LinkActions& actions_;
  EndpointErrors& errors_;
  ClusterId cluster_id_;
  int64_t round_trip_ns_ = 0;
  int64_t patience_ns_ = 0;

  Mode mode_ = Mode::kIdle;
  std::vector<std::string> members_;
  std::vector<std::string> learned_;
  size_t next_endpoint_ = 0;
  size_t next_learned_ = 0;
  std::vector<OpenDial> dials_;
  std::map<std::string, Answer> answers_;
  LocalTime kept_at_;  // when the newest link was kept
  LinkId last_link_;
  std::string found_endpoint_;
  LocalTime search_began_at_;
  LocalTime round_at_;
  bool has_head_start_ = false;    // the next round dials only one address
  int64_t backoff_ms_ = 0;         // zero until the first failure since a node has served
  std::string hint_;               // until it is dialled
  std::string direct_address_;     // if the last search has ended at the leader's own address
  std::string preferred_;          // the last leader that has had a round of its own in this search
  bool awaits_preferred_ = false;  // that round is not over
  std::string approached_;         // the leader's address
  int64_t approach_ms_ = 0;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_LEADER_FINDER_H_
