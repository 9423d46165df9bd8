// SimNetwork: connections between hosts, with everything that a network does to them.
//
// A connection is dialled, established, carries bytes both ways, and breaks. Two kinds:
//
//   stream  (clients)  bytes arrive in order or the connection breaks, as TCP does. Across a
//                      partition they wait. Relays and trunks between nodes are streams too.
//   frames  (peers)    each frame on its own may be lost, duplicated, delayed, overtaken and come
//                      again later, which is more than TCP does to a connection: Raft must bear
//                      it. Only the hellos keep their place, and outlast a partition, so that a
//                      link can begin at all.
//
// A cut may also do to a connection of either kind what it does to TCP (kConnectionStalled). What
// was sent into the cut is sent again after pauses that double: 0.2 s, 0.4 s, 0.8 s, ... All that
// follows waits for the first of these times after the end of the cut, for up to as long again:
//
//   cut        ├──────────────────────────┤
//   sent again   ×  ×     ×           ×        ...        ✓ all arrives, late and in order
//
// Unless the sender gives the connection up before: its kernel does that for it after a silence
// that it was told (TCP_USER_TIMEOUT). So it is too when a machine vanishes and nobody hears of it.
//
// On both, bits flip and connections break in the middle of a frame. Bytes are what the shipping
// encoders made; the receiver feeds them to the shipping decoder.
//
// Between each two hosts, each way, there is a path: blocked, clogged or slow for a while.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SIM_NETWORK_H_
#define LOCKD_TESTS_SIM_SIM_NETWORK_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/random.h"
#include "protocol/base/strong_int.h"
#include "tests/sim/fault_book.h"
#include "tests/sim/scheduler.h"

namespace lockd::sim {

// A node, client or stranger process, over all its lives; counted from 1 without gaps.
using HostId = StrongInt<struct HostIdTag>;
using LinkId = StrongInt<struct SimLinkIdTag>;

// "node-N:PORT" is on host N.
[[nodiscard]] HostId HostOf(absl::string_view address);

// What a host hears of its connections.
class Host {
 public:
  virtual ~Host() = default;
  virtual void OnDialed(LinkId link) = 0;  // the dialling side: established
  // `refused`: the host answered that nobody listens.
  virtual void OnDialFailed(LinkId link, bool refused) = 0;
  virtual void OnAccepted(LinkId link, bool is_peer_port) = 0;
  virtual void OnBytes(LinkId link, std::string bytes) = 0;
  virtual void OnLinkClosed(LinkId link) = 0;
};

class SimNetwork {
 public:
  SimNetwork(Scheduler* scheduler, uint64_t seed, FaultBook* faults);

  void AddHost(HostId id, Host* host);
  // A process that has died: its connections break, and nobody answers at its addresses.
  void SetUp(HostId id, bool up);
  // From now on this host gives up a connection to another node after so much silence.
  void SetPeerSilence(HostId id, Time silence) { peer_silence_[id.value() - 1] = silence; }

  // The link id is known at once; OnDialed or OnDialFailed follows, into a partition after
  // `patience`. The dial also fails if the round trip is longer than `rounds` times that.
  LinkId Dial(HostId from, HostId to, bool is_peer_port, Time patience = kSeconds, int rounds = 1);
  // Dials a stream that goes to the peer port, and that the other host takes for a client's.
  LinkId DialRelay(HostId from, HostId to);
  // Dials a stream that both hosts take for a peer link, with the timeouts of one.
  LinkId DialTrunk(HostId from, HostId to, Time patience, int rounds);
  // Returns the host at the other end of the link, or nullopt if both ends have closed it.
  [[nodiscard]] std::optional<HostId> OtherEnd(LinkId link, HostId host) const;
  // Tests a client port without a connection. `on_done` receives an error, or an empty string.
  void Probe(HostId from, HostId to, Time timeout, std::function<void(const char*)> on_done);
  void Send(LinkId link, HostId from, std::string bytes);
  // The same for what need not be frames; arrives as it is.
  void SendRaw(LinkId link, HostId from, std::string bytes);
  // The other side hears of it; the closer hears nothing more of this link.
  void Close(LinkId link, HostId from);

  // Hears of every whole frame that a node sends to a peer, as it is sent.
  std::function<void(HostId from, HostId to, absl::string_view frame)> on_peer_frame;

  // Hears of every stream that is established.
  std::function<void(HostId from, HostId to, bool is_trunk)> on_stream;

  // Returns an extra delay for bytes that are sent on a stream. Other connections overtake them.
  std::function<Time(HostId from, HostId to)> stream_delay;

  // From now on this host reaches no host but the balancer. Heal does not change that.
  void PutBehindBalancer(HostId host, HostId balancer) { balancer_of_[host] = balancer; }
  [[nodiscard]] bool IsBalancer(HostId host) const {
    return !balancer_of_.empty() && balancer_of_.begin()->second == host;
  }

  // Frames from and to this host do not come again. That includes later frames on its current
  // links, because a peer may not have noticed that they are broken.
  void ForgetFramesOf(HostId host);

  // -- faults --
  void Block(HostId from, HostId to) { PathOf(from, to).blocked = true; }
  void BlockBothWays(HostId a, HostId b);
  // Blocks every path from and to this host.
  void Isolate(HostId host);
  // A firewall passes only peer ports, in both directions. Other connections fall silent.
  void SetFirewall(HostId host, bool is_on);
  // Ends blocks: what waited in streams arrives.
  void Unblock(HostId from, HostId to);
  void UnblockAll();
  // Nothing on this path arrives before then; nothing is lost.
  void Clog(HostId from, HostId to, Time until);
  // So many bytes a second; 0: no limit.
  void SetBandwidth(HostId from, HostId to, uint64_t bytes_per_second);
  void SetLatency(HostId from, HostId to, Time latency) { PathOf(from, to).latency = latency; }
  // A longer peer frame never arrives, and blocks its connection until the sender gives up, as TCP
  // does with a wrong MTU. Hellos always fit.
  void SetFrameBytesMax(HostId from, HostId to, size_t bytes) {
    PathOf(from, to).frame_bytes_max = bytes;
  }
  // Breaks one established connection, or all of a host; false: there is none.
  bool ResetOne(Random* random);
  bool ResetAllOf(HostId host);
  // One established connection carries nothing from now on; after `until` both sides hear that it
  // is gone. False: there is none.
  bool HalfOpenOne(Random* random, Time until);
  // These two affect the trunk that `from` has dialled, and return false if there is none.
  bool BreakTrunk(HostId from, HostId to);
  // As in a proxy that hangs, the trunk carries neither bytes nor its close, and no kernel times out.
  // It breaks at `until`, or at EndTrunkStalls or Heal.
  bool StallTrunk(HostId from, HostId to, Time until);
  void EndTrunkStalls();
  // The machine is gone, and its connections carry nothing any more. Nobody is told; the others
  // find out by the silence.
  void Vanish(HostId host);
  // All paths as new; connections that look alive stay as they are. What a clog would still hold up
  // is lost with its connection.
  void Heal();

 private:
  struct Path {
    bool blocked = false;
    Time clogged_until = 0;
    Time latency = 0;
    size_t frame_bytes_max = SIZE_MAX;
    uint64_t bytes_per_second = 0;
    Time free_at = 0;  // of the bandwidth
  };
  struct Side {
    HostId host;
    bool hears = true;  // false: this side has closed, or is dead
    Time earliest = 0;  // no byte to this side arrives before: keeps streams in order
    std::vector<std::string> waiting;  // stream bytes that met a block
    std::optional<Time> stalled_at;    // since then these wait to be sent again
  };
  struct Link {
    Side sides[2];  // 0 dialled, 1 accepted
    bool is_peer = false;
    bool is_trunk = false;
    bool uses_client_port = false;
    bool is_established = false;
    bool is_dead = false;       // half open
    bool is_mute = false;       // the same, and no healing of the network mends or ends it
    bool is_forgotten = false;  // see ForgetFramesOf
    bool hides_close = false;   // see StallTrunk

    [[nodiscard]] bool is_peer_or_trunk() const { return is_peer || is_trunk; }
  };

  [[nodiscard]] Path& PathOf(HostId from, HostId to) {
    return paths_[(from.value() - 1) * hosts_.size() + (to.value() - 1)];
  }
  [[nodiscard]] bool IsBlocked(HostId from, HostId to) { return PathOf(from, to).blocked; }
  // Returns true if packets between these hosts are dropped on their way to or from a client port.
  [[nodiscard]] bool IsFiltered(HostId dialer, HostId target) const;
  [[nodiscard]] Host* HostAt(HostId id) { return hosts_[id.value() - 1]; }
  [[nodiscard]] bool IsUp(HostId id) const { return up_[id.value() - 1]; }
  Time Delay();
  // Returns the delay of a packet to this side of the link.
  Time DelayTo(const Link& link, int side);
  // When bytes sent now over this path arrive at the earliest.
  Time ArrivalOver(HostId from, HostId to, size_t bytes);
  void Establish(LinkId id);
  void FailDial(LinkId id, bool refused);
  void SendStream(LinkId id, Link& link, int to, std::string bytes);
  void SendFrame(LinkId id, Link& link, int to, std::string frame);
  void Replay(LinkId id, HostId from, HostId to, int side, const std::string& frame);
  // True: the connection broke in the middle of these bytes.
  bool MaybeTear(LinkId id, Link& link, int to, const std::string& bytes);
  void MaybeCorrupt(std::string* bytes);
  void Arrive(LinkId id, int to, std::string bytes);
  void ArriveWaiting(LinkId id, int to);
  void Stall(LinkId id, int to);
  void SendAgain(LinkId id, int to, Time pause);
  [[nodiscard]] Time SilenceOf(const Link& link, int side) const;
  void GiveUp(LinkId id, int side);
  void Break(LinkId id);
  void TellClosed(LinkId id, int side);
  // Zero: of any host.
  std::vector<LinkId> EstablishedOf(HostId host) const;
  [[nodiscard]] std::optional<LinkId> TrunkOf(HostId from, HostId to) const;

  Scheduler* const scheduler_;
  Random random_;
  FaultBook* const faults_;

  std::vector<Host*> hosts_;
  std::vector<bool> up_;
  std::vector<Time> peer_silence_;
  std::vector<Path> paths_;
  std::set<HostId> firewalled_;
  std::map<HostId, HostId> balancer_of_;
  uint64_t next_link_ = 1;
  std::map<LinkId, Link> links_;
  // Peer frames of the past, by path, to come again.
  std::map<std::pair<HostId, HostId>, std::vector<std::string>> old_frames_;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_NETWORK_H_
