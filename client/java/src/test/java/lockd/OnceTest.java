package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockRequest.shared;
import static lockd.LockdClientTest.assertFails;
import static lockd.TestNode.LONG;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import lockd.TestNode.Worker;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

public class OnceTest {
  private static final Duration HOUR = Duration.ofHours(1);
  private static final LockRequest JOB = exclusive("job");
  private static final Once PERIOD = Once.period("p", HOUR);
  private static final String MARKER = "job/done/p";

  @Rule(order = 0) public final TestNode node = new TestNode();
  @Rule(order = 1) public final Timeout timeout = Timeout.seconds(120);

  private final List<String> runs = new CopyOnWriteArrayList<>();
  private final Once.Job record = (hold, period) -> runs.add(period);
  private final AtomicLong slept = new AtomicLong();
  private LockdClient client;
  private Worker<Boolean> waiter;

  @Before
  public void start() throws Exception {
    node.start();
    Clock clock = new Clock(System::nanoTime, () -> System.currentTimeMillis() * Clock.MILLISECOND + slept.get(), () -> -1);
    client = node.client(clock).ttl(HOUR).timeout(HOUR).build();
  }

  @After
  public void stop() {
    client.close();
  }

  @Test
  public void eachPeriodRunsOnceUntilAnOperatorRemovesItsMarker() throws Exception {
    assertTrue(client.once(JOB, PERIOD, (hold, period) -> {
      assertThrows(TimeoutException.class, () -> client.once(JOB, PERIOD.withWait(Duration.ZERO), record));
      startWaiter(PERIOD);
      Thread.currentThread().interrupt(); // It must not prevent the marker.
    }));
    assertTrue(Thread.interrupted());
    assertFalse(waiter.get());
    assertTrue(client.once(JOB, Once.period("q", HOUR), record));
    node.lockctl("unlock", MARKER, "--now");
    assertTrue(client.once(JOB, PERIOD, record));
    assertEquals(List.of("q", "p"), runs);
  }

  @Test
  public void aWaiterTakesOverAfterAFailureEvenWithHoldOptions() throws Exception {
    IOException failure = new IOException();
    LockRequest request = JOB.withLockDelay(HOUR).withMaxHold(HOUR);
    assertEquals(failure, assertThrows(ExecutionException.class, () -> client.once(request, PERIOD, (hold, period) -> {
      startWaiter(PERIOD);
      throw failure;
    })).getCause());
    assertTrue(waiter.get());
  }

  @Test
  public void aRunWithoutAMarkerIsReportedAndRepeated() throws Exception {
    assertThrows(LockLostException.class, () -> client.once(JOB, PERIOD, (hold, period) -> {
      node.lockctl("unlock", "job");
      assertTrue(hold.awaitEnd(LONG));
    }));
    Hold probe = client.acquire(shared(MARKER));
    assertThrows(LockLostException.class, () -> client.once(JOB, PERIOD, record));
    probe.close();
    assertTrue(client.once(JOB, PERIOD, record));
    assertEquals(List.of("p", "p"), runs);
  }

  @Test
  public void aLateCallerDoesNotRun() throws Exception {
    Hold other = client.acquire(JOB);
    startWaiter(PERIOD.withKeep(LONG).withWait(HOUR));
    slept.set(2 * LONG.toNanos());
    other.close();
    assertEquals(Once.TooLateException.class, assertThrows(ExecutionException.class, waiter::get).getCause().getClass());
    assertEquals(List.of(), runs);
  }

  @Test
  public void aJobOrLeaderThatDoesNotStartKeepsTheRecordOfACrash() throws Exception {
    assertTrue(client.once(JOB, PERIOD, record));
    Hold crashed = client.acquire(JOB);
    node.lockctl("unlock", "job", "--now");
    assertThrows(LockLostException.class, crashed::close);
    assertFalse(client.once(JOB, PERIOD, record));

    // The client is closed between the grant and the first check of the leader's thread.
    AtomicReference<LockdClient> candidate = new AtomicReference<>();
    Clock clock = new Clock(() -> {
      if (Thread.currentThread().getName().equals("lockd-leader") && candidate.get() != null) {
        HoldState term = Acquirer.threadHolds().get(0);
        new Thread(candidate.getAndSet(null)::close).start();
        while (!term.isLost()) Thread.yield();
      }
      return System.nanoTime();
    }, () -> System.currentTimeMillis() * Clock.MILLISECOND, () -> -1);
    candidate.set(node.client(clock).ttl(HOUR).timeout(HOUR).build());
    assertFails(LockdException.Reason.CLOSED,
        () -> candidate.get().election("job").runInterruptibly("", term -> runs.add("led")));
    assertEquals(List.of("p"), runs);
    try (Hold next = client.acquire(JOB)) {
      assertEquals(Hold.Previous.REVOKED, next.previous());
    }
  }

  @Test
  public void invalidArgumentsAndOutagesAreDifferentResults() {
    node.kill();
    for (LockRequest request : List.of(shared("job"), JOB.and(exclusive("b")), JOB.withAtLeast(HOUR),
        exclusive("j".repeat(1020)))) {
      assertThrows(IllegalArgumentException.class, () -> client.once(request, PERIOD, record));
    }
    assertThrows(IllegalArgumentException.class, () -> Once.every(Duration.ZERO));
    assertThrows(IllegalArgumentException.class, () -> Once.every(HOUR).withKeep(LONG));
    assertThrows(IllegalArgumentException.class, () -> Once.period("", HOUR));
    assertThrows(IllegalArgumentException.class, () -> Once.period("p", Duration.ofDays(32)));
    try (LockdClient hasty = node.client().timeout(Duration.ofMillis(1)).build()) {
      assertFails(LockdException.Reason.UNAVAILABLE, () -> hasty.once(JOB, PERIOD.withWait(Duration.ZERO), record));
    }
  }

  @Test
  public void periodsFollowTheSharedTable() throws IOException {
    for (String line : Files.readAllLines(Path.of("../../tests/once/periods.txt"))) {
      if (line.startsWith("#")) continue;
      List<String> row = List.of(line.split(" +"));
      Once once = Once.every(Duration.ofMillis(Long.parseLong(row.get(0))));
      long now = Long.parseLong(row.get(1));
      assertEquals(line, row.subList(2, 5),
          List.of(once.keyAt(now), "" + Math.max(0, -once.ageAt(now)), "" + once.keep.toMillis()));
    }
  }

  private void startWaiter(Once once) throws Exception {
    waiter = new Worker<>(() -> client.once(JOB, once, record));
    node.awaitWaiters("job", 1);
  }
}
