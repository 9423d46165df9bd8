package lockd;

import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The daemon threads of all clients. Each task starts at once, so no task can block another. */
final class Threads {
  static final Executor NEW = task -> create(task).start();
  /** Faster, but it can lose a task: a worker that dies of a full heap while it is idle still accepts one. */
  static final Executor POOL =
      new ThreadPoolExecutor(0, Integer.MAX_VALUE, 5, TimeUnit.SECONDS, new SynchronousQueue<>(), Threads::create);

  private Threads() {}

  private static Thread create(Runnable task) {
    Thread thread = new Thread(null, task, "lockd", 0, false);
    thread.setDaemon(true);
    thread.setPriority(Thread.NORM_PRIORITY);
    return thread;
  }

  /** Returns false if the process lacks the memory or the thread for the task. */
  static boolean tryStart(Executor executor, Runnable task) {
    try {
      executor.execute(task);
      return true;
    } catch (OutOfMemoryError e) {
      return false;
    }
  }

  /** Logs in another thread, because a log handler may block. {@code cause} may be null. */
  static void warn(String message, Throwable cause) {
    tryStart(NEW, () -> log(message, cause));
  }

  static void log(String message, Throwable cause) {
    System.getLogger("lockd").log(System.Logger.Level.WARNING, message, cause);
  }
}
