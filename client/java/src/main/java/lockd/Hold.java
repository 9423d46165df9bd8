package lockd;

import java.lang.ref.Reference;
import java.time.Duration;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * A granted request. Use it in a try-with-resources statement, or call {@link #handOn} and pass it to other code.
 *
 * <p>A hold can be lost at any time, for example if the cluster is unreachable. {@link #isHeld} then turns false before
 * the cluster can grant the lock again. A lost hold stays lost, and must still be closed.
 */
public final class Hold implements AutoCloseable {
  /** How the previous writer's hold ended. Anything but {@link #RELEASED} means that work may be half done. */
  public enum Previous { // in the order of HoldEnd in lock.proto
    /** It was released, or the cluster has forgotten its loss. */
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

  final HoldState state;

  Hold(HoldState state) {
    this.state = state;
  }

  /** {@return the fencing token, which is positive and increases with every grant of any lock} */
  public long token() {
    return state.grant.token();
  }

  /**
   * {@return the smallest token among the lock's holders at the grant, which a resource needs to fence shared holders}
   */
  public long fenceFloor() {
    return state.grant.fenceFloor();
  }

  /** {@return how the previous writer's hold ended} */
  public Previous previous() {
    return state.grant.previous();
  }

  /** {@return whether the lock is still held} This needs no network. */
  public boolean isHeld() {
    return state.isHeld();
  }

  /** {@return whether the hold has ended, or renewals have failed for half of the time until it would be lost} */
  public boolean isInJeopardy() {
    return state.isInJeopardy();
  }

  /**
   * Makes the hold belong to no thread. Call it before you pass the hold to another thread. The next request of this
   * thread then waits for the hold, instead of failing as a deadlock.
   *
   * @return this hold
   */
  public Hold handOn() {
    state.disown();
    return this;
  }

  /**
   * Runs a callback in its own thread whenever the open hold gets {@linkplain #isInJeopardy into jeopardy}, and at once
   * if it is in jeopardy already. If a renewal then succeeds, the lock stays held.
   *
   * @param callback may block, throw and use the client
   */
  public void onJeopardy(Runnable callback) {
    state.onJeopardy(Objects.requireNonNull(callback));
  }

  /**
   * Runs a callback in its own thread if the hold is lost before it is closed, or has been lost already.
   *
   * @param callback may block, throw and use the client
   */
  public void onLost(Runnable callback) {
    state.onLost(Objects.requireNonNull(callback));
  }

  /**
   * Waits until the hold is lost or closed.
   *
   * @param timeout the longest time to wait
   * @return false if the lock is still held
   * @throws InterruptedException if the thread is interrupted; the hold does not change
   */
  public boolean awaitEnd(Duration timeout) throws InterruptedException {
    return state.ended.await(Clock.nanos(timeout), TimeUnit.NANOSECONDS) || !isHeld();
  }

  /**
   * Releases the lock, and waits for the confirmation, at most for the client's timeout. After that, the release
   * continues in the background. Interruption has no effect, and neither has a second call.
   *
   * @throws LockLostException if the hold was lost before this call
   */
  @Override
  public void close() {
    if (state.isClosed) return;
    release();
    awaitRelease();
    state.throwIfLost();
  }

  /**
   * Releases the lock without waiting.
   *
   * @return a future that completes when {@link #close} would return, or fails with {@link LockLostException}
   */
  public CompletableFuture<Void> closeAsync() {
    CompletableFuture<Void> result = state.released.thenAcceptAsync(logged -> {
      Threads.awaitWarning(logged);
      Threads.awaitWarning(state.lossLogged);
      state.throwIfLost();
    }, state.engine.completions);
    release();
    return result;
  }

  @Override
  public String toString() {
    return state.request + " with token " + token();
  }

  /** Like {@link #close}, but ignores a loss, and lets the next holder learn of an earlier crash. */
  void closeUnused() {
    state.engine.releaseUnused(state);
    Reference.reachabilityFence(this);
    awaitRelease();
  }

  private void awaitRelease() {
    state.engine.wakeups.awaitUninterruptibly(state.released);
    Threads.awaitWarning(state.released.join());
    Threads.awaitWarning(state.lossLogged);
  }

  /** Starts the release. */
  void release() {
    state.engine.release(state);
    Reference.reachabilityFence(this); // Until here, the hold must not count as dropped.
  }
}
