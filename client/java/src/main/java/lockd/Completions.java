package lockd;

import java.util.ArrayDeque;
import java.util.concurrent.Executor;

/**
 * Completes the application's futures, which runs its code. One thread does so, because that is fastest. If it blocks,
 * {@link #unblock} replaces it.
 */
final class Completions implements Executor {
  private final Runnable afterBatch;
  private final ArrayDeque<Runnable> queue = new ArrayDeque<>();
  private boolean hasRunner;
  private boolean hasProgressed;
  private volatile Thread runner;

  Completions(Runnable afterBatch) {
    this.afterBatch = afterBatch;
  }

  @Override
  public synchronized void execute(Runnable task) {
    queue.add(task);
    if (!hasRunner) startRunner();
  }

  /** Returns whether the caller is a task, so that {@code afterBatch} will follow. */
  boolean isInBatch() {
    return runner == Thread.currentThread();
  }

  synchronized boolean isEmpty() {
    return queue.isEmpty();
  }

  /** Starts another thread if no task has started since the last call. Returns whether tasks are waiting. */
  synchronized boolean unblock() {
    if (queue.isEmpty()) return false;
    if (!hasProgressed) startRunner();
    hasProgressed = false;
    return true;
  }

  private void startRunner() {
    hasRunner = hasProgressed = Threads.tryStart(Threads.POOL, this::run); // If it never runs, `unblock` retries.
  }

  private void run() {
    synchronized (this) {
      runner = Thread.currentThread();
    }
    for (Runnable task = next(); task != null; task = next()) {
      task.run(); // It does not throw, because CompletableFuture catches everything.
      Thread.interrupted();
    }
    afterBatch.run();
  }

  private synchronized Runnable next() {
    if (!isInBatch()) return null;
    hasProgressed = true;
    if (queue.isEmpty()) {
      hasRunner = false;
      runner = null;
    }
    return queue.poll();
  }
}
