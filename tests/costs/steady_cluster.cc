#include "tests/costs/steady_cluster.h"

#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"
#include "tests/costs/allocations.h"

namespace lockd::costs {

using node::ConnectionId;
using node::Node;
using node::PeerLinkId;

// budgets.py selects these two functions by name.
[[gnu::noinline]] uint64_t AsLeader(absl::FunctionRef<void(Node&)> call, Node& node,
                                    uint64_t before) {
  call(node);
  return AllocationsSoFar() - before;
}
[[gnu::noinline]] void AsFollower(absl::FunctionRef<void(Node&)> call, Node& node,
                                  uint64_t* count) {
  const uint64_t before = AllocationsSoFar();
  call(node);
  *count += AllocationsSoFar() - before;
}

namespace {

// The simulated time per entry, as with a fast disk.
constexpr int64_t kEntryNs = 250'000;

void ForEachFrame(absl::string_view bytes, absl::FunctionRef<void(const FrameView&)> take) {
  FrameDecoder decoder(kPeerFrameBytesMax);
  decoder.Feed(bytes);
  FrameView frame;
  while (decoder.Next(&frame) == FrameDecoder::Result::kFrame) take(frame);
}

template <typename Message>
Message Parsed(const FrameView& frame) {
  Message message;
  LOCKD_CHECK(message.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size())));
  return message;
}

}  // namespace

SteadyCluster::SteadyCluster() {
  node::NodeOptions options;
  options.cluster_name = "costs";
  options.monitors_holds = true;
  for (uint64_t id = 1; id <= machines_.size(); ++id) {
    options.bootstrap_members.push_back(
        {.node_id = NodeId(id), .peer_address = absl::StrCat("node-", id, ":1")});
  }
  for (uint64_t id = 1; id <= machines_.size(); ++id) {
    options.node_id = NodeId(id);
    options.peer_address = absl::StrCat("node-", id, ":1");
    options.client_address = absl::StrCat("node-", id, ":2");
    options.incarnation = Incarnation(id);
    options.cluster_id_draw = ClusterId(id);
    options.seed = id;
    machines_[id - 1].node = std::make_unique<Node>(options, raft::RecoveredLog(), now_);
  }
  while (!machines_[leader_].node->is_serving()) {
    LOCKD_CHECK(now_ < LocalTime(10'000 * kNanosPerMilli), "nobody leads");
    Settle();
    leader_ = (leader_ + 1) % machines_.size();
  }
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  for (size_t client = 0; client < clients_.size(); ++client) {
    machines_[leader_].node->OnClientConnected(ConnectionId(client + 1));
    Ask(client, Opcode::kHello, hello);
    pb::OpenSessionRequest open;
    open.set_nonce(std::string(kNonceBytes, static_cast<char>(client)));
    open.set_ttl_ms(600'000);
    open.set_owner_id("host.example.org:12345");
    Ask(client, Opcode::kOpenSession, open);
  }
  Settle();
}

void SteadyCluster::Cycle(size_t locks) {
  for (size_t client = 0; client < clients_.size(); ++client) {
    for (size_t lock = client; lock < locks; lock += clients_.size()) {
      pb::AcquireRequest acquire;
      FillMutation(client, acquire.mutable_mutation());
      acquire.set_name(absl::StrCat("orders/", absl::Dec(++names_, absl::kZeroPad17)));
      acquire.set_mode(pb::LOCK_MODE_EXCLUSIVE);
      clients_[client].holds.push_back({.name = acquire.name()});
      Ask(client, Opcode::kAcquire, acquire);
    }
  }
  Settle();
  for (size_t client = 0; client < clients_.size(); ++client) {
    LOCKD_CHECK(std::exchange(clients_[client].granted, 0) == clients_[client].holds.size());
    for (const Hold& hold : std::exchange(clients_[client].holds, {})) {
      pb::ReleaseRequest release;
      FillMutation(client, release.mutable_mutation());
      release.set_name(hold.name);
      release.set_token(hold.token);
      Ask(client, Opcode::kRelease, release);
    }
  }
  Settle();
  LOCKD_CHECK(machines_[leader_].node->database().lock_count() == 0);
}

void SteadyCluster::FillMutation(size_t client, pb::Mutation* mutation) {
  mutation->set_session_id(clients_[client].session);
  mutation->set_sequence(++clients_[client].sequence);
  mutation->set_acknowledged_through(clients_[client].answered);
}

void SteadyCluster::Ask(size_t client, Opcode opcode,
                        const google::protobuf::MessageLite& request) {
  const std::string payload = request.SerializeAsString();
  const FrameView frame{.header = {.opcode = opcode, .request_id = ++last_request_id_},
                        .payload = payload};
  Call(machines_[leader_],
       [&](Node& node) { node.OnClientFrame(ConnectionId(client + 1), frame); });
}

void SteadyCluster::OnAnswer(Client& client, const FrameView& frame) {
  LOCKD_CHECK(frame.header.flags == kFlagReply,
              "an error or a push: ", OpcodeName(frame.header.opcode));
  if (frame.header.opcode == Opcode::kOpenSession) {
    client.session = Parsed<pb::OpenSessionReply>(frame).session_id();
  } else if (frame.header.opcode == Opcode::kAcquire) {
    client.holds[client.granted++].token = Parsed<pb::AcquireReply>(frame).grant().token();
    ++client.answered;
  } else if (frame.header.opcode == Opcode::kRelease) {
    ++client.answered;
  }
}

void SteadyCluster::Call(Machine& machine, absl::FunctionRef<void(Node&)> call) {
  machine.has_input = true;
  if (!is_counting_) {
    call(*machine.node);
  } else if (&machine == &machines_[leader_]) {
    allocations_.leader += AsLeader(call, *machine.node, AllocationsSoFar());
  } else {
    AsFollower(call, *machine.node, &allocations_.followers);
  }
}

void SteadyCluster::Settle() {
  now_ = now_ + kEntryNs;
  for (bool is_busy = true; is_busy;) {
    is_busy = !deliveries_.empty();
    for (const Delivery& delivery : std::exchange(deliveries_, {})) {
      ForEachFrame(delivery.bytes, [&](const FrameView& frame) {
        Call(machines_[link_ends_[delivery.link.value() - 1]],
             [&](Node& node) { node.OnPeerFrame(delivery.link, frame); });
      });
    }
    for (size_t machine = 0; machine < machines_.size(); ++machine) {
      if (!machines_[machine].has_input && machines_[machine].actions.next_wakeup > now_) continue;
      Turn(machine);
      is_busy = true;
    }
  }
}

void SteadyCluster::Turn(size_t index) {
  Machine& machine = machines_[index];
  node::NodeActions& actions = machine.actions;
  const raft::Index applied = machine.node->raft().applied_index();
  Call(machine, [&](Node& node) {
    node.OnTime(now_, WallTime(1'800'000'000'000));
    node.TakeActions(&actions);
  });
  machine.has_input = false;
  const bool has_applied = machine.node->raft().applied_index() != applied;
  if (is_counting_ && has_applied && !actions.disk.empty()) ++delayed_writes_;

  for (const node::PeerOutput& output : actions.peers) {
    const uint64_t end = output.link.value();
    deliveries_.push_back({PeerLinkId(end % 2 == 1 ? end + 1 : end - 1), output.bytes});
  }
  for (const node::PeerDial& dial : actions.dials) {
    const size_t other = dial.peer.value() - 1;
    link_ends_.insert(link_ends_.end(), {index, other});
    Call(machines_[other], [&](Node& node) { node.OnPeerAccepted(PeerLinkId(link_ends_.size())); });
    Call(machine,
         [&](Node& node) { node.OnPeerDialed(dial.peer, PeerLinkId(link_ends_.size() - 1)); });
  }
  for (const node::DiskJob& job : actions.disk) {
    Call(machine, [&](Node& node) { node.OnWriteDone({std::get<storage::LogWrite>(job).id}); });
  }
  for (const node::ClientOutput& output : actions.clients) {
    ForEachFrame(output.bytes, [&](const FrameView& frame) {
      OnAnswer(clients_[output.connection.value() - 1], frame);
    });
  }
}

}  // namespace lockd::costs
