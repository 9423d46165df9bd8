package lockd;

import static lockd.Clock.NEVER;

import java.util.List;

/**
 * Decides which connection a search takes (docs/reference/protocol.md, rule 5 of "Finding the cluster").
 *
 * <p>The leader is taken at once. A relay may have to wait, because it and the later move cost two handshakes.
 */
final class ConnectionChoice {
  final long leaderPatience;
  private boolean isDirect; // The last search ended at a leader's own address.
  private long usedLeader; // the node that led then
  private long namedLeader; // by the last hello of this search that named one
  private long namedAt = NEVER;

  /** {@code window} is the TTL, or the disconnect grace if that is shorter. */
  ConnectionChoice(long window) {
    leaderPatience = Math.min(window / 5, Timers.LEADER_PATIENCE_MAX);
  }

  void onSearch() {
    namedLeader = 0;
  }

  /** Records a hello that arrives during a search, and names another node as the leader. */
  void onHello(Link link, long now) {
    if (link.hello.leaderId() != namedLeader) namedAt = now;
    namedLeader = link.hello.leaderId();
  }

  void onTaken(Link link, Address leader) {
    isDirect = link.hello.isLeader() && leader == link.address;
    usedLeader = link.hello.leaderId();
  }

  /** Returns from when the search that began at {@code beganAt} may take this relay, or NEVER. */
  long relayAt(Link relay, Address leader, List<Link> links, long beganAt, long roundTrip) {
    if (!relay.hello.offers(Frame.FEATURE_RELAY)) return NEVER;
    if (!relay.hello.offers(Frame.FEATURE_POLL)) return -NEVER; // The connection cannot be kept for later.
    boolean isNew = usedLeader != 0 && usedLeader != namedLeader;
    boolean hasAccepted = links.stream()
        .anyMatch(link -> link.state != Link.State.DIALING && (link.node == namedLeader || link.address == leader));
    long wait = 0;
    if (leader != relay.address && (hasAccepted || isDirect)) {
      wait = Timers.STEP + 3 * roundTrip;
      // A new leader is busy with the other clients. The old one may be stuck behind a proxy, so it gets only as long
      // as the other nodes have needed.
      if (hasAccepted) wait = Math.max(wait, Math.min(isNew ? NEVER : namedAt - beganAt, leaderPatience));
    }
    return Math.max(namedAt + wait, isNew ? -NEVER : relay.relayAt);
  }
}
