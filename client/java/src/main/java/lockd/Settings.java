package lockd;

import java.util.List;

/** The validated settings of a client. Durations are in nanoseconds. */
record Settings(List<Endpoint> endpoints, long ttl, long timeout, byte[] owner, Credentials credentials, Clock clock) {}
