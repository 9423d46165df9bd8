package lockd;

import static lockd.TestNode.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import lockd.TestNode.Worker;
import org.junit.Test;

public class WakeupsTest {
  private final AtomicInteger flushes = new AtomicInteger();
  private final Wakeups wakeups = new Wakeups(flushes::incrementAndGet, new Completions(() -> {}));
  private final CompletableFuture<Void> result = new CompletableFuture<>();

  @Test(timeout = 120_000)
  public void threadsThatResumeTogetherFlushOnce() throws Exception {
    List<Worker<Void>> workers = Stream.generate(() -> new Worker<Void>(() -> {
      wakeups.await(result);
      return null;
    })).limit(8).toList();
    eventually(() -> result.getNumberOfDependents() == workers.size()
        && workers.stream().allMatch(worker -> worker.thread.getState() == Thread.State.WAITING));
    result.complete(null);
    assertTrue(wakeups.willFlush());
    wakeups.wakeAll();
    for (Worker<Void> worker : workers) worker.get();
    assertEquals(1, flushes.get());
    assertFalse(wakeups.willFlush());
  }

  @Test(timeout = 120_000)
  public void anInterruptedThreadDoesNotDelayLaterRequests() {
    Thread.currentThread().interrupt();
    assertThrows(InterruptedException.class, () -> wakeups.await(result));
    result.complete(null);
    assertFalse(wakeups.willFlush());
  }
}
