package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.NEVER;
import static lockd.Clock.SECOND;

import java.security.SecureRandom;
import java.util.function.Consumer;

/** The life cycle of one session: open, attach, renew and close. */
final class Session {
  private static final long IDLE_MAX = 60 * SECOND;
  private static final long LIMIT_RETRY = 500 * MILLISECOND;
  private static final SecureRandom RANDOM = new SecureRandom();

  final Locks locks;
  boolean isAttached;
  /** It takes no new requests, and is closed when its locks have ended. */
  boolean isRetired;
  /** Its lease is over. It remains only to remove its requests from the cluster. */
  boolean hasExpired;
  boolean hasEnded;

  private final Settings settings;
  private final byte[] nonce = new byte[16];
  private long epoch;
  private long transmission;
  private boolean isChanging; // An open, attach or close is in flight.
  private boolean isPinging;
  private long retryAt;
  private long renewAt = NEVER;
  private long keepAliveSentAt;
  private long pingSentAt;
  private long waiterInterval; // of pings
  private long idleSince = NEVER;

  Session(Engine engine, Settings settings, long startAt) {
    this.settings = settings;
    locks = new Locks(engine);
    retryAt = startAt;
    RANDOM.nextBytes(nonce);
  }

  long id() {
    return locks.window.sessionId;
  }

  boolean isLive() {
    return !hasExpired && !hasEnded;
  }

  /** Returns the nanoseconds until {@link #expire} is due. */
  long remaining(long now) {
    return locks.lease != null && isLive() ? locks.lease.remaining(now) : NEVER;
  }

  /**
   * Handles the end of the lease. The waiters need another session, and are passed to {@code move}. The flags are set
   * last, so that the engine repeats a call that has thrown.
   */
  void expire(String cause, Consumer<Waiter> move, long now) {
    retire(cause, false, move, now);
    // If code may still run under a hold, the session must expire in the cluster, because only an expiry sets
    // `previous`. If it has only requests, they are cancelled. Unlike an expiry, that undoes a grant on its way.
    if (!locks.open.isEmpty()) locks.giveBack = Requests.giveBack(id(), nonce);
    hasEnded = !locks.open.isEmpty() || locks.isEmpty();
    hasExpired = true;
  }

  /** Like {@link #expire}, but for a session with a fatal error. */
  void end(Consumer<Waiter> move, long now) {
    retire(locks.fatalError, !hasExpired, move, now);
    hasEnded = true;
  }

  private void retire(String cause, boolean wasTakenAway, Consumer<Waiter> move, long now) {
    isRetired = true;
    locks.endHolds(cause, wasTakenAway);
    for (Waiter waiter : locks.waiters()) {
      move.accept(waiter);
      locks.withdraw(waiter, now);
    }
  }

  void onDisconnected() {
    isAttached = isChanging = isPinging = false;
  }

  /** Sends what is due. {@code link} may be null. */
  void step(Link link, boolean mayRenew, long now) {
    if (locks.lease != null) locks.open.setJeopardy(locks.lease.isInJeopardy(now));
    boolean isEmpty = locks.isEmpty();
    idleSince = isEmpty ? Math.min(idleSince, now) : NEVER;
    if (now >= idleSince + IDLE_MAX) isRetired = true;
    if (isEmpty && id() == 0 && (!isChanging || now >= idleSince + settings.ttl())) hasEnded = isRetired = true;
    if (link == null || hasEnded) return;
    if (!isAttached || (isRetired && isEmpty)) {
      if (!isChanging && now >= retryAt) attachOrClose(link, now);
      return;
    }
    // The renewal goes first, so that a grant from a slow cluster does not arrive with an old deadline.
    if (!hasExpired && mayRenew) renewIfDue(link, isEmpty, now);
    locks.send(link, now);
  }

  /** Returns until when the session needs no timer, provided that its link works. */
  long quietUntil(Link link, long now) {
    if (!isAttached || !locks.isSettled()) return now;
    return Math.min(Math.min(renewalDueAt(), pingDueAt(link, locks.isEmpty())), locks.open.firstEnd());
  }

  private long renewalDueAt() {
    return Math.min(renewAt, keepAliveSentAt + locks.renewWithin());
  }

  /** Pings reveal a silent leader long before the lease ends, and renew the grace period. */
  private long pingDueAt(Link link, boolean isEmpty) {
    if (isPinging) return NEVER;
    long pingAfter = Timers.clamp(settings.outageMax() / 10, 100 * MILLISECOND, 500 * MILLISECOND);
    if (settings.grace() > 0) return pingSentAt + pingAfter;
    if (isEmpty) return NEVER;
    // While a waiter pings less, renewals still reveal silence in time.
    return Math.max(link.heardAt + pingAfter, locks.open.isEmpty() ? pingSentAt + waiterInterval : -NEVER);
  }

  private void renewIfDue(Link link, boolean isEmpty, long now) {
    if (now >= renewalDueAt()) {
      keepAliveSentAt = now;
      locks.needsRenewal = false;
      // Until the reply arrives, renewals are more frequent, so that a slow commit can use most of the lease.
      renewAt = now + renewalInterval() / 3;
      send(link, Frame.KEEP_ALIVE, Requests.keepAlive(id(), ++transmission, locks.window.takeReceivedOutcomes()), now);
    }
    if (now >= pingDueAt(link, isEmpty)) {
      pingSentAt = now;
      isPinging = true;
      send(link, Frame.PING, Requests.ping(id(), epoch, ++transmission), now);
    }
  }

  private void attachOrClose(Link link, long now) {
    isChanging = true;
    if (isAttached && locks.lease.hasPassed(locks.lostUntilMs)) {
      send(link, Frame.CLOSE, Requests.close(id()), now);
    } else if (isAttached && locks.mustGiveBack()) {
      send(link, Frame.ABANDON, Requests.giveBack(id(), nonce), now);
    } else if (isAttached) {
      finish(); // It is left to expire.
    } else if (id() != 0) {
      send(link, Frame.ATTACH, Requests.attach(id(), nonce), now);
    } else {
      send(link, Frame.OPEN, Requests.open(nonce, Clock.millisRoundedUp(settings.ttl()), settings.grace() / MILLISECOND,
          settings.owner()), now);
    }
  }

  private void finish() {
    locks.stopAwaitingReleases(NEVER, null);
    hasEnded = true;
  }

  /** The client learns only at a renewal that an operator has ended its session. The cap bounds that delay. */
  private long renewalInterval() {
    return Math.min(settings.ttl(), 10 * SECOND) * 3 / 10;
  }

  private void send(Link link, int opcode, byte[] payload, long sentAt) {
    link.send(opcode, payload, sentAt, (reply, now) -> {
      if (opcode == Frame.PING) {
        isPinging = false;
      } else if (opcode != Frame.KEEP_ALIVE) {
        isChanging = false;
      }
      if (hasEnded) return;
      if (reply instanceof Reply.Failure failure) {
        onFailure(opcode, failure, now);
      } else if (reply instanceof Reply.Renewal renewal) {
        onRenewal(link, opcode, renewal, sentAt, now);
      } else if (reply instanceof Reply.Pinged pinged) { // The node has checked the epoch.
        waiterInterval = pinged.waiterInterval();
        locks.lease.renewGrace(sentAt, now);
      } else if (opcode == Frame.CLOSE || opcode == Frame.ABANDON) {
        finish();
      }
    });
  }

  private void onRenewal(Link link, int opcode, Reply.Renewal reply, long sentAt, long now) {
    if (opcode == Frame.OPEN) {
      if (now >= sentAt + Lease.certain(settings.ttl())) return; // The open is repeated.
      locks.lease = new Lease(settings, sentAt, now);
      locks.clusterId = link.hello.clusterId();
      locks.window.sessionId = reply.sessionId();
      locks.window.overload = "";
    }
    // Marks come first: the renewal must not extend a revoked hold, and a revoked grant must not be delivered.
    locks.onRevoked(reply.revoked(), now);
    locks.lease.renew(sentAt, reply.clusterTimeMs(), now);
    if (sentAt == keepAliveSentAt) renewAt = sentAt + renewalInterval();
    if (opcode == Frame.KEEP_ALIVE) return;
    locks.lease.renewGrace(sentAt, now);
    for (Reply.Outcome outcome : reply.outcomes()) locks.onOutcome(outcome, now);
    isAttached = true;
    epoch = reply.epoch();
    pingSentAt = -NEVER; // Until the leader gets a ping with this epoch, a close starts no grace period.
    renewAt = sentAt + renewalInterval();
    locks.window.onAttached();
  }

  private void onFailure(int opcode, Reply.Failure failure, long now) {
    boolean isOverloaded = failure.code() == Reply.Failure.RESOURCE_EXHAUSTED;
    if (opcode == Frame.OPEN) {
      for (Waiter waiter : locks.waiters()) {
        // At a limit of sessions, requests that may still wait keep waiting.
        if (failure.isRefusal() || (failure.isLimit() && now >= waiter.waitUntil + LIMIT_RETRY)) {
          locks.withdraw(waiter, now);
          waiter.fail(failure.reason(), failure.message());
        }
      }
    }
    if (isOverloaded) {
      locks.window.overload = failure.message();
      retryAt = now + Math.min(failure.retryAfter(), settings.ttl() / 6);
      if (opcode == Frame.KEEP_ALIVE) renewAt = retryAt;
    } else {
      locks.fatalError = "the session has ended (" + failure.message() + ")";
    }
  }
}
