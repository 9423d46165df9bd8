package lockd;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;

/**
 * A fair, re-entrant, distributed {@link Lock} with a fencing token. It is the read or the write lock of one name.
 *
 * <p>The lock belongs to a thread. All objects that one client returns for a name are the same lock. Each owning thread
 * has its own hold in the cluster, and re-entering needs no network. Among the threads of one client, an unlock
 * happens-before the next successful lock.
 *
 * <p>If the lock is lost, {@link #getFence}, every {@link #unlock} and the next attempt to re-enter throw {@link
 * LockLostException}. Once the thread has been notified of the loss, locking acquires the lock anew. The unlocks
 * that belong to the lost hold still throw.
 *
 * <p>The methods that lock throw {@link LockdException} if the request fails for another reason than a busy lock.
 */
public final class FencedLock implements Lock {
  /** What one thread has of one name. Only that thread uses it. */
  static final class Ownership {
    private final Hold hold;
    private long reads;
    private long writes;
    private boolean wasLossReported;
    /** The lost ownership that this one has replaced, or null. Outer code may still unlock it. */
    private Ownership lost;

    private Ownership(Hold hold) {
      this.hold = hold;
    }
  }

  private final Acquirer acquirer;
  private final ThreadLocal<Map<String, Ownership>> ownerships;
  private final String name;
  private final boolean isWrite;
  private final LockRequest request;

  FencedLock(Acquirer acquirer, ThreadLocal<Map<String, Ownership>> ownerships, String name, boolean isWrite) {
    this.acquirer = acquirer;
    this.ownerships = ownerships;
    this.name = name;
    this.isWrite = isWrite;
    request = isWrite ? LockRequest.exclusive(name) : LockRequest.shared(name);
  }

  /** Waits for the lock, also through outages. Interruption does not end the wait, and the thread keeps its status. */
  @Override
  public void lock() {
    lockAndGetFence();
  }

  /**
   * Locks as {@link #lock} does.
   *
   * @return the fencing token
   */
  public long lockAndGetFence() {
    if (!reenterOrRejectUpgrade()) own(acquirer.uninterruptibly(request, Clock.NEVER));
    return ownership().hold.token();
  }

  @Override
  public void lockInterruptibly() throws InterruptedException {
    if (Thread.interrupted()) throw new InterruptedException();
    if (!reenterOrRejectUpgrade()) own(acquirer.interruptibly(request));
  }

  /** Locks if the lock is available and no conflicting request waits for it. This takes a round trip to the cluster. */
  @Override
  public boolean tryLock() {
    return reenter() || (!isUpgrade() && own(acquirer.uninterruptibly(request, 0)));
  }

  /** Waits for the lock for at most this time. If the cluster does not respond, it can take the client's timeout. */
  @Override
  public boolean tryLock(long time, TimeUnit unit) throws InterruptedException {
    long wait = Clock.nanos(Duration.ofNanos(unit.toNanos(time)));
    if (Thread.interrupted()) throw new InterruptedException();
    try {
      return reenter() || (!isUpgrade() && own(acquirer.interruptibly(request, wait)));
    } catch (TimeoutException e) {
      return false;
    }
  }

  /**
   * Undoes one lock call. If a writer still has the read lock afterwards, other readers are admitted. It waits for the
   * cluster's confirmation of a release or downgrade, at most for the client's timeout.
   *
   * @throws LockLostException if the lock was lost; the call still counts
   * @throws IllegalMonitorStateException if this thread has not locked it
   */
  @Override
  public void unlock() {
    Ownership own = requireOwnership();
    count(own, -1);
    if (own.reads == 0 && own.writes == 0) {
      forget(own);
      own.hold.close();
      if (own.wasLossReported) throw own.hold.state.lossException(); // A second close does not throw.
      return;
    }
    requireHeld(own);
    if (isWrite && own.writes == 0) own.hold.state.engine.downgrade(own.hold.state);
  }

  /**
   * {@return the fencing token of this thread's hold} Re-entering and downgrading do not change it.
   *
   * @throws LockLostException if the lock was lost
   * @throws IllegalMonitorStateException if this thread has not locked it
   */
  public long getFence() {
    Ownership own = requireOwnership();
    requireHeld(own);
    return own.hold.token();
  }

  /**
   * {@return the smallest token among the lock's holders at the grant, which a resource needs to fence readers}
   *
   * @throws IllegalMonitorStateException if this thread has not locked it
   */
  public long getFenceFloor() {
    return requireOwnership().hold.fenceFloor();
  }

  /** {@return whether this thread has locked it, and has not lost it} This needs no network. */
  public boolean isLockedByCurrentThread() {
    Ownership own = ownership();
    return own != null && count(own, 0) > 0 && isHeld(own);
  }

  /**
   * Runs a callback in its own thread if this thread's current hold is lost.
   *
   * @param callback may block, throw and use the client
   * @throws IllegalMonitorStateException if this thread has not locked it
   */
  public void onLost(Runnable callback) {
    requireOwnership().hold.onLost(callback);
  }

  /**
   * Registers a callback for this thread's current hold, as {@link Hold#onJeopardy} does.
   *
   * @param callback may block, throw and use the client
   * @throws IllegalMonitorStateException if this thread has not locked it
   */
  public void onJeopardy(Runnable callback) {
    requireOwnership().hold.onJeopardy(callback);
  }

  /** Always throws {@link UnsupportedOperationException}. */
  @Override
  public Condition newCondition() {
    throw new UnsupportedOperationException("lockd's locks have no conditions");
  }

  @Override
  public String toString() {
    return (isWrite ? "write " : "read ") + request;
  }

  private Ownership ownership() {
    return ownerships.get().get(name);
  }

  private Ownership requireOwnership() {
    Ownership own = ownership();
    if (own != null && count(own, 0) == 0) own = own.lost;
    if (own == null || count(own, 0) == 0) {
      throw new IllegalMonitorStateException("this thread does not hold the " + this);
    }
    return own;
  }

  private void forget(Ownership own) {
    if (own != ownership()) {
      ownership().lost = null;
    } else if (own.lost != null) {
      ownerships.get().put(name, own.lost);
    } else {
      ownerships.get().remove(name);
    }
  }

  private long count(Ownership own, int change) {
    return isWrite ? (own.writes += change) : (own.reads += change);
  }

  /** Callers pass a loss on to the application. */
  private static boolean isHeld(Ownership own) {
    own.wasLossReported |= !own.hold.isHeld();
    return !own.wasLossReported;
  }

  private static void requireHeld(Ownership own) {
    if (!isHeld(own)) throw own.hold.state.lossException();
  }

  /** Returns whether the thread's existing hold covers this lock, and counts the call if so. */
  private boolean reenter() {
    Ownership own = ownership();
    if (own == null) return false;
    if (own.wasLossReported) { // `if (lock.isLockedByCurrentThread()) lock.unlock()` leaves this state behind.
      own.hold.release();
      return false;
    }
    requireHeld(own);
    if (isUpgrade()) return false;
    count(own, 1);
    return true;
  }

  private boolean reenterOrRejectUpgrade() {
    if (reenter()) return true;
    if (!isUpgrade()) return false;
    throw new LockdException(LockdException.Reason.DEADLOCK,
        "cannot take the " + this + " while this thread holds its read lock; unlock that first");
  }

  private boolean isUpgrade() {
    Ownership own = ownership();
    return isWrite && own != null && !own.wasLossReported && own.writes == 0;
  }

  private boolean own(Hold hold) {
    if (hold == null) return false;
    Ownership own = new Ownership(hold);
    count(own, 1);
    Ownership lost = ownerships.get().put(name, own);
    if (lost != null && lost.lost != null) { // Merging keeps the chain short.
      lost.reads += lost.lost.reads;
      lost.writes += lost.lost.writes;
      lost.lost = null;
    }
    own.lost = lost;
    return true;
  }
}
