// A program written against the Java client of release 60d6f0d.
//
//   client                   takes locks at the node that the LOCKD_ variables describe
//   client ENDPOINT SILENT   passes addresses and credentials to the builder; see java.txt
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReadWriteLock;
import javax.net.ssl.SSLContext;
import lockd.Election;
import lockd.FencedLock;
import lockd.FencedReadWriteLock;
import lockd.Hold;
import lockd.Hold.Previous;
import lockd.LockLostException;
import lockd.LockRequest;
import lockd.LockdClient;
import lockd.LockdException;
import lockd.LockdException.Reason;

public class Client {
  static final Duration WAIT = Duration.ofSeconds(30);
  // The constants that no check below produces must still compile.
  static final List<Enum<?>> OTHERS =
      List.of(Reason.REFUSED, Previous.EXPIRED, Previous.DISCONNECTED, Previous.MAX_HOLD, Previous.UNKNOWN);

  interface Action {
    void run() throws InterruptedException;
  }

  static void check(boolean condition) {
    if (!condition) throw new AssertionError("differs from the release");
  }

  static <T extends RuntimeException> T thrown(Class<T> type, Action action) throws InterruptedException {
    try {
      action.run();
    } catch (RuntimeException e) {
      if (type.isInstance(e)) return type.cast(e);
      throw e;
    }
    throw new AssertionError("no " + type);
  }

  static void fails(Reason reason, Action action) throws InterruptedException {
    check(thrown(LockdException.class, action).reason() == reason);
  }

  static boolean isFree(LockdClient client, LockRequest request) throws InterruptedException {
    try (Hold hold = client.acquire(request, Duration.ZERO)) {
      return hold.isHeld();
    } catch (TimeoutException e) {
      return false;
    }
  }

  static void holds(LockdClient client, LockdClient other) throws InterruptedException {
    CompletableFuture<Hold> next;
    long token;
    try (Hold hold = client.acquire(LockRequest.exclusive("a").withValue("here"))) {
      token = hold.token();
      check(hold.isHeld() && hold.fenceFloor() == token && hold.previous() == Previous.RELEASED);
      check(other.election("a").leader().orElseThrow().equals(new Election.Leader("here", "shop", token)));
      check(!isFree(other, LockRequest.shared("a")));
      check(other.acquireAsync(LockRequest.exclusive("a")).cancel(false));
      next = other.acquireAsync(LockRequest.exclusive("a"), WAIT);
    }
    check(next.join().token() > token);
    next.thenCompose(Hold::closeAsync).join();

    try (Hold hold = client.acquire(LockRequest.update("stock").and(LockRequest.permits("pool", 2, 3)))) {
      check(isFree(other, LockRequest.shared("stock")) && !isFree(other, LockRequest.update("stock")));
      check(isFree(other, LockRequest.permits("pool", 1, 3)) && !isFree(other, LockRequest.permits("pool", 2, 3)));
      check(!hold.awaitEnd(Duration.ZERO));
    }
    thrown(IllegalArgumentException.class, () -> client.acquire(""));
  }

  static void locks(LockdClient client, LockdClient other) throws InterruptedException {
    FencedLock lock = client.getLock("account");
    long token = lock.lockAndGetFence();
    Lock same = client.getLock("account");
    same.lockInterruptibly();
    check(same.tryLock(30, TimeUnit.SECONDS) && lock.getFence() == token && lock.getFenceFloor() == token);
    for (int depth = 3; depth > 0; depth--) {
      check(lock.isLockedByCurrentThread() && !other.getLock("account").tryLock());
      lock.unlock();
    }
    thrown(IllegalMonitorStateException.class, lock::unlock);

    FencedReadWriteLock config = client.getReadWriteLock("config");
    ReadWriteLock standard = config;
    token = config.writeLock().lockAndGetFence();
    standard.readLock().lock();
    standard.writeLock().unlock();
    check(config.readLock().getFence() == token && isFree(other, LockRequest.shared("config")));
    fails(Reason.DEADLOCK, standard.writeLock()::lock);
    standard.readLock().unlock();
  }

  static void loss(LockdClient client) throws Exception {
    CountDownLatch losses = new CountDownLatch(2);
    Hold hold = client.acquire("hold");
    hold.onLost(losses::countDown);
    FencedLock lock = client.getLock("lock");
    lock.lock();
    lock.onLost(losses::countDown);
    for (String name : List.of("hold", "lock")) {
      check(new ProcessBuilder("lockctl", "unlock", name, "--now", "--timeout", "30s").inheritIO().start().waitFor() == 0);
    }
    losses.await();
    check(hold.awaitEnd(WAIT) && !hold.isHeld() && !lock.isLockedByCurrentThread());
    thrown(LockLostException.class, hold::close);
    check(thrown(IllegalMonitorStateException.class, lock::unlock) instanceof LockLostException);
    try (Hold next = client.acquire("hold")) {
      check(next.previous() == Previous.REVOKED);
    }
  }

  static void elect(Election election) throws InterruptedException {
    try (Hold term = election.campaign("first")) {
      Election.Leader leader = election.leader().orElseThrow();
      check(leader.value().equals("first") && leader.owner().equals("shop") && leader.token() == term.token());
    }
    StringBuilder seen = new StringBuilder();
    Election.Task task = term -> seen.append(election.leader().orElseThrow().value());
    election.run("second", task);
    check(seen.toString().equals("second") && election.leader().isEmpty());
  }

  static void credentials(String endpoint, String silent) throws Exception {
    Path ca = Path.of("tls/authority.crt");
    for (LockdClient.Builder builder : List.of(
        LockdClient.builder().tls(ca, Path.of("tls/billing-1.crt"), Path.of("tls/billing-1.key")),
        LockdClient.builder().tls(ca).tokenFile(Path.of("cron.token")))) {
      try (LockdClient client = builder.endpoints(endpoint).timeout(WAIT).build()) {
        check(isFree(client, LockRequest.exclusive("billing/1")));
        fails(Reason.DENIED, () -> client.acquire("shop/1"));
      }
    }
    try (LockdClient client =
        LockdClient.builder().endpoints(silent).tls(SSLContext.getDefault()).timeout(Duration.ofMillis(100)).build()) {
      fails(Reason.UNAVAILABLE, client.getLock("a")::tryLock);
    }
  }

  public static void main(String[] args) throws Exception {
    if (args.length == 2) {
      credentials(args[0], args[1]);
      return;
    }
    LockdClient client = LockdClient.builder().ttl(Duration.ofMinutes(1)).timeout(WAIT).owner("shop").build();
    try (client; LockdClient other = LockdClient.builder().build()) {
      holds(client, other);
      locks(client, other);
      loss(client);
      elect(client.election("primary"));
    }
    fails(Reason.CLOSED, () -> client.acquire("a"));
  }
}
