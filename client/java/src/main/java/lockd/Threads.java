package lockd;

import java.lang.reflect.Method;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** The daemon threads of all clients. Each task starts at once, so no task can block another. */
final class Threads {
  static final Executor NEW = task -> create(task).start();
  /** Faster, but it can lose a task: a worker that dies of a full heap while it is idle still accepts one. */
  static final Executor POOL =
      new ThreadPoolExecutor(0, Integer.MAX_VALUE, 5, TimeUnit.SECONDS, new SynchronousQueue<>(), Threads::create);
  private static final Method IS_VIRTUAL = findIsVirtual(); // null if this version of Java has no virtual threads

  private Threads() {}

  private static Method findIsVirtual() {
    try {
      return Thread.class.getMethod("isVirtual");
    } catch (NoSuchMethodException e) {
      return null;
    }
  }

  /** Returns true only if the calling thread is certainly not virtual. */
  static boolean isPlatformThread() {
    try {
      if (IS_VIRTUAL == null) return Runtime.version().feature() < 19; // A native image may hide the method.
      return !(boolean) IS_VIRTUAL.invoke(Thread.currentThread());
    } catch (ReflectiveOperationException e) {
      return false;
    }
  }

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

  /** Like {@link #warn}, but returns a latch for {@link #awaitWarning}. */
  static CountDownLatch startWarning(Supplier<String> message) {
    CountDownLatch logged = new CountDownLatch(1);
    tryStart(NEW, () -> {
      log(message.get(), null);
      logged.countDown();
    });
    return logged;
  }

  /** Waits briefly for a warning, which would be lost if the program exited first. {@code logged} may be null. */
  static void awaitWarning(CountDownLatch logged) {
    if (logged == null) return;
    boolean isInterrupted = Thread.interrupted(); // as it often is during a shutdown
    try {
      logged.await(1, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      isInterrupted = true;
    }
    if (isInterrupted) Thread.currentThread().interrupt();
  }

  static void log(String message, Throwable cause) {
    System.getLogger("lockd").log(System.Logger.Level.WARNING, message, cause);
  }
}
