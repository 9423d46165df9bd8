#include "server/net/node_runner.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/post.hpp>
#include <chrono>
#include <ctime>
#include <iterator>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/storage/failure.h"
#include "protocol/base/local_clock.h"
#include "protocol/base/system.h"

namespace lockd::net {
namespace {

namespace asio = boost::asio;

// CPU time of the calling thread.
int64_t ThreadCpuNs() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return int64_t{now.tv_sec} * 1'000'000'000 + now.tv_nsec;
}

// Linux counts blocks of 512 bytes.
uint64_t ProcessWrittenBytes() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  return static_cast<uint64_t>(usage.ru_oublock) * 512;
}

uint64_t ProcessCpuUs() {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto us = [](const timeval& t) {
    return static_cast<uint64_t>(t.tv_sec) * 1'000'000 + static_cast<uint64_t>(t.tv_usec);
  };
  return us(usage.ru_utime) + us(usage.ru_stime);
}

}  // namespace

LocalTime NodeRunner::Now() {
  return LocalClock::Now();
}

WallTime NodeRunner::WallNow() {
  return WallTime(std::chrono::duration_cast<std::chrono::milliseconds>(
                      std::chrono::system_clock::now().time_since_epoch())
                      .count());
}

NodeRunner::NodeRunner(asio::io_context* io, RunnerOptions options, Callbacks callbacks)
    : io_(io),
      options_(std::move(options)),
      callbacks_(std::move(callbacks)),
      client_listener_(io),
      peer_listener_(io),
      timer_(*io),
      stop_timer_(*io),
      read_buffer_(kReadBufferBytes),
      turn_times_(ThreadCpuNs) {}

NodeRunner::~NodeRunner() {
  if (disk_monitor_) disk_monitor_->Stop();
  if (executor_) executor_->Stop();
}

absl::Status NodeRunner::Listen() {
  if (!options_.tls.files.is_empty()) {
    identity_ = std::make_unique<TlsIdentity>(io_, options_.tls, callbacks_.on_note);
    absl::Status loaded = identity_->Load();
    if (!loaded.ok()) return loaded;
  }
  const absl::Status status = client_listener_.Open(options_.client_listen);
  return status.ok() ? peer_listener_.Open(options_.peer_listen) : status;
}

void NodeRunner::Start(std::unique_ptr<node::Node> node, storage::FileSystem* file_system,
                       std::unique_ptr<storage::LogStore> store,
                       std::unique_ptr<storage::SnapshotStore> snapshots) {
  node_ = std::move(node);
  executor_ = std::make_unique<StorageExecutor>(
      io_, file_system, std::move(store), std::move(snapshots),
      StorageExecutor::Callbacks{
          .on_write_done =
              [this](storage::LogWriteDone done) {
                if (OnWriteDone(done)) ScheduleTurn();
              },
          .on_read_done =
              [this](storage::LogReadDone done) {
                node_->OnReadDone(std::move(done));
                ScheduleTurn();
              },
          .on_snapshot_job_done =
              [this](const storage::SnapshotJobDone& done) {
                node_->OnSnapshotJobDone(done);
                ScheduleTurn();
              },
          .on_failed =
              [this](const absl::Status& status) {
                callbacks_.on_fatal({.exit_status = storage::ExitStatusOf(status),
                                     .message = std::string(status.message())});
              },
      });
  disk_monitor_ = MonitorFreeSpace(
      io_, file_system, options_.data_directory,
      [this](const absl::StatusOr<uint64_t>& free_bytes) { OnDiskMeasured(free_bytes); });
  const auto on_input = [this] { ScheduleTurn(); };
  if (options_.fast_write.count() > 0) {
    stand_in_ = std::make_unique<FallbackThread>(io_, options_.stand_in_after, on_input);
  }
  clients_ = std::make_unique<ClientConnections>(options_.client_limits, node_.get(), &read_buffer_,
                                                 on_input);
  inner_client_ = std::make_unique<InnerClient>(node_.get(), on_input);
  peers_ = std::make_unique<PeerTransport>(io_, options_.peer_limits, node_.get(), &read_buffer_,
                                           on_input);
  relays_ =
      std::make_unique<RelayConnections>(io_, options_.client_limits, clients_->open_sockets(),
                                         node_.get(), peers_.get(), &read_buffer_, on_input);
  probes_ = std::make_unique<AddressProbes>(
      io_, client_listener_.endpoint(),
      std::chrono::milliseconds(options_.peer_limits.connection.silence_ms_max),
      [this](NodeId member, std::string error) {
        node_->OnAddressProbed(member, std::move(error));
      });
  if (identity_ != nullptr) StartTls();
  client_listener_.Start([this](asio::ip::tcp::socket socket) {
    ++accepted_;
    NoticePause(Now());
    clients_->Accept(std::move(socket));
  });
  peer_listener_.AwaitFirstBytes();
  peer_listener_.Start([this](asio::ip::tcp::socket socket) {
    if (TakeRelayPreface(socket)) {
      clients_->Accept(std::move(socket), /*wants_node=*/true);
    } else {
      peers_->Accept(std::move(socket));
    }
  });
  ScheduleTurn();
}

void NodeRunner::StartTls() {
  // Half of the processors remain for the clients that are connected.
  const size_t threads = std::clamp<size_t>(std::thread::hardware_concurrency() / 2, 1, 4);
  client_handshakes_ = std::make_unique<Handshakes>(
      identity_.get(),
      HandshakeLimits{.under_way_max = options_.client_limits.displacing_from(),
                      .timeout = options_.handshake_patience,
                      .dial_timeout = options_.handshake_patience,
                      .threads = threads},
      clients_->open_sockets(), callbacks_.on_note);
  // A peer that this node dials is given up as soon as one that falls silent on a link.
  const std::chrono::milliseconds silence(options_.peer_limits.connection.silence_ms_max);
  peer_handshakes_ =
      std::make_unique<Handshakes>(identity_.get(),
                                   HandshakeLimits{.under_way_max = options_.peer_handshakes_max,
                                                   .timeout = options_.handshake_patience,
                                                   .dial_timeout = silence},
                                   std::make_shared<size_t>(0), callbacks_.on_note);
  clients_->Secure(client_handshakes_.get());
  relays_->Secure(client_handshakes_.get());
  peers_->Secure(peer_handshakes_.get());
  trust_sweep_ = std::make_unique<TrustSweep>(io_, identity_.get(), callbacks_.on_note);
  identity_->Start([this] {
    FrameConnections open;  // nodes first, because they can do the most harm
    peers_->AppendTo(&open);
    relays_->AppendTo(&open);
    clients_->AppendTo(&open);
    trust_sweep_->Start(std::move(open));
  });
}

void NodeRunner::ReadCertificatesAgain() {
  if (identity_ != nullptr) identity_->LookNow();
}

void NodeRunner::Stop(std::function<void()> done) {
  on_stopped_ = std::move(done);
  // Peers may still dial: the next leader needs this node's vote.
  client_listener_.Close();
  probes_->SetTargets({});
  node_->OnStop();
  ScheduleTurn();
  stop_timer_.expires_after(std::chrono::milliseconds(options_.stop_ms_max));
  stop_timer_.async_wait([this](boost::system::error_code error) {
    if (!error) Linger();
  });
}

void NodeRunner::Linger() {
  if (std::exchange(is_lingering_, true)) return;
  stop_timer_.expires_after(std::chrono::milliseconds(kStopLingerMs));
  stop_timer_.async_wait([this](boost::system::error_code error) {
    if (error) return;
    peer_listener_.Close();
    disk_monitor_->Stop();
    executor_->Stop();
    if (identity_ != nullptr) {
      identity_->Stop();
      client_handshakes_->CloseAll();
      peer_handshakes_->CloseAll();
    }
    clients_->CloseAll();
    relays_->CloseAll();
    peers_->CloseAll();
    on_stopped_();
  });
}

// ---- Turns

void NodeRunner::ScheduleTurn() {
  if (is_turn_scheduled_) return;
  BeginTurn();
  // Behind everything that is ready now.
  asio::post(*io_, [this] { RunTurn(); });
}

void NodeRunner::BeginTurn() {
  is_turn_scheduled_ = true;
  const LocalTime now = Now();
  turn_times_.Begin(now);
  NoticePause(now);
  if (now - measured_at_ > kMetricsAgeMs * kNanosPerMilli) {
    measured_at_ = now;
    RefreshMetrics();
    RefreshProblems();
    RefreshProbes();
  }
}

void NodeRunner::RunTurn() {
  std::optional<storage::LogWrite> own_write;
  EndTurn(&own_write);
  if (own_write) WriteHere(*own_write);
  if (actions_.next_wakeup <= turn_at_) ScheduleTurn();
}

void NodeRunner::EndTurn(std::optional<storage::LogWrite>* own_write) {
  clients_->ResumePaused();
  is_turn_scheduled_ = false;
  // Some machines' clocks differ a little from one processor to the next.
  turn_at_ = std::max(turn_at_, Now());
  node_->OnTime(turn_at_, WallNow());
  CarryOut(own_write);
  turn_times_.End(Now());
}

void NodeRunner::WriteHere(const storage::LogWrite& write) {
  std::optional<storage::LogWriteDone> done;
  stand_in_->Cover([&] { done = executor_->WriteHere(write); });
  // Only now, or a write that was submitted meanwhile could be reported before this one.
  if (!done || !executor_->ReturnLog() || !OnWriteDone(*done) || is_turn_scheduled_) return;
  // The replies leave before the next poll. A further write goes to a log thread, so that the
  // sockets wait for one write at most.
  BeginTurn();
  EndTurn(nullptr);
}

bool NodeRunner::OnWriteDone(const storage::LogWriteDone& done) {
  last_write_ns_ = done.took_ns;
  node_->OnWriteDone(done);
  // A follower acknowledges before it does anything else, and mostly has nothing else to do.
  const bool follows = node_->raft().role() == raft::Role::kFollower;
  if (follows) CarryOut();
  return !follows || actions_.next_wakeup <= turn_at_;
}

bool NodeRunner::IsForTheLoop(const node::DiskJob& job) const {
  const auto* const write = std::get_if<storage::LogWrite>(&job);
  if (write == nullptr || std::chrono::nanoseconds(last_write_ns_) >= options_.fast_write)
    return false;
  size_t bytes = 0;
  for (const raft::Entry& entry : write->entries) bytes += entry.size_bytes();
  const raft::Raft& raft = node_->raft();
  if (!raft.is_leader()) return bytes <= node::kAppendBytesMax;
  const bool is_sole_voter = raft.configuration().voters.size() == 1;
  return bytes <= (is_sole_voter ? kSoleVotersOwnBytesMax : kLeadersOwnBytesMax);
}

void NodeRunner::CarryOut(std::optional<storage::LogWrite>* own_write) {
  node::NodeActions& actions = actions_;
  node_->TakeActions(&actions);
  cluster_id_.store(node_->announced_cluster_id(), std::memory_order_relaxed);
  is_level_too_low_.store(node_->follows_below_min_level(), std::memory_order_relaxed);
  for (const node::NodeNote& note : actions.notes) callbacks_.on_note(note);
  for (const node::Fields& line : actions.audit) callbacks_.on_audit(line);
  if (actions.fatal) {
    SendOwed(owed_.size());  // what was said before, such as that this node has been removed
    // One that is just being finished would escape being set aside.
    if (actions.fatal->last_right) executor_->Stop();
    callbacks_.on_fatal(*actions.fatal);
  }
  for (const node::PeerOutput& output : actions.peers) peers_->Carry(output);
  for (const node::PeerDial& dial : actions.dials) peers_->Dial(dial);
  for (const node::TrunkDial& dial : actions.trunk_dials) peers_->Dial(dial);
  if (own_write != nullptr && actions.disk.size() == 1 && IsForTheLoop(actions.disk.front()) &&
      executor_->BorrowLog()) {
    *own_write = std::get<storage::LogWrite>(std::move(actions.disk.front()));
    actions.disk.clear();
  }
  for (node::DiskJob& job : actions.disk) {
    std::visit([this](auto& each) { executor_->Submit(std::move(each)); }, job);
  }
  for (storage::SnapshotJob& job : actions.snapshot_jobs) executor_->Submit(std::move(job));
  for (node::Discard& state : actions.discards) executor_->Destroy(std::move(state));
  for (const node::RelayOutput& output : actions.relays) {
    clients_->MakeRoom();
    relays_->Carry(output);
  }
  SendToClients();
  if (actions.has_stopped && on_stopped_) Linger();
  ArmTimer(actions.next_wakeup);
}

void NodeRunner::SendToClients() {
  std::vector<node::ClientOutput>& outputs = actions_.clients;
  if (owed_.empty() && outputs.size() <= options_.sends_at_once_max) {
    for (const node::ClientOutput& output : outputs) SendToClient(output);
    inner_client_->EndBatch();
    return;
  }
  std::move(outputs.begin(), outputs.end(), std::back_inserter(owed_));
  // One for each client may wait. Clients that ask faster than they are answered make turns longer,
  // and not the queue.
  const size_t excess = owed_.size() - std::min(owed_.size(), clients_->size());
  SendOwed(actions_.has_stopped ? owed_.size() : std::max(options_.sends_at_once_max, excess));
}

void NodeRunner::SendToClient(const node::ClientOutput& output) {
  if (InnerClient::Owns(output.connection)) {
    inner_client_->Carry(output);
  } else {
    clients_->Carry(output);
  }
}

void NodeRunner::SendOwed(size_t sends_max) {
  for (; sends_max > 0 && !owed_.empty(); --sends_max) {
    SendToClient(owed_.front());
    owed_.pop_front();
  }
  inner_client_->EndBatch();
  if (owed_.empty() || std::exchange(is_sending_on_, true)) return;
  asio::post(*io_, [this] {
    is_sending_on_ = false;
    SendOwed(options_.sends_at_once_max);
  });
}

void NodeRunner::NoticePause(LocalTime now) {
  constexpr int64_t kPauseNs = 1'000 * kNanosPerMilli;
  if (timer_at_ <= now - kPauseNs && std::exchange(missed_timer_at_, timer_at_) != timer_at_)
    clients_->OnPause();
}

void NodeRunner::ArmTimer(LocalTime wakeup) {
  if (wakeup <= turn_at_) return;  // a turn follows at once
  // A timer that is due earlier stays: its turn finds out that nothing is due. Moving it at each
  // turn would cost more.
  if (wakeup >= timer_at_) return;
  timer_at_ = wakeup;
  // It follows NTP's slewing. If it fires too early, the turn finds out and sets it again.
  timer_.expires_after(std::chrono::nanoseconds(std::max<int64_t>(wakeup - Now(), 0)));
  timer_.async_wait([this](boost::system::error_code error) {
    if (error) return;  // moved to an earlier time
    NoticePause(Now());
    timer_at_ = kNeverLocal;
    ScheduleTurn();
  });
}

void NodeRunner::RefreshMetrics() {
  MetricValues& metrics = node_->metrics();
  metrics.Set("longest_turn_wall_us", turn_times_.longest_wall_us());
  metrics.Set("longest_turn_cpu_us", turn_times_.longest_cpu_us());
  metrics.Set("rss_bytes", sys::ResidentBytes());
  metrics.Set("process_cpu_us", ProcessCpuUs());
  metrics.Set("process_written_bytes", ProcessWrittenBytes());
  metrics.Set("client_connections", clients_->size() + node_->channels());
  metrics.Set("spare_connections", clients_->spares());
  if (identity_ != nullptr) MeasureTls(metrics);
  if (callbacks_.on_measure) callbacks_.on_measure(metrics);
}

void NodeRunner::MeasureTls(MetricValues& metrics) {
  const Handshakes::Counts& clients = client_handshakes_->counts();
  const Handshakes::Counts& peers = peer_handshakes_->counts();
  metrics.Set("tls_handshakes", clients.completed + peers.completed);
  metrics.Set("tls_resumptions", clients.resumed);
  metrics.Set("tls_failures", clients.failed + peers.failed);
  identity_->SetMetrics(&metrics);
  identity_->SetProblems(&node_->problems());
  node_->OnCertificateSeconds(identity_->UsableSeconds());
}

void NodeRunner::RefreshProblems() {
  Problems& problems = node_->problems();
  const size_t open = *clients_->open_sockets() + node_->admitted_channels();
  const size_t limit = options_.client_limits.connections_max;
  problems.Clear("connection_limit_reached");
  problems.Clear("connection_limit_near");
  if (IsNearLimit(open, limit)) {
    problems.Set(
        open >= limit ? ProblemId("connection_limit_reached") : ProblemId("connection_limit_near"),
        absl::StrCat(
            std::min(open, limit), " of ", limit,
            " client connections are in use; raise --client-connections-max and ulimit -n"));
  }
  std::string failure = client_listener_.RecentFailure();
  if (failure.empty()) failure = peer_listener_.RecentFailure();
  problems.Set("accept_failed",
               failure.empty() ? "" : "a connection could not be accepted at " + failure);
  problems.Set("disk_stalled",
               executor_->FileWorkMs() > kFileStallMs
                   ? "work on a snapshot or a spare log segment does not complete; check the disk"
                   : "");
  if (callbacks_.on_check) callbacks_.on_check(problems);
}

void NodeRunner::RefreshProbes() {
  if (on_stopped_) return;
  if (std::exchange(accepted_, 0) >= kAcceptBurst || !client_listener_.RecentFailure().empty()) {
    node_->OnClientPortOverload();
  }
  probes_->SetTargets(node_->ProbeTargets());
}

void NodeRunner::OnDiskMeasured(const absl::StatusOr<uint64_t>& free_bytes) {
  if (!free_bytes.ok()) {
    callbacks_.on_note({true, absl::StrCat("cannot measure the free disk space: ",
                                           std::string(free_bytes.status().message()))});
    return;
  }
  node_->OnFreeBytes(*free_bytes);
  ScheduleTurn();
}

}  // namespace lockd::net
