package lockd;

import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertNotEquals;

import java.net.InetAddress;
import java.util.Arrays;
import java.util.List;
import org.junit.Test;

/** What is particular to the dials of this client. PoolAdapter runs the cases that all languages share. */
public class ConnectionPoolTest {
  @Test
  public void oneSlowHelloDoesNotSlowDownTheNextSearch() throws Exception {
    Link link = new Link(new Address(null, true, 0), new Connection(), false, 0);
    link.onHello(SimulatedClient.hello("a"), 2 * Clock.SECOND);
    assertEquals(Timers.ROUND_TRIP_MAX, link.roundTrip);
    link.requestMembers(2 * Clock.SECOND);
    link.dispatch(new Frame(Frame.STATUS, 1, new Reply.Members(1, 1, "", List.of())), 2 * Clock.SECOND + Clock.MILLISECOND);
    assertEquals(Clock.MILLISECOND, link.roundTrip);
  }

  @Test
  public void aDialThatIsStillPreparingIsNeitherDoubledNorReplaced() {
    SimulatedClient client = new SimulatedClient("a", 0);
    client.silent = "a";
    client.run(1);
    Link dial = client.pool.links.get(0);
    dial.connection.stage = Connection.Stage.PREPARING;
    client.run(9900);
    assertEquals(List.of(dial), client.pool.links);
    client.run(500);
    assertNotEquals(dial, client.pool.links.get(0));
  }

  @Test
  public void overlappingDialsSkipNoCredentials() {
    SimulatedClient client = new SimulatedClient("a", 0);
    client.silent = "a";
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
}
