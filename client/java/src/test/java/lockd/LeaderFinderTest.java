package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockdClientTest.assertFails;
import static lockd.TestNode.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotEquals;
import static org.junit.Assert.assertNotNull;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertTrue;

import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.LongFunction;
import java.util.stream.Stream;
import lockd.LockdException.Reason;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

public class LeaderFinderTest {
  @Rule public final Timeout timeout = Timeout.seconds(120);

  private static final Reply.Hello LEADER = new Reply.Hello(5, 1, 1, "leader", Frame.FEATURE_RELAY, 100, 0);
  private static final Reply.Hello RELAY = new Reply.Hello(5, 2, 1, "leader", Frame.FEATURE_RELAY, 100, 0);

  private final AtomicLong time = new AtomicLong();

  /** Plays the dials of a finder in simulated time. */
  private static final class Network {
    final LeaderFinder finder;
    final List<String> dialed = new ArrayList<>();
    Function<String, Reply.Hello> reach; // returns null if the host is silent
    long helloMs = 1;
    long now;
    int openMax;
    boolean hasHolds;

    Network(Function<String, Reply.Hello> reach, String... hosts) {
      this.reach = reach;
      finder = new LeaderFinder(Stream.of(hosts).map(Endpoint::parse).toList(),
          dial -> dialed.add(dial.address.endpoint.host()), () -> hasHolds);
    }

    /** Calls {@code step} every millisecond. Returns the first link that is found in time, or null. */
    Link run(long limitMs, LongFunction<Link> step) {
      for (long end = now + limitMs * Clock.MILLISECOND; now < end; now += Clock.MILLISECOND) {
        for (Link dial : List.copyOf(finder.dials)) {
          boolean isDue = dial.keptNode != 0 ? dial.endsAt != Clock.NEVER // It is being polled.
              : now == dial.dialedAt + helloMs * Clock.MILLISECOND;
          if (!isDue) continue;
          Reply.Hello hello = reach.apply(dial.address.endpoint.host());
          if (hello == null) continue;
          dial.heardAt = now;
          finder.onReply(dial, hello, now);
        }
        Link found = step.apply(now);
        openMax = Math.max(openMax, finder.dials.size());
        if (found != null) return found;
      }
      return null;
    }

    Link find(long limitMs) {
      Link found = run(limitMs, finder::search);
      assertNotNull("no link after dials to " + dialed, found);
      return found;
    }
  }

  /** The balancer passes so many dials to a frozen node, and the rest to a relay. Other hosts are silent. */
  private static Function<String, Reply.Hello> balancer(int frozen) {
    AtomicLong left = new AtomicLong(frozen);
    return host -> host.equals("balancer") && left.getAndDecrement() <= 0 ? RELAY : null;
  }

  /** Returns nodes that offer polls, except the silent ones. Their hosts are single letters. A balancer leads to a. */
  private static Function<String, Reply.Hello> polled(String leader, String... silent) {
    return host -> List.of(silent).contains(host) ? null
        : new Reply.Hello(5, host.equals("balancer") ? 'a' : host.charAt(0), leader.isEmpty() ? 0 : leader.charAt(0),
            leader, Frame.FEATURE_RELAY | Frame.FEATURE_POLL, 100, 0);
  }

  /** Returns a network in which a has led three members, and has just stepped down with a request pending. */
  private static Network loseLeader(String endpoint, Function<String, Reply.Hello> reach) {
    Network network = new Network(polled("a"), endpoint);
    Link used = network.find(2);
    used.testLiveness(network.now);
    network.finder.onMembers(List.of("a", "b", "c"));
    network.finder.onLost(used, "no leader", "", network.now);
    network.finder.takeBack(used, network.now);
    network.dialed.clear();
    network.reach = reach;
    return network;
  }

  @Test
  public void anOutageCostsOnlyTheDialsToAMajority() {
    Network network = loseLeader("a", polled(""));
    assertNull(network.run(9000, network.finder::search));
    network.reach = polled("b");
    assertTrue(network.find(2).hello.isLeader());
    assertEquals(List.of("b"), network.dialed);
  }

  @Test
  public void withoutTheMemberListTwoNodesAreNoMajority() {
    Network network = new Network(polled("", "c"), "a", "b", "c");
    assertNull(network.run(6000, network.finder::search));
    network.reach = host -> polled(host.equals("c") ? "c" : "").apply(host);
    assertTrue(network.find(3000).hello.isLeader());
  }

  @Test
  public void aBalancerThatLeadsToTheSameNodeIsDialedEverMoreRarely() {
    Network network = loseLeader("balancer", polled(""));
    network.finder.onMembers(List.of());
    assertNull(network.run(8000, network.finder::search));
    assertTrue(network.dialed.toString(), network.dialed.size() >= 5 && network.dialed.size() <= 10);
    assertEquals(2, network.openMax);
  }

  @Test
  public void aSlowLeaderIsSparedAnEarlyMove() {
    Network network = loseLeader("a", polled("b", "b", "c"));
    network.find(1000);
    network.reach = polled("b");
    assertNull(network.run(14_000, network.finder::moveToLeader));
    assertNotNull(network.run(17_000, network.finder::moveToLeader));
  }

  @Test
  public void aDialThatIsStillPreparingIsNeitherDoubledNorReplaced() {
    Network network = new Network(host -> null, "a");
    network.run(1, network.finder::search);
    network.finder.dials.get(0).connection.stage = Connection.Stage.PREPARING;
    network.run(9000, network.finder::search);
    assertEquals(List.of("a"), network.dialed);
    network.run(1500, network.finder::search);
    assertTrue(network.dialed.size() > 1);
  }

  @Test
  public void onlyAHolderDoublesAHandshakeThatABalancerHasBegun() {
    for (boolean hasHolds : List.of(false, true)) {
      Network network = new Network(host -> null, "balancer");
      network.hasHolds = hasHolds;
      network.run(1, network.finder::search);
      network.finder.dials.get(0).connection.stage = Connection.Stage.ANSWERED;
      network.run(4900, network.finder::search);
      assertEquals(hasHolds, network.dialed.size() > 1);
    }
  }

  @Test
  public void aKeptLinkThatFallsSilentIsReplaced() {
    Network network = loseLeader("a", host -> null);
    assertNull(network.run(1600, network.finder::search));
    assertEquals(1, network.dialed.stream().filter("a"::equals).count());
  }

  @Test
  public void aKeptLinkForgetsItsEarlierRequests() {
    Network network = loseLeader("a", polled("a"));
    Reply late = new Reply.Failure(Reply.Failure.NOT_LEADER, "", "", 0, false);
    network.finder.onFrame(network.finder.dials.get(0), new Frame(Frame.PING, 1, late), network.now);
    assertEquals(Clock.NEVER, network.find(30).silentSince());
    assertEquals(List.of(), network.dialed);
  }

  @Test
  public void aKeptLinkIsReplacedAfterADenial() throws Exception {
    try (FakeNode node = new FakeNode(); LockdClient client = node.client().build()) {
      node.features = Frame.FEATURE_POLL;
      node.awaitsPoll = true;
      client.acquire(exclusive("a")).close();
      List<Integer> received = List.copyOf(node.received);
      assertTrue(!node.awaitsPoll && received.lastIndexOf(Frame.RELEASE) > received.indexOf(Frame.ATTACH));
    }
  }

  @Test
  public void aDirectClientGivesTheLeaderOneRoundBeforeItTakesARelay() {
    assertTrue(loseLeader("a", polled("b")).find(30).hello.isLeader());
    assertEquals('a', loseLeader("a", polled("b", "b", "c")).find(400).keptNode);
  }

  @Test
  public void theFirstContactRedialsASilentEndpoint() {
    new Network(balancer(3), "balancer").find(800);
  }

  @Test
  public void theFirstContactPrefersTheLeader() {
    for (int i = 0; i < 20; i++) { // The order of the endpoints is random.
      assertEquals(LEADER, new Network(host -> host.equals("leader") ? LEADER : RELAY, "a", "leader", "b").find(2).hello);
    }
  }

  @Test
  public void aBalancerIsTriedEightTimesInThreeSecondsWithFourOpenDials() {
    Network network = new Network(balancer(0), "balancer");
    Link relay = network.find(2);
    network.reach = balancer(7);
    network.finder.onMembers(List.of("leader", "hidden"));
    network.finder.onLost(relay, "reset", relay.relayedTo(), network.now);
    network.find(3000);
    assertEquals(4, network.openMax);
    assertEquals(List.of("balancer", "leader", "balancer", "leader", "balancer", "hidden"), network.dialed.subList(0, 6));
  }

  // Otherwise a near relay that does not work would hide a distant leader.
  @Test
  public void theHeadStartOfAHintGrowsWithTheBackoff() {
    Network network = new Network(balancer(0), "balancer");
    for (int i = 0; i < 6; i++) network.finder.onLost(network.find(2000), "reset", "leader", network.now);
    network.helloMs = 600;
    network.reach = host -> LEADER;
    network.dialed.clear();
    network.find(2000);
    assertEquals(List.of("leader"), network.dialed);
  }

  @Test
  public void overlappingDialsSkipNoCredentials() {
    Network network = new Network(host -> null, "a");
    network.run(300, network.finder::search);
    assertEquals(2, network.finder.dials.size());
    network.finder.dials.forEach(Link::onRefused);
    assertEquals(1, network.finder.dials.get(0).address.refusals);
  }

  @Test
  public void aBusyNodeMayTakeSecondsForAHello() {
    Network network = new Network(balancer(0), "balancer");
    network.find(2);
    network.helloMs = 4500;
    network.find(4600);
  }

  @Test
  public void aDistantClientPassesFrozenNodesBehindABalancer() {
    Network network = new Network(balancer(0), "balancer");
    network.helloMs = 2000;
    Link relay = network.find(2100);
    network.finder.onLost(relay, "reset", "", network.now);
    network.reach = balancer(2);
    network.find(2600);
  }

  @Test
  public void oneSlowHelloDoesNotSlowDownTheNextSearch() throws Exception {
    Network network = new Network(balancer(0), "balancer");
    network.helloMs = 2000;
    Link relay = network.find(2100);
    relay.requestMembers(network.now);
    relay.dispatch(new Frame(Frame.STATUS, 1, new Reply.Members(List.of())), network.now + Clock.MILLISECOND);
    network.helloMs = 1;
    network.reach = balancer(7);
    network.finder.onLost(relay, "reset", "", network.now);
    network.find(3000);
  }

  @Test
  public void dialsReachEachAddressOfANameAlthoughTheNameServerRotatesThem() throws Exception {
    InetAddress a = InetAddress.getByName("127.0.0.1");
    InetAddress b = InetAddress.getByName("127.0.0.2");
    LeaderFinder.Address name = new LeaderFinder.Address(Endpoint.parse("nodes.test"));
    InetAddress previous = null;
    for (int i = 0; i < 20; i++) {
      InetAddress first = name.inTurn(i % 3 == 0 ? Arrays.asList(a, b) : Arrays.asList(b, a)).get(0);
      assertNotEquals(previous, first);
      previous = first;
    }
  }

  @Test
  public void aRelayedClientMovesOnlyToTheLeaderAndTriesEverMoreRarely() {
    Network network = new Network(host -> RELAY, "relay");
    network.find(2);
    assertNull(network.run(120_000, network.finder::moveToLeader));
    assertTrue(network.dialed.toString(), network.dialed.size() >= 1 + 7 && network.dialed.size() <= 1 + 13);
    network.reach = host -> LEADER;
    assertNotNull(network.run(31_000, network.finder::moveToLeader));
  }

  @Test
  public void aFrozenFollowerDelaysTheFirstLockOnlyByTheProbe() throws Exception {
    try (FakeNode frozen = new FakeNode(); FakeNode leader = new FakeNode()) {
      frozen.ignoredOpcode = Frame.HELLO;
      Engine engine = engineWithManualClock(frozen, leader);
      Future<Hold> request = new Acquirer(engine).async(exclusive("a"), Clock.NEVER);
      eventually(() -> {
        synchronized (engine) {
          return engine.finder.dials.stream().anyMatch(dial -> dial.hello != null);
        }
      });
      time.set(250 * Clock.MILLISECOND);
      request.get().close();
      engine.close();
    }
  }

  /** A distant node is dialed again before its first hello arrives. */
  @Test
  public void theProbeNeedsOnlyOneHelloFromEachNode() throws Exception {
    try (FakeNode node = new FakeNode()) {
      node.ignoredOpcode = Frame.HELLO;
      Engine engine = engineWithManualClock(node);
      Future<Hold> request = new Acquirer(engine).async(exclusive("a"), Clock.NEVER);
      eventually(() -> node.received.contains(Frame.HELLO));
      node.ignoredOpcode = 0;
      time.set(Clock.SECOND);
      request.get().close();
      engine.close();
    }
  }

  private Engine engineWithManualClock(FakeNode... nodes) {
    return new Engine(new Settings(Stream.of(nodes).map(node -> Endpoint.parse(node.endpoint())).toList(),
        10 * Clock.SECOND, 0, 10 * Clock.SECOND, new byte[0],
        new Credentials(new Credentials.Sources(null, null, null, null, null)),
        new Clock(time::get, time::get, () -> -1)));
  }

  @Test
  public void aRelayServesUntilTheLeaderIsReachable() throws Exception {
    try (FakeNode leader = new FakeNode(); FakeNode relay = new FakeNode();
        LockdClient client = relay.client().build()) {
      leader.ignoredOpcode = Frame.HELLO;
      relay.leader = leader;
      relay.features = Frame.FEATURE_RELAY;
      Hold hold = client.acquire("a");
      leader.ignoredOpcode = 0;
      eventually(() -> leader.received.contains(Frame.ATTACH));
      hold.close();
    }
  }

  @Test
  public void aHolderPassesFrozenNodesBehindABalancerAndStaysAtTheFirstRelay() throws Exception {
    try (FakeNode hidden = new FakeNode(); FakeNode balancer = new FakeNode()) {
      hidden.ignoredOpcode = Frame.HELLO;
      balancer.leader = hidden;
      balancer.features = Frame.FEATURE_RELAY;
      Engine engine = engineWithManualClock(balancer);
      Hold hold = new Acquirer(engine).async(exclusive("a"), Clock.NEVER).get();
      balancer.frozenDials.set(3);
      balancer.hangUp();
      eventually(() -> hidden.received.contains(Frame.HELLO));
      for (int left = 2; left >= -1; left--) {
        int expected = left;
        time.addAndGet(300 * Clock.MILLISECOND); // a round, and the first backoff
        eventually(() -> balancer.frozenDials.get() == expected);
      }
      hold.close();
      assertTrue(balancer.received.contains(Frame.RELEASE));
      engine.close();
    }
  }

  @Test
  public void aHolderFindsTheMembersIfItsOnlyEndpointIsGone() throws Exception {
    try (FakeNode member = new FakeNode(); FakeNode endpoint = new FakeNode();
        LockdClient client = endpoint.client().build()) {
      endpoint.member = member.endpoint();
      Hold hold = client.acquire("a");
      endpoint.ignoredOpcode = Frame.HELLO;
      endpoint.hangUp();
      eventually(() -> member.received.contains(Frame.ATTACH));
      hold.close();
    }
  }

  @Test
  public void theMoveToTheLeaderRepeatsUnansweredRequests() throws Exception {
    for (int opcode : new int[] {Frame.ACQUIRE, Frame.GET_LOCK}) {
      try (FakeNode leader = new FakeNode(); FakeNode relay = new FakeNode();
          LockdClient client = relay.client().build()) {
        leader.ignoredOpcode = Frame.HELLO;
        relay.leader = leader;
        relay.features = Frame.FEATURE_RELAY;
        relay.ignoredOpcode = opcode;
        Future<?> request = opcode == Frame.ACQUIRE ? client.acquireAsync(exclusive("a")).thenAccept(Hold::closeAsync)
            : new TestNode.Worker<>(() -> client.read("a"));
        eventually(() -> relay.received.contains(opcode));
        leader.ignoredOpcode = 0;
        request.get();
        assertTrue(leader.received.contains(opcode) && !leader.received.contains(Frame.OPEN));
      }
    }
  }

  /** A new connection would start the slow open again. */
  @Test
  public void aLeaderThatAnswersPingsKeepsItsLink() throws Exception {
    try (FakeNode node = new FakeNode(); LockdClient client = node.client().timeout(Duration.ofMillis(1)).build()) {
      node.ignoredOpcode = Frame.OPEN;
      client.acquireAsync(exclusive("a"));
      eventually(() -> node.received.toString().contains((", " + Frame.PING).repeat(10)));
    }
  }

  @Test
  public void waitsFailIfTheClusterIsReplaced() throws Exception {
    try (FakeNode node = new FakeNode(); LockdClient client = node.client().build()) {
      client.acquire("a").close();
      node.clusterId++;
      node.hangUp();
      assertFails(Reason.UNAVAILABLE, () -> client.election("a").observe(leader -> {}));
      assertTrue(assertFails(Reason.UNAVAILABLE, () -> client.acquire("a")).contains("another cluster"));
    }
  }
}
