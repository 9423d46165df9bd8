package lockd;

import static java.util.concurrent.TimeUnit.SECONDS;
import static lockd.LockRequest.exclusive;
import static lockd.TestNode.LONG;
import static lockd.TestNode.eventually;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** An Error in one of the client's threads neither stops the client nor hides a loss. */
public class ErrorRecoveryTest {
  @Rule(order = 0) public final TestNode node = new TestNode();
  @Rule(order = 1) public final Timeout timeout = Timeout.seconds(120);

  private final AtomicInteger errorsLeft = new AtomicInteger();
  private final Clock failingClock = new Clock(() -> {
    if (errorsLeft.getAndDecrement() > 0) throw new InternalError("thrown by the test");
    return System.nanoTime();
  }, () -> System.currentTimeMillis() * Clock.MILLISECOND, () -> -1);

  @Before
  public void start() throws Exception {
    node.start();
  }

  @Test
  public void aHoldSurvivesAFullHeapAndItsLaterLossIsReported() throws Exception {
    runWithSmallHeap("after");
  }

  @Test
  public void aLossWhileTheHeapIsFullIsReported() throws Exception {
    runWithSmallHeap("during");
  }

  @Test
  public void holdsAndQueuedRequestsSurvive() throws Exception {
    try (LockdClient client = node.client(failingClock).build()) {
      Hold hold = client.acquire("a");
      CompletableFuture<Hold> queued = client.acquireAsync(exclusive("a"));
      client.acquire("b").close(); // Its replies follow that of the queued request.
      throwInClientThreads();
      hold.close();
      queued.get().close();
    }
  }

  @Test
  public void aSessionWithARequestInFlightIsGivenUpAndTheRequestContinues() throws Exception {
    try (Relay relay = new Relay(node.port);
        LockdClient client = node.client(failingClock).endpoints(relay.endpoint()).build()) {
      Hold hold = client.acquire("a");
      CountDownLatch lost = new CountDownLatch(1);
      hold.onLost(lost::countDown);
      relay.dropReplies();
      CompletableFuture<Hold> inFlight = client.acquireAsync(LockRequest.shared("b"));
      throwInClientThreads();
      assertTrue(lost.await(30, SECONDS));
      assertFalse(hold.isHeld());
      relay.reset();
      inFlight.get().close();
    }
  }

  private void throwInClientThreads() throws Exception {
    errorsLeft.set(3);
    eventually(() -> errorsLeft.get() < 0);
  }

  private void runWithSmallHeap(String timeOfLoss) throws Exception {
    node.run(Path.of(System.getProperty("java.home"), "bin", "java").toString(), "-Xmx24m", "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"), FullHeap.class.getName(),
        node.endpoint(), timeOfLoss);
  }

  /** Holds a lock and fills the heap. A jump of its clock ends the lease, during that time or after it. */
  static final class FullHeap {
    private static Object[] ballast;

    public static void main(String[] arguments) throws Exception {
      long lease = LONG.toNanos();
      boolean losesDuring = arguments[1].equals("during");
      AtomicLong slept = new AtomicLong();
      Clock clock =
          new Clock(System::nanoTime, () -> System.currentTimeMillis() * Clock.MILLISECOND + slept.get(), () -> -1);
      LockdClient client = new LockdClient.Builder(Map.of(), clock).endpoints(arguments[0]).ttl(LONG).build();
      Hold hold = client.acquire("a");
      CountDownLatch lost = new CountDownLatch(1);
      hold.onLost(lost::countDown);

      for (int round = 0; round < 5; round++) {
        Thread.sleep(100);
        fill();
        if (losesDuring) slept.set(lease);
      }
      ballast = null;

      if (!losesDuring) {
        client.acquire("b").close();
        assertTrue("the hold was lost", hold.isHeld());
        slept.set(lease);
      }
      assertTrue("onLost was not called", lost.await(30, SECONDS));
      client.acquire(exclusive("c"), LONG).close();
    }

    private static void fill() {
      for (int size = 1 << 16; size > 0; ) {
        try {
          Object[] next = new Object[size];
          next[0] = ballast;
          ballast = next;
        } catch (OutOfMemoryError e) {
          size /= 256;
        }
      }
    }
  }
}
