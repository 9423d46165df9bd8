package lockd;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * A granted request. Use it in a try-with-resources statement; any thread may close it.
 *
 * <p>A hold can be lost at any time, for example if the cluster is unreachable. {@link #isHeld} then turns false before
 * the cluster can grant the lock again. A lost hold stays lost, and must still be closed.
 */
public final class Hold implements AutoCloseable {
  /** How the lock's previous exclusive hold ended. Anything but {@link #RELEASED} means that work may be half done. */
  public enum Previous { // in the order of HoldEnd in lock.proto
    /** It was released, or it ended more than an hour ago. */
    RELEASED,
    /** Its session expired. */
    EXPIRED,
    /** Its client was disconnected for longer than its grace period. */
    DISCONNECTED,
    /** An operator ended it. */
    REVOKED,
    /** Its maximum hold time passed. */
    MAX_HOLD,
    /** The cluster does not remember. */
    UNKNOWN
  }

  final Engine engine;
  final Locks locks;
  /** Completed when there is no longer a reason to wait for the release. */
  final CompletableFuture<Void> released = new CompletableFuture<>();
  volatile LockRequest request; // A downgrade changes this and the id.
  volatile long acquireId;
  volatile boolean isClosed;
  /** The list of the thread that acquired it, or null. */
  volatile List<Hold> threadHolds;

  private final Reply.Grant grant;
  private final Lease lease;
  private final CountDownLatch ended = new CountDownLatch(1);
  private final List<Runnable> callbacks = new ArrayList<>(); // Its monitor also guards the next field.
  private boolean wasLostWhileOpen;
  private volatile String loss;

  Hold(Engine engine, Locks locks, LockRequest request, long acquireId, Reply.Grant grant) {
    this.engine = engine;
    this.locks = locks;
    this.request = request;
    this.acquireId = acquireId;
    this.grant = grant;
    lease = locks.lease;
  }

  /** {@return the fencing token, which is positive and increases with every grant of any lock} */
  public long token() {
    return grant.token();
  }

  /**
   * {@return the smallest token among the lock's holders at the grant, which a resource needs to fence shared holders}
   */
  public long fenceFloor() {
    return grant.fenceFloor();
  }

  /** {@return how the lock's previous exclusive hold ended} */
  public Previous previous() {
    return grant.previous();
  }

  /** {@return whether the lock is still held} This needs no network. */
  public boolean isHeld() {
    return !isClosed && loss == null && lease.remaining(engine.settings.clock().now()) > 0;
  }

  /**
   * Runs a callback in its own thread if the hold is lost before it is closed, or has been lost already.
   *
   * @param callback may block, throw and use the client
   */
  public void onLost(Runnable callback) {
    Objects.requireNonNull(callback);
    synchronized (callbacks) {
      if (wasLostWhileOpen) {
        Threads.NEW.execute(callback);
      } else {
        callbacks.add(callback);
      }
    }
  }

  /**
   * Waits until the hold is lost or closed.
   *
   * @param timeout the longest time to wait
   * @return false if the lock is still held
   * @throws InterruptedException if the thread is interrupted; the hold does not change
   */
  public boolean awaitEnd(Duration timeout) throws InterruptedException {
    return ended.await(Clock.nanos(timeout), TimeUnit.NANOSECONDS) || !isHeld();
  }

  /**
   * Releases the lock, and waits for the confirmation, at most for the client's timeout. After that, the release
   * continues in the background. Interruption has no effect, and neither has a second call.
   *
   * @throws LockLostException if the hold was lost before this call
   */
  @Override
  public void close() {
    if (isClosed) return;
    engine.release(this);
    engine.wakeups.awaitUninterruptibly(released);
    throwIfLost();
  }

  /**
   * Releases the lock without waiting.
   *
   * @return a future that completes when {@link #close} would return, or fails with {@link LockLostException}
   */
  public CompletableFuture<Void> closeAsync() {
    CompletableFuture<Void> result = released.thenRunAsync(this::throwIfLost, engine.completions);
    engine.release(this);
    return result;
  }

  @Override
  public String toString() {
    return request + " with token " + token();
  }

  byte[] firstName() {
    return request.claims.get(0).bytes();
  }

  /** Returns false if the hold was closed already. Only the engine calls this. */
  boolean markClosed() {
    if (isClosed) return false;
    isClosed = true;
    ended.countDown();
    if (threadHolds != null) threadHolds.remove(this);
    return true;
  }

  /** Only the engine calls this, and again if the call has thrown. */
  void lose(String cause) {
    if (loss == null) loss = cause;
    ended.countDown();
    if (isClosed) return;
    synchronized (callbacks) {
      wasLostWhileOpen = true;
      engine.dueCallbacks.addAll(callbacks);
      callbacks.clear();
    }
  }

  /** Describes a loss that {@link #isHeld} has reported. */
  LockLostException lossException() {
    return new LockLostException(request, loss != null ? loss : "the session was not renewed within its TTL");
  }

  boolean isLost() {
    return loss != null;
  }

  private void throwIfLost() {
    if (isLost()) throw lossException();
  }
}
