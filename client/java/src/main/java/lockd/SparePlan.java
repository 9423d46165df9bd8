package lockd;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/**
 * Decides what to dial and keep between searches (docs/reference/protocol.md, rule 2 of "Finding the cluster").
 *
 * <p>It wants a spare to each other node, as far as the budget allows, or else one through a balancer. If the
 * client uses a relay, it also wants the leader.
 */
final class SparePlan {
  int budget;

  private final AddressBook book;
  private final List<Link> links;
  private final Random random;
  private long usedNode;
  private int misses; // dials in a row that a balancer has led to the node in use
  private boolean isSupported = true; // If the node in use does not count spares apart, the others probably do not either.

  /** {@code links} is a live view of the pool. */
  SparePlan(AddressBook book, List<Link> links, Random random) {
    this.book = book;
    this.links = links;
    this.random = random;
  }

  void begin(Link used, long now) {
    usedNode = used.node;
    misses = 0;
    isSupported = used.hello.offers(Frame.FEATURE_SPARE);
    for (Address address : book.all()) {
      address.lostAt = now;
      address.dialAt = nextDialAt(address, now);
    }
  }

  int sparesWanted() {
    return isSupported ? (book.members.isEmpty() ? book.endpoints : book.members).size() - 1 : 0;
  }

  void endRefusals(long now) {
    for (Address address : book.all()) {
      address.spareRefusals = 0;
      address.dialAt = Math.min(address.dialAt, nextDialAt(address, now));
    }
  }

  long nextDialAt(Address address, long now) {
    long least = book.isBalancer(address) ? Timers.BALANCER_PAUSE_MIN : Timers.SPARE_PAUSE_MIN;
    return now + Timers.jitter(random, Timers.clamp(now - address.lostAt, least, Timers.SPARE_PAUSE_MAX));
  }

  boolean isWanted(Address address, long now) {
    boolean isLeaders = book.isLeaders(address, book.nodeAt(address));
    long node = isLeaders ? book.leaderNode : book.nodeAt(address);
    boolean isBalancer = book.isBalancer(address); // Dials to hidden members must not keep it from being dialed.
    int current = 0;
    for (Link link : links) {
      if (link.isOutdated) continue;
      if (link.hello == null && link.address == address) return false;
      if (node != 0 && link.node == node && (link.hello == null || now < link.overdueAt)) return false;
      if (link.hello != null || !isBalancer) current++;
    }
    return isLeaders || (current < (isBalancer ? 1 : budget) && address.mayHaveSpare() && needs(node));
  }

  /** Returns whether the link can be a spare. */
  boolean onHello(Link link) {
    misses = link.node == usedNode ? misses + 1 : 0;
    return link.hello.offers(Frame.FEATURE_SPARE) && misses == 0;
  }

  /** Returns the links to close. Those that have answered are kept first. */
  List<Link> surplus() {
    List<Link> surplus = new ArrayList<>();
    List<Link> kept = new ArrayList<>();
    List<Link> dials = new ArrayList<>();
    Link oldestSpare = links.stream().filter(link -> link.hello != null && !link.isOutdated).findFirst().orElse(null);
    for (Link link : links) {
      if (link.isSuccessor) continue;
      boolean isBalanced = book.isBalancer(link.address);
      boolean hasAnswered = link.hello != null;
      if (hasAnswered && !link.hello.offers(Frame.FEATURE_SPARE)) {
        surplus.add(link);
      } else if (book.isLeaders(hasAnswered ? null : link.address, link.node)) {
        continue;
      } else if (!needs(link.node) || !link.address.mayHaveSpare() || (isBalanced && oldestSpare != null && link != oldestSpare)) {
        surplus.add(link);
      } else if (!link.isOutdated && (hasAnswered || !isBalanced)) {
        (hasAnswered ? kept : dials).add(link);
      }
    }
    kept.addAll(dials);
    surplus.addAll(kept.subList(Math.min(budget, kept.size()), kept.size()));
    return surplus;
  }

  void onFailure(Link failed, boolean isRefused, long now) {
    for (Link link : links) {
      if (link.address == failed.address && failed.node != usedNode) link.isOutdated = false; // Its replacement has failed.
    }
    boolean hasAnswered = failed.hello != null;
    boolean hasLasted = hasAnswered && now >= failed.dialedAt + Timers.SPARE_LASTED;
    boolean givesUp = isRefused || (hasAnswered && misses >= Timers.BALANCER_TRIES);
    for (Address address : book.all()) {
      boolean mayReachIt = address.node == failed.node || book.isBalancer(address);
      if (address != failed.address && !(hasAnswered && mayReachIt)) continue;
      if (hasLasted) address.lostAt = now; // Otherwise, the pauses keep growing.
      address.dialAt = givesUp && !book.isLeaders(address, book.nodeAt(address))
          ? now + Timers.jitter(random, Timers.REFUSED_SPARE_PAUSE) : nextDialAt(address, now);
    }
  }

  /** {@code node} is zero for an address that has never answered. */
  private boolean needs(long node) {
    boolean isMember = book.members.isEmpty() || book.members.contains(node);
    return isSupported && budget > 0 && (node == 0 || (node != usedNode && isMember));
  }
}
