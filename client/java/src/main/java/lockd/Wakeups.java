package lockd;

import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/**
 * Blocks the application's threads until the engine completes their futures.
 *
 * <p>One read from the socket can complete many futures. Their threads are woken after the engine has left its monitor,
 * which they will need next. The last of them to resume flushes, so that their next requests share one write.
 *
 * <p>The future's own get and join are unsuitable for another reason too: in the common pool, they may run other tasks
 * in the waiting thread, and those could then re-enter the thread's locks.
 */
final class Wakeups {
  private final Runnable flush;
  private final Completions completions;
  private final Queue<Thread> due = new ConcurrentLinkedQueue<>();
  private final AtomicInteger resuming = new AtomicInteger(); // threads that have a result, but have not run yet

  Wakeups(Runnable flush, Completions completions) {
    this.flush = flush;
    this.completions = completions;
  }

  /** Returns whether a thread is about to flush. */
  boolean willFlush() {
    return resuming.get() > 0;
  }

  void wakeAll() {
    for (Thread thread; (thread = due.poll()) != null; ) LockSupport.unpark(thread);
  }

  void await(CompletableFuture<?> future) throws InterruptedException {
    if (future.isDone()) return;
    if (completions.isInBatch()) flush.run(); // The batch cannot end before this wait.
    Thread thread = Thread.currentThread();
    AtomicBoolean isOver = new AtomicBoolean();
    future.handle((value, error) -> {
      if (isOver.getAndSet(true)) return null;
      resuming.incrementAndGet();
      try {
        due.add(thread);
      } catch (OutOfMemoryError e) { // The future would swallow it, and the thread would never wake.
        LockSupport.unpark(thread);
      }
      return null;
    });
    try {
      while (!future.isDone()) {
        if (Thread.interrupted()) throw new InterruptedException();
        LockSupport.park(future);
      }
    } finally {
      if (isOver.getAndSet(true) && resuming.decrementAndGet() <= 0) flush.run();
    }
  }

  /** Keeps the thread's interrupt status. */
  void awaitUninterruptibly(CompletableFuture<?> future) {
    boolean wasInterrupted = false;
    while (!future.isDone()) {
      try {
        await(future);
      } catch (InterruptedException e) {
        wasInterrupted = true;
      }
    }
    if (wasInterrupted) Thread.currentThread().interrupt();
  }
}
