package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.NEVER;
import static lockd.Clock.SECOND;

import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Finds a node that leads or relays, as in "Finding the cluster" in docs/reference/protocol.md.
 *
 * <p>The first search begins with a probe: it dials all endpoints at once and compares their cluster ids, because two
 * clusters would grant the same lock twice. Later, nodes of other clusters are skipped.
 */
final class LeaderFinder {
  private static final long ROUND = 250 * MILLISECOND; // until the next round, if no dial fails
  private static final long DIAL_TIMEOUT = 5 * SECOND;
  private static final long BACKOFF_MIN = 20 * MILLISECOND;
  private static final long BACKOFF_MAX = 500 * MILLISECOND;
  private static final long MOVE_PAUSE_MIN = SECOND; // between dials to the leader while a follower relays
  private static final long MOVE_PAUSE_MAX = 30 * SECOND;
  private static final long PROBE_GRACE = 200 * MILLISECOND; // for the other endpoints, after the first hello
  // A longer time comes from a slow node, not the network.
  private static final long ROUND_TRIP_MAX = 600 * MILLISECOND;
  private static final long POLL_TIMEOUT = 1500 * MILLISECOND;
  private static final long REST_MAX = 10 * SECOND; // for which kept links replace dials that might reach other nodes
  private static final long FOLLOW_AFTER = 60 * SECOND; // for which the endpoints must lead only to another cluster
  private static final int LEARNED_MAX = 16;

  /** Each open dial has one of two long slots, or the short one of its list of addresses. A kept link has none. */
  enum Slot { FIRST, SECOND, ENDPOINT, LEARNED }

  enum Failure { TRANSIENT, PERMANENT, FOREIGN }

  /** What the client knows about an endpoint or a learned address. */
  static final class Address {
    final Endpoint endpoint;
    final Resolver resolver;
    int refusals; // selects the credentials of the next dial
    private String error; // since a leader last served a request, or null
    private Failure failure; // in this search, or null
    private long node; // the one that has last answered here
    private long restsUntil; // applies only while that node has a kept link
    private int turn = ThreadLocalRandom.current().nextInt();

    Address(Endpoint endpoint) {
      this.endpoint = endpoint;
      resolver = new Resolver(endpoint);
    }

    /** Each call puts the next address first, because a frozen node still accepts connections. */
    synchronized List<InetAddress> inTurn(List<InetAddress> ips) {
      ips.sort(Comparator.comparing(InetAddress::getHostAddress)); // Name servers rotate them.
      Collections.rotate(ips, turn++);
      return ips;
    }
  }

  long clusterId;
  final List<Link> dials = new ArrayList<>();

  private final Consumer<Link> connect;
  private final BooleanSupplier hasHolds;
  private final List<Address> endpoints = new ArrayList<>(); // In both lists, the first address is dialed next.
  private final List<Address> learned = new ArrayList<>();
  private Address leader; // as a node has last named it
  private Address hint; // until it is dialed
  private long startedAt = NEVER;
  private long roundAt = NEVER;
  private long followAt = NEVER; // Another cluster's reply sets it, and any reply of this one clears it.
  private long moveAt;
  private long movePause = MOVE_PAUSE_MIN;
  private long backoff = BACKOFF_MIN;
  private long roundTrip;
  private List<Address> members = List.of();
  private long onlyHintsUntil = -NEVER;
  private boolean isDirect; // The last search ended at a leader's own address.
  private Address preferred; // the last leader that got a round before its relays
  private boolean awaitsPreferred;
  private boolean hasWarned;

  /** {@code connect} starts a dial, which ends in {@link #onReply} or {@link #onFailure}. */
  LeaderFinder(List<Endpoint> configured, Consumer<Link> connect, BooleanSupplier hasHolds) {
    this.connect = connect;
    this.hasHolds = hasHolds;
    for (Endpoint endpoint : configured) endpoints.add(new Address(endpoint));
    Collections.rotate(endpoints, ThreadLocalRandom.current().nextInt());
  }

  boolean isSearching() {
    return startedAt != NEVER;
  }

  /** An older search must fail, because its requests may have begun in the old cluster. */
  boolean mayFollow(LockdException error) {
    return error.isOtherCluster && startedAt >= followAt;
  }

  /** Returns whether even an idle client must search, so that it notices if its own cluster returns in time. */
  boolean isAstray(long now) {
    return followAt != NEVER && now < followAt;
  }

  void forgetCluster() {
    Threads.warn("following a new cluster: the endpoints have not led to cluster " + Long.toUnsignedString(clusterId)
        + " for a minute", null);
    stop();
    onProgress();
    learned.clear();
    members = List.of();
    leader = null;
    clusterId = 0;
    hasWarned = false;
  }

  /** Returns the nanoseconds until the next round or the end of the probe. */
  long remaining(long now) {
    return roundAt > now ? roundAt - now : NEVER;
  }

  String describeErrors() {
    return addresses().filter(each -> each.error != null || dials.stream().anyMatch(dial -> dial.address == each))
        .map(each -> each.endpoint + ": " + (each.error == null ? "no response" : each.error)).sorted()
        .collect(Collectors.joining("; "));
  }

  /** Starts the dials that are due. Returns the link that the client should use, or null. Throws if none can come. */
  Link search(long now) {
    startedAt = Math.min(startedAt, now);
    endOverdueDials(now);
    checkFailures(now);
    Link found = clusterId == 0 ? probe(now) : choose(now);
    if (found == null && (roundAt == NEVER || now >= roundAt)) startRound(now);
    return found;
  }

  /** Dials the leader now and then while a follower relays. Returns a link to the leader, or null. */
  Link moveToLeader(long now) {
    endOverdueDials(now);
    if (now >= moveAt) {
      movePause = Math.min(2 * movePause, MOVE_PAUSE_MAX);
      moveAt = now + jitter(movePause);
      dial(leader, Slot.LEARNED, now);
    }
    return dials.isEmpty() ? null : choose(now); // Each request passes here.
  }

  void stop() {
    while (!dials.isEmpty()) close(dials.get(0));
    addresses().forEach(each -> each.failure = null);
    addresses().forEach(each -> each.node = 0);
    hint = preferred = null;
    awaitsPreferred = false;
    onlyHintsUntil = -NEVER;
    startedAt = roundAt = NEVER;
  }

  /** Plans the next round after a failure. */
  void backOff(long now) {
    boolean isFirstHint = hint != null && backoff == BACKOFF_MIN;
    roundAt = Math.min(roundAt, isFirstHint ? now : now + jitter(backoff));
    backoff = Math.min(2 * backoff, BACKOFF_MAX);
  }

  /** Records that a leader has served a request. */
  void onProgress() {
    followAt = NEVER;
    if (backoff > BACKOFF_MIN) addresses().forEach(each -> each.error = null);
    backoff = BACKOFF_MIN;
  }

  void onMembers(List<String> advertised) {
    members = advertised.stream().map(this::learn).toList();
    learned.retainAll(members);
  }

  /** Handles the end or the silence of a link that was found. The hint may be empty. */
  void onLost(Link link, String error, String leaderAddress, long now) {
    if (!isSearching()) stop(); // ends a move
    link.address.error = error;
    roundTrip = link.roundTrip;
    follow(leaderAddress);
    backOff(now);
  }

  /** Follows {@link #onLost} if the node has lost its leader. Keeps the connection, in a link without history. */
  void takeBack(Link used, long now) {
    // A node that names a leader and still cannot attach the session would win every further search.
    if (!used.hello.offers(Frame.FEATURE_POLL) || (!used.isAccepted && hint != null)) return;
    Link link = new Link(used.address, used.connection, now);
    link.roundTrip = used.roundTrip;
    link.endsAt = NEVER;
    dials.add(link);
    startedAt = Math.min(startedAt, now);
    onlyHintsUntil = Math.max(onlyHintsUntil, now + ROUND);
    keep(link, used.hello.nodeId(), now);
  }

  void onFailure(Link dial, String error, Failure kind, long now) {
    close(dial);
    dial.address.error = error;
    dial.address.failure = kind;
    backOff(now);
  }

  void onFrame(Link dial, Frame frame, long now) {
    boolean isOfEarlierUse = dial.keptNode != 0 && frame.opcode() != Frame.HELLO && frame.opcode() != Frame.REASON;
    if (!isOfEarlierUse) onReply(dial, frame.reply(), now);
  }

  void onReply(Link dial, Reply reply, long now) {
    if (reply instanceof Reply.Failure failure && failure.code() != Reply.Failure.WRONG_CLUSTER) {
      boolean isPermanent = failure.code() == Reply.Failure.PROTOCOL;
      onFailure(dial, failure.message(), isPermanent ? Failure.PERMANENT : Failure.TRANSIENT, now);
    } else if (reply instanceof Reply.Hello hello && hello.clusterId() == 0) {
      onFailure(dial, "the cluster has not formed yet, or the node is not part of it", Failure.TRANSIENT, now);
    } else if (reply instanceof Reply.Hello hello && (clusterId == 0 || hello.clusterId() == clusterId)) {
      dial.hello = hello;
      dial.endsAt = followAt = NEVER;
      if (dial.keptNode == 0) dial.roundTrip = Math.min((now - dial.dialedAt) / 2, ROUND_TRIP_MAX);
    } else if (reply instanceof Reply.Hello || reply instanceof Reply.Failure) {
      onFailure(dial, "the node is not in cluster " + Long.toUnsignedString(clusterId)
          + "; check the endpoints and --client-advertise", Failure.FOREIGN, now);
      if (isSearching() && endpoints.contains(dial.address)) followAt = Math.min(followAt, now + FOLLOW_AFTER);
      if (!hasWarned) Threads.warn("skipping " + dial.address.endpoint + ": " + dial.address.error, null);
      hasWarned = true;
    } else {
      onFailure(dial, Frame.NOT_LOCKD, Failure.PERMANENT, now);
    }
  }

  Stream<Address> addresses() {
    return Stream.concat(endpoints.stream(), learned.stream());
  }

  private static long jitter(long pause) {
    return ThreadLocalRandom.current().nextLong(pause / 2, pause);
  }

  /** Returns null if the text is not an address. */
  private Address learn(String text) {
    Endpoint endpoint = Endpoint.parse(text);
    Address known = addresses().filter(each -> each.endpoint.equals(endpoint)).findAny().orElse(null);
    if (known != null || endpoint == null) return known;
    if (learned.size() == LEARNED_MAX) learned.remove(0);
    learned.add(new Address(endpoint));
    return learned.get(learned.size() - 1);
  }

  private void follow(String leaderAddress) {
    hint = learn(leaderAddress);
    if (hint == null || hint == leader) return;
    leader = hint;
    movePause = MOVE_PAUSE_MIN;
  }

  private void startRound(long now) {
    boolean isFirst = dials.isEmpty() && addresses().allMatch(each -> each.failure == null);
    roundAt = now + ROUND;
    if (clusterId == 0) {
      for (Address endpoint : endpoints) dial(endpoint, Slot.ENDPOINT, now);
      return;
    }
    awaitsPreferred = false;
    for (Link dial : dials) {
      if (dial.keptNode != 0 && dial.endsAt == NEVER) poll(dial, now);
    }
    if (isFirst && hint != null) roundAt += backoff; // A near relay that does not work must not hide a distant leader.
    else dialNext(endpoints, Slot.ENDPOINT, now);
    if (hint != null) {
      if (isResting(hint, now) || dial(hint, Slot.LEARNED, now)) hint = null;
    } else if (!isFirst) {
      dialNext(learned, Slot.LEARNED, now);
    }
  }

  private void dialNext(List<Address> list, Slot shortSlot, long now) {
    Address next = list.stream().filter(each -> !isResting(each, now)).findFirst().orElse(null);
    if (next == null || now < onlyHintsUntil) return;
    if (dial(next, shortSlot, now)) Collections.rotate(list, -1 - list.indexOf(next));
  }

  /** Returns false if no slot is free. During the probe, each endpoint has its own slots. */
  private boolean dial(Address address, Slot shortSlot, long now) {
    if (isAwaited(address)) return true;
    for (Slot slot : List.of(Slot.FIRST, Slot.SECOND, shortSlot)) {
      if (dials.stream().anyMatch(dial -> dial.slot == slot && (clusterId != 0 || dial.address == address))) continue;
      long limit = slot == shortSlot ? Math.min(Math.max((now - startedAt) / 4, ROUND), DIAL_TIMEOUT) : DIAL_TIMEOUT;
      Link dial = new Link(address, now);
      dial.slot = slot;
      dial.endsAt = now + limit + 3 * roundTrip;
      connect.accept(dial);
      dials.add(dial);
      return true;
    }
    return false;
  }

  private void close(Link dial) {
    dial.connection.close();
    dials.remove(dial);
    if (dial.keptNode != 0) onlyHintsUntil = -NEVER;
  }

  /** Makes the link the only one to its node. The next round polls it. */
  private void keep(Link link, long node, long now) {
    dials.stream().filter(other -> other.keptNode == node && other.hello == null).toList().forEach(this::close);
    link.hello = null;
    if (link.keptNode != 0) return;
    link.slot = null;
    link.keptNode = link.address.node = node;
    long rest = Math.min(Math.max((now - startedAt) / 2, ROUND), REST_MAX);
    link.address.restsUntil = isOwn(link.address) ? NEVER : now + rest;
    // One node of a majority hears of any leader.
    long kept = dials.stream().filter(dial -> dial.keptNode != 0).count();
    int nodes = Math.max(Math.max(members.size(), endpoints.size()), 3);
    if (!members.isEmpty() && 2 * kept > nodes) onlyHintsUntil = now + REST_MAX;
  }

  /** Any address but a member's own may be a balancer's, and lead to another node next time. */
  private boolean isOwn(Address address) {
    return Collections.frequency(members, address) == 1;
  }

  private boolean isResting(Address address, long now) {
    return isAwaited(address) || (address.node != 0 && now < address.restsUntil
        && dials.stream().anyMatch(dial -> dial.keptNode == address.node));
  }

  private boolean isAwaited(Address address) {
    return dials.stream().anyMatch(dial -> dial.address == address && dial.slot != null
        && (dial.isAwaited || dial.connection.stage == Connection.Stage.PREPARING));
  }

  /** Behind a balancer, a holder must get past a node that freezes in the middle of a handshake. */
  private void prolong(Link dial, long now) {
    Connection.Stage stage = dial.connection.stage;
    if (stage == Connection.Stage.PREPARING) {
      dial.endsAt = Math.max(dial.endsAt, Math.min(now + ROUND, dial.dialedAt + 2 * DIAL_TIMEOUT));
    } else if (stage == Connection.Stage.ANSWERED && (isOwn(dial.address) || !hasHolds.getAsBoolean())) {
      dial.isAwaited = true;
      dial.endsAt = Math.max(dial.endsAt, now + DIAL_TIMEOUT);
    }
  }

  private static void poll(Link link, long now) {
    link.endsAt = now + POLL_TIMEOUT + link.roundTrip;
    link.connection.send(Frame.encode(Frame.HELLO, 0, new byte[0]));
    link.connection.flush();
  }

  /** Returns whether the relay must wait for the next round. Using it would cost one more handshake. */
  private boolean tryLeaderFirst(Link relay, long now) {
    if (isDirect && leader != preferred && leader != relay.address) {
      preferred = leader;
      boolean isOpen = dials.stream().anyMatch(it -> it.address == leader || it.keptNode == relay.hello.leaderId());
      awaitsPreferred = isOpen || dial(leader, Slot.LEARNED, now);
      roundAt = now + ROUND + backoff + 3 * roundTrip;
    }
    return awaitsPreferred;
  }

  private void endOverdueDials(long now) {
    for (Link dial : List.copyOf(dials)) {
      if (dial.slot != null && !dial.isAwaited) prolong(dial, now);
      if (now < dial.endsAt) continue;
      close(dial);
      // An earlier error explains more.
      if (dial.address.failure == null) onFailure(dial, "no response", Failure.TRANSIENT, now);
      roundAt = now;
    }
  }

  private void checkFailures(long now) {
    if (clusterId == 0 && endpoints.stream().allMatch(each -> each.failure == Failure.PERMANENT)) {
      throw new LockdException(LockdException.Reason.UNAVAILABLE,
          "cannot connect with these settings: " + describeErrors());
    }
    long foreign = endpoints.stream().filter(each -> each.failure == Failure.FOREIGN).count();
    if ((now >= followAt ? 2 : 1) * foreign >= endpoints.size()
        && addresses().allMatch(each -> each.failure != null)) {
      throw new LockdException(LockdException.Reason.UNAVAILABLE, "all endpoints now belong to another cluster, as "
          + "after a restore; the client follows it after a minute, once its locks have ended: " + describeErrors(), true);
    }
  }

  /** Once some endpoints have replied and the others have had their time, sets the cluster id and chooses a dial. */
  private Link probe(long now) {
    List<Link> replied = replied();
    if (replied.isEmpty()) return null;
    List<Address> heard = replied.stream().map(dial -> dial.address).toList();
    roundAt = Collections.min(replied.stream()
        .map(dial -> dial.heardAt + Math.max(PROBE_GRACE, dial.heardAt - dial.dialedAt)).toList());
    if (now < roundAt && dials.stream().anyMatch(dial -> !heard.contains(dial.address))) return null;
    if (replied.stream().mapToLong(dial -> dial.hello.clusterId()).distinct().count() > 1) {
      throw new LockdException(LockdException.Reason.REFUSED, replied.stream()
          .map(dial -> dial.address.endpoint + " is in cluster " + Long.toUnsignedString(dial.hello.clusterId()))
          .distinct().collect(Collectors.joining(", ",
              "the endpoints belong to several clusters, each of which would grant the same lock: ",
              "; give endpoints of one cluster only")));
    }
    clusterId = replied.get(0).hello.clusterId();
    return choose(now);
  }

  /** Returns the dials that have a hello, beginning with the leader's. */
  private List<Link> replied() {
    return dials.stream().filter(dial -> dial.hello != null)
        .sorted(Comparator.comparing(dial -> !dial.hello.isLeader())).toList();
  }

  /** Returns the first dial whose hello shows that it is usable, or null. It keeps or closes the others. */
  private Link choose(long now) {
    for (Link dial : replied()) {
      follow(dial.hello.leaderAddress());
      String error = hint == null ? "the node knows no leader" : "redirects to the leader at " + hint.endpoint;
      boolean mayKeep = isSearching() && !dial.hello.isLeader() && dial.hello.offers(Frame.FEATURE_POLL);
      if (mayKeep && (hint == null || tryLeaderFirst(dial, now))) {
        dial.address.error = error;
        dial.address.failure = Failure.TRANSIENT;
        if (dial.hello.leaderId() == 0) poll(dial, now);
        keep(dial, dial.hello.nodeId(), now);
        hint = null;
        continue;
      }
      if (dial.hello.isLeader() || (isSearching() && dial.hello.offers(Frame.FEATURE_RELAY) && hint != null)) {
        isDirect = dial.hello.isLeader() && hint == dial.address;
        dials.remove(dial);
        if (!dial.hello.isLeader() && hint == preferred && dials.stream().anyMatch(it -> it.address == hint)) {
          movePause = MOVE_PAUSE_MAX; // The leader is slow, and an early move would add to its load.
        }
        moveAt = now + jitter(movePause);
        stop();
        return dial;
      }
      onFailure(dial, error, Failure.TRANSIENT, now);
    }
    return null;
  }
}
