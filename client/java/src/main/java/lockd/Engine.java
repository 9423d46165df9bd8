package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.SECOND;
import static lockd.LockdException.Reason.CLOSED;
import static lockd.LockdException.Reason.UNAVAILABLE;

import java.io.IOException;
import java.net.ProtocolException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import javax.net.ssl.SSLException;
import lockd.Address.DialFailure;

/**
 * The state of a client: one link to the leader, its sessions, and the timeouts of requests.
 *
 * <p>This object's monitor guards all of that, including ConnectionPool, Spares, Link, Session, Locks and Window. Callers,
 * the connections and a timer thread all enter through {@link #update}. Nothing blocks under the monitor, and no code of
 * the application runs there.
 */
final class Engine {
  private static final long TICK = 50 * MILLISECOND;
  private static final long REST_MAX = 125 * MILLISECOND; // replaces TICK while the client is quiet
  private static final long REPLY_SLACK = 500 * MILLISECOND; // for the cluster's own verdict, after the end of a wait
  private static final long CLOSE_TIMEOUT = 5 * SECOND;
  private static final long REOPEN_PAUSE = 50 * MILLISECOND;
  private static final long IDLE_MAX = 10 * SECOND;
  private static final long WARN_AFTER = 10 * SECOND; // of a wait without a cluster
  private static final long WARNING_INTERVAL = 60 * SECOND;
  private static final int SLOWDOWN_MAX = 8;

  final Settings settings;
  final Completions completions = new Completions(this::write);
  final Wakeups wakeups = new Wakeups(this::flush, completions);
  /** The callbacks for jeopardy and loss. Each stays here until a thread could be started for it. */
  final List<Runnable> dueCallbacks = new ArrayList<>();
  final ConnectionPool pool;
  final LostSessions lostSessions = new LostSessions();
  /** The latch of the last warning of an unconfirmed release, or null. */
  volatile CountDownLatch releaseWarning;
  private final Spares spares;
  private final List<Session> sessions = new ArrayList<>(); // Only the last one can take new requests.
  private final Set<Read> reads = new LinkedHashSet<>();
  private final ArrayDeque<Read> unsentReads = new ArrayDeque<>(); // Each tick fills it anew.
  // One list for each thread that waits in close(), and so cannot close its holds.
  private final Set<List<HoldState>> holdsOfClosers = Collections.newSetFromMap(new IdentityHashMap<>());
  private final CompletableFuture<Void> drained = new CompletableFuture<>();
  private final Consumer<Waiter> moveWaiter = waiter -> currentSession(this.now + REOPEN_PAUSE).locks.add(waiter);
  private volatile Link link;
  private volatile Thread timer;
  private Throwable updateError; // what the last update has thrown, or null
  private long now;
  private long busyAt;
  private long dueAt; // when the timer should run next
  private long mayRestAt;
  private long stall; // the longest recent time for which the timer did not run
  private long nextWarningAt;
  private long closeReturnsAt = Clock.NEVER;
  private int slowdown = 1; // grows while the leader is slow, so that the client does not reconnect again and again
  private boolean hasDroppedSpares; // after a denial, and until the cluster accepts a link
  private boolean isTicking;
  private boolean isResting; // The timer sleeps for longer than a tick.
  private boolean isClosed;

  Engine(Settings settings) {
    this.settings = settings;
    pool = new ConnectionPool(settings, new Random(), this::connect, message -> Threads.warn(message, null));
    spares = new Spares(pool, new SpareBudget(SpareBudget.Totals.PROCESS), settings.credentials(), Threads.NEW);
  }

  void submit(Waiter waiter) {
    update(() -> {
      if (isClosed) {
        waiter.fail(CLOSED, "the client is closed");
      } else {
        currentSession(now).locks.add(waiter);
      }
    });
  }

  /** Withdraws a request whose caller no longer wants it, or releases its grant. */
  void abandon(Waiter waiter) {
    update(() -> {
      if (waiter.hold != null) {
        waiter.hold.locks.release(waiter.hold, true, now);
      } else if (waiter.locks != null) {
        waiter.locks.withdraw(waiter, now);
      }
    });
  }

  void release(HoldState hold) {
    update(() -> hold.locks.release(hold, false, now));
  }

  /** Releases a hold under which no code has run. */
  void releaseUnused(HoldState hold) {
    update(() -> hold.locks.release(hold, true, now));
  }

  /** Returns when the cluster has replied or the session has ended, or after a timeout. */
  void downgrade(HoldState hold) {
    CompletableFuture<CountDownLatch> done = new CompletableFuture<>();
    update(() -> hold.locks.downgrade(hold, done, now));
    wakeups.awaitUninterruptibly(done);
    Threads.awaitWarning(done.join());
  }

  Reply.State readLock(LockRequest lock, long timeout) throws InterruptedException {
    return (Reply.State) read(lock, Frame.GET_LOCK, Requests.getLock(lock.claims.get(0).bytes()), timeout);
  }

  Reply read(LockRequest subject, int opcode, byte[] payload, long timeout) throws InterruptedException {
    Read read = new Read(subject, opcode, payload, settings.clock().now(), timeout);
    update(() -> {
      reads.add(read);
      unsentReads.add(read);
      if (isClosed) failAll(CLOSED, "the client is closed", false);
    });
    try {
      wakeups.await(read.result);
      return read.result.join();
    } catch (CompletionException e) {
      throw (LockdException) e.getCause().fillInStackTrace();
    } finally {
      read.result.cancel(false);
    }
  }

  /**
   * Returns when other threads have closed their holds, and the cluster has confirmed the releases and the end of the
   * sessions, or after the timeout.
   */
  void close() {
    List<HoldState> own = Acquirer.threadHolds();
    update(() -> {
      isClosed = true;
      holdsOfClosers.add(own);
      closeReturnsAt = Math.min(closeReturnsAt, now + settings.timeout());
      failAll(CLOSED, "the client is closed", false);
      for (Session session : sessions) {
        session.isRetired = true;
        session.locks.open.loseAll("the client was closed");
      }
    });
    wakeups.awaitUninterruptibly(drained);
    Threads.awaitWarning(releaseWarning);
  }

  /** Makes the writer thread send the buffered requests. */
  private void flush() {
    Link current = link;
    if (current != null) current.connection.flush();
  }

  /** Like {@link #flush}, but saves the switch to the writer thread if the link is idle. */
  private void flushInCaller() {
    Link current = link;
    if (current != null) current.connection.tryWrite();
    flush();
  }

  /** Sends the buffered requests without waking the writer thread. */
  private void write() {
    Link current = link;
    if (current != null) current.connection.write();
  }

  private void connect(Link dial) {
    Connection source = dial.connection;
    Runnable task = source.prepare(dial, settings, pool.probe.clusterId, () -> onProgress(dial),
        frames -> onFrames(source, frames), e -> onFailure(source, e));
    if (!dial.isQuiet) {
      Threads.NEW.execute(task);
    } else if (!Threads.tryStart(Threads.NEW, task)) { // A spare must not fail a call. Its dial times out.
      source.stage = Connection.Stage.WAITING;
      spares.budget.onShortage(now);
    }
  }

  private void onProgress(Link dial) {
    update(() -> {
      if (!pool.links.contains(dial)) return;
      if (dial.connection.stage == Connection.Stage.ANSWERED) {
        pool.onHandshake(dial, hasHolds(), now);
      } else {
        pool.onConnected(dial, now);
      }
    });
  }

  private void onFrames(Connection source, List<Frame> frames) {
    update(() -> {
      try {
        for (Frame frame : frames) {
          if (source.link == link) {
            onFrame(frame);
          } else if (pool.links.contains(source.link)) {
            pool.onFrame(source.link, frame, now);
          }
        }
      } catch (ProtocolException e) {
        disconnect(e.getMessage(), null);
      }
    });
  }

  private void onFailure(Connection source, Throwable error) {
    String message = error.getMessage() == null ? error.toString() : error.getMessage();
    update(() -> {
      Link from = source.link;
      if (from == link) {
        disconnect(message, null);
      } else if (pool.links.contains(from)) {
        if (source.lacksSocket) spares.budget.onShortage(now);
        // In TLS 1.3, a refused certificate can look like any broken connection.
        Credentials.Choice used = source.credentials;
        boolean hasAlternatives = used != null && used.hasAlternatives();
        if (hasAlternatives && from.hello == null && (from.isQuiet || pool.isSearching())) from.onRefused();
        boolean isTlsError = error instanceof SSLException && !(error.getCause() instanceof IOException);
        // A search tries the credentials in turn for as long as it lasts. A spare rests after the last ones.
        boolean mayRetry = hasAlternatives && !(from.isQuiet && used.isLast());
        boolean isPermanent = (isTlsError && !mayRetry) || error instanceof ProtocolException;
        pool.onFailure(from, isTlsError ? "TLS failed: " + message : message,
            isPermanent ? DialFailure.PERMANENT : DialFailure.TRANSIENT, now);
      }
    });
  }

  /** Applies a change, and sends what follows from it. */
  private void update(Runnable change) {
    synchronized (this) {
      try {
        now = settings.clock().now();
        endSessions();
        if (updateError != null) recover();
        change.run();
        endSessions();
        spares.review(!sessions.isEmpty() && !drained.isDone(), now);
        maintainLink();
        if (link != null) lostSessions.send(link, now); // A try that follows must not find the client's own lost lock.
        for (Session session : sessions) session.step(link, !isClosed, now);
        sendReads();
      } catch (RuntimeException | Error e) {
        updateError = e;
        throw e;
      } finally {
        int last = dueCallbacks.size() - 1;
        while (last >= 0 && Threads.tryStart(Threads.NEW, dueCallbacks.get(last))) dueCallbacks.remove(last--);
      }
      if (isClosed && !drained.isDone() && mayCloseReturn()) {
        for (Session session : sessions) session.locks.timeOutReleases(Clock.NEVER);
        stopPool();
        drained.complete(null);
      }
      if (!isTicking) {
        Threads.NEW.execute(this::tick);
        isTicking = true;
        dueAt = now;
      } else if (poolDueAt() < dueAt || (isResting && quietUntil() < dueAt)) {
        isResting = false;
        mayRestAt = now + REST_MAX; // Otherwise, each request of a busy client could wake the timer.
        LockSupport.unpark(timer);
      }
    }
    wakeups.wakeAll();
    if (!completions.isInBatch() && !wakeups.willFlush()) flushInCaller(); // Otherwise, a batch shares one write.
  }

  private void sendReads() {
    while (!unsentReads.isEmpty() && link != null && link.hasRoom()) {
      Read read = unsentReads.poll();
      if (read.isDue(link, now)) read.send(link, now, () -> reads.remove(read));
    }
  }

  /**
   * Continues after an update that has thrown. Frames may be lost, so the link is replaced. A request may be half
   * recorded, so {@link #endSessions} has already given up each session that had one in flight.
   */
  private void recover() {
    setLink(null);
    pool.stop();
    if (pool.used != null) pool.used.connection.close(); // The error may have struck before it became the link.
    Throwable cause = updateError;
    updateError = null;
    if (now < nextWarningAt) return;
    nextWarningAt = now + WARNING_INTERVAL;
    Threads.warn("the client reconnects after an error in this process", cause);
  }

  /** The timer thread. It ends when the client has nothing to do, so a client that is dropped leaks nothing. */
  private void tick() {
    timer = Thread.currentThread();
    for (long pause = 0; pause >= 0; ) {
      try {
        Thread.interrupted();
        LockSupport.parkNanos(pause);
        update(this::expireRequests);
        flush(); // A renewal must not depend on the thread that ends a batch.
        pause = planNextTick();
      } catch (Throwable e) { // The heap may be full, so this block must not allocate. `recover` logs the error.
        pause = TICK;
      }
    }
    wakeups.wakeAll();
  }

  /** Returns how long the timer sleeps, or -1 if it ends. */
  private synchronized long planNextTick() {
    if (completions.unblock() || hasWork() || !dueCallbacks.isEmpty()) {
      busyAt = now;
    } else if (isClosed || link == null || now >= busyAt + IDLE_MAX) {
      setLink(null);
      stopPool();
      isTicking = false;
      if (isClosed) drained.complete(null);
      return -1;
    }
    if (hasHolds()) spares.onHolding(now);
    // Even a quiet client polls, because the timer does not count the time for which the machine is suspended.
    long rest = now < mayRestAt ? 0 : Math.min(quietUntil() - now, Timers.clamp(settings.outageMax() / 20, TICK, REST_MAX));
    long pause = Math.min(poolDueAt() - now, rest > 0 ? rest : TICK);
    for (Session session : sessions) {
      pause = Math.min(pause, Math.min(session.remaining(now), session.locks.open.firstEnd() - now));
    }
    pause = Math.max(pause, 0);
    isResting = pause > TICK;
    dueAt = now + pause;
    return pause;
  }

  /** Returns until when the timer has nothing to do. A rest ends before a request that was just sent can count as slow. */
  private long quietUntil() {
    if (link == null || link.silentSince() < now || isClosed || !dueCallbacks.isEmpty() || !completions.isEmpty()) return now;
    long until = Clock.NEVER;
    for (Session session : sessions) until = Math.min(until, session.quietUntil(link, now));
    return until;
  }

  /** An idle client stays at its relay. */
  private long poolDueAt() {
    return pool.links.isEmpty() && !hasWork() ? Clock.NEVER : pool.dueAt;
  }

  private void stopPool() {
    spares.review(false, now);
    pool.stop();
  }

  private Session currentSession(long startAt) {
    if (sessions.isEmpty() || sessions.get(sessions.size() - 1).isRetired) {
      sessions.add(new Session(this, settings, startAt));
    }
    return sessions.get(sessions.size() - 1);
  }

  /** Removes the sessions that are over, and moves their waiters to a new session. */
  private void endSessions() {
    if (isTicking) stall = Math.max(stall, now - dueAt);
    for (int i = 0; i < sessions.size(); i++) {
      Session session = sessions.get(i);
      if (updateError != null && session.locks.fatalError == null && !session.locks.isAtRest()) {
        session.locks.fatalError = "an error in this process, such as a lack of memory, has interrupted a request";
      }
      if (session.remaining(now) == 0) {
        session.expire(describeExpiry(session), moveWaiter, now);
      } else if (session.locks.fatalError != null && !session.hasEnded) {
        session.end(moveWaiter, now);
      }
      if (session.hasEnded) sessions.remove(i--);
    }
  }

  private boolean mayCloseReturn() {
    if (now >= closeReturnsAt) return true;
    if (sessions.stream().anyMatch(session -> session.locks.open.hasClosableBesides(holdsOfClosers))) return false;
    closeReturnsAt = Math.min(closeReturnsAt, now + CLOSE_TIMEOUT);
    return sessions.stream().allMatch(this::isDrained);
  }

  /** Without a link, only a release or cancellation in a live session is worth waiting for. */
  private boolean isDrained(Session session) {
    if (session.hasEnded) return true;
    if (link == null) return (session.locks.isSettled() && !session.locks.mustGiveBack()) || session.hasExpired;
    return session.locks.isSettled() && !session.locks.isEmpty(); // An empty session is about to be closed.
  }

  private void expireRequests() {
    for (Session session : sessions) {
      session.locks.tick(now);
      checkWaiters(session);
    }
    reads.removeIf(read -> read.result.isDone());
    unsentReads.clear();
    for (Read read : reads) {
      if (read.isDue(link, now)) unsentReads.add(read);
      if (now >= read.deadline) {
        read.fail(UNAVAILABLE, read.overload != null ? read.overload : describeOutage());
      } else if (read.deadline >= Clock.NEVER && now >= read.startedAt + Math.min(settings.timeout(), WARN_AFTER)) {
        warnOfOutage(read.subject);
      }
    }
  }

  private void checkWaiters(Session session) {
    Locks locks = session.locks;
    Waiter oldest = locks.oldestWaiter();
    if (oldest != null) check(oldest, session); // An outage can begin at any time.
    List<String> awaited = new ArrayList<>();
    for (Waiter waiter : locks.checks.due(now)) {
      if (!check(waiter, session)) continue;
      long nextAt = waiter.waitUntil + REPLY_SLACK;
      long longWaitAt = waiter.submittedAt + OpenHolds.OWN_WAIT_SECONDS * SECOND;
      if (!waiter.wasQueued) {
        nextAt = Math.min(nextAt, now < warnAt(waiter) ? warnAt(waiter) : now + SECOND);
      } else if (now < longWaitAt) {
        nextAt = Math.min(nextAt, longWaitAt);
      } else if (!waiter.wasCheckedForOwnHolds) {
        waiter.wasCheckedForOwnHolds = true;
        for (LockRequest.Claim claim : waiter.request.claims) awaited.add(claim.name());
      }
      locks.checks.put(waiter, nextAt);
    }
    locks.open.warnOfOwnHolds(awaited, now);
  }

  /** Fails a waiter whose time is over, or warns of an outage. Returns whether it still waits. */
  private boolean check(Waiter waiter, Session session) {
    boolean isQueued = waiter.wasQueued && session.isAttached && !pool.isSearching();
    // Even a short wait gets the whole timeout for its first reply, because the client may have to connect first.
    if (now < waiter.waitUntil + REPLY_SLACK || (!waiter.wasQueued && now < waiter.submittedAt + settings.timeout())) {
      if (!isQueued && now >= warnAt(waiter)) warnOfOutage(waiter.request);
      return true;
    }
    if (isQueued) {
      waiter.failAsBusy();
    } else {
      waiter.fail(UNAVAILABLE, describeOutage());
    }
    session.locks.withdraw(waiter, now);
    return false;
  }

  private long warnAt(Waiter waiter) {
    return waiter.submittedAt + Math.min(settings.timeout(), WARN_AFTER);
  }

  private void warnOfOutage(LockRequest subject) {
    if (now < nextWarningAt) return;
    nextWarningAt = now + WARNING_INTERVAL;
    Threads.warn("still waiting for " + subject + ": " + describeOutage(), null);
  }

  private void failAll(LockdException.Reason reason, String cause, boolean isOtherCluster) {
    for (Read read : reads) read.fail(reason, cause);
    reads.clear();
    for (Session session : sessions) {
      for (Waiter waiter : session.locks.withdrawAll(now)) waiter.fail(reason, cause, isOtherCluster);
    }
  }

  private String describeExpiry(Session session) {
    if (updateError != null) return "an error in this process, such as a lack of memory, has stopped the renewals";
    long pause = Math.max(stall, settings.clock().now() - dueAt); // The pause may have begun during this update.
    return session.locks.lease.describeEnd() + " (" + (pause < settings.outageMax() / 2
        ? describeErrors() : "this process did not run for " + pause / MILLISECOND + " ms; use a longer one") + ")";
  }

  String describeOutage() {
    return "the cluster is unavailable: " + describeErrors();
  }

  private String describeErrors() {
    for (Session session : sessions) {
      if (session.isLive() && link != null && !session.locks.window.overload.isEmpty()) {
        return session.locks.window.overload;
      }
    }
    String errors = pool.describeErrors();
    return errors.isEmpty() ? "no node responded" : errors;
  }

  /**
   * Searches for the leader if there is work and no link, or if the link is silent. A silent link stays until the search
   * succeeds, because its node may only be slow.
   */
  private void maintainLink() {
    long timeout = Math.min(Math.max(settings.outageMax() / 6, 250 * MILLISECOND), 500 * MILLISECOND) * slowdown;
    if (link != null && !link.hello.isLeader()) timeout *= 2; // A relay has two hops.
    boolean isHealthy = link != null && now < link.silentSince() + timeout + link.roundTrip;
    if (isHealthy) {
      if (now >= link.silentSince() + timeout / 3) link.testLiveness(now);
      if (pool.mode != ConnectionPool.Mode.SETTLED) pool.settle(link, now);
    } else if (!hasWork()) {
      pool.stop();
    } else if (!pool.isSearching() && link == null) {
      pool.search(null, now);
    } else if (!pool.isSearching()) {
      pool.book.errors.put(link.address, "no response");
      pool.searchBeside(now);
    }
    if (now < poolDueAt()) return;
    try {
      Link found = pool.step(now);
      if (found == null) return;
      boolean wasOnlySlow = !isHealthy && link != null && link.hello.leaderId() == found.hello.leaderId();
      if (wasOnlySlow) slowdown = Math.min(2 * slowdown, SLOWDOWN_MAX);
      setLink(found);
    } catch (LockdException e) {
      endSearch(e);
    }
  }

  private boolean hasHolds() {
    return sessions.stream().anyMatch(session -> !session.locks.open.isEmpty());
  }

  private void endSearch(LockdException error) {
    if (pool.mayFollow(error) && !hasHolds()) {
      pool.forgetCluster(now);
      setLink(null);
      for (Session session : sessions) {
        if (session.id() != 0) session.locks.fatalError = "its cluster was replaced";
      }
    } else {
      pool.giveUp(now);
      failAll(error.reason(), error.getMessage(), error.isOtherCluster);
      lostSessions.clear();
      for (Session session : sessions) session.hasEnded |= session.hasExpired;
    }
  }

  /** A closed client does not connect to clean up after an expired session. */
  private boolean hasWork() {
    if (isClosed) return sessions.stream().anyMatch(Session::isLive);
    return !reads.isEmpty() || !sessions.isEmpty() || !lostSessions.isEmpty() || pool.probe.isAstray(now);
  }

  private void setLink(Link next) {
    if (link != null && link.connection.link == link) link.connection.close(); // unless the pool has kept it
    link = next;
    for (Session session : sessions) session.onDisconnected();
    unsentReads.addAll(reads);
    if (next != null) next.connection.startWriter();
  }

  /** {@code hint} is null unless the node has said what it knows of the leader. */
  private void disconnect(String error, Reply.Node hint) {
    pool.book.errors.put(link.address, error);
    pool.search(hint, now);
    setLink(null);
  }

  private void onFrame(Frame frame) throws ProtocolException {
    Reply reply = frame.reply();
    if (reply instanceof Reply.Hello) return; // The node has sent it while the link was still a spare.
    // A relay answers these two without the leader.
    if (frame.opcode() != Frame.WATCH && frame.opcode() != Frame.STATUS) link.heardAt = now;
    if (reply instanceof Reply.Failure failure && !link.answersTest(frame)) {
      if (failure.onlyDetaches() && frame.opcode() != Frame.REASON && link.hello.offers(Frame.FEATURE_POLL)) pool.takeBack(link, now);
      boolean fallsBack = fallBack(frame.opcode(), failure);
      if (fallsBack || frame.requestId() == 0 || failure.needsReconnect()) {
        disconnect(failure.message(), failure.leader());
        return;
      }
    }
    if (frame.requestId() == 0) {
      onPush(frame);
      return;
    }
    link.dispatch(frame, now);
    if (frame.opcode() != Frame.PING && frame.opcode() != Frame.STATUS) pool.onServed();
    if (reply instanceof Reply.Failure) return;
    if (reply instanceof Reply.Members members) {
      pool.onMembers(members, now);
      for (Address address : pool.book.all()) address.resolver.prefetch();
    }
    // After a failover, the leader is busy with the other clients.
    boolean isFailover = frame.opcode() == Frame.ATTACH && link.isReused && link.hello.isLeader();
    if (reply instanceof Reply.Renewal && !isFailover) link.requestMembers(now);
    if (frame.opcode() == Frame.KEEP_ALIVE) {
      slowdown = 1;
      stall = 0;
    }
    if (!link.isAccepted && !hasDetachedSession()) {
      link.isAccepted = true;
      hasDroppedSpares = false;
      settings.credentials().onAccepted(link.connection.credentials);
      if (!link.connection.credentials.isNewest() && !link.isQuiet) {
        Threads.warn(link.address.endpoint + " did not accept the new TLS files or access token; using the previous "
            + "ones", null);
      }
      for (Address address : pool.book.all()) address.refusals = 0;
    }
  }

  private void onPush(Frame frame) throws ProtocolException {
    if (frame.opcode() != Frame.OUTCOME && frame.opcode() != Frame.HOLD_MARKED
        && frame.opcode() != Frame.SESSION_ENDED) {
      throw new ProtocolException("the node sent an unexpected frame with opcode " + frame.opcode());
    }
    for (Session session : sessions) {
      if (session.id() == 0) continue;
      if (frame.reply() instanceof Reply.Outcome outcome && outcome.sessionId() == session.id()) {
        session.locks.onOutcome(outcome, now);
      } else if (frame.reply() instanceof Reply.Marked marked && marked.sessionId() == session.id()) {
        session.locks.onRevoked(marked.revoked(), now);
      } else if (frame.reply() instanceof Reply.Ended ended && ended.sessionId() == session.id()) {
        session.locks.fatalError = (ended.isByOperator() ? "an operator" : "the cluster") + " has ended the session";
      }
    }
  }

  /**
   * Returns true, and prepares the next dial, if other credentials may avoid this failure.
   * A session belongs to its principal, so it tries them
   * until its lease ends. Other requests try each once, so that the caller learns of a real denial.
   */
  private boolean fallBack(int opcode, Reply.Failure failure) {
    if (link.isAccepted || failure.code() != Reply.Failure.PERMISSION_DENIED) return false;
    if (link.isReused && !hasDroppedSpares) { // Its credentials may be outdated, and so may those of the other spares.
      hasDroppedSpares = true;
      pool.stop();
      return true;
    }
    Credentials.Choice used = link.connection.credentials;
    boolean fallsBack = opcode == Frame.ATTACH ? used.hasAlternatives() && hasDetachedSession() : used.mayFallBack();
    if (fallsBack) link.onRefused();
    return fallsBack;
  }

  private boolean hasDetachedSession() {
    return sessions.stream().anyMatch(session -> session.id() != 0 && !session.isAttached && session.isLive());
  }
}
