package lockd;

import static lockd.Clock.SECOND;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TemporaryFolder;

/** The budget and the credentials of spare connections. */
public class SparesTest {
  @Rule public final TemporaryFolder folder = new TemporaryFolder();

  private final SpareBudget.Totals totals = new SpareBudget.Totals();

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
      SimulatedClient client = new SimulatedClient("a,b,c", 0);
      Spares spares = spares(client, new Credentials(
          new Credentials.Sources(hasTls ? SSLContext.getInstance("TLS") : null, null, null, null, null)));
      spares.review(true, client.now);
      assertEquals(hasTls ? "abc" : "a", client.run(10).openHosts());
      assertEquals(!hasTls, isBudgetUnused());
      spares.review(false, client.now);
      assertEquals("a", client.run(1).openHosts());
      assertTrue(isBudgetUnused());
    }
  }

  @Test
  public void aClientCountsAsAHolderForHalfAMinute() throws Exception {
    SimulatedClient client = new SimulatedClient("a,b,c", 0);
    Spares spares = spares(client, credentials());
    spares.onHolding(0);
    spares.review(true, 0);
    assertEquals(0, new SpareBudget(totals).ask(Timers.SPARES_MAX, true, 0));
    client.run(29_000);
    spares.review(true, client.now);
    assertEquals("abc", client.run(1000).openHosts());
    spares.review(true, client.now);
    assertEquals("a", client.run(1).openHosts());
  }

  @Test
  public void changedFilesReplaceOneSpareAtATimeAndEachOnlyOnce() throws Exception {
    SimulatedClient client = new SimulatedClient("a", 2).run(3000);
    client.dialed.clear();
    client.down = "bc";
    Credentials credentials = credentials();
    for (Link link : client.pool.links) link.connection.versionTried = credentials.choose(0, true).version();
    Spares spares = spares(client, credentials);
    for (int second = 0; second < 180; second++) {
      if (second == 60) writeToken("2");
      int before = client.dialed.size();
      spares.review(true, client.now);
      client.run(1000);
      assertTrue(client.dialed.size() - before <= (second < 60 ? 0 : 1));
    }
    assertEquals(List.of("b", "c"), client.dialed.stream().sorted().toList());
    assertEquals("abc", client.openHosts());
  }

  @Test
  public void aRefusedSpareLeavesTheCredentialsOfASearchAlone() {
    Link spare = new SimulatedClient("a", 2).run(3000).pool.links.get(0);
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
