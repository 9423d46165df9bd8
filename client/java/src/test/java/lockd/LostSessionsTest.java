package lockd;

import static lockd.Clock.NEVER;
import static lockd.Clock.SECOND;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.net.ProtocolException;
import org.junit.Test;

/** Checks when a lost session is sent, in simulated time and without a socket. */
public class LostSessionsTest {
  private final LostSessions lost = new LostSessions();

  @Test
  public void anOldNodeGetsNoRequest() {
    lost.add(new byte[0]);
    Link old = link(5);
    lost.send(old, 0);
    assertEquals(NEVER, old.silentSince());
    assertTrue(lost.isEmpty());
  }

  @Test
  public void theRequestIsRepeatedUntilAFinalReply() throws ProtocolException {
    lost.add(new byte[0]);
    lost.send(link(6), 0);
    Link restartedRelay = link(0);
    lost.send(restartedRelay, 0);
    lost.send(restartedRelay, 0);
    restartedRelay.dispatch(failure(1, Reply.Failure.RESOURCE_EXHAUSTED), 0);
    lost.send(restartedRelay, SECOND / 2);
    assertEquals(NEVER, restartedRelay.silentSince());
    lost.send(restartedRelay, SECOND);
    restartedRelay.dispatch(failure(2, Reply.Failure.INVALID_ARGUMENT), SECOND);
    assertTrue(lost.isEmpty());
  }

  private static Link link(long featureLevel) {
    Link link = new Link(new Address(null, true, 0), new Connection(), false, 0);
    link.hello = new Reply.Hello(5, 2, 1, "", 0, 100, featureLevel);
    return link;
  }

  private static Frame failure(int requestId, int code) {
    return new Frame(Frame.ABANDON, requestId, new Reply.Failure(code, "", null, SECOND, false));
  }
}
