package lockd;

import static java.util.concurrent.TimeUnit.DAYS;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static lockd.LockRequest.exclusive;
import static lockd.LockRequest.shared;
import static lockd.LockdException.Reason.DEADLOCK;
import static lockd.TestNode.eventually;
import static lockd.TestNode.isAvailable;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.util.concurrent.CountDownLatch;
import lockd.TestNode.Worker;
import org.junit.After;
import org.junit.BeforeClass;
import org.junit.ClassRule;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

public class FencedLockTest {
  @ClassRule public static final TestNode NODE = new TestNode();
  @Rule public final Timeout timeout = Timeout.seconds(120);

  private final LockdClient client = NODE.client().build();
  private final LockdClient other = NODE.client().build();

  @BeforeClass
  public static void startNode() throws Exception {
    NODE.start();
  }

  @After
  public void closeClients() {
    client.close();
    other.close();
  }

  @Test
  public void allObjectsOfANameAreOneReentrantLock() throws Exception {
    long token = client.getLock("same").lockAndGetFence();
    assertEquals(token, client.getReadWriteLock("same").writeLock().lockAndGetFence());
    client.getLock("same").unlock();
    assertFalse(isAvailable(other, shared("same")));
    client.getLock("same").unlock();
    assertTrue(other.getLock("same").lockAndGetFence() > token);
    other.getLock("same").unlock();
  }

  @Test
  public void anotherThreadCanNeitherEnterNorUnlock() throws Exception {
    FencedLock lock = client.getLock("threads");
    lock.lock();
    new Worker<>(() -> {
      assertFalse(lock.tryLock());
      assertFalse(lock.tryLock(20, MILLISECONDS));
      assertFalse(lock.tryLock(Long.MIN_VALUE, DAYS));
      assertFalse(lock.isLockedByCurrentThread());
      assertThrows(IllegalMonitorStateException.class, lock::getFence);
      return assertThrows(IllegalMonitorStateException.class, lock::unlock);
    }).get();
    assertTrue(lock.isLockedByCurrentThread());
    lock.unlock();
    assertThrows(IllegalMonitorStateException.class, lock::unlock);
    assertThrows(UnsupportedOperationException.class, lock::newCondition);
  }

  @Test
  public void lockAndUnlockKeepTheInterruptStatus() throws Exception {
    Hold blocker = other.acquire("uninterruptible");
    FencedLock lock = client.getLock("uninterruptible");
    Worker<Boolean> worker = new Worker<>(() -> {
      lock.lock();
      lock.unlock();
      assertTrue(lock.tryLock());
      lock.unlock();
      return Thread.interrupted();
    });
    NODE.awaitWaiters("uninterruptible", 1);
    worker.thread.interrupt();
    NODE.awaitWaiters("uninterruptible", 1);
    blocker.close();
    assertTrue(worker.get());
  }

  @Test
  public void interruptionEndsAWaitAndHarmsNoOtherLock() throws Exception {
    FencedLock lock = client.getLock("interruptible");
    lock.lock();
    Worker<Boolean> worker = new Worker<>(() -> {
      assertThrows(InterruptedException.class, () -> lock.tryLock(Long.MAX_VALUE, DAYS));
      return Thread.interrupted();
    });
    NODE.awaitWaiters("interruptible", 1);
    worker.thread.interrupt();
    assertFalse(worker.get());
    NODE.awaitWaiters("interruptible", 0);
    Thread.currentThread().interrupt();
    assertThrows(InterruptedException.class, lock::lockInterruptibly); // even though it could re-enter
    lock.unlock();
    assertTrue(isAvailable(other, exclusive("interruptible")));
  }

  @Test
  public void aWriterDowngradesAndKeepsItsToken() throws Exception {
    FencedReadWriteLock lock = client.getReadWriteLock("downgrade");
    long token = lock.writeLock().lockAndGetFence();
    lock.readLock().lock();
    assertFalse(isAvailable(other, shared("downgrade")));
    lock.writeLock().unlock();
    assertTrue(isAvailable(other, shared("downgrade")));
    assertTrue(isAvailable(client, shared("downgrade")));
    assertFalse(isAvailable(other, exclusive("downgrade")));
    assertEquals(token, lock.readLock().getFence());
    assertEquals(token, lock.readLock().getFenceFloor());
    NODE.lockctl("unlock", "downgrade");
    eventually(() -> !lock.readLock().isLockedByCurrentThread());
    assertThrows(LockLostException.class, lock.readLock()::unlock);
    assertTrue(isAvailable(other, exclusive("downgrade")));
  }

  @Test
  public void aDowngradeHasTakenEffectWhenUnlockReturns() throws Exception {
    FencedReadWriteLock lock = client.getReadWriteLock("prompt");
    for (int round = 0; round < 30; round++) {
      lock.writeLock().lock();
      lock.readLock().lock();
      lock.writeLock().unlock();
      assertTrue(isAvailable(other, shared("prompt")));
      lock.readLock().unlock();
    }
  }

  @Test
  public void aReaderReentersPastAWaitingWriterButCannotUpgrade() throws Exception {
    FencedReadWriteLock lock = client.getReadWriteLock("upgrade");
    lock.readLock().lock();
    Worker<Hold> writer = new Worker<>(() -> other.acquire("upgrade"));
    NODE.awaitWaiters("upgrade", 1);
    lock.readLock().lock();
    assertFalse(lock.writeLock().tryLock());
    assertFalse(lock.writeLock().tryLock(1, DAYS));
    assertEquals(DEADLOCK, assertThrows(LockdException.class, lock.writeLock()::lock).reason());
    assertThrows(IllegalMonitorStateException.class, lock.writeLock()::unlock);
    lock.readLock().unlock();
    assertFalse(writer.isDone());
    lock.readLock().unlock();
    writer.get().close();
  }

  @Test
  public void everyUnlockReportsALoss() throws Exception {
    FencedLock lock = client.getLock("lost");
    lock.lock();
    lock.lock();
    CountDownLatch lost = new CountDownLatch(1);
    lock.onLost(lost::countDown);
    NODE.lockctl("unlock", "lost");
    lost.await();
    assertThrows(LockLostException.class, lock::lock);
    assertThrows(LockLostException.class, lock::getFence);
    assertThrows(LockLostException.class, lock::unlock);
    assertFalse(isAvailable(other, exclusive("lost")));
    assertThrows(LockLostException.class, lock::unlock);
    assertTrue(isAvailable(other, exclusive("lost")));
  }

  @Test
  public void aThreadThatKnowsOfTheLossLocksAnew() throws Exception {
    FencedLock lock = client.getLock("anew");
    long token = lock.lockAndGetFence();
    NODE.lockctl("unlock", "anew");
    eventually(() -> !lock.isLockedByCurrentThread());
    assertTrue(lock.lockAndGetFence() > token);
    lock.unlock();
    assertTrue(isAvailable(other, exclusive("anew")));
  }

  @Test
  public void outerUnlocksReportALossAfterNestedCodeHasLockedAnew() throws Exception {
    FencedLock lock = client.getLock("nested");
    FencedLock read = client.getReadWriteLock("nested").readLock();
    for (int depth = 0; depth < 2; depth++) {
      lock.lock();
      NODE.lockctl("unlock", "nested");
      eventually(() -> !lock.isLockedByCurrentThread());
    }
    lock.lock();
    lock.unlock();
    assertThrows(LockLostException.class, lock::getFence);
    assertThrows(LockLostException.class, lock::unlock);
    read.lock();
    assertThrows(LockLostException.class, lock::unlock);
    assertTrue(read.isLockedByCurrentThread());
    read.unlock();
    assertEquals(IllegalMonitorStateException.class, assertThrows(RuntimeException.class, lock::unlock).getClass());
    assertTrue(isAvailable(other, exclusive("nested")));
  }

  @Test
  public void aCycleOfWaitersFailsInsteadOfHanging() throws Exception {
    client.getLock("x").lock();
    assertEquals(DEADLOCK, assertThrows(LockdException.class, other.getLock("x")::lock).reason());
    Worker<Void> worker = new Worker<>(() -> {
      other.getLock("y").lock();
      other.getLock("x").lock();
      other.getLock("x").unlock();
      other.getLock("y").unlock();
      return null;
    });
    NODE.awaitWaiters("x", 1);
    assertEquals(DEADLOCK, assertThrows(LockdException.class, client.getLock("y")::lock).reason());
    client.getLock("x").unlock();
    worker.get();
  }
}
