package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockdClientTest.assertFails;
import static lockd.TestNode.eventually;
import static org.junit.Assert.assertTrue;

import java.time.Duration;
import lockd.LockdException.Reason;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

public class LeaderFinderTest {
  @Rule public final Timeout timeout = Timeout.seconds(120);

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
