package lockd;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** The addresses that a client knows: its endpoints, and those that the cluster has named. */
final class AddressBook {
  final List<Address> endpoints = new ArrayList<>();
  final List<Address> learned = new ArrayList<>();
  final List<Long> members = new ArrayList<>(); // node ids
  final Map<Address, String> errors = new HashMap<>(); // since a leader last served a request
  Address leader; // the last one that was named; null while the client uses the leader itself
  long leaderNode;

  AddressBook(List<Endpoint> configured) {
    for (Endpoint endpoint : configured) endpoints.add(new Address(endpoint, true, 0));
  }

  List<Address> all() {
    List<Address> all = new ArrayList<>(endpoints);
    all.addAll(learned);
    return all;
  }

  /** A single endpoint is probably a balancer, through which a client cannot choose a node. */
  boolean isBalancer(Address address) {
    return address.isEndpoint && endpoints.size() == 1 && !address.isOwn;
  }

  /** Returns the node that the next dial will probably reach, or zero. */
  long nodeAt(Address address) {
    return isBalancer(address) ? 0 : address.node;
  }

  /** Returns whether the address, which may be null, or the node is that of the named leader. */
  boolean isLeaders(Address address, long node) {
    return leader != null && (address == leader || (node != 0 && node == leaderNode));
  }

  String describeErrors(List<Link> dials) {
    return all().stream().filter(each -> errors.containsKey(each) || dials.stream().anyMatch(it -> it.address == each))
        .map(each -> each.endpoint + ": " + errors.getOrDefault(each, "no response")).sorted()
        .collect(Collectors.joining("; "));
  }

  /** Returns the node's address, or null if it has none. */
  Address learn(Reply.Node node, long now) {
    Endpoint endpoint = Endpoint.parse(node.address());
    if (endpoint == null) return null;
    Address address = all().stream().filter(each -> each.endpoint.equals(endpoint)).findAny().orElse(null);
    if (address == null) {
      if (learned.size() == Timers.LEARNED_MAX) learned.remove(0);
      address = new Address(endpoint, false, now);
      learned.add(address);
    }
    if (address.node == 0) address.node = node.id();
    return address;
  }

  /** Replaces the learned addresses with those of the members, and that of the named leader. */
  void setMembers(List<Reply.Node> nodes, long now) {
    List<Address> advertised = new ArrayList<>();
    members.clear();
    for (Reply.Node node : nodes.subList(0, Math.min(nodes.size(), Timers.LEARNED_MAX))) {
      advertised.add(learn(node, now));
      members.add(node.id());
    }
    learned.removeIf(address -> address != leader && !advertised.contains(address));
    for (Address address : all()) {
      address.isOwn = Collections.frequency(advertised, address) == 1;
      if (address.isOwn) address.node = members.get(advertised.indexOf(address));
    }
  }
}
