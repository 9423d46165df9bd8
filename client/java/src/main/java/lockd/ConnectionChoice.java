package lockd;

import static lockd.Clock.NEVER;

import java.util.List;

/**
 * Decides which connection a search takes (docs/reference/protocol.md, rule 5 of "Finding the cluster").
 *
 * <p>The leader is taken at once. A relay may have to wait, because the later move to the leader costs a handshake.
 */
final class ConnectionChoice {
  private final long patience; // for the named leader, without the round trips
  private long silentLeader; // of the link in use if that is still open or direct, and otherwise zero
  private long namedLeader; // by the last hello of this search that named one
  private long namedAt = NEVER;
  private boolean hasDialed; // A new dial has answered, so older links that are still silent have lost packets.

  ConnectionChoice(long sparePatience) {
    patience = Math.min(sparePatience, Timers.RELAY_WAIT_MAX);
  }

  void onSearch(long silentLeader) {
    this.silentLeader = silentLeader;
    namedLeader = 0;
    hasDialed = false;
  }

  void onSilentLost() {
    silentLeader = 0;
  }

  void onHello(Link link, long now) {
    hasDialed |= !link.isReused;
    if (link.hello.leaderId() == 0 || link.hello.leaderId() == namedLeader) return;
    namedLeader = link.hello.leaderId();
    namedAt = now;
  }

  /** Returns from when the search may take this relay, or NEVER. */
  long relayAt(Link relay, Address leader, List<Link> links, long roundTrip) {
    if (!relay.hello.offers(Frame.FEATURE_RELAY)) return NEVER;
    if (!relay.hello.offers(Frame.FEATURE_POLL)) return -NEVER; // The connection cannot be kept for later.
    boolean isInReach = (namedLeader == silentLeader && !hasDialed) || links.stream()
        .filter(link -> link.state != Link.State.DIALING && !(hasDialed && link.isUnheard))
        .anyMatch(link -> link.node == namedLeader || (link.address == leader && leader != relay.address));
    return Math.max(namedAt + (isInReach ? patience + 3 * roundTrip : 0), relay.relayAt);
  }
}
