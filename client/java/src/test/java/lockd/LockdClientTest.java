package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockRequest.permits;
import static lockd.LockRequest.shared;
import static lockd.TestNode.LONG;
import static lockd.TestNode.eventually;
import static lockd.TestNode.isAvailable;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import lockd.LockdException.Reason;
import lockd.TestNode.Worker;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.function.ThrowingRunnable;
import org.junit.rules.Timeout;

public class LockdClientTest {
  @Rule(order = 0) public final TestNode node = new TestNode();
  @Rule(order = 1) public final Timeout timeout = Timeout.seconds(120);

  private LockdClient client;
  private LockdClient other;

  @Before
  public void createClients() {
    client = node.client().build();
    other = node.client().build();
  }

  @After
  public void closeClients() {
    client.close();
    other.close();
  }

  @Test
  public void semaphoresAndSeveralNames() throws Exception {
    node.start();
    try (Hold first = client.acquire(permits("pool", 2, 3).and(shared("config")))) {
      assertFalse(isAvailable(other, permits("pool", 2, 3)));
      assertFalse(isAvailable(other, exclusive("free").and(exclusive("config"))));
      try (Hold second = client.acquire(permits("pool", 1, 3), ChronoUnit.FOREVER.getDuration())) {
        assertEquals(first.token(), second.fenceFloor());
        assertFails(Reason.DEADLOCK, () -> client.acquire(permits("pool", 1, 3)));
      }
      assertFails(Reason.DEADLOCK, () -> client.acquire("config"));
      assertThrows(TimeoutException.class, () -> client.acquire(exclusive("config"), Duration.ofMillis(10)));
    }
    assertTrue(isAvailable(other, exclusive("pool").and(exclusive("config")).and(exclusive("free"))));
  }

  @Test
  public void aBusyNameIsShownOnOneLineWithThePossibleCauses() throws Exception {
    node.start();
    LockRequest request = exclusive("a\nb");
    client.acquire(request.withAtLeast(LONG)).close();
    String message = assertThrows(TimeoutException.class, () -> other.acquire(request, Duration.ZERO)).getMessage();
    assertTrue(message, message.startsWith("lock 'a\\x0ab' is busy: it is held or delayed"));
    LockRequest both = exclusive("a").and(request);
    message = assertThrows(TimeoutException.class, () -> other.acquire(both, Duration.ZERO)).getMessage();
    assertTrue(message, message.startsWith("lock 'a', 'a\\x0ab' is busy"));
  }

  @Test
  public void aLeaderCampaignsAgainAfterALoss() throws Exception {
    node.start();
    Election election = other.election("primary");
    assertEquals(Optional.empty(), election.leader());
    List<Hold> terms = new ArrayList<>();
    Semaphore isLeading = new Semaphore(0);
    Worker<Void> candidate = new Worker<>(() -> {
      client.election("primary").run("h\u00e4:1", term -> {
        terms.add(term);
        assertEquals(Optional.of(new Election.Leader("h\u00e4:1", "test", term.token())), election.leader());
        isLeading.release();
        if (terms.size() == 1) assertTrue(term.awaitEnd(LONG));
      });
      return null;
    });
    isLeading.acquire();
    node.lockctl("unlock", "primary");
    candidate.get();
    assertEquals(List.of(Hold.Previous.RELEASED, Hold.Previous.REVOKED), terms.stream().map(Hold::previous).toList());
    assertEquals(Optional.empty(), election.leader());
  }

  @Test
  public void aRevokedLeaderIsReportedUntilItResigns() throws Exception {
    node.start();
    Election election = other.election("primary");
    try (Hold term = client.election("primary").campaign("v")) {
      node.lockctl("unlock", "primary");
      assertTrue(term.awaitEnd(LONG));
      Optional<Election.Leader> revoked = Optional.of(new Election.Leader("v", "test", term.token()));
      assertEquals(revoked, election.leader());
      List<Optional<Election.Leader>> seen = new ArrayList<>();
      assertThrows(InterruptedException.class, () -> election.observe(leader -> {
        seen.add(leader);
        term.closeAsync();
        if (leader.isEmpty()) Thread.currentThread().interrupt();
      }));
      assertEquals(List.of(revoked, Optional.empty()), seen);
    }
  }

  @Test
  public void onlyAnExclusiveHolderLeads() throws Exception {
    node.start();
    try (Hold hold = client.acquire(exclusive("a").withValue("v").and(exclusive("z")).and(exclusive("m")))) {
      assertEquals(Optional.of(new Election.Leader("v", "test", hold.token())), other.election("z").leader());
      assertEquals("", other.election("a").leader().orElseThrow().value());
    }
    Hold reader = client.acquire(shared("z").withValue("v"));
    assertEquals(Optional.empty(), other.election("z").leader());
    reader.close();
  }

  @Test
  public void aGrantThatWasMissedInAnOutageIsUnusedDespiteAnEarlierHold() throws Exception {
    AtomicLong slept = new AtomicLong();
    Clock clock = new Clock(System::nanoTime, () -> System.nanoTime() + slept.get(), () -> -1);
    try (Relay relay = new Relay(node.port);
        LockdClient cutOff = node.client(clock).endpoints(relay.endpoint()).build()) {
      node.start("--client-advertise=" + relay.endpoint());
      cutOff.acquire("earlier").close();
      Hold blocker = other.acquire("a");
      CompletableFuture<Hold> request = cutOff.acquireAsync(exclusive("a").withAtLeast(Duration.ofHours(23)));
      node.awaitWaiters("a", 1);
      relay.dropReplies();
      blocker.close();
      slept.set(2 * LONG.toNanos());
      assertTrue(request.cancel(false));
      relay.reset();
      try (Hold next = other.acquire(exclusive("a"), LONG)) {
        assertEquals(Hold.Previous.RELEASED, next.previous());
      }
    }
  }

  @Test
  public void aTryAfterACancelledRequestFindsTheLockFree() throws Exception {
    node.start();
    for (int round = 0; round < 20; round++) {
      CompletableFuture<Hold> request = client.acquireAsync(exclusive("a"));
      if (!request.cancel(true)) request.join().close();
      assertTrue(isAvailable(client, exclusive("a")));
    }
  }

  @Test
  public void moreRequestsThanTheWindowAreGrantedAndCancelled() throws Exception {
    node.start();
    List<CompletableFuture<Hold>> holds = IntStream.range(0, 2500)
        .mapToObj(i -> client.acquireAsync(exclusive("n" + i))).toList();
    holds.forEach(CompletableFuture::join);
    List<CompletableFuture<Hold>> waits = IntStream.range(0, 2500).mapToObj(i -> other.acquireAsync(exclusive("n" + i)))
        .toList();
    node.awaitWaiters("n2499", 1);
    List<CompletableFuture<Void>> releases = holds.stream().map(hold -> hold.join().closeAsync()).toList();
    for (CompletableFuture<Hold> wait : waits) {
      if (!wait.cancel(false)) wait.join().closeAsync();
    }
    releases.forEach(CompletableFuture::join);
    eventually(() -> node.lockctl("list", "--json").strip().equals("[]"));
  }

  @Test
  public void blockedCallbacksStopNeitherRenewalsNorOtherCallbacks() throws Exception {
    node.start();
    Semaphore blocked = new Semaphore(0);
    Semaphore gate = new Semaphore(0);
    Runnable block = () -> {
      blocked.release();
      gate.acquireUninterruptibly();
    };
    try (LockdClient brief = node.client().ttl(Duration.ofSeconds(6)).build();
        Hold bystander = brief.acquire("bystander")) {
      Hold blocker = other.acquire("stage");
      brief.acquireAsync(exclusive("stage")).thenAccept(hold -> {
        brief.acquireAsync(exclusive("nested")).join().close();
        hold.onLost(block);
        block.run();
        hold.closeAsync();
      });
      blocker.close();
      blocked.acquire();
      node.lockctl("unlock", "stage");
      blocked.acquire();
      brief.acquireAsync(exclusive("later")).thenCompose(Hold::closeAsync).get();
      assertFalse(bystander.awaitEnd(Duration.ofSeconds(6)));
      gate.release(2);
    } finally {
      gate.release(2);
    }
  }

  @Test
  public void closeFailsWaitersButLeavesOpenHoldsToTheirOwners() throws Exception {
    node.start();
    Hold hold = client.acquire("open");
    CompletableFuture<Hold> waiter = client.acquireAsync(exclusive("open"));
    client.close();
    assertEquals(Reason.CLOSED, ((LockdException) assertThrows(ExecutionException.class, waiter::get).getCause())
        .reason());
    assertFails(Reason.CLOSED, () -> client.acquire("open"));
    assertFails(Reason.CLOSED, client.election("open")::leader);
    assertFalse(hold.isHeld());
    assertFalse(isAvailable(other, exclusive("open")));
    assertThrows(LockLostException.class, hold::close);
    hold.close();
    assertTrue(isAvailable(other, exclusive("open")));
    assertTrue(node.lockctl("sessions", "--json").contains("\"test\""));
    other.close();
    eventually(() -> !node.lockctl("sessions", "--json").contains("\"test\""));
  }

  @Test
  public void closeWaitsForTheCleanUpOfAnotherThread() throws Exception {
    node.start();
    Semaphore isLeading = new Semaphore(0);
    Worker<String> leader = new Worker<>(() -> assertFails(Reason.CLOSED, () -> client.election("primary").run("v", term -> {
      isLeading.release();
      term.awaitEnd(LONG);
      Thread.sleep(300);
    })));
    isLeading.acquire();
    client.close();
    assertTrue(isAvailable(other, exclusive("primary")));
    leader.get();
  }

  @Test
  public void closeWaitsForNoneOfTheCallersManyHolds() throws Exception {
    node.start();
    Duration limit = Duration.ofSeconds(20);
    LockdClient busy = node.client().timeout(limit).build();
    List<Hold> holds = new ArrayList<>();
    for (int i = 0; i < 100; i++) holds.add(busy.acquire("own/" + i));
    long start = System.nanoTime();
    busy.close();
    assertTrue(System.nanoTime() - start < limit.toNanos() / 2);
    holds.forEach(Hold::closeAsync);
  }

  @Test
  public void closeWaitsAtMostForTheTimeoutAndKeepsTheLock() throws Exception {
    node.start();
    LockdClient brief = node.client().timeout(Duration.ofMillis(300)).build();
    Hold hold = brief.acquire("open").handOn();
    brief.close();
    assertFalse(isAvailable(other, exclusive("open")));
    assertThrows(LockLostException.class, hold::close);
  }

  @Test
  public void aHoldIsLostAtTheFirstCheckAfterTheMachineHasSlept() throws Exception {
    node.start();
    AtomicLong slept = new AtomicLong();
    Clock clock =
        new Clock(System::nanoTime, () -> System.currentTimeMillis() * Clock.MILLISECOND + slept.get(), () -> -1);
    try (LockdClient laptop = node.client(clock).build()) {
      Hold hold = laptop.acquire("sleep");
      slept.set(LONG.toNanos());
      assertFalse(hold.isHeld());
      assertTrue(assertThrows(LockLostException.class, hold::close).getMessage().contains("this process did not run"));
      assertTrue(isAvailable(laptop, exclusive("awake")));
    }
  }

  @Test
  public void noUpdateIsLostWhileTheNodeRestarts() throws Exception {
    node.start();
    AtomicLong counter = new AtomicLong();
    AtomicLong lastToken = new AtomicLong();
    List<Worker<Void>> workers = IntStream.range(0, 4).mapToObj(i -> new Worker<Void>(() -> {
      FencedLock lock = (i % 2 == 0 ? client : other).getLock("counter");
      for (int round = 0; round < 50; round++) {
        long token = lock.lockAndGetFence();
        assertTrue(token > lastToken.getAndSet(token));
        long seen = counter.get();
        Thread.sleep(2);
        counter.set(seen + 1);
        lock.unlock();
      }
      return null;
    })).toList();
    for (long at : new long[] {20, 100}) {
      eventually(() -> counter.get() >= at);
      node.start();
    }
    for (Worker<Void> worker : workers) worker.get();
    assertEquals(200, counter.get());
  }

  @Test
  public void releasesGetPastAcquiresThatTheLeaderKeepsRejecting() throws Exception {
    node.start();
    List<CompletableFuture<Hold>> holds = IntStream.range(0, 520).mapToObj(i -> client.acquireAsync(exclusive("n" + i)))
        .toList();
    holds.forEach(CompletableFuture::join);
    node.start("--disk-reserve=1024GiB");
    eventually(() -> node.lockctl("status", "--json").contains("\"disk_is_low\":true"));
    List<CompletableFuture<Hold>> waits = IntStream.range(0, 520).mapToObj(i -> client.acquireAsync(exclusive("w" + i)))
        .toList();
    holds.forEach(hold -> hold.join().closeAsync());
    eventually(() -> node.lockctl("list", "--json").strip().equals("[]"));
    node.start();
    for (CompletableFuture<Hold> wait : waits) assertTrue(wait.get().isHeld());
    waits.forEach(wait -> wait.join().closeAsync());
  }

  @Test
  public void releasesGetPastADowngradeThatTheLeaderKeepsRejecting() throws Exception {
    node.start();
    client = node.client().timeout(Duration.ofMillis(300)).build(); // It limits the wait for the downgrade.
    FencedReadWriteLock lock = client.getReadWriteLock("config");
    lock.writeLock().lock();
    lock.readLock().lock();
    List<CompletableFuture<Hold>> holds = IntStream.range(0, 1100)
        .mapToObj(i -> client.acquireAsync(exclusive("n" + i))).toList();
    holds.forEach(CompletableFuture::join);
    node.start("--disk-reserve=1024GiB");
    eventually(() -> node.lockctl("status", "--json").contains("\"disk_is_low\":true"));
    lock.writeLock().unlock();
    holds.forEach(hold -> hold.join().closeAsync());
    lock.readLock().unlock();
    eventually(() -> node.lockctl("list", "--json").strip().equals("[]"));
  }

  @Test
  public void endingTheStageThatWouldCloseAHoldWithdrawsTheRequest() throws Exception {
    node.start();
    Hold blocker = other.acquire("a");
    CompletableFuture<Void> cancelled = client.acquireAsync(exclusive("a")).thenAcceptAsync(Hold::close);
    CompletableFuture<Void> timedOut = client.acquireAsync(exclusive("a")).thenCompose(Hold::closeAsync);
    node.awaitWaiters("a", 2);
    cancelled.cancel(false);
    timedOut.orTimeout(1, TimeUnit.MILLISECONDS);
    node.awaitWaiters("a", 0);
    blocker.close();
    assertTrue(isAvailable(other, exclusive("a")));
  }

  @Test
  public void atTheLimitOfSessionsATryFailsAndAWaitContinues() throws Exception {
    node.start();
    node.lockctl("settings", "set", "sessions_max=1");
    other.acquire("a").close();
    CompletableFuture<Hold> waiter = client.acquireAsync(exclusive("b"));
    assertTrue(assertFails(Reason.UNAVAILABLE, client.getLock("c")::tryLock).contains("sessions"));
    node.lockctl("settings", "set", "sessions_max=9");
    waiter.get().close();
  }

  @Test
  public void failuresNameTheirCause() throws Exception {
    try (LockdClient impatient = node.client().timeout(Duration.ofMillis(300)).build()) {
      assertTrue(assertFails(Reason.UNAVAILABLE, impatient.getLock("a")::tryLock).contains(node.endpoint()));
      assertTrue(assertFails(Reason.UNAVAILABLE, impatient.election("a")::leader).contains(node.endpoint()));
    }
    node.start();
    try (LockdClient eternal = node.client().ttl(Duration.ofDays(9)).build()) {
      assertTrue(assertFails(Reason.REFUSED, () -> eternal.acquire("a")).toLowerCase().contains("ttl"));
    }
  }

  @Test
  public void invalidArgumentsFailAtOnce() {
    List<ThrowingRunnable> mistakes = List.of(
        () -> exclusive(""),
        () -> exclusive("\u00e4".repeat(513)),
        () -> exclusive("\ud800"),
        () -> permits("a", 0, 1),
        () -> permits("a", 2, 1),
        () -> exclusive("a").and(shared("a")),
        () -> exclusive("a").withValue("v".repeat(4097)),
        () -> IntStream.range(0, 129).mapToObj(i -> exclusive("n" + i)).reduce(LockRequest::and),
        () -> IntStream.range(10, 50).mapToObj(i -> exclusive("n".repeat(1000) + i)).reduce(LockRequest::and),
        () -> exclusive("a").withMaxHold(Duration.ofSeconds(-1)),
        () -> exclusive("a").withAtLeast(Duration.ofDays(32)),
        () -> exclusive("a").withLockDelay(LONG).and(exclusive("b").withLockDelay(Duration.ofHours(1))),
        () -> node.client().grace(Duration.ofSeconds(-1)),
        () -> node.client().endpoints(""),
        () -> node.client().endpoints("http://a:1"),
        () -> node.client().endpoints("a:0"),
        () -> node.client().endpoints("::1"),
        () -> node.client().ttl(Duration.ZERO),
        () -> node.client().owner("o".repeat(257)),
        () -> node.client().tokenFile(node.folder.resolve("token")).build());
    for (ThrowingRunnable mistake : mistakes) assertThrows(IllegalArgumentException.class, mistake);
    assertEquals(new Endpoint("::1", 7420), Endpoint.parse(" [::1]"));
  }

  static String assertFails(Reason reason, ThrowingRunnable call) {
    LockdException error = assertThrows(LockdException.class, call);
    assertEquals(error.getMessage(), reason, error.reason());
    return error.getMessage();
  }
}
