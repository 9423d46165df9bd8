package lockd;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeoutException;

/**
 * The ways to wait for a lock. Waits are in nanoseconds.
 *
 * <p>A grant can expire before its caller runs, for example in a paused process. It is then released, and the wait
 * continues.
 */
final class Acquirer {
  private static final int THREAD_HOLDS_MAX = 64; // the protocol's limit for waited_for_by
  /** The newest open holds that each thread has acquired, through any client. */
  private static final ThreadLocal<List<HoldState>> THREAD_HOLDS =
      ThreadLocal.withInitial(() -> Collections.synchronizedList(new ArrayList<>()));

  /** A stage that is cancelled or times out never runs, so it could not close its hold. It cancels the request. */
  private static final class FutureHold extends CompletableFuture<Hold> {
    @Override
    public <T> CompletableFuture<T> newIncompleteFuture() {
      CompletableFuture<T> stage = new CompletableFuture<>();
      if (!isDone()) stage.handle((value, error) -> isDone() || cancel(false));
      return stage;
    }
  }

  private final Engine engine;

  Acquirer(Engine engine) {
    this.engine = engine;
  }

  Hold interruptibly(LockRequest request, long wait) throws InterruptedException, TimeoutException {
    if (Thread.interrupted()) throw new InterruptedException();
    for (Waiter waiter = blockingWaiter(request, wait); ; waiter = waiter.again()) {
      engine.submit(waiter);
      try {
        engine.wakeups.await(waiter.result);
        if (adopt(waiter, waiter.result.join())) return waiter.hold.deliver();
      } catch (InterruptedException e) {
        engine.abandon(waiter);
        throw e;
      } catch (CompletionException e) {
        throw rethrow(e);
      }
    }
  }

  Hold interruptibly(LockRequest request) throws InterruptedException {
    try {
      return interruptibly(request, Clock.NEVER);
    } catch (TimeoutException e) {
      throw new LockdException(LockdException.Reason.UNAVAILABLE, e.getMessage()); // Only a faulty node sends this.
    }
  }

  /** Keeps the thread's interrupt status and its place in the queue. Returns null if the lock stays busy. */
  Hold uninterruptibly(LockRequest request, long wait) {
    for (Waiter waiter = blockingWaiter(request, wait); ; waiter = waiter.again()) {
      engine.submit(waiter);
      engine.wakeups.awaitUninterruptibly(waiter.result);
      try {
        if (adopt(waiter, waiter.result.join())) return waiter.hold.deliver();
      } catch (CompletionException e) {
        TimeoutException timeout = rethrow(e);
        if (wait < Clock.NEVER) return null;
        throw new LockdException(LockdException.Reason.UNAVAILABLE, timeout.getMessage());
      }
    }
  }

  CompletableFuture<Hold> async(LockRequest request, long wait) {
    CompletableFuture<Hold> future = new FutureHold();
    complete(future, waiter(request, wait, List.of()));
    return future;
  }

  private void complete(CompletableFuture<Hold> future, Waiter waiter) {
    waiter.result.handleAsync((hold, error) -> {
      if (error != null) {
        future.completeExceptionally(error);
      } else if (hold.isHeld()) {
        future.complete(hold.deliver());
      } else {
        engine.abandon(waiter);
        if (!future.isDone()) complete(future, waiter.again());
      }
      return null;
    }, engine.completions);
    engine.submit(waiter);
    future.handle((hold, error) -> { // The application can end the future too, for example with cancel or orTimeout.
      if (hold == null || hold.state != waiter.hold) engine.abandon(waiter);
      return null;
    });
  }

  private Waiter waiter(LockRequest request, long wait, List<HoldState> keeps) {
    long now = engine.settings.clock().now();
    return new Waiter(Objects.requireNonNull(request), now, now + wait, keeps);
  }

  /** A wait without a limit must not depend on the thread's own holds. */
  private Waiter blockingWaiter(LockRequest request, long wait) {
    List<HoldState> keeps = wait < Clock.NEVER ? List.of() : List.copyOf(threadHolds());
    if (!keeps.isEmpty() && request.isBlockedBy(
        keeps.stream().filter(hold -> hold.engine == engine && hold.isHeld()).map(hold -> hold.request).toList())) {
      throw new LockdException(LockdException.Reason.DEADLOCK,
          request + " was not granted: this thread would wait for its own "
          + "hold; use getLock for a re-entrant lock, or call handOn() on a hold that another thread closes");
    }
    return waiter(request, wait, keeps);
  }

  private boolean adopt(Waiter waiter, HoldState hold) {
    if (!hold.isHeld()) {
      engine.abandon(waiter);
      return false;
    }
    own(hold);
    return true;
  }

  /** Returns the calling thread's list. Each of its holds refers to this object, even one that no longer fits in it. */
  static List<HoldState> threadHolds() {
    return THREAD_HOLDS.get();
  }

  /** Makes a hold belong to the calling thread. */
  static void own(HoldState hold) {
    List<HoldState> holds = THREAD_HOLDS.get();
    synchronized (holds) {
      if (holds.size() == THREAD_HOLDS_MAX) holds.remove(0);
      holds.add(hold);
    }
    hold.threadHolds = holds;
  }

  /** Gives the cause the caller's stack trace. Returns it if it is a timeout, and throws it otherwise. */
  private static TimeoutException rethrow(CompletionException wrapper) {
    Throwable cause = wrapper.getCause().fillInStackTrace();
    if (cause instanceof TimeoutException timeout) return timeout;
    throw (LockdException) cause;
  }
}
