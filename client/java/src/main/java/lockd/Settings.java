package lockd;

import java.util.List;
import java.util.stream.Stream;

/** The validated settings of a client. Durations are in nanoseconds. */
record Settings(List<Endpoint> endpoints, long ttl, long grace, long timeout, byte[] owner, Credentials credentials,
    Clock clock) {
  /** Returns the length of an outage that ends a session. */
  long outageMax() {
    return grace > 0 ? Math.min(ttl, grace) : ttl;
  }

  /** A node's certificate must have its own host, or any endpoint's if only the cluster has named the node. */
  List<String> certifiedHosts(Endpoint node) {
    List<String> hosts = endpoints.stream().map(Endpoint::host).distinct().toList();
    return Stream.concat(Stream.of(node.host()), hosts.contains(node.host()) ? Stream.of() : hosts.stream()).toList();
  }
}
