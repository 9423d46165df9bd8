package lockd;

import static lockd.LockdException.Reason.DEADLOCK;
import static lockd.LockdException.Reason.UNAVAILABLE;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import lockd.Window.Mutation;

/**
 * The waiters and holds of one session.
 *
 * <p>An acquire is remembered until the cluster has confirmed its end, or it is left to end as lost. The client
 * therefore needs no Reconcile request.
 */
final class Locks {
  private static final int RESERVED_ROOM = Window.SIZE / 2; // for releases and cancellations
  private static final long BLOCKING_MAX = Clock.SECOND;
  private static final long RENEWAL_INTERVAL_MIN = 50 * Clock.MILLISECOND;
  private static final String UNLOCKED = "an operator has unlocked it";

  /** An acquire that was sent in this session. */
  private static final class Attempt {
    long id;
    long sentAt;
    long downgradeId; // 0 if there is none. The hold is known by both ids until its release.
    LockRequest request;
    Waiter waiter; // null after the grant or the cancellation
    boolean isQueued;
    HoldState hold;
    long revokedId; // 0 unless an operator has ended the hold
  }

  final Window window = new Window();
  final OpenHolds open = new OpenHolds();
  Lease lease;
  long clusterId;
  /** Set if the session is over, or cannot be continued. */
  String fatalError;
  /** If the lease has ended with open holds, the request to send when the last of them is closed. */
  byte[] giveBack;
  /** Until this cluster time, a close would release a lost hold as complete. NEVER if one does not end by itself. */
  long lostUntilMs;
  /** A queued request with a maximum hold time was granted, and a fresh renewal makes its end accurate. */
  boolean needsRenewal;
  /** When the engine must look at each waiter next. */
  final Schedule<Waiter> checks = new Schedule<>();

  private final Engine engine;
  private final Set<Waiter> unsent = new LinkedHashSet<>();
  private final Map<Waiter, Attempt> sent = new LinkedHashMap<>();
  private final Schedule<Waiter> byMaxHold = new Schedule<>(); // the queued ones that have one
  private final Map<Long, Attempt> attempts = new HashMap<>();
  private final ArrayDeque<Mutation> urgent = new ArrayDeque<>(); // all mutations except those of waiters
  /** Releases and downgrades, oldest first. */
  private final Map<CompletableFuture<CountDownLatch>, Long> awaitedSince = new LinkedHashMap<>();
  private final Set<Long> confirming = new HashSet<>(); // revoked ids without an attempt
  private long unblockingId;
  private Mutation lastCancellation; // of a withdrawn request, or null

  Locks(Engine engine) {
    this.engine = engine;
  }

  boolean isEmpty() {
    return attempts.isEmpty() && isSettled();
  }

  boolean isSettled() {
    return unsent.isEmpty() && urgent.isEmpty() && window.isEmpty();
  }

  /** Returns whether it has only open holds and queued requests. An attach then repeats all that may be missing. */
  boolean isAtRest() {
    for (Attempt attempt : attempts.values()) {
      boolean isQueued = attempt.waiter != null && attempt.isQueued;
      if (attempt.hold != null ? attempt.hold.isClosed : !isQueued) return false;
    }
    return urgent.isEmpty() && window.isEmpty();
  }

  /** Does everything that depends on time. */
  void tick(long now) {
    timeOutReleases(now - engine.settings.timeout());
    open.tick(now);
  }

  /** Returns how soon after the last renewal a maximum hold time needs the next one, to be accurate. */
  long renewWithin() {
    return needsRenewal ? 0 : Math.max(byMaxHold.first(), RENEWAL_INTERVAL_MIN);
  }

  /** Returns null if there is none. */
  Waiter oldestWaiter() {
    Set<Waiter> waiters = sent.isEmpty() ? unsent : sent.keySet();
    return waiters.isEmpty() ? null : waiters.iterator().next();
  }

  /** Returns a copy, oldest first. */
  List<Waiter> waiters() {
    List<Waiter> all = new ArrayList<>(sent.keySet());
    all.addAll(unsent);
    return all;
  }

  void add(Waiter waiter) {
    if (waiter.result.isDone()) return; // It has failed, but an error has kept it in its previous session.
    waiter.locks = this;
    // A cancellation can be too late, and the release then follows its reply. A limited wait that overtook this
    // release could find the lock busy.
    waiter.follows = waiter.waitUntil < Clock.NEVER ? lastCancellation : null;
    checks.put(waiter, waiter.submittedAt);
    unsent.add(waiter);
  }

  /** Cancels a request. If its grant is already on the way, it will be released. */
  void withdraw(Waiter waiter, long now) {
    unsent.remove(waiter);
    checks.remove(waiter);
    Attempt attempt = sent.get(waiter);
    if (attempt == null) return;
    detach(attempt);
    lastCancellation = cancellation(attempt, now);
    urgent.add(lastCancellation);
  }

  List<Waiter> withdrawAll(long now) {
    List<Waiter> all = waiters();
    for (Waiter waiter : all) withdraw(waiter, now);
    return all;
  }

  /** {@code isUnused} means that no code has run under the hold. */
  void release(HoldState hold, boolean isUnused, long now) {
    if (hold.isClosed) return;
    if (!isUnused && hold.isOverdue(now)) OpenHolds.lose(List.of(hold), hold.describeLoss());
    hold.markClosed();
    open.remove(hold);
    if (giveBack != null && open.isEmpty()) engine.lostSessions.add(giveBack);
    if (hold.released.isDone()) return;
    Attempt attempt = attempts.get(hold.acquireId);
    if (hold.isLost() && !isUnused && attempt.revokedId == 0) {
      leave(attempt, now);
      return;
    }
    awaitedSince.put(hold.released, now);
    urgent.add(new Mutation(Frame.RELEASE, now,
        head -> attempt.revokedId != 0 ? Requests.confirmRevocation(head, attempt.revokedId)
            : Requests.release(head, hold.firstName(), hold.grant.token(), isUnused),
        (reply, time) -> {
          if (isFatal(reply)) return;
          if (!((Reply.Released) reply).wasHeld() && !hold.isOverdue(time)) OpenHolds.lose(List.of(hold), UNLOCKED);
          attempts.remove(attempt.id);
          attempts.remove(attempt.downgradeId);
          stopAwaiting(hold.released);
        }));
  }

  /** Forgets a lost hold. A release would waive the lock-delay, and tell the next holder that the work is complete. */
  private void leave(Attempt attempt, long now) {
    HoldState hold = attempt.hold;
    // The cluster adds about 1% to a maximum hold time, and may need several log entries to end many holds.
    long endMs = hold.grant.clusterTimeMs() + hold.request.maxHoldMs + hold.request.maxHoldMs / 50 + 1000;
    lostUntilMs = Math.max(lostUntilMs, hold.isOverdue(now) ? endMs : Clock.NEVER);
    attempts.remove(attempt.id);
    attempts.remove(attempt.downgradeId);
    if (mustGiveBack()) {
      awaitedSince.put(hold.released, now);
    } else {
      hold.released.complete(null);
    }
  }

  /** Returns whether closing the client has lost holds, which end when the session is given back, and that is due. */
  boolean mustGiveBack() {
    return lostUntilMs == Clock.NEVER && open.isEmpty();
  }

  /** Makes an exclusive hold shared. If the cluster refuses, the hold stays exclusive, which is safe. */
  void downgrade(HoldState hold, CompletableFuture<CountDownLatch> done, long now) {
    if (!hold.isHeld()) {
      done.complete(null);
      return;
    }
    awaitedSince.put(done, now);
    Attempt attempt = attempts.get(hold.acquireId);
    hold.request = LockRequest.shared(hold.request.claims.get(0).name());
    urgent.add(new Mutation(Frame.ACQUIRE, now, head -> {
      attempt.downgradeId = window.nextSequence();
      attempts.put(attempt.downgradeId, attempt); // A revocation of the new id can overtake the reply.
      return Requests.downgrade(head, hold.firstName(), attempt.id);
    }, (reply, time) -> {
      if (reply instanceof Reply.Outcome outcome && outcome.result() == Reply.Result.GRANTED) {
        hold.acquireId = attempt.downgradeId;
      }
      stopAwaiting(done);
    }));
  }

  /** Like {@link #stopAwaitingReleases}, but logs a warning if there are any. */
  void timeOutReleases(long before) {
    if (awaitedSince.isEmpty() || awaitedSince.values().iterator().next() >= before) return;
    String outage = engine.describeOutage();
    engine.releaseWarning = Threads.startWarning(() -> "a release or downgrade is not confirmed, and continues: " + outage);
    stopAwaitingReleases(before, engine.releaseWarning);
  }

  /** Lets callers stop waiting for releases and downgrades that began before this time. The requests continue. */
  void stopAwaitingReleases(long before, CountDownLatch logged) {
    awaitedSince.entrySet().removeIf(entry -> {
      if (entry.getValue() < before) entry.getKey().complete(logged);
      return entry.getValue() < before;
    });
  }

  /** Ends all holds. If the session {@code wasTakenAway}, that may have happened before a pending release began. */
  void endHolds(String cause, boolean wasTakenAway) {
    List<HoldState> holds = new ArrayList<>();
    for (Attempt attempt : attempts.values()) {
      if (attempt.hold != null) holds.add(attempt.hold);
    }
    open.loseAll(cause);
    if (wasTakenAway) {
      OpenHolds.lose(holds, cause);
    } else {
      timeOutReleases(Clock.NEVER);
    }
    for (HoldState hold : holds) hold.released.complete(null);
    stopAwaitingReleases(Clock.NEVER, null);
  }

  /** Sends the mutations that are due. */
  void send(Link link, long now) {
    window.sendRepeats(link, now);
    // `unblock` needs the last number.
    while (!urgent.isEmpty() && window.room() > 1) window.send(link, urgent.poll(), now);
    while (!unsent.isEmpty() && !window.isPaused(now) && window.room() > RESERVED_ROOM && link.hasRoom()) {
      Waiter next = unsent.iterator().next();
      if (next.follows != null && !window.isAnswered(next.follows)) break;
      sendAcquire(link, next, now);
    }
    if (!window.overload.isEmpty() && window.room() <= RESERVED_ROOM) unblock(link, now);
  }

  /** Handles the outcome of a queued acquire. It can arrive more than once. */
  void onOutcome(Reply.Outcome outcome, long now) {
    window.acknowledge(outcome.acquireId());
    Attempt attempt = attempts.get(outcome.acquireId());
    if (attempt != null) onResult(attempt, outcome, now);
  }

  void onRevoked(List<Long> acquireIds, long now) {
    for (long id : acquireIds) {
      Attempt attempt = attempts.get(id);
      if (attempt != null) {
        attempt.revokedId = id;
        if (attempt.hold != null && !attempt.hold.isClosed) OpenHolds.lose(List.of(attempt.hold), UNLOCKED);
      } else if (confirming.add(id)) { // The cluster repeats the mark until a release names its id.
        urgent.add(new Mutation(Frame.RELEASE, now, head -> Requests.confirmRevocation(head, id), (reply, time) -> {
          if (!isFatal(reply)) confirming.remove(id);
        }));
      }
    }
  }

  private void stopAwaiting(CompletableFuture<CountDownLatch> done) {
    awaitedSince.remove(done);
    done.complete(null);
  }

  private void sendAcquire(Link link, Waiter waiter, long sentAt) {
    Attempt attempt = new Attempt();
    attempt.id = window.nextSequence();
    attempt.sentAt = sentAt;
    attempt.request = waiter.request;
    attempt.waiter = waiter;
    attempts.put(attempt.id, attempt);
    sent.put(waiter, attempt);
    unsent.remove(waiter);
    long waitMs = waiter.waitUntil >= Clock.NEVER ? -1 : Clock.millisRoundedUp(Math.max(0, waiter.waitUntil - sentAt));
    List<Requests.HoldId> keeps = waiter.keeps.isEmpty() ? List.of() : waiter.keeps.stream()
        .filter(hold -> hold.locks.clusterId == clusterId && hold.isHeld())
        .map(hold -> new Requests.HoldId(hold.locks.window.sessionId, hold.acquireId))
        .sorted(Comparator.comparingLong(Requests.HoldId::sessionId).thenComparingLong(Requests.HoldId::acquireId))
        .toList();
    window.send(link, new Mutation(Frame.ACQUIRE, sentAt, head -> Requests.acquire(head, waiter.request, waitMs, keeps),
        (reply, now) -> {
          if (reply instanceof Reply.Failure failure) {
            onRefused(attempt, failure);
          } else {
            onResult(attempt, (Reply.Outcome) reply, now);
          }
        }), sentAt);
  }

  private Mutation cancellation(Attempt attempt, long createdAt) {
    return new Mutation(Frame.CANCEL, createdAt, head -> Requests.cancel(head, attempt.id), (reply, now) -> {
      if (reply instanceof Reply.Outcome outcome) {
        onResult(attempt, outcome, now);
      } else if (!isFatal(reply) && attempt.hold == null) {
        forget(attempt);
      }
    });
  }

  /** An overloaded leader can reject one acquire for ever. Cancelling it lets the window advance for the releases. */
  private void unblock(Link link, long now) {
    Mutation oldest = window.oldest();
    if (oldest.opcode != Frame.ACQUIRE || now < oldest.createdAt + BLOCKING_MAX || window.room() == 0) return;
    if (oldest.sequence == unblockingId) return; // Its cancellation is in flight.
    unblockingId = oldest.sequence;
    Attempt attempt = attempts.get(oldest.sequence);
    if (attempt != null && attempt.hold == null) {
      if (attempt.waiter != null) add(detach(attempt));
      window.send(link, cancellation(attempt, now), now);
    } else { // It is a downgrade.
      long id = oldest.sequence;
      window.send(link, new Mutation(Frame.CANCEL, now, head -> Requests.cancel(head, id), (reply, time) -> {
        if (!isFatal(reply)) window.settle(id);
      }), now);
    }
  }

  private void onRefused(Attempt attempt, Reply.Failure failure) {
    if (!failure.isRefusal()) {
      isFatal(failure);
      return;
    }
    Waiter waiter = forget(attempt);
    if (waiter != null) waiter.fail(failure.reason(), failure.message());
  }

  private void onResult(Attempt attempt, Reply.Outcome outcome, long now) {
    if (attempt.hold != null || !attempts.containsKey(attempt.id)) return;
    if (outcome.result() == Reply.Result.GRANTED) {
      onGranted(attempt, outcome.grant(), now);
    } else if (outcome.result() == Reply.Result.QUEUED) {
      if (attempt.waiter == null) return;
      if (attempt.request.maxHoldMs > 0) byMaxHold.put(attempt.waiter, attempt.request.maxHoldMs * Clock.MILLISECOND);
      attempt.waiter.wasQueued = attempt.isQueued = true;
    } else if (attempt.waiter == null) {
      forget(attempt);
    } else {
      Waiter waiter = attempt.waiter;
      switch (outcome.result()) {
        case BUSY, TIMED_OUT -> waiter.failAsBusy();
        case LIMIT -> waiter.fail(UNAVAILABLE, outcome.limit());
        case DEADLOCK ->
            waiter.fail(DEADLOCK, "waiting would complete a cycle of waiters; take locks in a fixed order, or "
                + "call handOn() on a hold that another thread closes");
        default -> waiter.fail(UNAVAILABLE, "an operator has cancelled the request");
      }
      forget(attempt); // This comes last, so that an error above does not leave the caller waiting for ever.
    }
  }

  private void onGranted(Attempt attempt, Reply.Grant grant, long now) {
    window.settle(attempt.id);
    lease.onGrant();
    attempt.hold = new HoldState(engine, this, attempt.request, attempt.id, grant, attempt.sentAt);
    Waiter waiter = detach(attempt);
    if (waiter != null && !attempt.isQueued && attempt.hold.isOverdue(now)) { // Another attempt would be no faster.
      waiter.fail(UNAVAILABLE, "the grant took longer than the maximum hold time of " + waiter.request.maxHoldMs + " ms");
    } else if (waiter != null && attempt.revokedId == 0) {
      if (attempt.isQueued && attempt.request.maxHoldMs > 0) needsRenewal = true;
      open.add(attempt.hold);
      waiter.hold = attempt.hold;
      waiter.result.complete(attempt.hold);
      return;
    }
    release(attempt.hold, true, now);
    if (waiter != null) add(waiter);
  }

  /** After any error in the reply to a release or cancellation, only the end of the session can free the lock. */
  private boolean isFatal(Reply reply) {
    if (!(reply instanceof Reply.Failure failure)) return false;
    fatalError = "the session has ended (" + failure.message() + ")";
    return true;
  }

  private Waiter forget(Attempt attempt) {
    window.settle(attempt.id);
    attempts.remove(attempt.id);
    return detach(attempt);
  }

  private Waiter detach(Attempt attempt) {
    Waiter waiter = attempt.waiter;
    attempt.waiter = null;
    sent.remove(waiter);
    checks.remove(waiter);
    byMaxHold.remove(waiter);
    return waiter;
  }
}
