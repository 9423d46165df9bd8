package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.NEVER;
import static lockd.Clock.SECOND;
import static org.junit.Assert.assertEquals;

import java.net.ProtocolException;
import java.util.List;
import org.junit.Before;
import org.junit.Test;

/** Checks the renewals of a session with a TTL of 10 s, in simulated time and without a socket. */
public class SessionTest {
  private final Settings settings = new Settings(List.of(), 10 * SECOND, 0, NEVER, new byte[0], null, null);
  private final Session session = new Session(null, settings, 0);
  private final Link link = new Link(new Address(null, true, 0), new Connection(), false, 0);
  private long now;
  private int requestId;

  @Before
  public void attach() throws ProtocolException {
    link.hello = new Reply.Hello(5, 1, 1, "", 0, 100, 6, "");
    session.locks.window.sessionId = 17;
    session.locks.lease = new Lease(settings, now, now);
    session.step(link, true, now);
    assertEquals(1, answerAll(Frame.ATTACH));
  }

  @Test
  public void renewsEverySecondWhileARenewalIsUnanswered() throws ProtocolException {
    runUntil(8);
    assertEquals(6, answerAll(Frame.KEEP_ALIVE));
    assertEquals(9 * SECOND, session.remaining(now));
  }

  @Test
  public void aReplyRestoresTheUsualInterval() throws ProtocolException {
    runUntil(4);
    assertEquals(2, answerAll(Frame.KEEP_ALIVE));
    runUntil(6);
    assertEquals(0, answerAll(Frame.KEEP_ALIVE));
    runUntil(7);
    assertEquals(1, answerAll(Frame.KEEP_ALIVE));
  }

  @Test
  public void aWaiterPingsABusyLeaderLessUntilItIsGranted() throws ProtocolException {
    session.locks.add(new Waiter(LockRequest.exclusive("a"), now, NEVER, List.of()));
    session.step(link, true, now);
    assertEquals(1, answerAll(Frame.ACQUIRE, new Reply.Outcome(0, 0, Reply.Result.QUEUED, null, "")));
    runUntil(1);
    assertEquals(1, answerAll(Frame.PING, new Reply.Pinged(5 * SECOND)));
    runUntil(2);
    assertEquals(NEVER, link.silentSince());
    Reply.Grant grant = new Reply.Grant(42, 42, Hold.Previous.RELEASED, 0, 0);
    session.locks.onOutcome(new Reply.Outcome(17, 1, Reply.Result.GRANTED, grant, ""), now);
    session.step(link, true, now);
    assertEquals(1, answerAll(Frame.PING, new Reply.Pinged(5 * SECOND)));
  }

  private void runUntil(int seconds) {
    while (now < seconds * SECOND) {
      now += 100 * MILLISECOND;
      session.step(link, true, now);
    }
  }

  private int answerAll(int opcode) throws ProtocolException {
    return answerAll(opcode, new Reply.Renewal(0, 1, List.of(), List.of(), 0));
  }

  /** Returns the number of requests that were unanswered. */
  private int answerAll(int opcode, Reply reply) throws ProtocolException {
    int count = 0;
    for (; link.silentSince() != NEVER; count++) {
      link.dispatch(new Frame(opcode, ++requestId, reply), now);
    }
    return count;
  }
}
