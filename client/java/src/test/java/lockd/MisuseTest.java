package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockRequest.shared;
import static lockd.TestNode.eventually;
import static lockd.TestNode.isAvailable;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.stream.IntStream;
import lockd.TestNode.Worker;
import org.junit.BeforeClass;
import org.junit.ClassRule;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** Random use and misuse never runs code without its lock, never hangs, and leaves nothing held. */
public class MisuseTest {
  @ClassRule public static final TestNode NODE = new TestNode();
  @Rule public final Timeout timeout = Timeout.seconds(300);

  private enum Call { LOCK, LOCK_INTERRUPTIBLY, TRY, TRY_TIMED, UNLOCK }

  @BeforeClass
  public static void startNode() throws Exception {
    NODE.start();
  }

  /**
   * Two threads make random calls. The JDK's lock gives the expected results, and a second client observes the cluster.
   */
  @Test
  public void randomCallsHaveTheResultsOfTheJdksLock() throws Exception {
    List<ExecutorService> threads = List.of(Executors.newSingleThreadExecutor(), Executors.newSingleThreadExecutor());
    try (LockdClient client = NODE.client().build(); LockdClient observer = NODE.client().build()) {
      for (int seed = 1; seed <= 12; seed++) {
        Random random = new Random(seed);
        String name = "model/" + seed;
        ReentrantReadWriteLock model = new ReentrantReadWriteLock();
        for (int step = 0; step < 40; step++) {
          try {
            threads.get(random.nextInt(2)).submit(() -> step(random, model, client, name)).get();
          } catch (ExecutionException e) {
            throw new AssertionError("seed " + seed + ", step " + step, e.getCause());
          }
          assertEquals("seed " + seed, !model.isWriteLocked() && model.getReadLockCount() == 0,
              isAvailable(observer, exclusive(name)));
          assertEquals("seed " + seed, !model.isWriteLocked(), isAvailable(observer, shared(name)));
        }
        for (ExecutorService thread : threads) thread.submit(() -> unlockAll(client.getReadWriteLock(name))).get();
      }
    } finally {
      threads.forEach(ExecutorService::shutdownNow);
    }
  }

  private static void unlockAll(FencedReadWriteLock lock) {
    for (FencedLock side : List.of(lock.readLock(), lock.writeLock())) {
      while (side.isLockedByCurrentThread()) side.unlock();
    }
  }

  private static Void step(Random random, ReentrantReadWriteLock model, LockdClient client, String name) {
    boolean isWrite = random.nextBoolean();
    Lock expected = isWrite ? model.writeLock() : model.readLock();
    FencedLock actual = isWrite ? client.getLock(name) : client.getReadWriteLock(name).readLock();
    Call call = random.nextBoolean() ? Call.UNLOCK : Call.values()[random.nextInt(4)];
    boolean isInterrupted = random.nextInt(4) == 0;
    boolean wouldWait = !expected.tryLock();
    if (!wouldWait) expected.unlock();
    if (wouldWait && (call == Call.LOCK || (call == Call.LOCK_INTERRUPTIBLY && !isInterrupted))) {
      // The JDK's lock would hang. If the thread would wait for itself, ours must fail.
      if (model.getReadHoldCount() > 0) assertThrows(LockdException.class, actual::lock);
      return null;
    }
    assertEquals(call + " of the " + actual, outcome(expected, call, isInterrupted),
        outcome(actual, call, isInterrupted));
    assertEquals((isWrite ? model.getWriteHoldCount() : model.getReadHoldCount()) > 0,
        actual.isLockedByCurrentThread());
    return null;
  }

  private static String outcome(Lock lock, Call call, boolean isInterrupted) {
    if (isInterrupted) Thread.currentThread().interrupt();
    Object result = "done";
    try {
      switch (call) {
        case LOCK -> lock.lock();
        case LOCK_INTERRUPTIBLY -> lock.lockInterruptibly();
        case TRY -> result = lock.tryLock();
        case TRY_TIMED -> result = lock.tryLock(1, TimeUnit.MILLISECONDS);
        case UNLOCK -> lock.unlock();
      }
    } catch (InterruptedException | IllegalMonitorStateException e) {
      result = e.getClass();
    }
    return result + ", interrupted: " + Thread.interrupted();
  }

  /** Four threads misuse holds of one name while they are interrupted at random moments. */
  @Test
  public void racingMisuseKeepsExclusionAndLeavesNothingHeld() throws Exception {
    AtomicInteger inside = new AtomicInteger();
    AtomicInteger sections = new AtomicInteger();
    try (LockdClient client = NODE.client().build()) {
      List<Worker<Void>> workers = IntStream.range(0, 4).mapToObj(seed -> new Worker<Void>(() -> {
        Random random = new Random(seed);
        while (sections.get() < 200) {
          try {
            Hold hold = acquireSomehow(client, random);
            if (hold == null) continue;
            try (hold) {
              assertEquals(1, inside.incrementAndGet());
              assertTrue(hold.isHeld());
              if (random.nextBoolean()) {
                assertThrows(Exception.class, () -> client.acquire(exclusive("race"), Duration.ZERO));
              }
              sections.incrementAndGet();
              assertEquals(0, inside.decrementAndGet());
              if (random.nextInt(4) == 0) new Worker<>(hold::closeAsync);
              if (random.nextInt(4) == 0) hold.close();
            }
            assertFalse(hold.isHeld());
          } catch (InterruptedException expected) {
            // The next round starts.
          }
        }
        return null;
      })).toList();
      Random random = new Random(5);
      List<Worker<Void>> running = new ArrayList<>(workers);
      for (; !running.isEmpty(); running.removeIf(Worker::isDone)) {
        if (running.size() < workers.size()) sections.set(200); // If one has failed, the others stop too.
        running.get(random.nextInt(running.size())).thread.interrupt();
        Thread.sleep(random.nextInt(20));
      }
      for (Worker<Void> worker : workers) worker.get();
      eventually(() -> isAvailable(client, exclusive("race")));
    }
  }

  /** Returns null if the request was given up. */
  private static Hold acquireSomehow(LockdClient client, Random random) throws InterruptedException {
    if (random.nextBoolean()) return client.acquire("race");
    CompletableFuture<Hold> future = client.acquireAsync(exclusive("race"));
    LockSupport.parkNanos(random.nextInt(5_000_000));
    return (random.nextBoolean() ? future.cancel(true) : future.complete(null)) ? null : future.join();
  }
}
