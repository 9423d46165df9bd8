#include "tests/sim/simulation.h"

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "tests/sim/bounds.h"
#include "tests/sim/checks/hold_ledger.h"
#include "tests/sim/client_checks.h"
#include "tests/sim/convergence.h"
#include "tests/sim/fault_injector.h"
#include "tests/sim/gone_callers.h"
#include "tests/sim/grown_cluster.h"
#include "tests/sim/lasting_fault.h"
#include "tests/sim/ledgers.h"
#include "tests/sim/log_checker.h"
#include "tests/sim/restorer.h"
#include "tests/sim/sim_balancer.h"
#include "tests/sim/sim_client.h"
#include "tests/sim/sim_flooder.h"
#include "tests/sim/sim_network.h"
#include "tests/sim/sim_node.h"
#include "tests/sim/sim_reader.h"
#include "tests/sim/sim_simple_client.h"
#include "tests/sim/sim_watcher.h"
#include "tests/sim/single_faults.h"
#include "tests/sim/stored_log.h"
#include "tests/sim/stranger.h"

namespace lockd::sim {
namespace {

constexpr Time kFormationTime = 10 * kSeconds;
// More, when a restored cluster must not go on in the minute of its backup's last number.
constexpr Time kClocksMinute = 61 * kSeconds;

Swarm SwarmOfSeed(Random* random, uint64_t seed) {
  if (seed >= GrownCluster::kFirstSeed) return GrownCluster::SwarmOf(seed);
  if (seed >= GoneCallers::kFirstSeed) return GoneCallers::SwarmOf(seed);
  if (seed >= SingleFaults::kFirstSeed) return SingleFaults::SwarmOf(seed);
  return seed >= LastingFault::kFirstSeed ? LastingFault::SwarmOf(seed) : Swarm::Draw(random, seed);
}

class Simulation {
 public:
  explicit Simulation(const SimOptions& options);

  SimReport Run();

 private:
  void BuildNodes();
  void BuildClients();
  void BuildWatcher();
  void BuildHttpCallers();
  // Repeats the request until the session has ended.
  void GiveBack(SessionId lost, const std::string& nonce);
  [[nodiscard]] HostId BalancerHost() const;
  void RunUntil(Time deadline);
  // Runs until `done` says so; a bug if it does not by `deadline`.
  template <typename Done>
  void RunUntilDone(Time deadline, const char* what, Done done);

  void Form();
  void StartFromStoredLog();
  void AwaitFormation(Time deadline);
  void RunWithFaults();
  void Restore();
  void BeginEra(const Backup& backup);
  [[nodiscard]] LogChecker& log() const { return *logs_.back(); }
  [[nodiscard]] Ledgers& ledgers() const { return *ledgers_.back(); }
  [[nodiscard]] std::vector<NodeId> Founders() const;
  [[nodiscard]] Convergence::Run Parts();

  void AfterTurn(const SimNode& node);
  // When the log has raised the feature level.
  void CheckFeatureLevel();
  // The version before cannot go on in this cluster: it gets this one.
  void PutUpToDate(SimNode& node) const;
  // Null: a client's, or another stranger's.
  [[nodiscard]] const SimNode* NodeAt(HostId host) const;
  [[nodiscard]] std::string DescribeAll() const;
  [[nodiscard]] SimReport Report() const;

  void Mix(uint64_t value) { hash_ = (hash_ ^ value) * 0x9e3779b97f4a7c15u + (hash_ >> 29); }
  void Trace(const std::string& text) const;
  [[nodiscard]] std::function<void(const std::string&)> Tracer() const;

  const SimOptions options_;
  Random random_;
  const Swarm swarm_;
  Scheduler scheduler_;
  FaultBook faults_;
  SimNetwork network_;
  std::vector<std::unique_ptr<SimNode>> nodes_;
  std::vector<std::unique_ptr<SimClient>> clients_;
  std::vector<std::unique_ptr<SimSimpleClient>> simple_clients_;
  std::vector<std::unique_ptr<SimHttpCaller>> http_callers_;
  std::vector<ClientProcess*> all_clients_;  // all three kinds
  std::unique_ptr<Stranger> stranger_;
  std::unique_ptr<SimReader> reader_;
  std::unique_ptr<SimWatcher> watcher_;  // null: this run has none
  std::optional<SimBalancer> balancer_;
  std::optional<SimFlooder> flooder_;
  std::unique_ptr<Restorer> restorer_;
  std::unique_ptr<FaultInjector> injector_;
  ClientChecks client_checks_;
  HoldLedger holds_;
  CallerLedger callers_;
  // One of each era, the present one last.
  std::vector<std::unique_ptr<Ledgers>> ledgers_;
  std::vector<std::unique_ptr<LogChecker>> logs_;
  std::set<ClusterId> clusters_;
  std::optional<LastingFault> lasting_fault_;
  std::optional<Convergence> convergence_;  // once the faults have stopped
  uint64_t operations_ = 0;
  uint32_t feature_level_ = 1;  // of the committed log
  uint64_t hash_ = 0;
};

Simulation::Simulation(const SimOptions& options)
    : options_(options),
      random_(options.seed),
      swarm_(SwarmOfSeed(&random_, options.seed)),
      faults_(swarm_, random_.Next(), options.omit_faults),
      network_(&scheduler_, random_.Next(), &faults_),
      client_checks_(&scheduler_, &all_clients_) {
  logs_.push_back(std::make_unique<LogChecker>(LogChecker::Listeners{
      .on_committed = [this](const raft::Entry& entry) { ledgers().OnCommitted(entry); },
      .on_session_expired = [this](SessionId session) { client_checks_.OnSessionExpired(session); },
      .on_hold_ended = [this](const std::string& lock,
                              FencingToken token) { client_checks_.OnHoldEnded(lock, token); },
      .on_freed_now =
          [this](FencingToken token) {
            client_checks_.OnFreedNow(token, scheduler_.now() + swarm_.LongestSession());
          },
      .on_applied =
          [this](raft::Index index, const state::Batch* batch, const state::ApplyResult& result) {
            holds_.Applied(batch, result, scheduler_.now());
            if (watcher_ != nullptr) watcher_->OnCommitted(index.value(), result.changes);
          }}));
  BuildNodes();
  BuildClients();
  stranger_ = std::make_unique<Stranger>(
      &scheduler_, &network_, HostId(nodes_.size() + swarm_.clients + 1), random_.Next());
  reader_ = std::make_unique<SimReader>(
      &scheduler_, &network_,
      SimReader::Options{
          .host = HostId(nodes_.size() + swarm_.clients + 2),
          .seed = random_.Next(),
          .nodes = swarm_.nodes,
          .locks = swarm_.locks,
          .era = [this] { return client_checks_.eras().era(); },
          .on_answer =
              [this](const std::string& lock, Time asked_at, size_t era, FencingToken owner) {
                client_checks_.OnOwnerRead(lock, asked_at, era, owner);
              },
          .on_stale_answer =
              [this](const std::string& lock, size_t era, uint64_t applied_index,
                     FencingToken owner) {
                logs_.at(era)->OnStaleRead(lock, raft::Index(applied_index), owner);
              }});
  restorer_ = std::make_unique<Restorer>(
      Restorer::World{&scheduler_, &network_, &faults_, &nodes_, &clients_,
                      [this] { return client_checks_.eras().era(); },
                      [this](const Backup& backup) {
                        logs_.at(backup.era)->CheckBackup(backup.base, backup.digest);
                      }},
      swarm_, HostId(nodes_.size() + swarm_.clients + 3), options.seed, Tracer());
  simple_clients_ = MakeSimpleClients(&scheduler_, &network_, &faults_, options.seed,
                                      {.host = HostId(nodes_.size() + swarm_.clients + 4),
                                       .swarm = swarm_,
                                       .nodes = nodes_.size(),
                                       .listener = &client_checks_,
                                       .omitted_operations = options.omit_operations,
                                       .operations = &operations_,
                                       .trace = Tracer()});
  for (const auto& client : simple_clients_) all_clients_.push_back(client.get());
  if (swarm_.caches_and_elects) BuildWatcher();
  balancer_.emplace(&network_, BalancerHost(), nodes_.size());
  flooder_.emplace(&scheduler_, &network_, HostId(BalancerHost().value() + 1));
  BuildHttpCallers();
  injector_ = std::make_unique<FaultInjector>(
      FaultInjector::World{
          &scheduler_, &network_, &faults_, &nodes_, &clients_, &simple_clients_, stranger_.get(),
          &*flooder_,
          [this]() -> const std::vector<state::Member>& { return log().reference().members(); },
          [this] { restorer_->SaveBackup(); }, [this] { restorer_->AskForLoss(); }},
      swarm_, random_.Next(), Tracer());
}

const SimNode* Simulation::NodeAt(HostId host) const {
  const auto found = std::find_if(nodes_.begin(), nodes_.end(),
                                  [host](const auto& node) { return node->host() == host; });
  return found == nodes_.end() ? nullptr : found->get();
}

void Simulation::BuildNodes() {
  std::vector<state::Member> members;
  for (uint64_t i = 1; i <= swarm_.nodes; ++i) {
    members.push_back({.node_id = NodeId(i), .peer_address = absl::StrCat("node-", i, ":7421")});
  }
  ledgers_.push_back(std::make_unique<Ledgers>(&scheduler_, Founders()));
  network_.on_peer_frame = [this](HostId from, HostId to, absl::string_view frame) {
    // What an acceptor answers to a stranger is none of the nodes' business.
    const SimNode* const sender = NodeAt(from);
    const SimNode* const receiver = NodeAt(to);
    if (sender == nullptr || receiver == nullptr) return;
    // A machine that lost its disk may join anew, if it had not been let in before.
    if (!sender->is_wiped() && !receiver->is_wiped()) {
      ledgers().OnPeerFrame(sender->node_id(), receiver->node_id(), frame);
    }
  };
  for (uint64_t i = 1; i <= swarm_.nodes + swarm_.spares; ++i) {
    SimNode::Options node;
    node.host = HostId(i);
    node.node_id = NodeId(i);
    node.peer_address = absl::StrCat("node-", i, ":7421");
    node.is_spare = i > swarm_.nodes;
    if (swarm_.is_restored()) node.wall_start_ms = Restorer::kWallStartMs;
    if (swarm_.begins_as_version_before()) node.version = kVersionBefore;
    node.members = members;
    node.seed = random_.Next();
    node.swarm = swarm_;
    node.tune = [this](node::NodeOptions* tuned) {
      tuned->bootstrap_settings.cleanup_holds_max = swarm_.cleanup_holds_max;
    };
    node.after_turn = [this](SimNode& turned) { AfterTurn(turned); };
    node.on_write_begins = [this](NodeId id, const storage::LogWrite& write) {
      ledgers().OnWriteBegins(id, write);
    };
    node.on_durable = [this](NodeId id, const storage::LogWrite& write) {
      ledgers().OnDurable(id, write);
    };
    node.on_snapshots_kept = [this](NodeId id, const std::vector<raft::SnapshotId>& kept) {
      ledgers().OnSnapshotsKept(id, kept);
    };
    node.on_restored = [this](NodeId id, const raft::LogBase& base) {
      ledgers().OnRestored(id, base);
    };
    node.on_recovered = [this](NodeId id, const raft::RecoveredLog& log) {
      ledgers().OnRecovered(id, log);
    };
    node.on_removed = [this](SimNode& removed) {
      LOCKD_CHECK(!log().IsMember(removed.node_id()), "RemovedIsNoMember: node ", removed.node_id(),
                  " leaves the cluster that it belongs to");
    };
    node.on_exit = [this](SimNode& exited) { injector_->OnExit(exited); };
    node.trace = Tracer();
    nodes_.push_back(std::make_unique<SimNode>(&scheduler_, &network_, &faults_, std::move(node)));
  }
}

std::vector<NodeId> Simulation::Founders() const {
  std::vector<NodeId> founders;
  for (uint64_t i = 1; i <= swarm_.nodes; ++i) founders.emplace_back(i);
  return founders;
}

void Simulation::BuildClients() {
  std::vector<std::string> endpoints;
  for (const auto& node : nodes_) {
    endpoints.push_back(absl::StrCat("node-", node->node_id(), ":7420"));
  }
  for (uint64_t i = 1; i <= swarm_.clients; ++i) {
    SimClient::Options client;
    client.host = HostId(nodes_.size() + i);
    client.seed = random_.Next();
    client.swarm = swarm_;
    client.endpoints = endpoints;
    if (i <= swarm_.balanced_clients) {
      client.endpoints = {absl::StrCat("node-", BalancerHost(), ":7420")};
      network_.PutBehindBalancer(client.host, BalancerHost());
    }
    constexpr std::array kSpares = {SimClient::Spares::kNone, SimClient::Spares::kAsWithTls,
                                    SimClient::Spares::kStandbys, SimClient::Spares::kAsWithTls};
    if (swarm_.has_spare_connections) client.spares = kSpares[(options_.seed + i) % kSpares.size()];
    client.listener = &client_checks_;
    client.holds = &holds_;
    client.omitted_operations = options_.omit_operations;
    client.operations = &operations_;
    client.trace = Tracer();
    client.give_back = [this](SessionId lost, const std::string& nonce) { GiveBack(lost, nonce); };
    clients_.push_back(
        std::make_unique<SimClient>(&scheduler_, &network_, &faults_, std::move(client)));
    all_clients_.push_back(clients_.back().get());
  }
}

void Simulation::GiveBack(SessionId lost, const std::string& nonce) {
  if (!log().reference().SessionIsLive(lost)) return;
  for (const auto& node : nodes_) {
    if (node->is_up() && node->node().is_serving()) stranger_->GiveBack(node->host(), lost, nonce);
  }
  scheduler_.After(500 * kMillis, [this, lost, nonce] { GiveBack(lost, nonce); });
}

// They do not use the network, so they share a host that it knows.
void Simulation::BuildHttpCallers() {
  for (uint64_t i = 1; i <= swarm_.http_callers; ++i) {
    const SimHttpCaller::Options caller{.host = stranger_->host(),
                                        .number = i,
                                        .seed = random_.Next(),
                                        .nodes = &nodes_,
                                        .listener = &client_checks_,
                                        .ledger = &callers_,
                                        .trace = Tracer()};
    http_callers_.push_back(std::make_unique<SimHttpCaller>(&scheduler_, caller));
    all_clients_.push_back(http_callers_.back().get());
  }
}

// Only the flooder comes after it.
HostId Simulation::BalancerHost() const {
  return HostId(nodes_.size() + swarm_.clients + swarm_.simple_clients + 4 +
                (swarm_.caches_and_elects ? 1 : 0));
}

// Its host comes after the clients, the stranger, the reader and the operator.
void Simulation::BuildWatcher() {
  const SimWatcher::Options watcher{.host = HostId(nodes_.size() + all_clients_.size() + 4),
                                    .seed = random_.Next(),
                                    .nodes = nodes_.size()};
  watcher_ = std::make_unique<SimWatcher>(&scheduler_, &network_, watcher);
}

std::function<void(const std::string&)> Simulation::Tracer() const {
  if (!options_.trace) return {};
  return [this](const std::string& text) { Trace(text); };
}

void Simulation::Trace(const std::string& text) const {
  if (!options_.trace) return;
  options_.trace(absl::StrCat(scheduler_.now() / kMillis, ".", scheduler_.now() / kMicros % 1000,
                              " ms  ", text));
}

SimReport Simulation::Run() {
  Form();
  for (ClientProcess* const client : all_clients_) client->Start();
  faults_.set_on(true);
  injector_->Start();
  reader_->Start();
  if (options_.seed < LastingFault::kFirstSeed) {
    RunWithFaults();
  } else if (options_.seed < SingleFaults::kFirstSeed) {
    lasting_fault_.emplace(Parts(), options_.seed).Demand();
  } else if (options_.seed < GoneCallers::kFirstSeed) {
    SingleFaults(Parts(), *flooder_, options_.seed).Demand();
  } else if (options_.seed < GrownCluster::kFirstSeed) {
    GoneCallers(Parts(), http_callers_, *stranger_, callers_).Demand();
  } else {
    GrownCluster(Parts(), *stranger_).Demand();
  }
  injector_->Stop();
  faults_.set_on(false);
  convergence_.emplace(Parts()).Demand();
  reader_->Stop();
  client_checks_.CheckHistories();
  return Report();
}

SimReport Simulation::Report() const {
  SimReport report;
  report.hash = hash_ ^ client_checks_.hash();
  report.simulated = scheduler_.now();
  report.events = scheduler_.events_run();
  for (const auto& log : logs_) report.committed += log->committed();
  for (const ClientProcess* const client : all_clients_) {
    report.acquires += client->counts().acquires;
    report.operations += client->counts().acquires + client->counts().releases;
    report.losses += client->counts().losses;
  }
  report.nodes_lost = restorer_->nodes_lost();
  for (const auto& node : nodes_) report.nodes_lost += node->is_lost() ? 1 : 0;
  for (const auto& node : nodes_) report.channels_dropped += node->ChannelsDropped();
  report.grants = log().grants();
  report.reads = client_checks_.reads();
  report.works = client_checks_.works();
  report.stale_writes_refused = client_checks_.stale_writes_refused();
  if (watcher_ != nullptr) report.watched_events = watcher_->events();
  report.fault_occasions = faults_.occasions();
  report.faults = faults_.counts();
  return report;
}

// Or until a restore is due.
void Simulation::RunUntil(Time deadline) {
  while (!restorer_->is_due() && scheduler_.RunNext(deadline)) {
  }
}

template <typename Done>
void Simulation::RunUntilDone(Time deadline, const char* what, Done done) {
  // Asked every few milliseconds, so that asking may cost something.
  while (!done()) {
    LOCKD_CHECK(scheduler_.now() < deadline, "Liveness: ", what, " has not happened in time; ",
                DescribeAll());
    RunUntil(scheduler_.now() + 5 * kMillis);
    if (options_.trace && scheduler_.now() % (100 * kMillis) == 0) Trace(DescribeAll());
  }
}

// The first start of a cluster needs all its nodes, so faults begin when it has formed.
void Simulation::Form() {
  faults_.set_on(false);
  if (swarm_.stored_level != 0) StartFromStoredLog();
  for (auto& node : nodes_) {
    if (!node->is_up()) node->Start();
  }
  AwaitFormation(scheduler_.now() + kFormationTime);
}

// One member stays down, and the others crash around the time of the raise.
void Simulation::StartFromStoredLog() {
  Random random(options_.seed);
  for (const raft::Entry& entry : StoreOldLog(nodes_, swarm_, &random)) ledgers().OnStored(entry);
  std::vector<SimNode*> running;
  const size_t down = random.Below(swarm_.nodes);
  for (size_t i = 0; i < swarm_.nodes; ++i) {
    if (i != down) running.push_back(nodes_[i].get());
  }
  for (SimNode* const node : running) node->Start();
  const auto leads = [](const SimNode* node) { return node->node().raft().is_leader(); };
  for (uint64_t crashes = random.Below(3); crashes > 0; --crashes) {
    const Time deadline = scheduler_.now() + kFormationTime;
    while (std::ranges::none_of(running, leads) && scheduler_.RunNext(deadline)) {
    }
    RunUntil(scheduler_.now() + static_cast<Time>(random.Below(10'000)) * kMicros);
    for (SimNode* const node : running) {
      if (!leads(node) && random.Chance(1, 2)) continue;
      node->Crash();
      node->Start();
    }
  }
  RunUntilDone(scheduler_.now() + kFormationTime, "service of a stored cluster", [&] {
    return std::ranges::any_of(running, [](const auto* node) { return node->node().is_serving(); });
  });
}

void Simulation::AwaitFormation(Time deadline) {
  RunUntilDone(deadline, "formation of the cluster", [this] {
    return std::all_of(nodes_.begin(), nodes_.end(), [](const auto& node) {
      if (node->is_spare()) return true;
      return !node->node().is_forming() && !node->node().database().cluster_id().is_zero();
    });
  });
  const ClusterId cluster = log().reference().cluster_id();
  LOCKD_CHECK(clusters_.insert(cluster).second, "NewClusterId: ", cluster,
              " was the id of a cluster before");
}

void Simulation::CheckFeatureLevel() {
  const uint32_t level = log().reference().feature_level();
  if (level == feature_level_) return;
  feature_level_ = level;
  for (const auto& node : nodes_) {
    if (!log().IsMember(node->node_id())) continue;
    LOCKD_CHECK(node->feature_level_known() >= level,
                "LevelIsKnown: the cluster is at feature level ", level, ", node ", node->node_id(),
                " knows levels up to ", node->feature_level_known());
  }
}

void Simulation::PutUpToDate(SimNode& node) const {
  if (node.version() >= feature_level_) return;
  node.SetVersion(kThisVersion);
  node.Crash();
}

// ---- Restores

void Simulation::RunWithFaults() {
  Time end = scheduler_.now() + swarm_.duration;
  while (scheduler_.now() < end) {
    RunUntil(end);
    if (!restorer_->TakeDue()) continue;
    const Time began = scheduler_.now();
    Restore();
    end += scheduler_.now() - began;
  }
  restorer_->Stop();
}

// As at the first start, all nodes are needed until the cluster has formed, so faults begin again
// when it has.
void Simulation::Restore() {
  faults_.set_on(false);
  const Backup backup = restorer_->LoseCluster();
  BeginEra(backup);
  RunUntil(scheduler_.now() + restorer_->DrawDowntime());
  for (auto& node : nodes_) {
    const SimNode::Restored restored = restorer_->Replace(*node, backup);
    log().CheckRestored(node->node_id(), restored.base, restored.digest);
  }
  for (auto& node : nodes_) {
    if (!node->is_up()) node->Start();
    RunUntil(scheduler_.now() + restorer_->DrawPause());
  }
  const bool waits = restorer_->MustAwaitClock(log().reference().last_number());
  AwaitFormation(scheduler_.now() + kFormationTime + (waits ? kClocksMinute : 0));
  faults_.set_on(true);
}

void Simulation::BeginEra(const Backup& backup) {
  const LogChecker& last = log();
  auto next = std::make_unique<LogChecker>(*logs_.at(backup.era), backup.base.index, last);
  const int64_t known_ms = next->reference().tables().restore_delay.longest_ttl_ms;
  client_checks_.OnRestored(last.last_token(), last.owners(), next->owners(),
                            known_ms >= std::max(swarm_.ttl_ms, swarm_.simple_ttl_ms));
  ledgers_.push_back(std::make_unique<Ledgers>(*ledgers_.at(backup.era), Founders(), next->base()));
  logs_.push_back(std::move(next));
  if (watcher_ != nullptr) watcher_->OnRestored();
  feature_level_ = log().reference().feature_level();
}

void Simulation::AfterTurn(const SimNode& node) {
  // What begins anew on a wiped disk is not the member that the ledgers know.
  if (!node.is_wiped()) ledgers().AfterTurn(node);
  const bool founds_another = node.is_wiped() && swarm_.nodes == 1 && node.node_id() == NodeId{1};
  if (!founds_another) log().AfterTurn(node);
  CheckFeatureLevel();
  const uint32_t level = node.node().database().feature_level();
  LOCKD_CHECK(level > swarm_.stored_level || !node.node().is_serving(),
              "StoredLevelIsNotServed: node ", node.node_id(), " serves at feature level ", level);
  if (options_.progress != nullptr) {
    *options_.progress = {faults_.occasions(), operations_, scheduler_.now()};
  }
  Mix(static_cast<uint64_t>(scheduler_.now()));
  Mix(node.node_id().value());
  Mix(node.node().raft().term().value());
  Mix(node.node().raft().last_index().value());
}

// ---- Liveness

std::string Simulation::DescribeAll() const {
  std::string text;
  for (const auto& node : nodes_) {
    const bool is_healed = convergence_.has_value() && convergence_->IsHealed(*node);
    absl::StrAppend(&text, is_healed ? "core " : "", node->Describe(), "; ");
  }
  for (const ClientProcess* const client : all_clients_) {
    if (!client->is_finished()) absl::StrAppend(&text, client->Describe(), "; ");
  }
  const state::LockDatabase& state = log().reference();
  absl::StrAppend(&text, "sessions ", state.session_count(), " locks ", state.lock_count(),
                  " waiters ", state.waiter_count());
  return text;
}

Convergence::Run Simulation::Parts() {
  return {
      .swarm = swarm_,
      .random = random_,
      .scheduler = scheduler_,
      .network = network_,
      .faults = faults_,
      .nodes = nodes_,
      .clients = clients_,
      .simple_clients = simple_clients_,
      .all_clients = all_clients_,
      .log = log(),
      .await = [this](Time deadline, const char* what,
                      const std::function<bool()>& done) { RunUntilDone(deadline, what, done); },
      .put_up_to_date = [this](SimNode& node) { PutUpToDate(node); },
      .trace = [this](const std::string& text) { Trace(text); }};
}

}  // namespace

SimReport RunSimulation(const SimOptions& options) {
  const ReachCounters before = ReachCounts();
  SimReport report = Simulation(options).Run();
  report.marks = ReachCounts();
  for (size_t i = 0; i < kReachCount; ++i) report.marks[i] -= before[i];
  return report;
}

}  // namespace lockd::sim
