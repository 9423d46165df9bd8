package lockd;

import java.util.concurrent.locks.ReadWriteLock;

/**
 * A fair, re-entrant, distributed {@link ReadWriteLock}.
 *
 * <p>A writer may take the read lock, and downgrades by then unlocking the write lock. A reader cannot upgrade: the
 * write lock's {@code tryLock} returns false at once, and its {@code lock} throws {@link LockdException}.
 */
public final class FencedReadWriteLock implements ReadWriteLock {
  private final FencedLock read;
  private final FencedLock write;

  FencedReadWriteLock(FencedLock read, FencedLock write) {
    this.read = read;
    this.write = write;
  }

  @Override
  public FencedLock readLock() {
    return read;
  }

  @Override
  public FencedLock writeLock() {
    return write;
  }
}
