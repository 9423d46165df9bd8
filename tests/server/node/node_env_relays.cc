// The part of NodeEnv that simulates the connections on which nodes relay simple clients' requests.
#include <utility>

#include "tests/server/node/node_env.h"

namespace lockd::node {

void NodeEnv::DialTrunk(int from, const TrunkDial& dial) {
  Machine& machine = machines_.at(from);
  machine.has_news = true;
  const auto beside = machine.links.find(dial.beside);
  if (beside == machine.links.end() || refuses_trunks) {
    machine.node->OnTrunkDialFailed(dial.peer, "Connection refused");
    return;
  }
  ++trunks_dialed;
  const int to = beside->second.other;
  const PeerLinkId near{++last_link_};
  const PeerLinkId far{++last_link_};
  machine.links[near] = {.other = to, .other_link = far, .received = {}, .is_trunk = true};
  machines_.at(to).links[far] = {.other = from, .other_link = near, .received = {}};
  machines_.at(to).node->OnPeerAccepted(far, trunk_security);
  machines_.at(to).has_news = true;
  machine.node->OnTrunkDialed(dial.peer, near);
}

void NodeEnv::StallTrunk(int from, int to) {
  for (auto& [link, end] : machines_.at(from).links) {
    if (!end.is_trunk || end.other != to) continue;
    end.is_stalled = true;
    machines_.at(to).links.at(end.other_link).is_stalled = true;
  }
}

void NodeEnv::BreakTrunk(int from, int to) {
  for (const auto& [link, end] : machines_.at(from).links) {
    if (!end.is_trunk || end.other != to) continue;
    deliveries_.emplace(now_, Delivery{from, link, ""});
    deliveries_.emplace(now_, Delivery{to, end.other_link, ""});
  }
}

void NodeEnv::CarryRelay(int id, const RelayOutput& output) {
  if (!output.address.empty()) DialRelay(id, output.relay, output.address);
  Machine& machine = machines_.at(id);
  const auto place = machine.relays.find(output.relay);
  if (place == machine.relays.end()) return;
  const RelayEnd end = place->second;
  if (!output.bytes.empty()) SendBytes(end.to, end.connection, output.bytes);
  if (output.close) {
    machine.relays.erase(output.relay);
    Disconnect(end.to, end.connection);
  }
}

void NodeEnv::DialRelay(int id, RelayId relay, const std::string& client_address) {
  Machine& machine = machines_.at(id);
  ++relays_dialed;
  for (const auto& [to, other] : machines_) {
    if (other.options.client_address != client_address || !IsUp(to)) continue;
    if (cut_.contains({std::min(id, to), std::max(id, to)})) continue;
    const ConnectionId connection = Connect(to, {.is_encrypted = true, .is_node = true});
    machine.relays[relay] = {.to = to, .connection = connection};
    ClientSide& client = machines_.at(to).clients.at(connection);
    client.relay_from = id;
    client.relay = relay;
    return;
  }
  machine.node->OnRelayClosed(relay);
  machine.has_news = true;
}

void NodeEnv::DeliverRelayed(ClientSide& client) {
  Machine& machine = machines_.at(client.relay_from);
  for (const Received& frame : std::exchange(client.received, {})) {
    machine.node->OnRelayFrame(client.relay, {.header = frame.header, .payload = frame.payload});
  }
  if (client.closed && machine.relays.erase(client.relay) > 0) {
    machine.node->OnRelayClosed(client.relay);
  }
  machine.has_news = true;
}

void NodeEnv::BreakRelays(int id) {
  for (const auto& [relay, end] : std::exchange(machines_.at(id).relays, {})) {
    Disconnect(end.to, end.connection);
  }
  for (auto& [connection, client] : machines_.at(id).clients) {
    if (client.relay_from == 0) continue;
    client.closed = true;
    DeliverRelayed(client);
  }
}

}  // namespace lockd::node
