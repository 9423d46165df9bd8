package lockd;

import static lockd.TestNode.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;
import static org.junit.Assume.assumeTrue;

import java.io.FileInputStream;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Properties;
import java.util.concurrent.FutureTask;
import java.util.concurrent.locks.Lock;
import org.junit.After;
import org.junit.Before;
import org.junit.BeforeClass;
import org.junit.Test;

/** Counts a caller's system calls and waits. A ping can disturb a round, so one round within the budget is enough. */
public class CostsTest {
  private static final String COUNTERS = "/proc/thread-self/io";
  private static final int CYCLES = 10;

  private FakeNode node;
  private LockdClient client;

  @BeforeClass
  public static void needsLinux() {
    assumeTrue(Files.exists(Path.of(COUNTERS)));
  }

  @Before
  public void connect() throws IOException {
    node = new FakeNode();
    client = node.client().build();
    cycle();
  }

  @After
  public void close() throws IOException {
    client.close();
    node.close();
  }

  @Test(timeout = 120_000)
  public void aSoleCallerWritesItsOwnRequestsAndWaitsOnceForEach() throws Exception {
    eventually(() -> {
      long writes = writes();
      long waits = waits();
      cycle();
      return writes() - writes == 2 * CYCLES && waits() - waits <= 2 * CYCLES;
    });
  }

  @Test(timeout = 120_000)
  public void aCallerDoesNotWriteToANodeThatMayHaveStoppedReading() throws Exception {
    node.ignoredOpcode = Frame.ACQUIRE;
    client.acquireAsync(LockRequest.exclusive("unanswered"));
    eventually(() -> Collections.frequency(node.received, Frame.ACQUIRE) > CYCLES);
    long writes = writes();
    client.acquireAsync(LockRequest.exclusive("next"));
    assertEquals(writes, writes());
  }

  @Test(timeout = 120_000)
  public void aCallerDoesNotWriteWhatMayExceedTheSendBuffer() throws Exception {
    long writes = writes();
    Hold hold = client.acquire(LockRequest.exclusive("a").withValue("v".repeat(4000)));
    assertEquals(writes, writes());
    hold.close();
  }

  @Test(timeout = 120_000)
  public void anInterruptedCallerKeepsTheConnection() throws Exception {
    eventually(this::keepsConnectionWhenInterrupted);
  }

  @Test(timeout = 120_000)
  public void aVirtualThreadLeavesTheSocketAlone() throws Exception {
    assumeTrue(Runtime.version().feature() >= 21);
    eventually(() -> {
      FutureTask<Boolean> task = new FutureTask<>(() -> !Threads.isPlatformThread() && keepsConnectionWhenInterrupted());
      Thread.class.getMethod("startVirtualThread", Runnable.class).invoke(null, task);
      return task.get();
    });
  }

  private boolean keepsConnectionWhenInterrupted() {
    node.received.clear();
    Thread.currentThread().interrupt();
    cycle();
    assertTrue(Thread.interrupted());
    return !node.received.contains(Frame.HELLO);
  }

  private void cycle() {
    Lock lock = client.getLock("a");
    for (int i = 0; i < CYCLES; i++) {
      lock.lock();
      lock.unlock();
    }
  }

  private static long writes() throws IOException {
    try (FileInputStream file = new FileInputStream(COUNTERS)) {
      Properties counters = new Properties();
      counters.load(file);
      return Long.parseLong(counters.getProperty("syscw"));
    }
  }

  @SuppressWarnings("deprecation") // Java 17 lacks threadId.
  private static long waits() {
    return ManagementFactory.getThreadMXBean().getThreadInfo(Thread.currentThread().getId()).getWaitedCount();
  }
}
