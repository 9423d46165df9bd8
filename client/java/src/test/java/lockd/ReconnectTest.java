package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockdClientTest.assertFails;
import static lockd.TestNode.eventually;
import static org.junit.Assert.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import lockd.LockdException.Reason;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** How the engine uses its pool, with fake nodes on real sockets. */
public class ReconnectTest {
  @Rule public final Timeout timeout = Timeout.seconds(120);

  private final AtomicLong time = new AtomicLong();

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
  public void aHelloOnTheLinkInUseIsSkipped() throws Exception {
    try (FakeNode node = new FakeNode(); LockdClient client = node.client().build()) {
      node.features = Frame.FEATURE_SPARE;
      assertTrue(TestNode.isAvailable(client, exclusive("a"))); // Otherwise, each attempt would end its connection.
    }
  }

  @Test
  public void aFrozenFollowerDelaysTheFirstLockOnlyByTheProbe() throws Exception {
    try (FakeNode frozen = new FakeNode(); FakeNode leader = new FakeNode()) {
      frozen.ignoredOpcode = Frame.HELLO;
      Engine engine = engineWithManualClock(frozen, leader);
      Future<Hold> request = new Acquirer(engine).async(exclusive("a"), Clock.NEVER);
      eventually(() -> {
        synchronized (engine) {
          return engine.pool.links.stream().anyMatch(dial -> dial.hello != null);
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
      advanceUntil(request::isDone);
      request.get().close();
      engine.close();
    }
  }

  /** The clock moves in small steps, because it must not leave behind a dial that is still preparing. */
  private void advanceUntil(Callable<Boolean> condition) throws Exception {
    eventually(() -> {
      time.addAndGet(10 * Clock.MILLISECOND);
      return condition.call();
    });
  }

  private Engine engineWithManualClock(FakeNode... nodes) {
    return new Engine(new Settings(Stream.of(nodes).map(node -> Endpoint.parse(node.endpoint())).toList(),
        60 * Clock.SECOND, 0, 60 * Clock.SECOND, new byte[0],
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
      advanceUntil(() -> balancer.received.contains(Frame.ATTACH));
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
