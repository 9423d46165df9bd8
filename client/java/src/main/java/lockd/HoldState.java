package lockd;

import java.lang.ref.WeakReference;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;

/** What the client knows of a {@link Hold}. It is a separate object, so that the client notices a dropped hold. */
final class HoldState {
  /** The garbage collector passes it to {@link OpenHolds#unreachable}. */
  final class Handle extends WeakReference<Hold> {
    private Handle(Hold hold) {
      super(hold, locks.open.unreachable);
    }

    HoldState state() {
      return HoldState.this;
    }
  }

  final Engine engine;
  final Locks locks;
  final Reply.Grant grant;
  /** Completed when there is no longer a reason to wait for the release. After a timeout, it has the warning's latch. */
  final CompletableFuture<CountDownLatch> released = new CompletableFuture<>();
  final CountDownLatch ended = new CountDownLatch(1);
  volatile LockRequest request; // A downgrade changes this and the id.
  volatile long acquireId;
  volatile boolean isClosed;
  /** The latch of the warning of its loss, or null. */
  volatile CountDownLatch lossLogged;
  /** The list of the thread that it belongs to, or null. */
  volatile List<HoldState> threadHolds;

  private final Lease lease;
  private final long sentAt;
  private volatile Handle handle;
  private volatile boolean isOverdue;
  private volatile String loss;
  // This object's monitor guards the remaining fields.
  private final List<Runnable> lossCallbacks = new ArrayList<>();
  private final List<Runnable> jeopardyCallbacks = new ArrayList<>();
  private boolean wasLostWhileOpen;
  private boolean isJeopardySignalled;

  HoldState(Engine engine, Locks locks, LockRequest request, long acquireId, Reply.Grant grant, long sentAt) {
    this.engine = engine;
    this.locks = locks;
    this.request = request;
    this.acquireId = acquireId;
    this.grant = grant;
    lease = locks.lease;
    this.sentAt = sentAt;
  }

  Hold deliver() {
    Hold hold = new Hold(this);
    handle = new Handle(hold);
    return hold;
  }

  boolean isDelivered() {
    return handle != null;
  }

  /** Returns whether no code can close the hold any longer. */
  boolean isDropped() {
    return isDelivered() && handle.refersTo(null) && !isClosed;
  }

  boolean isHeld() {
    long now = engine.settings.clock().now();
    return !isClosed && loss == null && lease.remaining(now) > 0 && !isOverdue(now);
  }

  boolean isInJeopardy() {
    return !isHeld() || lease.isInJeopardy(engine.settings.clock().now());
  }

  /** Returns whether the maximum hold time is over. Once true, the result stays true. */
  boolean isOverdue(long now) {
    if (now >= endsAt()) isOverdue = true;
    return isOverdue;
  }

  /** Returns a time before which the maximum hold time does not end. Renewals can postpone it. */
  long endsAt() {
    long maxHoldMs = request.maxHoldMs;
    if (maxHoldMs == 0) return Clock.NEVER;
    return Math.max(sentAt + Lease.certain(maxHoldMs * Clock.MILLISECOND), lease.localTimeOf(grant.clusterTimeMs() + maxHoldMs));
  }

  boolean isLost() {
    return loss != null;
  }

  /** Describes a loss that {@link #isHeld} has reported. */
  String describeLoss() {
    if (loss != null) return loss;
    return isOverdue ? "its maximum hold time of " + request.maxHoldMs + " ms has passed" : lease.describeEnd();
  }

  LockLostException lossException() {
    return new LockLostException(request, describeLoss());
  }

  void throwIfLost() {
    if (isLost()) throw lossException();
  }

  byte[] firstName() {
    return request.claims.get(0).bytes();
  }

  void disown() {
    List<HoldState> holds = threadHolds;
    threadHolds = null;
    if (holds != null) holds.remove(this);
  }

  synchronized void onLost(Runnable callback) {
    if (wasLostWhileOpen) {
      Threads.NEW.execute(callback);
    } else {
      lossCallbacks.add(callback);
    }
  }

  synchronized void onJeopardy(Runnable callback) {
    jeopardyCallbacks.add(callback);
    if (isJeopardySignalled) Threads.NEW.execute(callback);
  }

  // Only the engine calls the remaining methods, and again if a call has thrown.

  void markClosed() {
    isClosed = true;
    ended.countDown();
    disown();
  }

  synchronized void setJeopardy(boolean isInJeopardy) {
    if (isClosed || wasLostWhileOpen) return;
    if (isInJeopardy && !isJeopardySignalled) engine.dueCallbacks.addAll(jeopardyCallbacks);
    isJeopardySignalled = isInJeopardy;
  }

  /** Returns whether the loss is new to the application. */
  synchronized boolean lose(String cause) {
    boolean isNew = loss == null;
    if (isNew) loss = cause;
    ended.countDown();
    if (!isClosed) {
      setJeopardy(true);
      wasLostWhileOpen = true;
      engine.dueCallbacks.addAll(lossCallbacks);
      lossCallbacks.clear();
    }
    return isNew && isDelivered();
  }
}
