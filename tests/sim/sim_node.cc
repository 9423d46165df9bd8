#include "tests/sim/sim_node.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "server/node/peers/dial_policy.h"
#include "tests/support/raft/describe.h"

namespace lockd::sim {
namespace {

constexpr size_t kTailBytesMax = 16 * 1024;

}  // namespace

SimNode::SimNode(Scheduler* scheduler, SimNetwork* network, FaultBook* faults, Options options)
    : scheduler_(scheduler),
      network_(network),
      faults_(faults),
      options_(std::move(options)),
      random_(options_.seed),
      clock_(scheduler, &random_, faults->Strikes(Fault::kClockOffset),
             faults->Strikes(Fault::kClockDrift) ? options_.swarm.clock_rate_ppm_max : 0) {
  network_->AddHost(options_.host, this);
}

void SimNode::Trace(const std::string& text) const {
  if (options_.trace) options_.trace(absl::StrCat("node ", options_.node_id, " ", text));
}

std::string SimNode::Describe() const {
  const std::string name = absl::StrCat("node ", node_id());
  if (!is_up()) return absl::StrCat(name, is_lost_ ? " is lost" : " is down");
  const raft::Raft& raft = node_->raft();
  return absl::StrCat(name, " ", raft::RoleName(raft.role()), " term ", raft.term(), " leader ",
                      raft.leader_id(), " last ", raft.last_index(), " commit ",
                      raft.commit_index(), " applied ", raft.applied_index(),
                      node_->is_serving() ? " serving" : "");
}

uint64_t SimNode::ChannelsDropped() const {
  return channels_dropped_ + (is_up() ? node_->metrics().Get("trunk_channels_dropped") : 0);
}

// ---- Life

storage::StorageOptions SimNode::MakeStorageOptions() {
  storage::StorageOptions options;
  options.log.directory = kWalDirectory;
  options.log.node_id = options_.node_id;
  options.log.cluster_name = "sim";
  options.log.incarnation_draw = Incarnation(random_.Next() >> 1 | 1);
  options.log.segment_bytes = kSegmentBytes;
  options.log.tail_bytes_max = kTailBytesMax;
  options.log.new_log_base = options_.log_base;
  options.snapshot_directory = kSnapshotDirectory;
  return options;
}

// Empty: this start came to nothing, and what follows from that has been done.
std::optional<storage::OpenedStorage> SimNode::OpenDisk() {
  const storage::StorageOptions options = MakeStorageOptions();
  if (life_ > 1 && faults_->Chooses(Fault::kCrashInRecovery)) {
    disk_->CutPowerAt(random_.Between(1, 8));
  }
  absl::StatusOr<storage::OpenedStorage> opened = storage::OpenStorage(disk_.get(), options);
  if (opened.ok() && disk_->power_is_on()) {
    disk_->CutPowerAt(storage::MemFileSystem::kNever);
    return *std::move(opened);
  }
  const std::string why(opened.status().message());
  const bool power_went = !disk_->power_is_on();
  if (power_went) faults_->Happened(Fault::kCrashInRecovery);
  const bool may_fail = power_went || IsExplained(why);
  opened = absl::CancelledError();  // closes its files
  EndProcess(power_went ? DrawUnsynced() : storage::MemFileSystem::Unsynced::kKept);
  if (may_fail) {
    Trace(absl::StrCat("does not come up: ", power_went ? "power cut" : why));
    options_.on_exit(*this);
  } else {
    const std::string broken = shadow_.OnRefused(was_damaged_, damages_, snapshot_damages_);
    LOCKD_CHECK(broken.empty(), broken, " (node ", options_.node_id, ", which says: ", why, ")");
    Lose(why);
  }
  return std::nullopt;
}

// False: this node cannot be counted on any more.
bool SimNode::AcceptRecovered(const storage::OpenedStorage& opened) {
  if (is_wiped_) return true;  // what becomes of it is the cluster's business
  const std::string broken = shadow_.OnSnapshotsFound(opened.kept, snapshot_damages_ > 0);
  LOCKD_CHECK(broken.empty(), broken, " (node ", options_.node_id, ")");
  std::string difference;
  switch (shadow_.OnRecovered(opened.log.log, &difference)) {
    case DiskShadow::Verdict::kExact:
      options_.on_snapshots_kept(options_.node_id, opened.kept);
      options_.on_recovered(options_.node_id, opened.log.log);
      return true;
    case DiskShadow::Verdict::kLostLastWrite:
      // Damage to both copies of the last batch cannot be told from a write that was under way; an
      // operator who knows of the damage does not start such a node (docs/internals/storage.md).
      // Damage in one place costs nothing.
      LOCKD_CHECK(damages_ > 1, "DurableNeverLost: node ", options_.node_id,
                  " lost its last acknowledged write: ", difference);
      return false;
    case DiskShadow::Verdict::kWrong:
      LOCKD_UNREACHABLE("NeverSilentlyWrong: node ", options_.node_id,
                        " accepts a log that it never wrote: ", difference);
  }
  return false;
}

void SimNode::Start() {
  LOCKD_CHECK(!is_up(), "started twice");
  if (is_lost_ || is_spare_ || is_removed_ || is_retired_) return;
  ++life_;
  std::optional<storage::OpenedStorage> opened = OpenDisk();
  if (!opened.has_value()) return;
  if (!AcceptRecovered(*opened)) {
    opened.reset();
    EndProcess(storage::MemFileSystem::Unsynced::kKept);
    Lose("its last write is gone");
    return;
  }
  // What a start met is mended, or not counted on any more. It does not read what no write has
  // reached: a bad sector of a prepared file can stand in the way later, when log precedes it.
  damages_ = static_cast<int>(disk_->UnreadableSectors(kWalDirectory));
  snapshot_damages_ = static_cast<int>(disk_->UnreadableSectors(kSnapshotDirectory));
  MakeNode(*std::move(opened));
  network_->SetUp(options_.host, true);
  network_->SetPeerSilence(
      options_.host, node::LinkTimeoutsFor(options_.swarm.election_ms_max).silence_ms * kMillis);
  if (std::exchange(has_gap_, false) && faults_->Chooses(Fault::kCrashAfterGap)) {
    log_.Arm(Fault::kCrashAfterGap);
  }
  MeasureDisk();
  ProbeAddresses();
}

void SimNode::Join(std::string contact_address) {
  contact_address_ = std::move(contact_address);
  is_spare_ = false;
  if (!is_up()) Start();
}

void SimNode::MakeNode(storage::OpenedStorage opened) {
  log_.Open(disk_.get(), std::move(opened.log.store));
  snapshots_ = std::move(opened.snapshots);
  node::NodeOptions node_options;
  node_options.node_id = options_.node_id;
  node_options.cluster_name = "sim";
  node_options.client_address = absl::StrCat("node-", options_.node_id, ":7420");
  node_options.peer_address = options_.peer_address;
  node_options.incarnation = opened.log.identity.incarnation;
  node_options.cluster_id = opened.log.identity.cluster_id;
  if (options_.is_spare && contact_address_.empty()) {
    node_options.bootstrap_members = {
        {.node_id = options_.node_id, .peer_address = options_.peer_address}};
  } else if (options_.is_spare) {
    node_options.joins = true;
    node_options.contact_address = contact_address_;
  } else {
    node_options.bootstrap_members = options_.members;
    node_options.is_restored = is_restored_;
    const bool is_of_no_cluster = opened.log.identity.cluster_id.is_zero();
    if (is_restored_ && is_of_no_cluster) node_options.restored_from = opened.snapshot;
  }
  node_options.cluster_id_draw = ClusterId(random_.Next() >> 1 | 1);
  node_options.seed = random_.Next();
  node_options.founding_delay_ms = node::DialPolicy::kDialledWithinMs;
  node_options.disk_reserve_bytes = kDiskReserveBytes;
  node_options.heartbeat_ms = options_.swarm.heartbeat_ms;
  node_options.election_ms_min = options_.swarm.election_ms_min;
  node_options.election_ms_max = options_.swarm.election_ms_max;
  node_options.snapshot_log_bytes = options_.swarm.snapshot_log_bytes;
  node_options.snapshot_bytes_per_s = options_.swarm.snapshot_bytes_per_s;
  node_options.snapshot_piece_bytes_max = options_.swarm.snapshot_piece_bytes;
  node_options.feature_level_min = std::min(state::kFeatureLevelMin, options_.version);
  node_options.feature_level_max = next_version_;
  if (next_version_ == kThisVersion && options_.swarm.has_trunks) {
    node_options.peer_features |= kPeerFeatureTrunks;
  }
  node_options.output_bytes_max = options_.swarm.output_bytes_max;
  // What comes again is of the same two programs.
  if (next_version_ != version_) network_->ForgetFramesOf(options_.host);
  version_ = next_version_;
  feature_level_known_ = std::max(feature_level_known_, version_);
  if (options_.tune) options_.tune(&node_options);
  Trace(absl::StrCat("starts, life ", life_, ", log from ", opened.log.log.base_index, " to ",
                     opened.log.log.last_index, ", snapshot of ", opened.log.log.applied_index));
  for (const std::string& note : opened.notes) Trace(note);
  node_ = std::make_unique<node::Node>(
      std::move(node_options), std::move(opened.log.log), clock_.Now(),
      node::RecoveredSnapshots{.to_load = opened.snapshot, .kept = std::move(opened.kept)});
}

storage::MemFileSystem::Unsynced SimNode::DrawUnsynced() {
  using Unsynced = storage::MemFileSystem::Unsynced;
  constexpr std::pair<Fault, Unsynced> kFates[] = {
      {Fault::kUnsyncedGarbled, Unsynced::kRandomGarbled},
      {Fault::kUnsyncedReordered, Unsynced::kRandom},
      {Fault::kUnsyncedLost, Unsynced::kLost},
  };
  for (const auto& [fault, fate] : kFates) {
    if (!faults_->Chooses(fault)) continue;
    if (disk_->unsynced_sectors() > 0) faults_->Happened(fault);
    return fate;
  }
  return Unsynced::kKept;  // the process died, not the machine
}

void SimNode::Crash() {
  if (!is_up()) return;
  Trace("crashes");
  if (faults_->Strikes(Fault::kDeathUntold)) network_->Vanish(options_.host);
  EndProcess(DrawUnsynced());
}

void SimNode::TakeSnapshot() {
  InProcess([this] {
    node_->TakeSnapshot();
    ScheduleTurn();
  });
}

void SimNode::Stop() {
  if (!is_up() || is_paused_) return;
  Trace("is told to stop");
  is_stopping_ = true;
  for (const auto& [connection, guest] : guests_) guest->OnStop();
  node_->OnStop();
  InProcessAfter(2 * options_.swarm.election_ms_max * kMillis, [this] { Leave(); });
  RunTurn();
}

void SimNode::Leave() {
  EndProcess(storage::MemFileSystem::Unsynced::kKept);
  options_.on_exit(*this);
}

void SimNode::EndProcess(storage::MemFileSystem::Unsynced unsynced) {
  channels_dropped_ = ChannelsDropped();
  node_.reset();
  log_.Close();
  snapshots_.reset();
  connections_.clear();
  for (const auto& [connection, guest] : guests_) guest->OnProcessEnded();
  guests_.clear();
  probed_.clear();
  snapshot_jobs_.clear();
  snapshot_job_has_begun_ = false;
  failed_drafts_.clear();
  snapshot_read_failed_ = false;
  snapshots_received_ = 0;
  waiting_.clear();
  is_paused_ = false;
  is_turn_scheduled_ = false;
  timer_at_ = SimClock::kNever;
  clock_.GoOn();
  due_.clear();
  crashes_in_snapshot_job_ = false;
  is_stopping_ = false;
  ++life_;  // what is scheduled for the old life finds another one
  disk_->Crash(unsynced, &random_);
  network_->SetUp(options_.host, false);
}

void SimNode::Exit(const std::string& why) {
  Trace(absl::StrCat("gives up: ", why));
  EndProcess(storage::MemFileSystem::Unsynced::kKept);
  options_.on_exit(*this);
}

void SimNode::Lose(const std::string& why) {
  Trace(absl::StrCat("is lost for good: ", why));
  is_lost_ = true;
}

void SimNode::Pause(bool suspended) {
  if (!is_up()) return;
  is_paused_ = true;
  if (suspended) clock_.StandStill();
}

void SimNode::Resume() {
  clock_.GoOn();
  is_paused_ = false;
  std::deque<std::function<void()>> waiting;
  waiting.swap(waiting_);
  const uint64_t life = life_;
  for (std::function<void()>& action : waiting) {
    if (life == life_) action();
  }
}

void SimNode::Heal() {
  if (is_lost_ || is_spare_ || is_removed_) return;
  FreeDisk();
  set_disk_is_low(false);
  disk_->ForgetFaults();
  due_.clear();
  crashes_in_snapshot_job_ = false;
  is_slow_ = false;
  timing_ = {};
  log_.Heal();
  Resume();
  // A process that is about to exit is restarted at once.
  if (is_stopping_ || log_.has_error()) EndProcess(storage::MemFileSystem::Unsynced::kKept);
  if (!is_up()) Start();
}

void SimNode::InProcess(std::function<void()> action) {
  if (!is_up()) return;
  if (is_paused_) {
    waiting_.push_back(std::move(action));
  } else {
    action();
  }
}

void SimNode::InProcessAfter(Time delay, std::function<void()> action) {
  scheduler_->After(delay, [this, life = life_, action = std::move(action)]() mutable {
    if (life == life_) InProcess(std::move(action));
  });
}

// ---- Turns

void SimNode::ScheduleTurn() {
  if (is_turn_scheduled_) return;
  is_turn_scheduled_ = true;
  Time delay = static_cast<Time>(random_.Between(1, 40)) * kMicros;
  if (is_slow_) delay += static_cast<Time>(random_.Between(1, 30)) * kMillis;
  InProcessAfter(delay, [this] { RunTurn(); });
}

void SimNode::RunTurn() {
  is_turn_scheduled_ = false;
  // Only channels are ever paused, because this driver does not ask before it delivers input.
  while (const auto channel = node_->NextClientToResume()) node_->ResumeChannel(*channel);
  node_->OnTime(clock_.Now(), WallTime(scheduler_->now() / kMillis + wall_offset_ms_));
  TakeActions();
}

void SimNode::TakeActions() {
  node::NodeActions actions = node_->TakeActions();
  if (actions.fatal.has_value()) {
    if (snapshot_read_failed_) {  // of the state, at the start
      Exit(actions.fatal->message);
      return;
    }
    // Somebody put the version before back, too late. It says so, and he reads that.
    if (version_ == kVersionBefore &&
        absl::StrContains(actions.fatal->message, "the cluster is at feature level")) {
      SetVersion(kThisVersion);
      Trace(actions.fatal->message);
      EndProcess(storage::MemFileSystem::Unsynced::kKept);
      options_.on_exit(*this);
      return;
    }
    if (absl::StrContains(actions.fatal->message, "was removed from cluster")) {
      Trace(actions.fatal->message);
      EndProcess(storage::MemFileSystem::Unsynced::kKept);
      is_removed_ = true;
      options_.on_removed(*this);
      return;
    }
    LOCKD_CHECK(is_wiped_, "node ", options_.node_id, " gives up: ", actions.fatal->message);
    Trace(absl::StrCat("gives up: ", actions.fatal->message));
    EndProcess(storage::MemFileSystem::Unsynced::kKept);
    Lose("a wiped disk");
    return;
  }
  if (actions.has_stopped) InProcessAfter(5 * kMillis, [this] { Leave(); });
  CarryOut(std::move(actions));
  options_.after_turn(*this);
}

void SimNode::CarryOut(node::NodeActions actions) {
  for (const node::NodeNote& note : actions.notes) Trace(note.text);
  for (node::PeerOutput& output : actions.peers) {
    const LinkId link(output.link.value());
    network_->Send(link, options_.host, std::move(output.bytes));
    if (output.close) Drop(link);
  }
  for (const node::PeerDial& dial : actions.dials) Dial(dial);
  for (const node::TrunkDial& dial : actions.trunk_dials) DialTrunk(dial);
  if (node_->snapshots_received() != snapshots_received_) {
    snapshots_received_ = node_->snapshots_received();
    if (!is_wiped_) options_.on_restored(options_.node_id, node_->raft().log().base());
  }
  for (node::DiskJob& job : actions.disk) {
    if (const auto* write = std::get_if<storage::LogWrite>(&job); write != nullptr) {
      // Wiped while it waited to join, it has forgotten nothing, and is a member like any other.
      if (!std::exchange(has_written_, true) && options_.is_spare) is_wiped_ = false;
      if (!is_wiped_) options_.on_write_begins(options_.node_id, *write);
    }
    log_.Submit(std::move(job));
  }
  const bool file_thread_was_idle = snapshot_jobs_.empty();
  for (storage::SnapshotJob& job : actions.snapshot_jobs) snapshot_jobs_.push_back(std::move(job));
  if (file_thread_was_idle) StartSnapshotSlice();
  for (node::ClientOutput& output : actions.clients) {
    if (const auto guest = guests_.find(output.connection); guest != guests_.end()) {
      guest->second->OnOutput(output.bytes);
      if (output.close) guests_.erase(guest);
      continue;
    }
    const LinkId link(output.connection.value());
    network_->Send(link, options_.host, std::move(output.bytes));
    if (output.close) Drop(link);
  }
  for (node::RelayOutput& output : actions.relays) CarryRelay(std::move(output));
  ArmTimer(actions.next_wakeup);
}

void SimNode::ArmTimer(LocalTime wakeup) {
  const Time at = clock_.WhenReached(wakeup);
  if (at >= timer_at_) return;
  timer_at_ = at;
  scheduler_->At(at, [this, life = life_, at] {
    if (life != life_ || timer_at_ != at) return;  // crashed, or moved to an earlier time
    timer_at_ = SimClock::kNever;
    InProcess([this] { ScheduleTurn(); });
  });
}

}  // namespace lockd::sim
