package lockd;

import java.util.List;

/** The validated settings of a client. Durations are in nanoseconds. */
record Settings(List<Endpoint> endpoints, long ttl, long grace, long timeout, byte[] owner, Credentials credentials,
    Clock clock) {
  /** Returns the length of an outage that ends a session. */
  long outageMax() {
    return grace > 0 ? Math.min(ttl, grace) : ttl;
  }
}
