#include "client/testing/nodes.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/frame.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"

namespace lockd::testing {

using node::ConnectionId;
using node::PeerLinkId;

namespace {

// These loopback ports are normally unused, so a client that outlives its cluster is refused.
std::string ClientAddress(uint64_t id) {
  return absl::StrCat("127.0.0.1:", id);
}

node::NodeOptions OptionsOf(uint64_t id) {
  node::NodeOptions options;
  options.node_id = NodeId(id);
  options.cluster_name = "test";
  options.client_address = ClientAddress(id);
  options.peer_address = absl::StrCat("node-", id, ":1");
  options.incarnation = Incarnation(id);
  options.cluster_id_draw = ClusterId(id);
  options.version = "test";
  options.seed = id;
  options.expected_release_ms = 0;  // A request must not need the fake clock to advance.
  return options;
}

// Clients reach all of these nodes or none, so the nodes have no relays and must not agree to one.
std::string HelloWithoutRelay(absl::string_view payload) {
  pb::ClientHello hello;
  LOCKD_CHECK(hello.ParseFromString(std::string(payload)), "a malformed hello");
  hello.set_features(hello.features() & ~kClientFeatureRelay);
  return hello.SerializeAsString();
}

}  // namespace

Nodes::Nodes(size_t count, LocalTime now, WallTime wall_now)
    : wall_offset_ms_(wall_now.value() - now.value() / kNanosPerMilli), now_(now) {
  std::vector<state::Member> members;
  for (uint64_t id = 1; id <= count; ++id) {
    node::NodeOptions& options = machines_.emplace_back().options;
    options = OptionsOf(id);
    members.push_back({.node_id = options.node_id,
                       .peer_address = options.peer_address,
                       .client_address = options.client_address,
                       .incarnation = {}});
  }
  for (Machine& machine : machines_) {
    machine.options.bootstrap_members = members;
    Start(machine);
  }
}

std::vector<std::string> Nodes::addresses() const {
  std::vector<std::string> addresses;
  addresses.reserve(machines_.size());
  for (const Machine& machine : machines_) addresses.push_back(machine.options.client_address);
  return addresses;
}

// ---- Starting and killing

void Nodes::Start(Machine& machine) {
  raft::RecoveredLog log;
  log.hard_state = machine.hard_state;
  log.last_index = raft::Index(machine.log.size());
  log.tail = machine.log;
  for (const raft::Entry& entry : machine.log) {
    if (entry.kind == raft::EntryKind::kConfiguration) log.configurations.push_back(entry);
  }
  machine.node = std::make_unique<node::Node>(machine.options, std::move(log), now_);
  machine.has_input = true;
}

void Nodes::RestartDead() {
  for (Machine& machine : machines_) {
    if (machine.node == nullptr) Start(machine);
  }
}

void Nodes::Kill(const std::string& address) {
  for (Machine& machine : machines_) {
    if (machine.options.client_address != address || machine.node == nullptr) continue;
    machine.node = nullptr;
    machine.wakeup = kNeverLocal;
    std::erase_if(clients_, [&](const auto& client) {
      if (client.second.machine != &machine) return false;
      answers_.push_back({.connection = client.first, .bytes = {}, .is_last = true});
      return true;
    });
    BreakLinks(machine);
  }
}

void Nodes::BreakLinks(const Machine& dead) {
  std::vector<PeerLinkId> broken;
  for (const auto& [id, link] : links_) {
    if (link.machine == &dead) broken.push_back(id);
  }
  for (const PeerLinkId id : broken) {
    deliveries_.push_back({.to = links_.at(id).other_end, .bytes = {}, .is_last = true});
    links_.erase(id);
  }
}

std::string Nodes::leader() const {
  for (const Machine& machine : machines_) {
    if (machine.node != nullptr && machine.node->is_serving()) {
      return machine.options.client_address;
    }
  }
  return {};
}

// ---- Clients

std::optional<ConnectionId> Nodes::Connect(const std::string& address) {
  for (Machine& machine : machines_) {
    if (machine.options.client_address != address || machine.node == nullptr) continue;
    const ConnectionId connection(++last_connection_);
    clients_.emplace(connection,
                     Client{.machine = &machine, .decoder = FrameDecoder(kHelloFrameBytesMax)});
    machine.node->OnClientConnected(connection);
    machine.has_input = true;
    return connection;
  }
  return std::nullopt;
}

void Nodes::Send(ConnectionId connection, absl::string_view bytes) {
  const auto place = clients_.find(connection);
  if (place == clients_.end()) return;
  Client& client = place->second;
  node::Node& node = *client.machine->node;
  client.machine->has_input = true;
  client.decoder.Feed(bytes);
  for (;;) {
    client.decoder.set_frame_bytes_max(node.ClientFrameBytesMax(connection));
    FrameView frame;
    const FrameDecoder::Result result = client.decoder.Next(&frame);
    LOCKD_CHECK(result != FrameDecoder::Result::kError, client.decoder.status().ToString());
    if (result == FrameDecoder::Result::kNeedMore) return;
    const Opcode opcode = frame.header.opcode;
    client.is_session |= opcode == Opcode::kOpenSession || opcode == Opcode::kAttachSession;
    std::string hello;
    if (opcode == Opcode::kHello) frame.payload = hello = HelloWithoutRelay(frame.payload);
    node.OnClientFrame(connection, frame);
  }
}

void Nodes::Disconnect(ConnectionId connection) {
  const auto place = clients_.find(connection);
  if (place == clients_.end()) return;
  place->second.machine->node->OnClientClosed(connection);
  place->second.machine->has_input = true;
  clients_.erase(place);
}

std::vector<Nodes::Answer> Nodes::TakeAnswers() {
  return std::exchange(answers_, {});
}

bool Nodes::HasEnded(SessionId session) const {
  return std::any_of(machines_.begin(), machines_.end(), [&](const Machine& machine) {
    return machine.node != nullptr && machine.node->is_serving() &&
           !machine.node->database().SessionIsLive(session);
  });
}

// Injects a CloseSession request, as if the session's own client had sent it. The connection of
// that client is unknown, so each is tried until the session ends. The other clients ignore the
// reply, because they do not know its request id.
std::optional<ConnectionId> Nodes::EndSession(SessionId session) {
  constexpr uint32_t kUnknownRequest = UINT32_MAX;
  if (HasEnded(session)) return std::nullopt;
  pb::CloseSessionRequest request;
  request.set_session_id(session.value());
  const std::string payload = request.SerializeAsString();
  const FrameView frame{.header = {.opcode = Opcode::kCloseSession, .request_id = kUnknownRequest},
                        .payload = payload};
  std::vector<ConnectionId> candidates;
  for (const auto& [connection, client] : clients_) {
    if (client.is_session && client.machine->node->is_serving()) candidates.push_back(connection);
  }
  for (const ConnectionId connection : candidates) {
    const auto client = clients_.find(connection);
    if (client == clients_.end()) continue;
    client->second.machine->node->OnClientFrame(connection, frame);
    client->second.machine->has_input = true;
    Settle(now_);
    if (HasEnded(session)) return connection;
  }
  return std::nullopt;
}

// ---- Running the nodes

LocalTime Nodes::wakeup() const {
  LocalTime first = kNeverLocal;
  for (const Machine& machine : machines_) first = std::min(first, machine.wakeup);
  return first;
}

void Nodes::Settle(LocalTime now) {
  now_ = now;
  for (bool is_busy = true; is_busy;) {
    is_busy = false;
    for (Machine& machine : machines_) {
      if (machine.node == nullptr || (!machine.has_input && machine.wakeup > now_)) continue;
      Turn(machine);
      is_busy = true;
    }
    is_busy |= Deliver();
  }
}

void Nodes::Turn(Machine& machine) {
  machine.has_input = false;
  machine.node->OnTime(now_, WallTime(now_.value() / kNanosPerMilli + wall_offset_ms_));
  CarryOut(machine, machine.node->TakeActions());
}

void Nodes::CarryOut(Machine& machine, node::NodeActions actions) {
  LOCKD_CHECK(!actions.fatal, "a node has failed: ", actions.fatal->message);
  machine.wakeup = actions.next_wakeup;
  for (node::ClientOutput& output : actions.clients) {
    if (!clients_.contains(output.connection)) continue;
    if (output.close) clients_.erase(output.connection);
    answers_.push_back({output.connection, std::move(output.bytes), output.close});
  }
  for (const node::PeerOutput& output : actions.peers) Send(output);
  for (const node::PeerDial& dial : actions.dials) Dial(machine, dial);
  for (const node::DiskJob& job : actions.disk) {
    machine.has_input = true;
    if (const auto* write = std::get_if<storage::LogWrite>(&job)) {
      Write(machine, *write);
      machine.node->OnWriteDone({write->id});
    } else {
      const auto& read = std::get<storage::LogRead>(job);
      machine.node->OnReadDone({.id = read.id, .entries = Read(machine, read)});
    }
  }
  for (const storage::SnapshotJob& job : actions.snapshot_jobs) {
    machine.has_input = true;
    machine.node->OnSnapshotJobDone(
        {.id = storage::IdOf(job),
         .status = absl::UnimplementedError("the nodes of a test have no disk for snapshots")});
  }
}

void Nodes::Write(Machine& machine, const storage::LogWrite& write) {
  if (write.hard_state) machine.hard_state = *write.hard_state;
  if (write.cluster_id) machine.options.cluster_id = *write.cluster_id;
  if (write.entries.empty()) return;
  machine.log.resize(write.entries.front().index.value() - 1);
  machine.log.insert(machine.log.end(), write.entries.begin(), write.entries.end());
}

std::vector<raft::Entry> Nodes::Read(const Machine& machine, const storage::LogRead& read) {
  std::vector<raft::Entry> entries;
  size_t bytes = 0;
  for (uint64_t i = read.first.value(); i <= read.last.value(); ++i) {
    const raft::Entry& entry = machine.log[i - 1];
    bytes += entry.size_bytes();
    if (!entries.empty() && bytes > read.bytes_max) break;
    entries.push_back(entry);
  }
  return entries;
}

// ---- Between nodes

void Nodes::Dial(Machine& from, const node::PeerDial& dial) {
  from.has_input = true;
  const auto to = std::find_if(machines_.begin(), machines_.end(), [&](const Machine& machine) {
    return machine.options.peer_address == dial.address && machine.node != nullptr;
  });
  if (to == machines_.end()) {
    from.node->OnPeerRefused(dial.peer);
    return;
  }
  const PeerLinkId near(++last_link_);
  const PeerLinkId far(++last_link_);
  links_.emplace(near, Link{&from, far, FrameDecoder(kHelloFrameBytesMax)});
  links_.emplace(far, Link{&*to, near, FrameDecoder(kHelloFrameBytesMax)});
  to->node->OnPeerAccepted(far);
  to->has_input = true;
  from.node->OnPeerDialed(dial.peer, near);
}

void Nodes::Send(const node::PeerOutput& output) {
  const auto link = links_.find(output.link);
  if (link == links_.end()) return;
  deliveries_.push_back({link->second.other_end, output.bytes, output.close});
  if (output.close) links_.erase(link);
}

bool Nodes::Deliver() {
  const bool has_any = !deliveries_.empty();
  for (const Delivery& delivery : std::exchange(deliveries_, {})) {
    const auto link = links_.find(delivery.to);
    if (link == links_.end()) continue;
    Machine& machine = *link->second.machine;
    machine.has_input = true;
    if (!delivery.bytes.empty()) Feed(link->second, delivery.to, delivery.bytes);
    if (!delivery.is_last) continue;
    machine.node->OnPeerClosed(delivery.to);
    links_.erase(link);
  }
  return has_any;
}

void Nodes::Feed(Link& link, PeerLinkId id, const std::string& bytes) {
  node::Node& node = *link.machine->node;
  link.decoder.Feed(bytes);
  for (;;) {
    link.decoder.set_frame_bytes_max(node.PeerFrameBytesMax(id));
    FrameView frame;
    const FrameDecoder::Result result = link.decoder.Next(&frame);
    LOCKD_CHECK(result != FrameDecoder::Result::kError, link.decoder.status().ToString());
    if (result == FrameDecoder::Result::kNeedMore) return;
    node.OnPeerFrame(id, frame);
  }
}

}  // namespace lockd::testing
