#include "tests/costs/loaded_node.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "protocol/frame_decoder.h"
#include "protocol/limits.h"

// Without valgrind's header, budgets.py finds no counts and fails.
#if __has_include(<valgrind/callgrind.h>)
#include <valgrind/callgrind.h>
#else
#define CALLGRIND_START_INSTRUMENTATION
#define CALLGRIND_STOP_INSTRUMENTATION
#define CALLGRIND_TOGGLE_COLLECT
#define CALLGRIND_DUMP_STATS_AT(name)
#endif

namespace lockd::costs {
namespace {

constexpr int64_t kTurnNs = 100'000;
// The node is idle if it wants no iteration within this time. Snapshots and keep-alives pause for
// less.
constexpr int64_t kIdleNs = 15 * kNanosPerMilli;

storage::SnapshotJobDone ResultOf(const storage::SnapshotJob& job) {
  storage::SnapshotJobDone done{.id = storage::IdOf(job)};
  if (const auto* const finish = std::get_if<storage::SnapshotFinish>(&job)) {
    done.kept = {finish->snapshot};
  } else if (const auto* const read = std::get_if<storage::SnapshotRead>(&job)) {
    done.bytes.resize(std::min<uint64_t>(read->bytes_max, read->snapshot.bytes - read->offset));
  }
  return done;
}

}  // namespace

LoadedNode::LoadedNode() {
  node::NodeOptions options;
  options.node_id = NodeId(1);
  options.cluster_name = "costs";
  options.monitors_holds = true;
  for (size_t size = 1; size <= 32; ++size) options.metric_prefixes.emplace_back(size, '!');
  options.peer_address = "node:1";
  options.client_address = "node:2";
  options.incarnation = Incarnation(1);
  options.cluster_id_draw = ClusterId(1);
  options.bootstrap_members = {{.node_id = NodeId(1), .peer_address = "node:1"}};
  options.peer_features |= kPeerFeatureOnlyTls;
  node_ = std::make_unique<node::Node>(options, raft::RecoveredLog(), now_);
  Settle();
  LOCKD_CHECK(node_->is_serving());
}

LoadedNode::Client& LoadedNode::Connect(const std::string& principal) {
  const node::ConnectionId id = ++last_id_;
  Client& client = clients_[id];
  client.id = id;
  node_->OnClientConnected(id, {.is_encrypted = true, .certificate_name = principal});
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_features(kClientFeatureMarks | kClientFeatureDenials);
  Send(client, Opcode::kHello, hello);
  return client;
}

void LoadedNode::Close(Client& client) {
  const node::ConnectionId id = client.id;
  unread_ -= client.unread.size();
  clients_.erase(id);
  Count([&] { node_->OnClientClosed(id); });
}

void LoadedNode::Send(Client& client, Opcode opcode, const google::protobuf::MessageLite& request) {
  SendBytes(client, opcode, request.SerializeAsString());
}

void LoadedNode::SendBytes(Client& client, Opcode opcode, std::string payload) {
  LOCKD_CHECK(kFrameHeaderBytes + payload.size() <= kClientFrameBytesMax, payload.size());
  client.unread.push_back({opcode, std::move(payload)});
  ++unread_;
}

void LoadedNode::Count(absl::FunctionRef<void()> call) {
  if (row_.empty()) return call();
  CALLGRIND_TOGGLE_COLLECT;
  call();
  CALLGRIND_TOGGLE_COLLECT;
}

void LoadedNode::Deliver(Client& client) {
  for (; !client.unread.empty(); client.unread.pop_front(), --unread_) {
    const Frame& frame = client.unread.front();
    Count([&] {
      client.is_paused = !node_->AdmitsClientInput(client.id);
      if (client.is_paused) return;
      node_->OnClientFrame(client.id, {{.opcode = frame.opcode, .request_id = 1}, frame.payload});
    });
    if (client.is_paused) return;
    if (!row_.empty()) measured_.insert(frame.opcode);
  }
}

void LoadedNode::CompleteJobs() {
  for (const storage::SnapshotJob& job : std::exchange(snapshot_jobs_, {})) {
    const storage::SnapshotJobDone done = ResultOf(job);
    Count([&] { node_->OnSnapshotJobDone(done); });
  }
  if (disk_is_held_) return;
  for (const uint64_t id : std::exchange(writes_, {})) Count([&] { node_->OnWriteDone({id}); });
}

void LoadedNode::Turn() {
  now_ = now_ + kTurnNs;
  CompleteJobs();
  for (auto& [id, client] : clients_) {
    if (!client.is_paused) Deliver(client);
  }
  while (const std::optional<node::ConnectionId> id = node_->NextClientToResume()) {
    if (const auto found = clients_.find(*id); found != clients_.end()) Deliver(found->second);
  }
  Count([&] {
    node_->OnTime(now_, WallTime(1'800'000'000'000));
    node_->TakeActions(&actions_);
  });
  if (!row_.empty()) {
    CALLGRIND_DUMP_STATS_AT(row_.c_str());
  }
  for (const node::DiskJob& job : actions_.disk) {
    writes_.push_back(std::get<storage::LogWrite>(job).id);
  }
  snapshot_jobs_ = actions_.snapshot_jobs;
  for (const node::ClientOutput& output : actions_.clients) Receive(output);
}

void LoadedNode::Receive(const node::ClientOutput& output) {
  const auto found = clients_.find(output.connection);
  if (found == clients_.end()) return;
  Client& client = found->second;
  FrameDecoder decoder(kClientFrameBytesMax);
  decoder.Feed(output.bytes);
  for (FrameView frame; decoder.Next(&frame) == FrameDecoder::Result::kFrame;) {
    if ((frame.header.flags & kFlagError) != 0) {
      pb::Error error;
      LOCKD_CHECK(error.ParseFromString(std::string(frame.payload)));
      ++client.errors;
      client.last_error = error.message();
    } else if (frame.header.flags != kFlagReply) {
      ++client.pushes;
    } else if (frame.header.opcode != Opcode::kHello) {
      client.replies.emplace_back(frame.payload);
    }
  }
  LOCKD_CHECK(decoder.status().ok(), decoder.status().message());
}

bool LoadedNode::IsBusy() const {
  return unread_ > 0 || !snapshot_jobs_.empty() || (!writes_.empty() && !disk_is_held_) ||
         actions_.next_wakeup <= now_ + kIdleNs;
}

void LoadedNode::Settle(size_t turns_max) {
  const bool was_held = disk_is_held_;
  do {
    disk_is_held_ = was_held || unread_ > 0;
    const bool has_input = unread_ > 0 || !snapshot_jobs_.empty() || !writes_.empty();
    if (!has_input && IsBusy()) now_ = std::max(now_, actions_.next_wakeup);
    Turn();
    disk_is_held_ = was_held;
  } while (--turns_max > 0 && IsBusy());
}

void LoadedNode::Measure(const std::string& row, absl::FunctionRef<void()> run) {
  for (auto& [id, client] : clients_) {
    client.replies.clear();
    client.errors = client.pushes = 0;
  }
  row_ = row;
  run();
  row_.clear();
}

void LoadedNode::Uninstrumented(absl::FunctionRef<void()> run) {
  CALLGRIND_STOP_INSTRUMENTATION;
  run();
  CALLGRIND_START_INSTRUMENTATION;
}

void LoadedNode::AdvanceMs(int64_t ms) {
  // The cluster time advances only a little in each iteration.
  constexpr int64_t kStepMs = 100;
  for (; ms > 0; ms -= kStepMs) {
    now_ = now_ + kStepMs * kNanosPerMilli;
    Settle();
  }
}

void LoadedNode::Stop() {
  Count([&] { node_->OnStop(); });
}

}  // namespace lockd::costs
