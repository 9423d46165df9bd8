package lockd;

import static lockd.Clock.NEVER;
import static lockd.Timers.DIAL_TIMEOUT;
import static lockd.Timers.STEP;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;
import lockd.Address.DialFailure;
import lockd.Link.State;

/**
 * The connections of a client, apart from the one in use (docs/reference/protocol.md, "Finding the cluster").
 *
 * <p>Inputs only record what has happened. {@link #step} takes, polls, dials and closes links, and is due at {@code dueAt}.
 */
final class ConnectionPool {
  enum Mode {
    STOPPED,
    SEARCHING, // SearchPlan decides what to dial.
    SETTLED // SparePlan decides.
  }

  final List<Link> links = new ArrayList<>();
  final AddressBook book;
  final ClusterProbe probe;
  Mode mode = Mode.STOPPED;
  long dueAt = NEVER;
  Link used; // the link that was found last, or null

  private final SearchPlan search;
  private final SparePlan spares;
  private final ConnectionChoice choice;
  private final Consumer<Link> connect;
  private final Consumer<String> warn;
  private final long sparePatience;
  private final long memberPatience;
  private long roundTrip;
  private boolean hasWarnedOfVersion;

  /** {@code connect} starts a dial, which ends in {@link #onFrame} or {@link #onFailure} unless it times out. */
  ConnectionPool(Settings settings, Random random, Consumer<Link> connect, Consumer<String> warn) {
    book = new AddressBook(settings.endpoints());
    probe = new ClusterProbe(book, warn);
    search = new SearchPlan(book, probe, links, random);
    spares = new SparePlan(book, links, random);
    memberPatience = Timers.clamp(settings.outageMax() / 5 * 2, STEP, Timers.MEMBER_PATIENCE_MAX);
    sparePatience = Math.min(settings.outageMax() / 10, Timers.OVERDUE);
    choice = new ConnectionChoice(sparePatience);
    this.connect = connect;
    this.warn = warn;
  }

  /** Returns a link that the client should use from now on, or null. Throws if waiting cannot help. */
  Link step(long now) {
    List<Link> answered = new ArrayList<>(); // The leader's come first.
    int leaders = 0;
    for (Link link : List.copyOf(links)) {
      if (link.isPreparing(now)) prolong(link, now);
      if (now >= link.dueAt && link.state != State.SPARE) timeOut(link, now);
      if (link.state == State.ANSWERED) answered.add(link.hello.isLeader() ? leaders++ : answered.size(), link);
    }
    if (isSearching()) probe.checkFailures(links, now);
    if (!answered.isEmpty() && probe.clusterId == 0) {
      dueAt = probe.compare(answered, links, now);
      if (probe.clusterId == 0) return null;
    }
    Link found = null;
    for (Link link : answered) {
      boolean isOpen = links.contains(link); // An earlier link to its node may have replaced it.
      if (isOpen && evaluate(link, found == null, now)) found = link;
    }
    if (mode == Mode.SETTLED) {
      for (Link link : spares.surplus()) close(link);
    }
    sendPolls(now);
    dueAt = startDials(now);
    for (Link link : links) {
      dueAt = Math.min(dueAt, Math.min(link.dueAt, now < link.overdueAt ? link.overdueAt : NEVER));
      if (link.isPreparing(now)) dueAt = Math.min(dueAt, now + STEP / 2);
    }
    return found;
  }

  // ---- Modes

  boolean isSearching() {
    return mode == Mode.SEARCHING;
  }

  /** Begins a search, or continues it. If {@code hint} is null, a relay's leader comes first. */
  void search(Reply.Node hint, long now) {
    dueAt = now;
    Address leader = hint == null ? null : book.learn(hint, now);
    if (isSearching()) {
      choice.onSilentLost();
      if (leader != null) search.onLeaderNamed(leader, hint.id(), roundTrip, now);
      return;
    }
    if (hint != null) {
      book.leader = leader;
      book.leaderNode = hint.id();
    }
    boolean isFirst = search.backoff == 0 || mode == Mode.STOPPED;
    boolean hasLostLeader = mode == Mode.SETTLED && used.isAccepted && used.hello.isLeader();
    choice.onSearch(hasLostLeader ? used.hello.leaderId() : 0);
    if (mode == Mode.SETTLED) {
      roundTrip = used.roundTrip;
      search.backOff(used.address, now);
    }
    mode = Mode.SEARCHING;
    long pollAt = search.begin(used, isFirst, sparePatience, now);
    for (Link link : links) {
      if (link.state != State.SPARE) continue;
      link.dueAt = pollAt;
      link.isUnheard = true;
    }
  }

  /** Begins a search while the link in use stays open, because it may still answer. */
  void searchBeside(long now) {
    search(null, now);
    if (used.isAccepted) choice.onSearch(used.hello.leaderId());
  }

  /** Keeps the connection of a node that has lost its leader, in a link without history. Call {@link #search} next. */
  void takeBack(Link link, long now) {
    Link spare = link.renewed(now);
    links.add(spare);
    // A node that names a leader and still cannot attach the session would win every further search.
    if (!link.isAccepted) spare.relayAt = now + STEP + search.backoff;
  }

  /** Ends the search, because the client uses this link. */
  void settle(Link link, long now) {
    used = link;
    mode = Mode.SETTLED;
    dueAt = now;
    book.leader = link.hello.isLeader() ? null : book.learn(link.hello.leader(), now);
    book.leaderNode = link.hello.leaderId();
    for (Link dial : List.copyOf(links)) { // The handshakes of a crowd would take the CPU that its first renewals need.
      if (dial.hello == null && book.isBalancer(dial.address)) close(dial);
    }
    spares.begin(link, now);
  }

  void stop() {
    while (!links.isEmpty()) close(links.get(0));
    mode = Mode.STOPPED;
    dueAt = NEVER;
    book.leader = null;
  }

  /** Follows an error of {@link #step}. The next search starts after a backoff. */
  void giveUp(long now) {
    stop();
    search.backOff(book.endpoints.get(0), now);
  }

  /** An older search must fail, because its requests may have begun in the old cluster. */
  boolean mayFollow(LockdException error) {
    return error.isOtherCluster && search.beganAt >= probe.followAt;
  }

  void forgetCluster(long now) {
    stop();
    probe.forgetCluster();
    book.setMembers(List.of(), now);
    onServed();
  }

  // ---- The link in use

  /** Records that a leader has served a request. */
  void onServed() {
    search.onServed();
    probe.followAt = NEVER;
    book.errors.clear();
  }

  /** The leader may have changed between the hello and the attach. */
  void onMembers(Reply.Members status, long now) {
    dueAt = now;
    book.setMembers(status.members(), now);
    for (Reply.Node member : status.members()) {
      if (member.id() != status.leaderId() || (book.leader == null && member.id() == status.nodeId())) continue;
      book.leader = book.learn(member, now);
      book.leaderNode = member.id();
    }
    if (!hasWarnedOfVersion && status.version().matches("0\\.[0-7]\\..*")) {
      hasWarnedOfVersion = true;
      warn.accept("node " + status.nodeId() + " runs lockd " + status.version() + ", but this client needs 0.8.0 or later; "
          + "upgrade the nodes");
    }
  }

  String describeErrors() {
    return book.describeErrors(isSearching() ? links : List.of());
  }

  // ---- Spares

  int sparesWanted() {
    return spares.sparesWanted();
  }

  void setBudget(int budget) {
    if (budget != spares.budget) dueAt = -NEVER;
    spares.budget = budget;
  }

  /** A node that has refused the old ones may accept these. */
  void onNewCredentials(long now) {
    spares.endRefusals(now);
    dueAt = now;
  }

  /** Dials its node once more, with the newest credentials. The spare stays unless the new connection answers. */
  void replace(Link spare) {
    spare.isOutdated = true;
    for (Address address : book.all()) {
      if (address.node == spare.node || address == spare.address) address.spareRefusals = 0;
    }
    dueAt = -NEVER;
  }

  /** Dials the address of the link in use, with the newest credentials. {@link #step} returns the new link if it works. */
  void replaceUsed(long now) {
    if (mode != Mode.SETTLED) return;
    used.address.spareRefusals = 0;
    dial(used.address, now).isSuccessor = true;
    dueAt = now;
  }

  // ---- Dials

  void onConnected(Link dial, long now) {
    dueAt = now;
    dial.state = State.CONNECTED;
    // A new client has measured no round trip yet, so the connect serves as one.
    dial.dueAt = dial.since + limit(dial) + 3 * Math.max(Math.min(now - dial.since, Timers.ROUND_TRIP_MAX), roundTrip);
    // A member that has accepted a connection is busy or frozen, unless a proxy has accepted it in vain.
    long pause = dial.address.isOwn || mayBePaused() ? memberPatience : STEP;
    dial.address.dialAt = Math.max(dial.address.dialAt, dial.since + pause + 3 * roundTrip);
    dial.overdueAt = dial.since + (mayBePaused() ? pause : Timers.OVERDUE) + 3 * roundTrip;
  }

  /** A silent spare is dead, or its node is paused. In a pause, a crowd's dials take the CPU that its renewals need. */
  private boolean mayBePaused() {
    return links.stream().anyMatch(link -> link.isUnheard);
  }

  /** Behind a balancer, a holder must get past a node that freezes in the middle of a handshake. */
  void onHandshake(Link dial, boolean hasHolds, long now) {
    dial.isAwaited |= dial.address.isOwn || !hasHolds;
    if (dial.isAwaited) dial.dueAt = Math.max(dial.dueAt, now + DIAL_TIMEOUT);
  }

  /** Returns the time of the next dial. */
  private long startDials(long now) {
    long next = NEVER;
    List<Address> addresses = book.all();
    addresses.sort(Comparator.comparingLong(address -> address.dialAt)); // The first dials may complete a majority.
    for (Address address : addresses) {
      if (address.dialAt == NEVER) address.dialAt = isSearching() ? now + STEP : spares.nextDialAt(address, now); // It is new.
      if (now >= address.dialAt && isWanted(address, now)) dial(address, now);
      if (isWanted(address, now)) next = Math.min(next, address.dialAt);
    }
    long trustEndsAt = search.beganAt + Timers.MAJORITY_TRUST;
    return isSearching() && now < trustEndsAt ? Math.min(next, trustEndsAt) : next;
  }

  private boolean isWanted(Address address, long now) {
    return isSearching() ? search.isWanted(address, now) : spares.isWanted(address, now);
  }

  private Link dial(Address address, long now) {
    int peers = search.peersOf(address);
    int openDials = 0;
    for (Link link : links) {
      if (link.address == address && link.hello == null) openDials++;
    }
    Link dial = new Link(address, new Connection(), !isSearching(), now);
    dial.node = address.isOwn || !isSearching() ? book.nodeAt(address) : 0;
    // Behind a balancer, the first dial may reach a frozen node, and the second a busy one.
    dial.isShort = openDials >= (address.isEndpoint && peers == 1 ? 2 : 1);
    // A new dial notices the end of a silence sooner than TCP's retransmission.
    dial.dueAt = now + (dial.isShort ? Math.max(Math.max(STEP, limit(dial) / 2), 2 * roundTrip) : limit(dial) + 3 * roundTrip);
    dial.overdueAt = mayBePaused() && openDials == 0 ? now + STEP : now; // A dead host must not stay present.
    links.add(dial);
    connect.accept(dial);
    address.isTried = true;
    address.dialAt = isSearching() ? now + peers * STEP : spares.nextDialAt(address, now);
    return dial;
  }

  /** Returns the time from the dial to the hello, without the round trips. */
  private long limit(Link dial) {
    if (!dial.isShort || dial.isAwaited) return DIAL_TIMEOUT;
    return Timers.clamp((dial.since - search.beganAt) / 4, STEP, Timers.SHORT_DIAL_MAX);
  }

  /** While a dial waits for this process's CPU, another one would only slow it down. */
  private static void prolong(Link dial, long now) {
    dial.dueAt = Math.max(dial.dueAt, now + STEP);
    dial.address.dialAt = Math.max(dial.address.dialAt, now + STEP);
  }

  // ---- Hellos

  void onFrame(Link link, Frame frame, long now) {
    if (link.hello != null && frame.opcode() != Frame.HELLO && frame.opcode() != Frame.REASON) return; // of its earlier use
    if (frame.reply() instanceof Reply.Failure failure) {
      if (failure.code() == Reply.Failure.WRONG_CLUSTER) {
        onForeign(link, now);
      } else {
        onFailure(link, failure.message(), failure.code() == Reply.Failure.PROTOCOL ? DialFailure.PERMANENT
            : failure.code() == Reply.Failure.RESOURCE_EXHAUSTED ? DialFailure.FULL : DialFailure.TRANSIENT, now);
      }
    } else if (!(frame.reply() instanceof Reply.Hello hello)) {
      onFailure(link, Frame.NOT_LOCKD, DialFailure.PERMANENT, now);
    } else if (hello.featureLevel() == 0) { // Any other level proves nothing, because the node may still be applying its log.
      onFailure(link, "runs a version of lockd before 0.8.0, which this client does not support; upgrade the nodes first",
          DialFailure.PERMANENT, now);
    } else if (hello.clusterId() == 0) {
      onFailure(link, "the cluster has not formed yet, or the node is not part of it", DialFailure.TRANSIENT, now);
    } else if (probe.clusterId != 0 && hello.clusterId() != probe.clusterId) { // The dial began before the id was known.
      onForeign(link, now);
    } else {
      link.onHello(hello, now);
      dueAt = now;
      probe.followAt = NEVER;
    }
  }

  private void sendPolls(long now) {
    for (Link link : links) {
      if (link.state != State.SPARE) continue;
      if (link.dueAt == NEVER && book.isLeaders(null, link.node)) link.dueAt = now + Timers.LEADER_SPARE_POLL;
      // A spare may be dead without a sign, so its first poll gets less time.
      if (now >= link.dueAt) link.poll((link.isUnheard ? sparePatience : Timers.OVERDUE) + roundTrip, now);
    }
  }

  /** Takes a link that has answered and returns true, or else keeps or closes it. */
  private boolean evaluate(Link link, boolean mayTake, long now) {
    Address leader = book.learn(link.hello.leader(), now);
    long relayAt = NEVER;
    choice.onHello(link, now);
    if (isSearching() && !link.hello.isLeader() && leader != null) relayAt = choice.relayAt(link, leader, links, roundTrip);
    boolean isUsable = now >= relayAt || (link.hello.isLeader() && (isSearching() || book.leader != null));
    boolean isSuccessor = link.isSuccessor && !isSearching();
    link.isSuccessor = false;
    if (mayTake && (isSuccessor ? link.hello.maySucceed(used.hello) : isUsable)) {
      settle(link, now);
      links.remove(link);
      return true;
    }
    if (isSearching()) {
      keepSearching(link, leader, relayAt, now);
    } else if (isSuccessor) {
      close(link);
    } else if (spares.onHello(link)) {
      keep(link, NEVER);
    } else {
      boolean isRefused = !link.hello.offers(Frame.FEATURE_SPARE) && !link.isReused;
      onFailure(link, "", isRefused ? DialFailure.FULL : DialFailure.TRANSIENT, now);
    }
    return false;
  }

  private void keepSearching(Link link, Address leader, long relayAt, long now) {
    String error = leader == null ? "the node knows no leader" : "redirects to the leader at " + leader.endpoint;
    if (link.hello.offers(Frame.FEATURE_POLL)) {
      book.errors.put(link.address, error);
      link.address.failure = DialFailure.TRANSIENT;
      // A node holds a poll until it knows a leader. It announces the next one to a spare by itself.
      long pollAt = now + (link.hello.offers(Frame.FEATURE_SPARE) ? Timers.LEADER_POLL : STEP);
      keep(link, link.hello.leaderId() == 0 ? now : Math.min(pollAt, relayAt));
      search.onKept(link, now);
    } else {
      onFailure(link, error, DialFailure.TRANSIENT, now);
    }
    if (leader != null && leader != link.address) search.onLeaderNamed(leader, link.hello.leaderId(), roundTrip, now);
  }

  /** Makes the link the only one to its node. */
  private void keep(Link spare, long pollAt) {
    spare.state = State.SPARE;
    spare.dueAt = pollAt;
    for (Link link : List.copyOf(links)) {
      if (link != spare && link.node == spare.node) close(link);
    }
  }

  // ---- Failures

  void onFailure(Link link, String error, DialFailure failure, long now) {
    close(link);
    dueAt = now;
    if (isSearching()) {
      book.errors.put(link.address, error);
      link.address.failure = failure;
      search.onFailure(link.address, now);
    } else {
      spares.onFailure(link, failure != DialFailure.TRANSIENT, now);
    }
  }

  private void onForeign(Link link, long now) {
    boolean isReported = isSearching() || link.address == book.leader; // A mere spare logs no warning.
    onFailure(link, isReported ? probe.onForeign(link.address, isSearching(), now) : "", DialFailure.FOREIGN, now);
  }

  private void timeOut(Link link, long now) {
    close(link);
    if (isSearching()) {
      book.errors.putIfAbsent(link.address, "no response"); // An earlier error explains more.
      if (link.address.failure == null) link.address.failure = DialFailure.TRANSIENT;
    } else {
      spares.onFailure(link, false, now);
    }
  }

  private void close(Link link) {
    link.connection.close();
    links.remove(link);
  }
}
