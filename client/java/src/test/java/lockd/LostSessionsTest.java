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
  public void theRequestIsRepeatedUntilAFinalReply() throws ProtocolException {
    lost.add(new byte[0]);
    lost.send(link(), 0);
    Link next = link();
    lost.send(next, 0);
    lost.send(next, 0);
    next.dispatch(failure(1, Reply.Failure.RESOURCE_EXHAUSTED), 0);
    lost.send(next, SECOND / 2);
    assertEquals(NEVER, next.silentSince());
    lost.send(next, SECOND);
    next.dispatch(failure(2, Reply.Failure.INVALID_ARGUMENT), SECOND);
    assertTrue(lost.isEmpty());
  }

  private static Link link() {
    return new Link(new Address(null, true, 0), new Connection(), false, 0);
  }

  private static Frame failure(int requestId, int code) {
    return new Frame(Frame.ABANDON, requestId, new Reply.Failure(code, "", null, SECOND, false));
  }
}
