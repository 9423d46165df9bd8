// A program that uses what release 577785c added to the Java client.
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ForkJoinPool;
import lockd.Election;
import lockd.FencedLock;
import lockd.Hold;
import lockd.LockInfo;
import lockd.LockRequest;
import lockd.LockdClient;
import lockd.Once;

public class Client {
  static final Duration WAIT = Duration.ofSeconds(30);
  static final Duration HOUR = Duration.ofHours(1);
  static final Class<? extends RuntimeException> TOO_LATE = Once.TooLateException.class;

  static void check(boolean condition) {
    if (!condition) throw new AssertionError("differs from the release");
  }

  static void holds(LockdClient client) throws Exception {
    Hold hold = client.acquire(
        LockRequest.exclusive("a").withValue("here").withMaxHold(HOUR).withAtLeast(HOUR).withLockDelay(Duration.ofMillis(1)));
    hold.onJeopardy(() -> {});
    LockInfo info = client.read("a");
    LockInfo.Holder holder = info.holders().get(0);
    check(List.of(holder.value(), holder.owner(), holder.token(), holder.mode())
        .equals(List.of("here", "shop", hold.token(), LockInfo.Mode.EXCLUSIVE)));
    check(info.waiters() == 0 && !info.isDelayed() && !hold.isInJeopardy());
    CompletableFuture.runAsync(hold.handOn()::close).get();
    check(client.read("a").isDelayed());
    check(client.supplyLocked(LockRequest.permits("b", 2, 3), WAIT, ForkJoinPool.commonPool(), Hold::isHeld).get());
    try (Hold permits = client.acquire(LockRequest.permits("c", 2, 3))) {
      check(client.read("c").holders().get(0).permits() == 2 && permits.isHeld());
    }
    FencedLock lock = client.getLock("d");
    lock.lock();
    lock.onJeopardy(() -> {});
    lock.unlock();
  }

  static void periods(LockdClient client) throws Exception {
    String[] key = {""};
    Once.Job job = (hold, period) -> key[0] = period;
    LockRequest pay = LockRequest.exclusive("pay");
    Once january = Once.period("2030-01", HOUR).withWait(WAIT);
    try {
      client.once(pay, january, (hold, period) -> Integer.parseInt("no number"));
      check(false);
    } catch (ExecutionException e) {
      check(e.getCause() instanceof NumberFormatException);
    }
    check(client.once(pay, january, job) && key[0].equals("2030-01"));
    check(!client.once(pay, january, job) && client.read("pay/done/2030-01").isDelayed());
    check(client.once(LockRequest.exclusive("daily"), Once.every(Duration.ofDays(1)).withKeep(Duration.ofDays(2)), job));
    check(key[0].endsWith("T00:00:00Z"));
  }

  static void elect(Election election) throws Exception {
    CompletableFuture<String> seen = new CompletableFuture<>();
    Thread observer = new Thread(() -> {
      try {
        election.observe(leader -> leader.ifPresent(it -> seen.complete(it.value())));
      } catch (InterruptedException e) {
        // The program has seen enough.
      }
    });
    observer.start();
    election.runInterruptibly("here", term -> seen.join());
    check(seen.getNow("").equals("here"));
    observer.interrupt();
    observer.join();
  }

  public static void main(String[] args) throws Exception {
    try (LockdClient client = LockdClient.builder().ttl(Duration.ofMinutes(1)).grace(WAIT).timeout(WAIT).owner("shop").build()) {
      holds(client);
      periods(client);
      elect(client.election("primary"));
    }
  }
}
