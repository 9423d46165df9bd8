package lockd;

import static lockd.Clock.SECOND;
import static lockd.ConnectionPoolTest.assertBetween;
import static lockd.SimulatedClient.POLLS;
import static lockd.SimulatedClient.SPARES;
import static lockd.SimulatedClient.failure;
import static lockd.SimulatedClient.hello;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotSame;
import static org.junit.Assert.assertSame;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import lockd.Address.DialFailure;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TemporaryFolder;

/** Spare connections, their budget and their credentials, with scripted nodes and simulated time. */
public class SparesTest {
  @Rule public final TemporaryFolder folder = new TemporaryFolder();

  private final SpareBudget.Totals totals = new SpareBudget.Totals();

  private static SimulatedClient begin(String endpoints, int budget) {
    SimulatedClient client = new SimulatedClient(endpoints).elect("a", "abc", SPARES);
    client.pool.setBudget(budget);
    return client;
  }

  private static SimulatedClient holdWithSpares(long ttlMs) {
    SimulatedClient client = new SimulatedClient("a", ttlMs).elect("a", "abc", SPARES);
    client.pool.setBudget(2);
    assertEquals("abc", client.warmUp(3000).openHosts());
    return client;
  }

  private static SimulatedClient holdWithSpares() {
    return holdWithSpares(10_000);
  }

  // ---- Between searches

  @Test
  public void sparesAreDialedAfterASecondAndThenCostNothing() {
    SimulatedClient client = begin("a", 2);
    client.run(990);
    assertEquals(List.of("a"), client.dialed);
    client.run(1100);
    assertEquals("abc", client.openHosts());
    client.run(600_000);
    assertEquals(3, client.dialed.size());
    assertEquals(0, client.polls);
  }

  @Test
  public void theConnectionsOfTheProbeStay() {
    SimulatedClient client = begin("c,b,a", 2);
    client.run(60_000);
    assertEquals(3, client.dialed.size());
    assertEquals("abc", client.openHosts());
  }

  @Test
  public void sparesFollowTheBudget() {
    SimulatedClient client = begin("a,b,c", 0);
    for (int budget : new int[] {0, 1, 2, 0}) {
      client.pool.setBudget(budget);
      client.run(30_000);
      assertEquals(budget, client.pool.links.size());
    }
  }

  @Test
  public void eachNodeHasOneSpareWhateverItsAddresses() {
    SimulatedClient client = begin("a,b2,c2", 10);
    for (String host : List.of("b2", "c2")) client.put(host, hello(host, "a", SPARES));
    client.run(60_000);
    assertEquals(3, client.dialed.size());
    assertEquals("ab2c2", client.openHosts());
  }

  @Test
  public void sparesAreNotSoughtThroughABalancer() {
    SimulatedClient client = begin("balancer", 2);
    client.members = List.of("balancer", "balancer", "balancer");
    client.run(60_000);
    assertEquals(List.of("a"), client.dialed);
  }

  @Test
  public void nodesThatCannotTellASpareGetNone() {
    SimulatedClient client = begin("a,b,c", 2).elect("a", "abc", POLLS);
    client.run(3_600_000);
    assertEquals(3, client.dialed.size());
    assertEquals("a", client.openHosts());
    assertEquals(0, client.pool.sparesWanted());
  }

  @Test
  public void aRefusedSpareIsSeldomDialedAndLogsNothing() {
    for (Reply reply : List.of(hello("b", "a", POLLS), failure(Reply.Failure.RESOURCE_EXHAUSTED, ""),
        failure(Reply.Failure.WRONG_CLUSTER, ""), new Reply.Hello(6, 'b', 'b', "b", SPARES, 100, 6))) {
      SimulatedClient client = begin("a", 2);
      client.put("b", reply);
      client.run(299_000);
      assertEquals(1, client.dialsTo("b"));
      assertEquals("ac", client.openHosts());
      assertEquals(List.of(), client.warnings);
      assertEquals("", client.pool.describeErrors());
      client.elect("a", "abc", SPARES).run(304_000);
      assertEquals("abc", client.openHosts());
    }
  }

  @Test
  public void newCredentialsEndThePauseAfterARefusal() {
    SimulatedClient client = begin("a", 2);
    client.put("b", failure(Reply.Failure.PROTOCOL, ""));
    client.run(60_000);
    client.pool.onNewCredentials(client.now);
    client.elect("a", "abc", SPARES).run(20_100);
    assertEquals("abc", client.openHosts());
  }

  @Test
  public void aSpareReturnsWithinHalfAMinuteOfItsNode() {
    SimulatedClient client = holdWithSpares().elect("a", "ac", SPARES);
    client.pool.onFailure(client.spareAt("b"), "reset", DialFailure.TRANSIENT, client.now);
    client.run(600_000);
    assertBetween(30, 65, client.dialsTo("b"));
    client.elect("a", "abc", SPARES).run(20_100);
    assertEquals("abc", client.openHosts());
  }

  @Test
  public void theSpareOfARemovedMemberIsClosed() {
    SimulatedClient client = holdWithSpares();
    client.members = List.of("a", "b");
    client.run(65_000);
    assertEquals("ab", client.openHosts());
    assertEquals(List.of(), client.dialed);
  }

  @Test
  public void aSpareStaysUntilItsReplacementHasAnswered() {
    SimulatedClient client = holdWithSpares().elect("a", "ac", SPARES);
    Link old = client.spareAt("b");
    client.pool.replace(old);
    client.run(60_000);
    assertSame(old, client.spareAt("b"));
    assertEquals(List.of("b"), client.dialed);
    client.elect("a", "abc", SPARES).pool.replace(old);
    client.run(1000);
    assertNotSame(old, client.spareAt("b"));
    assertEquals("abc", client.openHosts());
  }

  @Test
  public void aRelayedClientMovesToTheLeaderOnceItsSpareAnswers() {
    SimulatedClient client = holdWithSpares().elect("b", "c", SPARES);
    client.put("b", hello("b", "", SPARES));
    client.breakLink();
    client.run(3000);
    assertEquals(List.of("c"), client.taken);
    client.elect("b", "bc", SPARES).run(1600);
    assertEquals(List.of("c", "b"), client.taken);
    assertEquals(0, client.dialsTo("b"));
  }

  // ---- In a search

  @Test
  public void sparesCarryAFailoverWithoutADial() {
    for (boolean isFrozen : List.of(false, true)) {
      SimulatedClient client = holdWithSpares().elect("", "bc", SPARES);
      client.isSilent = isFrozen;
      if (!isFrozen) client.breakLink();
      client.run(3000);
      client.elect("b", "bc", SPARES).announce("c");
      client.run(10);
      client.announce("b");
      client.run(10);
      assertEquals(List.of("b"), client.taken);
      assertEquals(List.of(), client.dialed);
      assertEquals("bc", client.openHosts());
    }
  }

  @Test
  public void aSearchDialsOnlyALeaderThatHasNoSpare() {
    SimulatedClient client = begin("a", 2);
    client.firewalled.add("b");
    client.warmUp(3000).elect("b", "bc", SPARES).firewalled.clear();
    client.breakLink();
    client.run(300);
    assertEquals(List.of("b"), client.taken);
    assertEquals(1, client.dialsTo("b"));
    assertEquals(0, client.dialsTo("c"));
  }

  @Test
  public void aPauseOfAllNodesClosesNoConnection() {
    SimulatedClient client = holdWithSpares();
    List<Link> spares = List.copyOf(client.pool.links);
    client.nodes.values().forEach(node -> node.helloMs = 3500); // Each reply waits for the end of the pause.
    client.isSilent = true;
    client.run(3490);
    client.isSilent = false;
    client.run(20);
    assertEquals(List.of(), client.taken);
    assertEquals(spares, client.pool.links);
  }

  @Test
  public void deadSparesDelayTheDialsByATenthOfTheTtl() {
    for (long ttlMs : new long[] {10_000, 3000}) {
      SimulatedClient client = holdWithSpares(ttlMs).elect("b", "bc", SPARES);
      client.nodes.values().forEach(node -> node.poll = null);
      client.breakLink();
      client.run(ttlMs / 10 - 10);
      assertEquals(List.of(), client.dialed);
      client.run(600);
      assertEquals(List.of("b"), client.taken);
    }
  }

  @Test
  public void aPauseOfAllNodesCostsDialsToAMajority() {
    for (String endpoints : List.of("a,b,c", "a")) {
      SimulatedClient client = begin(endpoints, 2).warmUp(3000);
      client.freeze("a", "b", "c");
      client.isSilent = true;
      client.run(2900);
      assertEquals(2, client.dialed.size());
    }
  }

  @Test
  public void unansweredDialsDelayTheLastMemberUntilOneIsOverdue() {
    for (String firewalled : List.of("", "a", "b")) {
      SimulatedClient client = holdWithSpares().elect("c", "c", SPARES);
      client.nodes.get("c").poll = null;
      client.freeze("a", "b");
      client.firewalled.add(firewalled);
      client.breakLink();
      client.run(firewalled.isEmpty() ? 3000 : 1250);
      assertEquals(0, client.dialsTo("c"));
      client.run(100);
      assertEquals(List.of("c"), client.taken);
    }
  }

  @Test
  public void withoutSparesUnansweredDialsDelayTheLastMemberByASecond() {
    SimulatedClient client = begin("a", 0).warmUp(3000).elect("c", "c", SPARES);
    client.freeze("a", "b");
    client.breakLink();
    client.run(1400);
    assertEquals(List.of("c"), client.taken);
  }

  @Test
  public void dialsBesideDeadSparesDoNotDelayTheLeader() {
    SimulatedClient client = begin("a,b,c", 2).warmUp(3000);
    client.freeze("b", "c");
    client.breakLink();
    client.run(1100);
    assertEquals(List.of("a"), client.taken);
  }

  @Test
  public void theSameLeaderGetsOnlyAsLongAsTheSearchHasLasted() {
    SimulatedClient client = holdWithSpares();
    client.freeze("a"); // A proxy before it is stuck.
    client.isSilent = true;
    client.run(400);
    assertEquals(1, client.taken.size());
  }

  @Test
  public void aBalancerThatHasLedToTheDeadLeaderIsNotDialed() {
    SimulatedClient client = begin("balancer", 2).warmUp(3000).elect("a", "bc", SPARES); // The followers still name it.
    client.nodes.values().forEach(node -> node.attachError = failure(Reply.Failure.UNAVAILABLE, ""));
    client.balance(0, "b");
    client.breakLink();
    client.run(900);
    assertEquals(Set.of("a"), Set.copyOf(client.dialed));
  }

  @Test
  public void sparesDoNotHideALeaderThatAdvertisesTheBalancer() {
    SimulatedClient client = begin("balancer", 2);
    client.members = List.of("balancer", "balancer", "balancer");
    client.backends = List.of("abbbcc".split("")).iterator();
    client.put("a", new Reply.Hello(5, 'a', 'a', "balancer", SPARES, 100, 6));
    client.warmUp(3000);
    for (String host : List.of("b", "c")) client.put(host, new Reply.Hello(5, host.charAt(0), 'c', "balancer", SPARES, 100, 6));
    client.breakLink();
    client.run(30_000);
    assertEquals(List.of("b", "c"), client.taken);
    assertEquals("a spare would use up a place at the balancer", "c", client.openHosts());
  }

  // ---- The budget

  @Test
  public void aProcessHas64SparesAndGivesThemToHoldersFirst() {
    List<SpareBudget> idle = Stream.generate(() -> new SpareBudget(totals)).limit(22).toList();
    SpareBudget holder = new SpareBudget(totals);
    for (int i = 0; i < 22; i++) assertEquals(i < 21 ? 3 : 0, idle.get(i).ask(3, false, 0));
    assertEquals(0, holder.ask(3, true, 0));
    for (int i = 0; i < 22; i++) assertEquals(i > 0 && i < 21 ? 3 : 0, idle.get(i).ask(3, false, 0));
    assertEquals(3, holder.ask(3, true, 0));
    holder.ask(0, true, 0);
    assertEquals(3, idle.get(0).ask(3, false, 0));
  }

  @Test
  public void aShortageCostsAllSparesForAMinute() {
    SpareBudget budget = new SpareBudget(totals);
    new SpareBudget(totals).onShortage(0);
    assertEquals(0, budget.ask(2, true, 59 * SECOND));
    assertEquals(2, budget.ask(2, true, 60 * SECOND));
  }

  @Test
  public void aClientHasAShareOnlyWithTlsAndASession() throws Exception {
    for (boolean hasTls : List.of(false, true)) {
      SimulatedClient client = begin("a,b,c", 0);
      Spares spares = spares(client, new Credentials(
          new Credentials.Sources(hasTls ? SSLContext.getInstance("TLS") : null, null, null, null, null)));
      spares.review(true, client.now);
      assertEquals(hasTls ? "abc" : "a", client.warmUp(10).openHosts());
      assertEquals(!hasTls, isBudgetUnused());
      spares.review(false, client.now);
      assertEquals("a", client.warmUp(1).openHosts());
      assertTrue(isBudgetUnused());
    }
  }

  @Test
  public void aClientCountsAsAHolderForHalfAMinute() throws Exception {
    SimulatedClient client = begin("a,b,c", 0);
    Spares spares = spares(client, credentials());
    spares.onHolding(0);
    spares.review(true, 0);
    assertEquals(0, new SpareBudget(totals).ask(Timers.SPARES_MAX, true, 0));
    client.run(29_000);
    spares.review(true, client.now);
    assertEquals("abc", client.warmUp(1000).openHosts());
    spares.review(true, client.now);
    assertEquals("a", client.warmUp(1).openHosts());
  }

  // ---- Credentials

  @Test
  public void changedFilesReplaceOneSpareAtATimeAndEachOnlyOnce() throws Exception {
    SimulatedClient client = holdWithSpares().elect("a", "a", SPARES);
    Credentials credentials = credentials();
    for (Link link : client.pool.links) link.connection.versionTried = credentials.choose(0, true).version();
    Spares spares = spares(client, credentials);
    for (int second = 0; second < 180; second++) {
      if (second == 60) writeToken("2");
      int before = client.dialed.size();
      spares.review(true, client.now);
      client.run(1000);
      assertBetween(0, second < 60 ? 0 : 1, client.dialed.size() - before);
    }
    assertEquals(List.of("b", "c"), client.dialed.stream().sorted().toList());
    assertEquals("abc", client.openHosts());
  }

  @Test
  public void aRefusedSpareLeavesTheCredentialsOfASearchAlone() {
    Link spare = holdWithSpares().spareAt("b");
    spare.onRefused();
    assertEquals(0, new Link(spare.address, new Connection(), false, 0).refusals);
    assertEquals(1, new Link(spare.address, new Connection(), true, 0).refusals);
  }

  @Test
  public void anOldSpareDoesNotChangeWhatASearchFallsBackTo() throws Exception {
    Credentials credentials = credentials();
    Credentials.Choice spare = credentials.choose(0, true);
    writeToken("2");
    Credentials.Choice renewed = credentials.choose(0, false);
    credentials.onAccepted(renewed);
    credentials.onAccepted(spare);
    writeToken("3");
    assertEquals(renewed.version(), credentials.choose(1, false).version());
  }

  private boolean isBudgetUnused() {
    SpareBudget other = new SpareBudget(totals);
    int granted = other.ask(Timers.SPARES_MAX, false, 0);
    other.ask(0, false, 0);
    return granted > 0;
  }

  private Spares spares(SimulatedClient client, Credentials credentials) {
    return new Spares(client.pool, new SpareBudget(totals), credentials, Runnable::run);
  }

  private Credentials credentials() throws Exception {
    return new Credentials(new Credentials.Sources(SSLContext.getInstance("TLS"), null, null, null, writeToken("1")));
  }

  private Path writeToken(String digit) throws IOException {
    return Files.writeString(folder.getRoot().toPath().resolve("token"), digit.repeat(16));
  }
}
