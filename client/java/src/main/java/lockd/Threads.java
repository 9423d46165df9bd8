package lockd;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The daemon threads of all clients. Each task starts at once, so no task can block another. */
final class Threads {
  static final Executor POOL =
      new ThreadPoolExecutor(0, Integer.MAX_VALUE, 5, TimeUnit.SECONDS, new SynchronousQueue<>(), task -> {
        Thread thread = new Thread(null, task, "lockd", 0, false);
        thread.setDaemon(true);
        thread.setPriority(Thread.NORM_PRIORITY);
        return thread;
      });

  private Threads() {}

  /**
   * Returns whether the future is done after at most this time. In the common pool, the future's own get and join may
   * run other tasks in the waiting thread, and those could then re-enter the thread's locks.
   */
  static boolean await(CompletableFuture<?> future, long nanos) throws InterruptedException {
    if (future.isDone()) return true;
    CountDownLatch done = new CountDownLatch(1);
    future.handle((value, error) -> {
      done.countDown();
      return null;
    });
    if (nanos < Clock.NEVER) return done.await(nanos, TimeUnit.NANOSECONDS);
    done.await();
    return true;
  }

  /** Waits until the future is done, and keeps the thread's interrupt status. */
  static void awaitUninterruptibly(CompletableFuture<?> future) {
    boolean wasInterrupted = false;
    while (!future.isDone()) {
      try {
        await(future, Clock.NEVER);
      } catch (InterruptedException e) {
        wasInterrupted = true;
      }
    }
    if (wasInterrupted) Thread.currentThread().interrupt();
  }

  /** Logs in another thread, because a log handler may block. {@code cause} may be null. */
  static void warn(String message, Throwable cause) {
    POOL.execute(() -> System.getLogger("lockd").log(System.Logger.Level.WARNING, message, cause));
  }
}
