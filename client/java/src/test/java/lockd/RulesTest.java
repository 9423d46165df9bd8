package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockRequest.permits;
import static lockd.LockdClientTest.assertFails;
import static lockd.TestNode.LONG;
import static lockd.TestNode.eventually;
import static lockd.TestNode.isAvailable;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.Logger;
import java.util.stream.Stream;
import lockd.LockdException.Reason;
import lockd.TestNode.Worker;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** The rules of docs/clients.md, where they concern Java's own types or need a clock that can jump. */
public class RulesTest {
  private static final Logger LOGGER = Logger.getLogger("lockd");

  @Rule(order = 0) public final TestNode node = new TestNode();
  @Rule(order = 1) public final Timeout timeout = Timeout.seconds(120);

  private final Queue<String> warnings = new ConcurrentLinkedQueue<>();
  private final AtomicLong slept = new AtomicLong();
  private final Clock clock =
      new Clock(System::nanoTime, () -> System.currentTimeMillis() * Clock.MILLISECOND + slept.get(), () -> -1);
  private LockdClient client;

  @Before
  public void start() throws Exception {
    LOGGER.setFilter(record -> !warnings.add(record.getMessage()));
    node.start();
    client = node.client(clock).ttl(Duration.ofSeconds(600)).timeout(Duration.ofSeconds(600)).build();
  }

  @After
  public void stop() {
    client.close();
    LOGGER.setFilter(null);
  }

  @Test
  public void aLostSessionIsGivenBackWhenItsLastHoldIsClosed() throws Exception {
    Hold first = client.acquire("a");
    Hold last = client.acquire("b");
    slept.set(600 * Clock.SECOND);
    assertThrows(LockLostException.class, first::close);
    assertFalse(client.getLock("a").tryLock());
    assertThrows(LockLostException.class, last::close);
    try (Hold again = client.acquire("a")) {
      assertEquals(Hold.Previous.EXPIRED, again.previous());
    }
  }

  @Test
  public void aThreadWaitsForAHoldThatItHasHandedOn() throws Exception {
    Hold hold = client.acquire("a");
    assertTrue(assertFails(Reason.DEADLOCK, () -> client.acquire("a")).contains("handOn"));
    hold.handOn();
    Worker<Void> worker = new Worker<>(() -> {
      try (hold) {
        node.awaitWaiters("a", 1);
        sleep(11);
        awaitWarning("\"a\" after 10 s, which this client itself holds");
      }
      return null;
    });
    client.acquire("a").close();
    worker.get();
  }

  @Test
  public void jeopardyPassesAndReturns() throws Exception {
    try (Hold hold = client.acquire("a")) {
      Semaphore signals = new Semaphore(0);
      hold.onJeopardy(signals::release);
      for (int round = 0; round < 2; round++) {
        eventually(() -> !hold.isInJeopardy());
        assertEquals(0, signals.availablePermits());
        sleep(300);
        signals.acquire();
        assertTrue(hold.isHeld());
      }
    }
  }

  @Test
  public void theGracePeriodEndsAHoldBeforeTheTtl() throws Exception {
    try (LockdClient graceful = node.client(clock).ttl(Duration.ofHours(1)).grace(LONG).build()) {
      Hold hold = graceful.acquire("a");
      sleep(60);
      assertTrue(assertThrows(LockLostException.class, hold::close).getMessage().contains("grace period"));
    }
  }

  @Test
  public void aMaximumHoldTimeEndsOnlyItsHoldAndLeavesItToTheCluster() throws Exception {
    try (Hold other = client.acquire("b")) {
      Hold hold = client.acquire(exclusive("a").withMaxHold(Duration.ofSeconds(200)));
      synchronized (hold.state.engine) { // The node's clock does not jump, so a renewal would extend the time.
        sleep(200);
        assertFalse(hold.isHeld());
      }
      awaitWarning("lost the lock \"a\": its maximum hold time");
      assertThrows(LockLostException.class, hold::close);
      assertFalse(isAvailable(client, exclusive("a")));
      assertTrue(other.isHeld());
    }
  }

  @Test
  public void aReadShowsHoldersWaitersAndDelays() throws Exception {
    try (Hold hold = client.acquire(permits("a", 2, 3).withValue("v").withAtLeast(Duration.ofHours(1)))) {
      client.acquireAsync(exclusive("a"));
      node.awaitWaiters("a", 1);
      LockInfo.Holder holder = new LockInfo.Holder("v", "test", hold.token(), LockInfo.Mode.PERMITS, 2);
      assertEquals(new LockInfo(List.of(holder), 1, false), client.read("a"));
    }
    assertEquals(new LockInfo(List.of(), 1, true), client.read("a"));
  }

  @Test
  public void aTaskThatNeverStartsLeavesNothingHeld() throws Exception {
    LockRequest request = exclusive("a").withAtLeast(Duration.ofHours(1));
    assertCause(RejectedExecutionException.class, client.supplyLocked(request, LONG, task -> {
      throw new RejectedExecutionException();
    }, Hold::token));

    BlockingQueue<Runnable> pool = new LinkedBlockingQueue<>();
    AtomicLong runs = new AtomicLong();
    CompletableFuture<Long> granted = client.supplyLocked(request, LONG, pool::add, hold -> runs.incrementAndGet());
    Runnable task = pool.take();
    assertCause(TimeoutException.class, client.supplyLocked(request, Duration.ZERO, pool::add, Hold::token));
    client.supplyLocked(request, LONG, pool::add, Hold::token).cancel(false);
    granted.cancel(false);
    task.run();
    assertEquals(0, runs.get());
    eventually(() -> isAvailable(client, exclusive("a")));
  }

  @Test
  public void aTaskThatHasStartedKeepsItsLockUntilItEnds() throws Exception {
    CompletableFuture<Hold> started = new CompletableFuture<>();
    CompletableFuture<Void> gate = new CompletableFuture<>();
    CompletableFuture<Void> done = client.supplyLocked(exclusive("a"), LONG, task -> new Thread(task).start(), hold -> {
      started.complete(hold);
      return gate.join();
    });
    assertThrows(TimeoutException.class, () -> done.get(1, TimeUnit.NANOSECONDS));
    Hold hold = started.get();
    done.cancel(true);
    assertTrue(hold.isHeld());
    gate.cancel(false); // The task throws.
    eventually(() -> isAvailable(client, exclusive("a")));
  }

  @Test
  public void aTaskThatReturnsUnfinishedWorkFails() throws Exception {
    CompletableFuture<Void> future = new CompletableFuture<>();
    for (Object work : List.of(future, future.minimalCompletionStage(), new FutureTask<>(() -> 1), Stream.of(1),
        List.of(1, future), new Object[] {null, future})) {
      assertCause(IllegalStateException.class, client.supplyLocked(exclusive("a"), LONG, Runnable::run, hold -> work));
    }
    for (Object result : List.of(Optional.of(future), CompletableFuture.completedStage(1), List.of(1))) {
      assertEquals(result, client.supplyLocked(exclusive("a"), LONG, Runnable::run, hold -> result).get());
    }
    assertTrue(isAvailable(client, exclusive("a")));
  }

  @Test
  public void anUnreachableHoldIsLoggedAndKept() throws Exception {
    try (Hold kept = client.acquire("kept")) {
      client.acquireAsync(exclusive("dropped")).thenAcceptAsync(Hold::close, task -> {});
      eventually(() -> {
        System.gc();
        sleep(1);
        return warnings.toString().contains("the hold of \"dropped\" is unreachable");
      });
      assertFalse(isAvailable(client, exclusive("dropped")));
      assertTrue(kept.isHeld() && !warnings.toString().contains("kept"));
    }
  }

  @Test
  public void aCandidateWhoseTaskThrowsAfterALossCampaignsAgain() throws Exception {
    AtomicLong terms = new AtomicLong();
    assertEquals("term 2", assertThrows(IllegalStateException.class, () -> client.election("a").run("v", term -> {
      if (terms.incrementAndGet() == 1) {
        new Worker<>(() -> node.lockctl("unlock", "a"));
        term.awaitEnd(LONG);
      }
      throw new IllegalStateException("term " + terms);
    })).getMessage());
  }

  @Test
  public void aBlockedLeaderIsInterruptedAndAnObserverSeesItsTerms() throws Exception {
    BlockingQueue<Long> seen = new LinkedBlockingQueue<>();
    BlockingQueue<Long> terms = new LinkedBlockingQueue<>();
    Worker<Void> observer = new Worker<>(() -> {
      client.election("a").observe(leader -> seen.add(leader.map(Election.Leader::token).orElse(0L)));
      return null;
    });
    assertEquals(0, (long) seen.take());
    Worker<Void> candidate = new Worker<>(() -> {
      client.election("a").runInterruptibly("v", term -> {
        terms.add(term.token());
        Thread.sleep(Long.MAX_VALUE);
      });
      return null;
    });
    assertEquals(terms.take(), seen.take());
    node.start();
    node.lockctl("unlock", "a");
    Long second = terms.take();
    eventually(() -> second.equals(seen.take()));
    candidate.thread.interrupt();
    assertCause(InterruptedException.class, candidate);
    assertEquals(0, (long) seen.take());
    node.kill();
    eventually(() -> {
      sleep(600);
      return warnings.toString().contains("still waiting for lock 'a'");
    });
    observer.thread.interrupt();
    assertCause(InterruptedException.class, observer);
  }

  /** A program may exit as soon as the call returns. A logger that blocks must not block the call for ever. */
  @Test
  public void aReleaseThatOutlastsTheTimeoutIsLoggedBeforeItReturns() throws Exception {
    CompletableFuture<Boolean> end = new CompletableFuture<>();
    LOGGER.setFilter(record -> {
      LockSupport.parkNanos(50 * Clock.MILLISECOND);
      if (record.getMessage().contains("is not confirmed")) warnings.add(record.getMessage());
      return end.join();
    });
    try (LockdClient brief = node.client().timeout(Duration.ofMillis(300)).build()) {
      Hold first = brief.acquire("a");
      Hold second = brief.acquire("b");
      node.kill();
      Thread.currentThread().interrupt();
      first.close();
      assertTrue(Thread.interrupted());
      assertEquals(1, warnings.size());
      second.closeAsync().get();
      assertEquals(2, warnings.size());
    } finally {
      end.complete(false);
    }
  }

  @Test
  public void aResignationThatOutlastsTheLeaseIsLogged() throws Exception {
    Hold term = client.election("a").campaign("");
    node.kill();
    sleep(300);
    Future<Void> resigned = term.closeAsync();
    sleep(300);
    resigned.get();
    assertTrue(warnings.toString(), warnings.toString().contains("is not confirmed"));
  }

  @Test
  public void aResignationThatOutlastsTheCloseOfTheClientIsLogged() throws Exception {
    Hold term = client.election("a").campaign("");
    node.kill();
    term.closeAsync();
    client.close();
    assertTrue(warnings.toString(), warnings.toString().contains("is not confirmed"));
  }

  @Test
  public void closeDoesNotWaitForAnOpenIfNoNodeResponds() throws Exception {
    try (FakeNode frozen = new FakeNode()) {
      frozen.ignoredOpcode = Frame.HELLO;
      LockdClient timeless = node.client(new Clock(() -> 1, () -> 1, () -> -1)).endpoints(frozen.endpoint()).build();
      Worker<Hold> waiter = new Worker<>(() -> timeless.acquire("a"));
      eventually(() -> frozen.received.contains(Frame.HELLO));
      timeless.close();
      assertCause(LockdException.class, waiter);
    }
  }

  @Test
  public void aPeriodKeyThatWouldNeverChangeIsRefused() throws Exception {
    for (String line : Files.readAllLines(Path.of("../../tests/once/period_keys.txt"))) {
      if (line.startsWith("#")) continue;
      String[] row = line.split(" +");
      if (row[1].equals("accepted")) {
        Once.period(row[0], LONG);
      } else {
        String message = assertThrows(line, IllegalArgumentException.class, () -> Once.period(row[0], LONG)).getMessage();
        assertTrue(message, message.contains(row[1]));
      }
    }
  }

  @Test
  public void aPeriodKeyWithThePartOfAMarkerRunsWithOneWarning() throws Exception {
    List<String> keys = List.of("undone/1", "done/1", "a/failed/1", "a/done/2");
    for (String key : keys) {
      assertTrue(client.once(exclusive("job"), Once.period(key, LONG), (hold, period) -> {}));
      assertFalse(client.once(exclusive("job"), Once.period(key, LONG), (hold, period) -> {}));
    }
    assertEquals(keys.subList(1, 3),
        warnings.stream().filter(line -> line.startsWith("period key")).map(line -> line.split("\"")[1]).toList());
    assertTrue(warnings.toString().contains("under another job"));
  }

  private void sleep(long seconds) {
    slept.addAndGet(seconds * Clock.SECOND);
  }

  private void awaitWarning(String text) throws Exception {
    eventually(() -> warnings.stream().filter(line -> line.contains(text)).count() == 1);
  }

  private static void assertCause(Class<?> type, Future<?> future) {
    assertEquals(type, assertThrows(ExecutionException.class, future::get).getCause().getClass());
  }
}
