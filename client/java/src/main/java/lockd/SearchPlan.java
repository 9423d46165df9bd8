package lockd;

import static lockd.Clock.NEVER;
import static lockd.Timers.STEP;

import java.util.Collections;
import java.util.List;
import java.util.Random;

/** Decides what a search dials, and when (docs/reference/protocol.md, rules 3 and 4 of "Finding the cluster"). */
final class SearchPlan {
  long beganAt = -NEVER; // A search continues until a node has served a request.
  long backoff; // zero until the first failure since then

  private final AddressBook book;
  private final ClusterProbe probe;
  private final List<Link> links;
  private final Random random;
  private long retryAt = -NEVER;

  /** {@code links} is a live view of the pool. */
  SearchPlan(AddressBook book, ClusterProbe probe, List<Link> links, Random random) {
    this.book = book;
    this.probe = probe;
    this.links = links;
    this.random = random;
  }

  /**
   * Returns the time of the first polls. The addresses start one step apart, so a prompt node costs one handshake.
   * {@code used} may be null.
   */
  long begin(Link used, boolean isFirst, long sparePatience, long now) {
    boolean hasHint = book.leader != null;
    if (isFirst) beganAt = now;
    long startAt = isFirst && hasHint ? now : Math.max(now, retryAt);
    Collections.shuffle(book.endpoints, random); // A crowd spreads over the nodes.
    if (used != null) Collections.rotate(book.endpoints, -1 - book.endpoints.indexOf(used.address)); // It goes last.
    int endpointTurn = hasHint ? 1 : 0;
    int learnedTurn = hasHint || isFirst ? 1 : 0;
    for (Address address : book.all()) {
      address.failure = null;
      address.isTried = false;
      for (Link link : links) address.isTried |= link.hello != null && (link.node == address.node || link.address == address);
      int turn = 0;
      if (address.isTried) {
        turn = address.isOwn ? 1 : peersOf(address); // An own address also waits until its spare is overdue.
      } else if (address != book.leader && probe.clusterId != 0) {
        turn = address.isEndpoint ? endpointTurn++ : learnedTurn++;
      }
      address.dialAt = startAt + turn * STEP;
      if (book.isBalancer(address) && used != null && links.stream().anyMatch(it -> it.hello != null && it.node != used.node)) {
        address.dialAt = Math.max(address.dialAt, beganAt + sparePatience); // A spare will probably hear of the leader by then.
        address.isTried = true;
      }
    }
    return startAt;
  }

  /** Returns the number of endpoints, or of learned addresses, which take turns with this one. */
  int peersOf(Address address) {
    return probe.clusterId == 0 ? 1 : Math.max((address.isEndpoint ? book.endpoints : book.learned).size(), 1);
  }

  boolean isWanted(Address address, long now) {
    boolean hasOneNode = address.isOwn || book.isLeaders(null, address.node);
    for (Link link : links) {
      if (link.hello == null && link.address == address && (link.isAwaited || link.isShort)) return false;
      if (link.hello != null && link.node == address.node && now < link.overdueAt && hasOneNode) return false;
    }
    long node = address.mayHaveSpare() ? book.nodeAt(address) : 0;
    return book.isLeaders(address, node) || !hasMajority(now);
  }

  void onLeaderNamed(Address leader, long node, long roundTrip, long now) {
    book.leader = leader;
    book.leaderNode = node;
    if (!leader.isTried) {
      for (Address address : book.all()) {
        if (!address.isTried) address.dialAt = Math.max(address.dialAt, now + STEP);
      }
      leader.dialAt = now;
    } else if (links.stream().anyMatch(
        link -> link.address == leader && link.state == Link.State.DIALING && now >= link.since + STEP + roundTrip)) {
      leader.dialAt = now; // The network may just have returned, and a new dial is quicker than TCP's retransmission.
    }
  }

  /** Behind a balancer, the next dial may reach another node, but each costs a handshake. */
  void onKept(Link link, long now) {
    if (link.isReused || link.address.isOwn) return;
    link.address.dialAt = now + Timers.clamp((now - beganAt) / 2, STEP, Timers.REST_MAX);
  }

  /** An untried address takes the next turn, because a near node that fails at once must not hide a distant one. */
  void onFailure(Address address, long now) {
    backOff(address, now);
    address.dialAt = retryAt;
    if (probe.clusterId == 0) { // The probe compares only the endpoints that answer together.
      for (Address endpoint : book.endpoints) {
        if (links.stream().noneMatch(link -> link.address == endpoint)) endpoint.dialAt = retryAt;
      }
    }
    Address following = null;
    for (Address each : book.all()) {
      if (!each.isTried && (following == null || each.dialAt < following.dialAt)) following = each;
    }
    if (following == null) return;
    following.dialAt = Math.min(following.dialAt, retryAt);
    if (following.isEndpoint && following != address) address.dialAt += STEP;
  }

  void backOff(Address address, long now) {
    backoff = Timers.clamp(2 * backoff, Timers.BACKOFF_MIN, Timers.BACKOFF_MAX);
    retryAt = now + Timers.jitter(random, Math.min(backoff, peersOf(address) * STEP));
  }

  void onServed() {
    backoff = 0;
    retryAt = -NEVER;
  }

  /** One node of a majority hears of any leader. The list may be outdated, so it is trusted only for a while. */
  private boolean hasMajority(long now) {
    int present = 0;
    for (long member : book.members) {
      if (links.stream().anyMatch(it -> it.node == member && now < it.overdueAt)) present++;
    }
    int size = Math.max(Math.max(book.members.size(), book.endpoints.size()), 3);
    return now < beganAt + Timers.MAJORITY_TRUST && 2 * present > size;
  }
}
