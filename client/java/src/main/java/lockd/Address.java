package lockd;

import java.net.InetAddress;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/** What a client knows about an endpoint or a learned address. */
final class Address {
  enum DialFailure {
    TRANSIENT,
    FULL, // The node has no room for the connection.
    PERMANENT, // No retry with these settings can succeed.
    FOREIGN // The node belongs to another cluster.
  }

  final Endpoint endpoint;
  final boolean isEndpoint;
  final Resolver resolver;
  boolean isOwn; // Exactly one member advertises it. Any other address may be a balancer's.
  long node; // where it has last led
  long dialAt = Clock.NEVER; // the earliest time for the next dial; the pool sets it
  long lostAt; // since when its node has lacked a spare
  boolean isTried; // in this search, by a dial or a poll
  DialFailure failure; // in this search, or null
  int refusals; // selects the credentials of a search's next dial
  int spareRefusals; // the same for a spare

  private int turn = ThreadLocalRandom.current().nextInt();

  Address(Endpoint endpoint, boolean isEndpoint, long now) {
    this.endpoint = endpoint;
    this.isEndpoint = isEndpoint;
    resolver = new Resolver(endpoint);
    lostAt = now;
  }

  boolean mayHaveSpare() {
    return isOwn || isEndpoint;
  }

  /** Each call puts the next IP address first, because a frozen node still accepts connections. */
  synchronized List<InetAddress> inTurn(List<InetAddress> ips) {
    ips.sort(Comparator.comparing(InetAddress::getHostAddress)); // Name servers rotate them.
    Collections.rotate(ips, turn++);
    return ips;
  }
}
