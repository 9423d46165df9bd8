package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.NEVER;
import static org.junit.Assert.fail;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import lockd.Address.DialFailure;

/**
 * Runs a pool as the engine of a holder does, with scripted nodes and simulated time. It opens no socket.
 *
 * <p>The id of a node is the first letter of its host. The host "balancer" passes each dial to the next of the backends.
 */
final class SimulatedClient {
  static final int RELAYS = Frame.FEATURE_RELAY;
  static final int POLLS = RELAYS | Frame.FEATURE_POLL;
  static final int SPARES = POLLS | Frame.FEATURE_SPARE;

  /** The script of a host that is up. */
  static final class Node {
    Reply hello; // null if it is frozen
    Reply poll; // null if its old connections are dead
    long helloMs; // beyond the round trips
    Reply.Failure attachError;
  }

  private record Event(long at, int order, Runnable action) {}

  final ConnectionPool pool;
  final Map<String, Node> nodes = new HashMap<>();
  final Set<String> firewalled = new HashSet<>(); // These hosts drop new connections.
  final List<String> dialed = new ArrayList<>();
  final List<String> taken = new ArrayList<>();
  final List<String> warnings = new ArrayList<>();
  List<String> members = List.of("a", "b", "c"); // the addresses of the nodes a, b and so on
  Iterator<String> backends = Stream.generate(() -> "a").iterator();
  String version = "0.8.0";
  long roundTripMs = 1;
  long now;
  int polls;
  int openMax;
  Link link;
  boolean isSilent; // The link in use owes a reply for too long.

  private final Map<Connection, String> hosts = new HashMap<>();
  private final Map<Link, Long> polledAt = new HashMap<>();
  private final PriorityQueue<Event> events =
      new PriorityQueue<>(Comparator.comparingLong(Event::at).thenComparingInt(Event::order));
  private int order;

  SimulatedClient(String endpoints) {
    this(endpoints, 10_000);
  }

  SimulatedClient(String endpoints, long ttlMs) {
    Settings settings = new Settings(Endpoint.parseList(endpoints), ttlMs * MILLISECOND, 0, NEVER, null, null, null);
    pool = new ConnectionPool(settings, new Random(1), this::connect, warnings::add);
  }

  static Reply.Hello hello(String host, String leader, int features) {
    return new Reply.Hello(5, host.charAt(0), leader.isEmpty() ? 0 : leader.charAt(0), leader, features, 100, 6);
  }

  static Reply.Failure failure(int code, String leader) {
    return new Reply.Failure(code, "error " + code, new Reply.Node(leader.isEmpty() ? 0 : leader.charAt(0), leader), 0, false);
  }

  /** Makes these hosts, which are single letters, name a leader or none. All other hosts are down. */
  SimulatedClient elect(String leader, String up, int features) {
    nodes.clear();
    for (String host : up.split("")) put(host, hello(host, leader, features));
    return this;
  }

  Node put(String host, Reply reply) {
    Node node = new Node();
    node.hello = node.poll = reply;
    nodes.put(host, node);
    return node;
  }

  void freeze(String... frozen) {
    for (String host : frozen) put(host, null);
  }

  /** Lets the balancer pass so many dials to a frozen node, and the rest to the host. */
  void balance(int frozenDials, String host) {
    freeze("frozen");
    backends = Stream.concat(Collections.nCopies(frozenDials, "frozen").stream(), Stream.generate(() -> host)).iterator();
  }

  /** Runs for a while, and forgets the dials and links of that time. */
  SimulatedClient warmUp(long ms) {
    run(ms);
    dialed.clear();
    taken.clear();
    return this;
  }

  void run(long ms) {
    long end = now + ms * MILLISECOND;
    for (int i = 0; i < 100_000; i++) {
      step();
      if (now >= end) return;
      now = Math.max(now, Math.min(Math.min(pool.dueAt, end), events.isEmpty() ? NEVER : events.peek().at));
      while (!events.isEmpty() && events.peek().at <= now) events.poll().action.run();
    }
    fail("the pool never goes to sleep");
  }

  /** The node in use reports that it has no leader, or names another. */
  void loseLeader(String hint) {
    onError(failure(Reply.Failure.NOT_LEADER, hint));
  }

  void breakLink() {
    pool.search(null, now);
    setLink(null);
  }

  void announce(String host) {
    deliver(spareAt(host).connection, nodes.get(host).hello);
  }

  Link spareAt(String host) {
    return pool.links.stream().filter(each -> each.hello != null && hosts.get(each.connection).equals(host)).findAny().orElseThrow();
  }

  String openHosts() {
    return Stream.concat(pool.links.stream(), Stream.ofNullable(link)).map(each -> hosts.get(each.connection)).sorted()
        .collect(Collectors.joining());
  }

  int dialsTo(String host) {
    return Collections.frequency(dialed, host);
  }

  private void step() {
    if (link == null || isSilent) {
      if (!pool.isSearching()) pool.search(null, now);
    } else if (pool.mode != ConnectionPool.Mode.SETTLED) {
      pool.settle(link, now);
    }
    Link found = now >= pool.dueAt ? pool.step(now) : null;
    if (found != null) {
      setLink(found);
      taken.add(hosts.get(found.connection));
      later(roundTripMs, () -> attach(found));
    }
    for (Link each : pool.links) {
      if (each.state == Link.State.POLLED && !Long.valueOf(each.since).equals(polledAt.put(each, each.since))) poll(each);
    }
    openMax = Math.max(openMax, pool.links.size());
  }

  private void setLink(Link next) {
    link = next;
    isSilent = false;
  }

  private void onError(Reply.Failure error) {
    if (error.code() != Reply.Failure.PROTOCOL && link.hello.offers(Frame.FEATURE_POLL)) pool.takeBack(link, now);
    pool.search(error.leader(), now);
    setLink(null);
  }

  private void attach(Link found) {
    Node node = nodes.get(hosts.get(found.connection));
    if (link != found || node == null) return;
    if (node.attachError != null) {
      onError(node.attachError);
      return;
    }
    found.isAccepted = true;
    pool.onServed();
    reportMembers(found);
  }

  private void reportMembers(Link found) {
    if (link != found) return;
    found.roundTrip = Math.min(found.roundTrip, roundTripMs * MILLISECOND);
    List<Reply.Node> records = new ArrayList<>();
    for (String address : members) records.add(new Reply.Node('a' + records.size(), address));
    pool.onMembers(new Reply.Members(found.node, found.hello.leaderId(), version, records), now);
    later(60_000, () -> reportMembers(found));
  }

  private void connect(Link dial) {
    String host = dial.address.endpoint.host().equals("balancer") ? backends.next() : dial.address.endpoint.host();
    hosts.put(dial.connection, host);
    dialed.add(host);
    Node node = nodes.get(host);
    if (firewalled.contains(host)) return;
    later(roundTripMs, () -> {
      if (!pool.links.contains(dial)) return;
      if (node == null) {
        pool.onFailure(dial, "connection refused", DialFailure.TRANSIENT, now);
      } else {
        pool.onConnected(dial, now);
      }
    });
    if (node != null && node.hello != null) later(3 * roundTripMs + node.helloMs, () -> deliver(dial.connection, node.hello));
  }

  private void poll(Link spare) {
    polls++;
    Node node = nodes.get(hosts.get(spare.connection));
    if (node == null || node.poll == null) return;
    boolean isHeld = node.poll instanceof Reply.Hello hello && hello.leaderId() == 0;
    later(roundTripMs + node.helloMs + (isHeld ? 500 : 0), () -> {
      Node current = nodes.get(hosts.get(spare.connection));
      if (current != null && current.poll != null) deliver(spare.connection, current.poll);
    });
  }

  private void deliver(Connection connection, Reply reply) {
    Frame frame = new Frame(reply instanceof Reply.Hello ? Frame.HELLO : Frame.REASON, 0, reply);
    if (pool.links.contains(connection.link)) pool.onFrame(connection.link, frame, now);
  }

  private void later(long ms, Runnable action) {
    events.add(new Event(now + ms * MILLISECOND, order++, action));
  }
}
