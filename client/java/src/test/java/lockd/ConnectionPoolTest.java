package lockd;

import static lockd.SimulatedClient.POLLS;
import static lockd.SimulatedClient.RELAYS;
import static lockd.SimulatedClient.failure;
import static lockd.SimulatedClient.hello;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotEquals;
import static org.junit.Assert.assertSame;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.net.InetAddress;
import java.util.Arrays;
import java.util.List;
import org.junit.Test;

/** How the pool finds the cluster, with scripted nodes and simulated time. */
public class ConnectionPoolTest {
  private static SimulatedClient holdAtA(String endpoints) {
    return new SimulatedClient(endpoints).elect("a", "abc", POLLS).warmUp(10);
  }

  static void assertBetween(int least, int most, int value) {
    assertTrue(value + " is not from " + least + " to " + most, value >= least && value <= most);
  }

  // ---- Kept connections

  @Test
  public void anOutageCostsOnlyTheDialsToAMajority() {
    SimulatedClient client = holdAtA("a").elect("", "abc", POLLS);
    client.loseLeader("");
    client.run(8000);
    client.elect("b", "abc", POLLS).run(10_000);
    assertEquals(List.of("b"), client.dialed);
    assertEquals("b", client.openHosts());
  }

  @Test
  public void withoutTheMemberListTwoNodesAreNoMajority() {
    SimulatedClient client = new SimulatedClient("balancer").elect("", "ab", POLLS);
    client.put("c", hello("c", "c", POLLS));
    client.backends = List.of("a", "b", "c").iterator();
    client.run(2000);
    assertEquals(List.of("c"), client.taken);
  }

  @Test
  public void anOutdatedListOfOneMemberIsNoMajority() {
    SimulatedClient client = new SimulatedClient("a,b,c").elect("a", "a", POLLS);
    client.members = List.of("a");
    client.warmUp(1000).elect("b", "abc", POLLS).put("a", hello("a", "", POLLS));
    client.loseLeader("");
    client.run(1000);
    assertEquals(List.of("b"), client.taken);
  }

  @Test
  public void followersWhoseRelaysFailDoNotKeepABalancerFromBeingDialed() {
    SimulatedClient client = new SimulatedClient("balancer");
    client.members = List.of("", "", "");
    client.backends = List.of("a", "b", "c", "a").iterator();
    for (String host : List.of("a", "b", "c")) {
      SimulatedClient.Node node = client.put(host, new Reply.Hello(5, host.charAt(0), 'a', "hidden", POLLS, 100, 6));
      if (!host.equals("a")) node.attachError = failure(Reply.Failure.UNAVAILABLE, "hidden");
    }
    client.freeze("hidden");
    client.firewalled.add("hidden");
    client.warmUp(10).breakLink();
    client.run(4000);
    assertEquals("a", client.taken.get(client.taken.size() - 1));
  }

  @Test
  public void aProxyThatAcceptsADialInVainCostsTwoSeconds() {
    SimulatedClient client = new SimulatedClient("a").elect("a", "a", POLLS);
    client.members = List.of("a");
    client.warmUp(1000).freeze("a");
    client.breakLink();
    client.run(1500);
    client.elect("a", "a", POLLS).run(600);
    assertEquals(List.of("a"), client.taken);
    assertEquals(2, client.dialsTo("a"));
  }

  @Test
  public void aBalancerThatLeadsToTheSameNodeIsDialedEverMoreRarely() {
    SimulatedClient client = holdAtA("balancer").elect("", "a", POLLS);
    client.loseLeader("");
    client.run(8000);
    assertBetween(5, 10, client.dialsTo("a"));
    assertEquals(1, client.pool.links.stream().filter(link -> link.hello != null).count());
  }

  @Test
  public void aKeptLinkThatFallsSilentIsReplaced() {
    SimulatedClient client = holdAtA("a").elect("a", "a", POLLS);
    client.nodes.get("a").poll = null;
    client.loseLeader("");
    client.run(1600);
    assertEquals(List.of("a"), client.taken);
    assertEquals(1, client.dialsTo("a"));
    assertEquals("a", client.openHosts());
  }

  @Test
  public void aKeptLinkForgetsItsEarlierRequests() {
    SimulatedClient client = holdAtA("a");
    client.link.testLiveness(client.now);
    client.loseLeader("");
    client.pool.onFrame(client.spareAt("a"), new Frame(Frame.PING, 1, failure(Reply.Failure.NOT_LEADER, "")), client.now);
    client.run(30);
    assertEquals(Clock.NEVER, client.link.silentSince());
    assertEquals(List.of(), client.dialed);
  }

  @Test
  public void aDirectClientWaitsForANewLeaderBeforeItTakesARelay() {
    record Case(long helloMs, boolean isFirewalled, long takenAtMs, String taken) {}
    for (Case it : List.of(new Case(100, false, 110, "b"), new Case(1900, false, 1910, "b"), new Case(10_000, false, 2010, "a"),
        new Case(0, true, 270, "a"))) {
      SimulatedClient client = holdAtA("a").elect("b", "abc", POLLS);
      client.nodes.get("b").helloMs = it.helloMs;
      if (it.isFirewalled) client.firewalled.add("b");
      client.loseLeader("b");
      client.run(it.takenAtMs - 30);
      assertEquals(it.toString(), List.of(), client.taken);
      client.run(30);
      assertEquals(it.toString(), List.of(it.taken), client.taken);
      assertEquals(0, client.dialsTo("a"));
      client.firewalled.clear();
      client.elect("b", "abc", POLLS).run(15_000);
      assertEquals("b", client.openHosts());
    }
  }

  @Test
  public void aRelayThatHasFailedLetsTheOtherAddressesHaveATurn() {
    SimulatedClient client = new SimulatedClient("b").elect("a", "abc", POLLS);
    client.nodes.get("b").attachError = failure(Reply.Failure.UNAVAILABLE, "");
    client.nodes.get("a").helloMs = 200;
    client.run(600);
    assertEquals(List.of("b", "a"), client.taken);
  }

  // ---- Finding the leader

  @Test
  public void aSilentLeaderIsLeftWithinASecond() {
    SimulatedClient client = new SimulatedClient("a,b,c").elect("a", "abc", 0).warmUp(10);
    client.elect("c", "bc", 0).freeze("a");
    client.isSilent = true;
    client.run(1000);
    assertEquals("c", client.openHosts());
  }

  @Test
  public void aSilentLinkThatAnswersEndsTheSearch() {
    SimulatedClient client = holdAtA("a");
    Link used = client.link;
    client.freeze("a", "b", "c");
    client.isSilent = true;
    client.run(3000);
    client.isSilent = false;
    client.run(1);
    assertSame(used, client.link);
    assertEquals("a", client.openHosts());
  }

  @Test
  public void aFrozenFollowerDelaysTheFirstLinkOnlyByTheProbe() {
    SimulatedClient client = new SimulatedClient("c,b,a").elect("a", "ab", POLLS);
    client.freeze("c");
    client.run(210);
    assertEquals(List.of("a"), client.taken);
  }

  @Test
  public void aHolderTriesABalancerEightTimesInThreeSeconds() {
    for (String first : List.of("a", "b")) {
      SimulatedClient client = new SimulatedClient("balancer").elect("a", "a", RELAYS);
      client.put("b", hello("b", "x", RELAYS));
      client.members = List.of("x", "y", "z");
      client.firewalled.addAll(client.members);
      client.balance(0, first);
      client.warmUp(100).balance(7, "b");
      client.breakLink();
      client.run(3000);
      assertEquals(List.of("b"), client.taken);
      assertBetween(3, 3 + 3 * 2, client.openMax);
    }
  }

  @Test
  public void theFirstContactRedialsASilentEndpoint() {
    SimulatedClient client = new SimulatedClient("balancer").elect("a", "a", POLLS);
    client.balance(3, "a");
    client.run(800);
    assertEquals("a", client.openHosts());
  }

  @Test
  public void theFirstContactPrefersTheLeader() {
    for (String endpoints : List.of("a,b,c", "b,a,c", "b,c,a")) {
      SimulatedClient client = new SimulatedClient(endpoints).elect("a", "abc", RELAYS);
      client.run(10);
      assertEquals(List.of("a"), client.taken);
      assertEquals("a", client.openHosts());
    }
  }

  @Test
  public void aSilentClusterGetsFewDials() {
    SimulatedClient client = new SimulatedClient("a,b,c").elect("a", "a", POLLS);
    client.members = List.of("x", "y", "z");
    client.warmUp(10).freeze("abcxyz".split(""));
    client.isSilent = true;
    client.run(60_000);
    assertEquals("each address has two dials", 6 * 2, client.openMax);
    for (String host : client.nodes.keySet()) assertBetween(6, 60, client.dialsTo(host));
  }

  @Test
  public void aBusyNodeMayTakeSecondsForAHello() {
    SimulatedClient client = holdAtA("a").elect("a", "a", POLLS);
    client.nodes.get("a").helloMs = 4500;
    client.breakLink();
    client.run(4600);
    assertEquals(List.of("a"), client.taken);
  }

  @Test
  public void aDistantHolderPassesFrozenNodesBehindABalancer() {
    SimulatedClient client = new SimulatedClient("balancer").elect("a", "a", POLLS);
    client.members = List.of();
    client.roundTripMs = 500;
    client.warmUp(3000).balance(2, "a");
    client.breakLink();
    client.run(3600); // A dial that has connected gets three round trips before the next one.
    assertEquals(List.of("a"), client.taken);
  }

  @Test
  public void oneSlowHelloDoesNotSlowDownTheNextSearch() throws Exception {
    Link link = new Link(new Address(null, true, 0), new Connection(), false, 0);
    link.onHello(hello("a", "a", POLLS), 2 * Clock.SECOND);
    assertEquals(Timers.ROUND_TRIP_MAX, link.roundTrip);
    link.requestMembers(2 * Clock.SECOND);
    link.dispatch(new Frame(Frame.STATUS, 1, new Reply.Members(1, 1, "", List.of())), 2 * Clock.SECOND + Clock.MILLISECOND);
    assertEquals(Clock.MILLISECOND, link.roundTrip);
  }

  @Test
  public void aHolderFindsTheMembersIfItsOnlyEndpointFreezes() {
    SimulatedClient client = holdAtA("a").elect("b", "b", POLLS);
    client.freeze("a");
    client.isSilent = true;
    client.run(1000);
    assertEquals("b", client.openHosts());
  }

  @Test
  public void aNearRelayThatDoesNotWorkDoesNotHideADistantLeader() {
    SimulatedClient client = new SimulatedClient("b").elect("a", "ab", RELAYS);
    client.nodes.get("b").attachError = failure(Reply.Failure.PROTOCOL, "a");
    client.nodes.get("a").helloMs = 600;
    client.run(5000);
    assertEquals("a", client.openHosts());
  }

  @Test
  public void aSilentRelayIsLeftForItsLeader() {
    SimulatedClient client = new SimulatedClient("b").elect("a", "b", RELAYS);
    client.warmUp(60_000).elect("a", "ab", RELAYS);
    client.isSilent = true;
    client.run(10);
    assertEquals(List.of("a"), client.dialed);
    assertEquals("a", client.openHosts());
  }

  @Test
  public void aRelayedClientMovesOnlyToTheLeaderAndTriesEverMoreRarely() {
    SimulatedClient client = new SimulatedClient("b").elect("a", "b", RELAYS);
    client.put("a", hello("b", "a", RELAYS));
    client.run(120_000);
    assertEquals(List.of("b"), client.taken);
    assertBetween(7, 14, client.dialsTo("a"));
    client.elect("a", "ab", RELAYS).run(20_100);
    assertEquals("a", client.openHosts());
  }

  // ---- Dials

  @Test
  public void aDialThatIsStillPreparingIsNeitherDoubledNorReplaced() {
    SimulatedClient client = new SimulatedClient("a");
    client.freeze("a");
    client.run(0);
    Link dial = client.pool.links.get(0);
    dial.connection.stage = Connection.Stage.PREPARING;
    client.run(9900);
    assertEquals(List.of(dial), client.pool.links);
    client.run(500);
    assertNotEquals(dial, client.pool.links.get(0));
  }

  @Test
  public void onlyAHolderDoublesAHandshakeThatABalancerHasBegun() {
    for (boolean hasHolds : List.of(false, true)) {
      SimulatedClient client = new SimulatedClient("balancer");
      client.freeze("a");
      client.run(2);
      client.pool.onHandshake(client.pool.links.get(0), hasHolds, client.now);
      client.run(4900);
      assertEquals(hasHolds, client.dialed.size() > 1);
    }
  }

  @Test
  public void overlappingDialsSkipNoCredentials() {
    SimulatedClient client = new SimulatedClient("a");
    client.freeze("a");
    client.run(300);
    assertEquals(2, client.pool.links.size());
    client.pool.links.forEach(Link::onRefused);
    assertEquals(1, client.pool.links.get(0).address.refusals);
  }

  @Test
  public void dialsReachEachAddressOfANameAlthoughTheNameServerRotatesThem() throws Exception {
    InetAddress a = InetAddress.getByName("127.0.0.1");
    InetAddress b = InetAddress.getByName("127.0.0.2");
    Address name = new Address(Endpoint.parse("nodes.test"), true, 0);
    InetAddress previous = null;
    for (int i = 0; i < 20; i++) {
      InetAddress first = name.inTurn(i % 3 == 0 ? Arrays.asList(a, b) : Arrays.asList(b, a)).get(0);
      assertNotEquals(previous, first);
      previous = first;
    }
  }

  // ---- Versions

  @Test
  public void aHelloNeedsAFeatureLevelButItsNodeMayStillBeApplyingItsLog() {
    SimulatedClient client = new SimulatedClient("a");
    client.put("a", new Reply.Hello(5, 'a', 'a', "a", POLLS, 100, 0));
    String message = assertThrows(LockdException.class, () -> client.run(1000)).getMessage();
    assertTrue(message, message.contains("a:7420: runs a version of lockd before 0.8.0"));
    SimulatedClient other = new SimulatedClient("a");
    other.put("a", new Reply.Hello(5, 'a', 'a', "a", POLLS, 100, 1));
    other.run(1000);
    assertEquals(List.of("a"), other.taken);
  }

  @Test
  public void anUnsupportedVersionIsLoggedOnce() {
    String warning = "node 97 runs lockd 0.7.0, but this client needs 0.8.0 or later; upgrade the nodes";
    for (String version : List.of("0.7.0", "0.8.0", "0.10.0", "10.0.0")) {
      SimulatedClient client = new SimulatedClient("a").elect("a", "a", POLLS);
      client.version = version;
      client.run(130_000);
      assertEquals(version.equals("0.7.0") ? List.of(warning) : List.of(), client.warnings);
    }
  }

  // ---- Which cluster

  @Test
  public void anEndpointThatComesUpInAnotherClusterIsSkipped() {
    for (Reply reply : List.of(failure(Reply.Failure.WRONG_CLUSTER, ""), new Reply.Hello(6, 'b', 'b', "b", POLLS, 100, 6))) {
      SimulatedClient client = new SimulatedClient("b,a").elect("a", "a", POLLS).warmUp(10);
      client.nodes.clear();
      client.put("b", reply);
      client.breakLink();
      client.run(50_000);
      assertEquals(List.of(), client.taken);
      String error = "b:7420: the node is not in cluster 5; check the endpoints and --client-advertise";
      assertEquals(List.of("skipping " + error), client.warnings);
      assertEquals("a:7420: connection refused; " + error + "; c:7420: connection refused", client.pool.describeErrors());
    }
  }

  @Test
  public void endpointsThatWereAllDownAreComparedWhenTheyComeUp() {
    SimulatedClient client = new SimulatedClient("a,b").warmUp(3000).elect("a", "a", POLLS);
    client.put("b", new Reply.Hello(6, 'b', 'b', "b", POLLS, 100, 6));
    String message = assertThrows(LockdException.class, () -> client.run(1000)).getMessage();
    assertTrue(message, message.contains("a:7420 is in cluster 5") && message.contains("b:7420 is in cluster 6"));
  }
}
