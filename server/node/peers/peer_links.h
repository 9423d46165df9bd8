// PeerLinks: the connections between nodes: who is at the other end, and may it be listened to.
//
// Every node dials every other one and sends its Raft messages on the link that it dialled; on a
// link that it accepted it listens. Both ends say hello, again whenever what they would say has
// changed. Formation judges every hello; a refused link gets a Reason and is closed. A newer link
// of the same kind and node replaces the older one, so that frames of a dead connection cannot
// arrive behind those of its successor. So is a link whose node says what cannot be true.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_PEERS_PEER_LINKS_H_
#define LOCKD_SERVER_NODE_PEERS_PEER_LINKS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "consensus/raft/types.h"
#include "protocol/base/time.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "protocol/raft.pb.h"
#include "server/node/frame_deadlines.h"
#include "server/node/outbox.h"
#include "server/node/peers/dial_policy.h"
#include "server/node/peers/digest_wire.h"
#include "server/node/peers/formation.h"
#include "server/node/peers/peer_delays.h"
#include "server/node/peers/raft_wire.h"
#include "server/node/types.h"

namespace lockd::node {

struct OverrideMessage {
  NodeId from;
  NodeId to;
  pb::PolicyOverride wire;
};

// What nodes say to each other when they know each other.
using PeerMessage = std::variant<raft::Message, DigestMessage, OverrideMessage>;

class PeerLinks {
 public:
  // All must outlive this.
  PeerLinks(const NodeOptions& options, Formation& formation, Outbox& outbox)
      : options_(options),
        formation_(formation),
        outbox_(outbox),
        silence_ms_(LinkTimeoutsFor(options.election_ms_max).silence_ms),
        dial_policy_(options.seed),
        frame_deadlines_(options.peer_frame_timeout_ms) {}

  void OnDialed(NodeId peer, PeerLinkId link);
  void OnAccepted(PeerLinkId link, LinkSecurity security = LinkSecurity::kPlain);
  // Forgets an accepted link that has sent no hello, without closing it. Returns nullopt for any other.
  [[nodiscard]] std::optional<LinkSecurity> GiveUpNewLink(PeerLinkId id);
  // The message in the frame, if it is one that counts.
  [[nodiscard]] std::optional<PeerMessage> OnFrame(PeerLinkId link, const FrameView& frame);
  void OnGarbage(PeerLinkId link, const absl::Status& error);
  void OnClosed(PeerLinkId id);
  // Dialling it was refused. (Zero: an address whose node is not known.)
  void OnRefused(NodeId peer) {
    if (!peer.is_zero() && formation_.addresses().WasDialledAtHome(peer)) refused_.insert(peer);
    OnUnreachable(peer);
  }
  void OnUnreachable(NodeId peer) {
    formation_.addresses().OnMissed(peer);
    dial_policy_.OnFailed(peer);
  }
  // The core does not believe what this node said.
  void OnObjection(const raft::Objection& objection);
  // There is no link with this node, in either direction, and since there was one the last attempt
  // to dial it was refused: nobody is there. A link that breaks says nothing by itself.
  [[nodiscard]] bool IsGone(NodeId peer) const;
  // A piece of a frame was left.
  void OnPartial(PeerLinkId link) {
    if (links_.contains(link)) frame_deadlines_.OnPartial(link);
  }
  [[nodiscard]] size_t FrameBytesMax(PeerLinkId link) const;

  // What the hellos say of this node's log.
  void SetOwnProgress(bool has_log, raft::Term term, raft::Index last_index);
  // Up to which entry a node has acknowledged this leader's log; zero: not known.
  void SetAcknowledged(std::function<raft::Index(NodeId)> by) { acknowledged_by_ = std::move(by); }
  void SetHasDiskSpace(bool has_it) { has_disk_space_ = has_it; }
  // There is a link with this node, and by its last hello its disk has space.
  [[nodiscard]] bool HasDiskSpace(NodeId peer) const;
  void SetHasSlowDisk(bool has_it) { has_slow_disk_ = has_it; }
  // Returns true if the last hello on a link with this node reported a slow disk.
  [[nodiscard]] bool HasSlowDisk(NodeId peer) const;
  // Of this node and those that it has a link with; zero: all have this bit of PeerHello.features.
  [[nodiscard]] NodeId FirstWithout(uint64_t feature) const;
  [[nodiscard]] bool IsLinked(NodeId peer) const { return LinkTo(peer) != links_.end(); }
  // Returns the link that this node has dialled to `peer`, or zero.
  [[nodiscard]] PeerLinkId LinkForRelaysTo(NodeId peer) const;
  // Returns the feature bits of the hello on that link, or zero.
  [[nodiscard]] uint64_t FeaturesOf(NodeId peer) const;
  // Returns true if another cluster of this name has dialled this node as one of its members.
  [[nodiscard]] bool is_expected_elsewhere() const { return is_expected_elsewhere_; }

  // -- For health reports --
  // Returns true if a link with `peer`, in either direction, has passed the hello.
  [[nodiscard]] bool HasAnyLink(NodeId peer) const;
  // Sets the members that this node's hellos list as silent.
  void SetSilentMembers(std::vector<NodeId> members);
  // Returns the members that `peer` lists as silent, or null if it has not dialled.
  [[nodiscard]] const std::vector<NodeId>* SilentMembersOf(NodeId peer) const;
  // What one node has found out about another, and sends to it in its hellos.
  struct Feedback {
    bool address_works = false;
    bool address_fails = false;
    bool is_stalled = false;
    friend bool operator==(const Feedback&, const Feedback&) = default;
  };
  void SetFeedbackFor(NodeId peer, Feedback feedback) { feedback_[peer] = feedback; }
  // Returns what `peer` reports about this node. All fields are false if there is no link.
  [[nodiscard]] Feedback FeedbackFrom(NodeId peer) const;
  struct Rejection {
    bool is_other_cluster = false;
    std::string reason;
    LocalTime at;
  };
  // Returns why either side has just rejected a link that this node dialled to `peer`, or null.
  // Accepted links do not count, because anyone can open one.
  [[nodiscard]] const Rejection* RejectionOf(NodeId peer) const;

  // Closes links that did not say hello, or did not finish a frame, in time, says hello again where
  // it would be another one, and dials.
  void OnTime(LocalTime now);
  // When OnTime has something to do; kNeverLocal: nothing.
  [[nodiscard]] LocalTime NextWakeup() const;

  // Dropped when there is no good link: the core expects messages to be lost, and so does the
  // digest watch.
  void Send(raft::Message message);
  void Send(const DigestMessage& message);
  void Send(const OverrideMessage& message);
  void Send(NodeId to, const pb::PeerProbe& probe);

  [[nodiscard]] PeerDelays& delays() { return delays_; }
  [[nodiscard]] const PeerDelays& delays() const { return delays_; }

 private:
  // What may change in a hello during a run. A term alone is not news, only that there is one.
  struct News {
    ClusterId cluster_id;
    Incarnation your_incarnation;
    bool has_log = false;
    bool has_term = false;
    bool removed_you = false;
    bool has_disk_space = false;
    bool has_slow_disk = false;
    bool you_moved = false;
    uint64_t silent_members_version = 0;
    Feedback feedback{};
    friend bool operator==(const News&, const News&) = default;
  };
  struct Link {
    bool is_dialed = false;
    NodeId dialed;                // as whom: zero when it was not known who that is
    NodeId peer;                  // dialled: from the start; accepted: from its hello on
    bool is_greeted = false;      // its hello has been accepted
    bool is_new = false;          // by its hello: PeerClaim::is_new
    uint64_t features = 0;        // as its hello named them
    bool has_disk_space = false;  // as its hello said
    bool has_slow_disk = false;   // likewise
    std::optional<News> said;     // by the hello last sent
    std::optional<LocalTime> hello_deadline;
    std::optional<std::vector<NodeId>> silent_members{};  // from its last hello
    Feedback feedback{};                                  // likewise
    LinkSecurity security = LinkSecurity::kPlain;         // of an accepted link
  };

  // The frame is of a link that may carry messages.
  [[nodiscard]] std::optional<PeerMessage> ReadMessage(PeerLinkId id, const Link& link,
                                                       const FrameView& frame);
  void OnHello(PeerLinkId id, Link& link, const FrameView& frame);
  // Returns true if a node that dials this one by its id counts it as a member of another cluster.
  [[nodiscard]] bool ShowsOtherCluster(const PeerClaim& claim) const;
  // One data directory at two addresses: the node has moved, or there is a copy, as of a cloned
  // machine.
  struct Move {
    std::string flaw;                // of the one that says the hello; empty: it may come in
    std::string flaw_of_others;      // the one at the registered address takes their place
    std::vector<PeerLinkId> others;  // links of the other one
  };
  [[nodiscard]] Move JudgeMove(PeerLinkId id, const PeerClaim& claim) const;
  void OnReason(PeerLinkId id, const Link& link, const FrameView& frame);
  [[nodiscard]] News NewsFor(const Link& link) const;
  // The good link to this node that messages leave on, as a place in links_.
  [[nodiscard]] absl::btree_map<PeerLinkId, Link>::const_iterator LinkTo(NodeId peer) const;
  // Unless it would say the same as the last one.
  void SayHello(PeerLinkId id, Link& link);
  void Refuse(PeerLinkId id, pb::ErrorCode code, const std::string& message);
  // The same, without a word in the log.
  void Dismiss(PeerLinkId id, pb::ErrorCode code, const std::string& message);
  void RecordRejection(const Link& link, pb::ErrorCode code, const std::string& reason);
  void CloseOlder(PeerLinkId id, const Link& link, bool greeted_too);
  void CloseOldestStranger();
  void Forget(PeerLinkId id);
  // Once, not at every attempt to connect. About strangers, whose number nobody bounds: one in
  // kStrangerWarningMs, with the number of others since.
  void Warn(const Link& link, absl::string_view what, const std::string& reason);

  // Several times the longest pause between two dials, so that a lasting rejection is always shown.
  static constexpr int64_t kRejectionShownMs = 3'000;
  // With this many, a hello still fits into kHelloFrameBytesMax.
  static constexpr size_t kSilentMembersMax = 32;
  static constexpr int64_t kStrangerWarningMs = 10'000;
  // Between two alarms about one node, which comes back and goes on.
  static constexpr int64_t kAlarmMs = 60'000;

  struct Alarms {
    LocalTime next_at;
    uint64_t passed_over = 0;
  };

  const NodeOptions& options_;
  Formation& formation_;
  Outbox& outbox_;
  const int64_t silence_ms_;
  DialPolicy dial_policy_;
  PeerDelays delays_{options_};
  bool has_log_ = false;
  raft::Term term_;
  raft::Index last_index_;
  std::function<raft::Index(NodeId)> acknowledged_by_;
  bool has_disk_space_ = false;
  bool has_slow_disk_ = false;
  std::vector<NodeId> silent_members_;
  uint64_t silent_members_version_ = 0;  // increases with each change of `silent_members_`
  std::map<NodeId, Rejection> rejections_;
  bool is_expected_elsewhere_ = false;
  std::map<NodeId, Feedback> feedback_;
  absl::btree_map<PeerLinkId, Link> links_;
  RaftSender raft_sender_;
  std::set<NodeId> refused_;  // when dialled last; not since a link with it came up
  FrameDeadlines<PeerLinkId> frame_deadlines_;
  std::map<NodeId, std::string> warned_;  // last text, by member
  struct {
    std::string last;
    LocalTime next_at;
    uint64_t passed_over = 0;
  } strangers_;
  std::map<NodeId, Alarms> alarms_;
  std::map<NodeId, LocalTime> next_reason_at_;  // when its next refusal may be said again
  LocalTime now_;                               // as of the last OnTime
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_PEERS_PEER_LINKS_H_
