// NodeRunner: the loop around a node. Feeds it, takes its actions once per turn, and carries them
// out.
//
// A turn begins with the first input (a frame, a completion, a timer) and ends after everything
// that was ready with it has been fed: then the clocks are read, the node gets the time, and its
// actions go out, peers first (a follower's sync runs beside the leader's own), then the disk, then
// clients, with one send for each connection. So all that arrives together becomes one batch.
//
// A write to a fast disk is the last thing of its turn, and the loop's own thread makes it
// (fallback_thread.h). Only a leader with many commands leaves it to a log thread: it has more to
// read.
//
// After a failover, or when many wait for one entry, a turn answers thousands of clients. It sends
// to some of them; the rest follow in order, a few at a time, between other work.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_NODE_RUNNER_H_
#define LOCKD_SERVER_NET_NODE_RUNNER_H_

#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/storage/file_system.h"
#include "consensus/storage/log_store.h"
#include "consensus/storage/snapshot/snapshot_store.h"
#include "protocol/base/text.h"
#include "protocol/base/time.h"
#include "server/net/address_probes.h"
#include "server/net/client_connections.h"
#include "server/net/disk_monitor.h"
#include "server/net/fallback_thread.h"
#include "server/net/handshakes.h"
#include "server/net/inner_client.h"
#include "server/net/listener.h"
#include "server/net/peer_transport.h"
#include "server/net/relay_connections.h"
#include "server/net/storage_executor.h"
#include "server/net/tls_identity.h"
#include "server/net/trust_sweep.h"
#include "server/net/turn_times.h"
#include "server/node/node.h"

namespace lockd::net {

struct RunnerOptions {
  HostPort client_listen;
  HostPort peer_listen;
  ClientLimits client_limits;
  PeerLimits peer_limits;
  TlsSettings tls;  // without files: plain TCP
  std::chrono::milliseconds handshake_patience{5'000};
  size_t peer_handshakes_max = 64;
  std::string data_directory;     // whose free space is watched
  size_t sends_at_once_max = 64;  // to clients; more wait for the next round of the loop
  int64_t stop_ms_max = 1'000;    // how long the node may take to hand over when it is to stop
  // The loop makes a write itself if the last one took less than this. Zero: never. FallbackThread
  // says what that asks of the io_context.
  std::chrono::microseconds fast_write{0};
  std::chrono::milliseconds stand_in_after{5};
};

class NodeRunner {
 public:
  struct Callbacks {
    std::function<void(const node::NodeNote&)> on_note;
    // The process must end. From the loop (a node's Fatal) or a log thread (a failed write or
    // sync): does not return.
    // When a node's state was wrong, nothing touches its snapshots any more.
    std::function<void(const node::Fatal&)> on_fatal;
    // Needed if the node audits.
    std::function<void(const node::Fields&)> on_audit{};
    // Now and then: for what the rest of the process counts.
    std::function<void(MetricValues&)> on_measure{};
    // Called as often, to set and clear the problems of the rest of the process.
    std::function<void(Problems&)> on_check{};
  };

  // `io` and `file_system` outlive the runner.
  NodeRunner(boost::asio::io_context* io, RunnerOptions options, Callbacks callbacks);
  ~NodeRunner();
  NodeRunner(const NodeRunner&) = delete;
  NodeRunner& operator=(const NodeRunner&) = delete;

  // Reads the certificates and binds both ports. Before Start, so that what is wrong with them is
  // noticed before anything else happens.
  [[nodiscard]] absl::Status Listen();
  [[nodiscard]] const Listener& client_listener() const { return client_listener_; }
  [[nodiscard]] const Listener& peer_listener() const { return peer_listener_; }
  // Null: plain TCP.
  [[nodiscard]] const TlsIdentity* identity() const { return identity_.get(); }
  // Zero before Start.
  [[nodiscard]] raft::Term term() const { return node_ ? node_->raft().term() : raft::Term{}; }

  // Takes the node over and begins to serve.
  void Start(std::unique_ptr<node::Node> node, storage::FileSystem* file_system,
             std::unique_ptr<storage::LogStore> store,
             std::unique_ptr<storage::SnapshotStore> snapshots);
  // If they have changed, new connections use them.
  void ReadCertificatesAgain();
  // Orderly: a leader hands over, clients are told to go elsewhere; `done` is called when what they
  // are owed has been sent, or after a while.
  void Stop(std::function<void()> done);

  // For what else this process has to say about its node: from Start on.
  [[nodiscard]] InnerClient& inner_client() { return *inner_client_; }
  [[nodiscard]] const node::Node& node() const { return *node_; }

  // The clock of all LocalTime in this process.
  [[nodiscard]] static LocalTime Now();
  [[nodiscard]] static WallTime WallNow();
  // Returns the id that the node announces to clients, or zero. Any thread may call it.
  [[nodiscard]] ClusterId cluster_id() const { return cluster_id_; }
  // Returns Node::follows_below_min_level. Any thread may call it.
  [[nodiscard]] bool is_level_too_low() const { return is_level_too_low_; }

 private:
  void StartTls();
  void MeasureTls(MetricValues& metrics);
  void ScheduleTurn();
  void BeginTurn();
  // Ends the turn, and makes its write if that is for the loop.
  void RunTurn();
  // Gives the node the time and calls CarryOut.
  void EndTurn(std::optional<storage::LogWrite>* own_write);
  // All but `own_write`, if that is not null and the turn has one that the loop should make itself.
  void CarryOut(std::optional<storage::LogWrite>* own_write = nullptr);
  [[nodiscard]] bool IsForTheLoop(const node::DiskJob& job) const;
  void WriteHere(const storage::LogWrite& write);
  // Returns true if the node needs a turn.
  [[nodiscard]] bool OnWriteDone(const storage::LogWriteDone& done);
  void SendToClients();
  void SendToClient(const node::ClientOutput& output);
  // Sends to clients what waits for them, the oldest first: at most so many, the rest by and by.
  void SendOwed(size_t sends_max);
  // Call this before the first work after the process may have been stopped.
  void NoticePause(LocalTime now);
  void ArmTimer(LocalTime wakeup);
  void RefreshMetrics();
  void RefreshProblems();
  void RefreshProbes();
  // What is owed to others leaves as far as their sockets take it; then `on_stopped_`.
  void Linger();
  void OnDiskMeasured(const absl::StatusOr<uint64_t>& free_bytes);

  static constexpr size_t kReadBufferBytes = 256 * 1024;
  static constexpr size_t kLeadersOwnBytesMax = 256;  // of a write: a command or two
  // A sole voter commits nothing during its write, and reads so few commands in less time than two
  // thread switches take.
  static constexpr size_t kSoleVotersOwnBytesMax = 2'048;
  static constexpr int64_t kMetricsAgeMs = 200;
  static constexpr int64_t kFileStallMs = 5'000;
  // So many connections between two refreshes may have overflowed the shortest usual listen queue.
  static constexpr size_t kAcceptBurst = 128;
  static constexpr int kStopLingerMs = 100;

  boost::asio::io_context* const io_;
  const RunnerOptions options_;
  const Callbacks callbacks_;

  Listener client_listener_;
  Listener peer_listener_;
  boost::asio::steady_timer timer_;
  boost::asio::steady_timer stop_timer_;  // the bound on the hand-over, then the lingering
  LocalTime timer_at_ = kNeverLocal;      // when timer_ is due; never: not armed
  LocalTime missed_timer_at_;             // the timer that has revealed the last pause
  std::vector<char> read_buffer_;

  // From Start on, in order of dependency.
  std::unique_ptr<TlsIdentity> identity_;  // null, as the next two: plain TCP
  std::unique_ptr<Handshakes> client_handshakes_;
  // Apart from those of clients, so that no crowd of them delays an election.
  std::unique_ptr<Handshakes> peer_handshakes_;
  std::unique_ptr<node::Node> node_;
  std::unique_ptr<StorageExecutor> executor_;
  std::unique_ptr<FallbackThread> stand_in_;  // null: the loop makes no write
  std::unique_ptr<DiskMonitor> disk_monitor_;
  std::unique_ptr<ClientConnections> clients_;
  std::unique_ptr<InnerClient> inner_client_;
  std::unique_ptr<PeerTransport> peers_;
  std::unique_ptr<RelayConnections> relays_;
  std::unique_ptr<TrustSweep> trust_sweep_;  // null without TLS
  std::unique_ptr<AddressProbes> probes_;

  node::NodeActions actions_;  // of the last turn
  // In the order in which the node said it, closes included, so that none overtakes another.
  std::deque<node::ClientOutput> owed_;
  std::atomic<ClusterId> cluster_id_;
  std::atomic<bool> is_level_too_low_ = false;
  bool is_sending_on_ = false;  // the next round is posted

  std::function<void()> on_stopped_;  // set while the node is stopping
  bool is_lingering_ = false;

  int64_t last_write_ns_ = 0;  // how long it took
  bool is_turn_scheduled_ = false;
  LocalTime turn_at_;  // what the node was told last; never goes back
  TurnTimes turn_times_;
  LocalTime measured_at_;
  size_t accepted_ = 0;  // client connections since then
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_NODE_RUNNER_H_
