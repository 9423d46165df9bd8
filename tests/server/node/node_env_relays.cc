// The part of NodeEnv that simulates the connections on which nodes relay simple clients' requests.
#include <utility>

#include "tests/server/node/node_env.h"

namespace lockd::node {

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
