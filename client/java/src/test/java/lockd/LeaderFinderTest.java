package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockdClientTest.assertFails;
import static lockd.TestNode.eventually;
import static org.junit.Assert.assertTrue;

import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import lockd.LockdException.Reason;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

public class LeaderFinderTest {
  @Rule public final Timeout timeout = Timeout.seconds(120);

  private final AtomicLong time = new AtomicLong();

  @Test
  public void aFrozenFollowerDelaysTheFirstLockOnlyByTheProbe() throws Exception {
    try (FakeNode frozen = new FakeNode(); FakeNode leader = new FakeNode()) {
      frozen.ignoredOpcode = Frame.HELLO;
      Engine engine = engineWithManualClock(frozen, leader);
      Future<Hold> request = new Acquirer(engine).async(exclusive("a"), Clock.NEVER);
      eventually(() -> {
        synchronized (engine) {
          return engine.finder.remainingProbe(0) < Clock.NEVER;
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

  /** A new connection would start the slow open again. */
  @Test
  public void aLeaderThatAnswersPingsKeepsItsLinkThroughASearch() throws Exception {
    try (FakeNode node = new FakeNode(); LockdClient client = node.client().timeout(Duration.ofMillis(1)).build()) {
      node.ignoredOpcode = Frame.OPEN;
      client.acquireAsync(exclusive("a"));
      eventually(() -> node.received.toString().contains(" " + Frame.HELLO + (", " + Frame.PING).repeat(3)));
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
