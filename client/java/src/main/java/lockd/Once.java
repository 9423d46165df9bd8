package lockd;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The period of a scheduled job, for {@link LockdClient#once}. It is immutable, and can be used many times. The methods
 * throw {@link IllegalArgumentException} for invalid values.
 */
public final class Once {
  private static final Duration KEEP_MAX = Duration.ofDays(31);
  private static final int KEEP_PERIODS = 3;
  private static final long EARLY_MS_MAX = 500;
  private static final Pattern INTERVAL = Pattern.compile(
      "(?i)([0-9]{1,9}(\\.[0-9]+)?m?s|[0-9]{1,5}(\\.[0-9]+)?[mhdw])++|@?(hourly|daily|nightly|weekly|monthly)");
  private static final Pattern UNEXPANDED = Pattern.compile("[$`%]");
  private static final Pattern MARKER_PART = Pattern.compile("(?:^|/)(done/|failed/)");
  /** Has only the suspect part of each key, because the rest changes with each period. */
  private static final Set<String> WARNED = ConcurrentHashMap.newKeySet();

  /** The work of one period. */
  @FunctionalInterface
  public interface Job {
    /**
     * Does the work.
     *
     * @param hold the job's lock, which must stay open
     * @param period the key of the period
     * @throws Exception if the period is not done
     */
    void run(Hold hold, String period) throws Exception;
  }

  /**
   * The job has not run, because its caller has waited so long that the period's marker may have expired, or because this
   * host's clock is so wrong that the period would run twice.
   */
  public static final class TooLateException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private TooLateException(String message) {
      super(message);
    }
  }

  private final long everyMs; // 0 if there is a key
  private final String key;
  final Duration keep;
  private final Duration wait; // null for the default

  private Once(long everyMs, String key, Duration keep, Duration wait) {
    this.everyMs = everyMs;
    this.key = key;
    this.keep = checked("keep", keep, Duration.ofMillis(Math.max(everyMs, 1)));
    this.wait = wait;
  }

  /**
   * {@return the period in which each call starts} Periods are counted in UTC from the epoch. Schedulers can fire early,
   * so a call just before a period sleeps until its start, and belongs to it.
   *
   * @param length 1 ms to 31 days
   */
  public static Once every(Duration length) {
    long everyMs = checked("the period", length, Duration.ofMillis(1)).toMillis();
    return new Once(everyMs, null, Duration.ofMillis(Math.min(KEEP_PERIODS * everyMs, KEEP_MAX.toMillis())), null);
  }

  /**
   * {@return a period with a key of your own}
   *
   * @param key the same on all replicas, such as the scheduled date. An interval such as {@code 24h} is
   *     invalid, and so is a key with {@code $}, {@code `} or {@code %}.
   * @param keep how long the cluster remembers that the period is done; at most 31 days
   */
  public static Once period(String key, Duration keep) {
    if (key.isEmpty()) throw new IllegalArgumentException("the key of the period is empty");
    boolean isInterval = INTERVAL.matcher(key).matches();
    if (isInterval || UNEXPANDED.matcher(key).find()) {
      throw new IllegalArgumentException("period key \"" + LockRequest.oneLine(key) + "\" looks like "
          + (isInterval ? "an interval" : "an unexpanded variable or format (it has $, ` or %)") + "; the job runs only once "
          + "for each key, so pass one that changes with each period, such as the date, or use Once.every");
    }
    return new Once(0, key, keep, null);
  }

  /**
   * {@return a copy for which the cluster remembers this long that a period is done}
   *
   * @param time one period to 31 days
   */
  public Once withKeep(Duration time) {
    return new Once(everyMs, key, time, wait);
  }

  /**
   * {@return a copy that waits this long for another run} The default is the time for which the marker is kept.
   *
   * @param time zero only tries
   */
  public Once withWait(Duration time) {
    return new Once(everyMs, key, keep, time);
  }

  /** Returns the milliseconds since the start of the period, which are negative for an early call. */
  long ageAt(long nowMs) {
    long earlyMs = Math.min(EARLY_MS_MAX, everyMs / 10);
    return key != null ? 0 : (nowMs + earlyMs) % everyMs - earlyMs;
  }

  String keyAt(long nowMs) {
    return key != null ? key : Instant.ofEpochMilli(nowMs - ageAt(nowMs)).toString();
  }

  /**
   * Returns the periods whose markers must be probed too. There are none unless the clocks of this host and of the cluster
   * differ by more than a marker lasts.
   */
  private List<Instant> recentPeriods(long startMs, long clusterMs) {
    if (key != null || clusterMs == 0) return List.of();
    long currentMs = clusterMs - clusterMs % everyMs;
    if (clusterMs - startMs < keep.toMillis() && startMs - (currentMs + everyMs) < keep.toMillis()) return List.of();
    return List.of(Instant.ofEpochMilli(currentMs), Instant.ofEpochMilli(currentMs - everyMs));
  }

  boolean run(Acquirer acquirer, Settings settings, LockRequest request, Job job)
      throws ExecutionException, InterruptedException, TimeoutException {
    Clock clock = settings.clock();
    if (request.claims.size() > 1 || request.claims.get(0).mode() != LockInfo.Mode.EXCLUSIVE || request.atLeastMs != 0) {
      throw new IllegalArgumentException("once needs a request for one exclusive name, without withAtLeast");
    }
    long start = clock.now();
    long nowMs = System.currentTimeMillis();
    long deadline = start + keep.minusMillis(ageAt(nowMs)).toNanos();
    String period = keyAt(nowMs);
    String name = request.claims.get(0).name();
    String marker = name + "/done/" + period;
    LockRequest probe = LockRequest.shared(marker);
    warnOfKey(period);

    Thread.sleep(Math.max(0, -ageAt(nowMs)));
    long waitNanos = Clock.nanos(wait != null ? wait : keep);
    Hold hold = acquirer.interruptibly(request, waitNanos);
    boolean hasStarted = false;
    try {
      BooleanSupplier mayWait = () -> hold.isHeld() && clock.now() - start < waitNanos;
      Reply.Grant free = probe(acquirer, settings, probe, mayWait);
      if (free == null) return false;
      if (clock.now() >= deadline) {
        throw new TooLateException("the job did not run, because the marker '" + LockRequest.oneLine(marker)
            + "' may have expired during the wait; keep it for longer than " + keep);
      }
      long lag = Math.round((free.timestamp() - System.currentTimeMillis()) / 1000.0);
      for (Instant recent : recentPeriods(nowMs - ageAt(nowMs), free.timestamp())) {
        String other = name + "/done/" + recent;
        if (probe(acquirer, settings, LockRequest.shared(other), mayWait) == null) {
          throw new TooLateException("the job did not run, because this host's clock is " + Math.abs(lag) + " s "
              + (lag < 0 ? "ahead of" : "behind") + " the cluster's, by which the job has just run ('"
              + LockRequest.oneLine(other) + "'); synchronize the clocks");
        }
      }
      if (!hold.isHeld()) {
        throw new LockdException(LockdException.Reason.UNAVAILABLE,
            "the job did not run, because " + request + " was lost");
      }
      hasStarted = true;
      try {
        call(job, hold, period);
      } catch (ExecutionException | InterruptedException | Error e) {
        markFailure(acquirer, name, period);
        throw e;
      }
      if (!hold.isHeld()) markFailure(acquirer, name, period);
      mark(acquirer, hold, marker, settings.ttl());
      return true;
    } finally {
      if (hasStarted) {
        release(hold);
      } else {
        hold.closeUnused();
      }
    }
  }

  private static void warnOfKey(String key) {
    Matcher part = MARKER_PART.matcher(key);
    if (part.find() && WARNED.add(part.group(1))) {
      Threads.log("period key \"" + key + "\" has the part " + part.group(1)
          + ", so lockctl jobs will show it under another job", null);
    }
  }

  /** Returns the probe's grant, or null if the marker exists. During an outage, keeps trying while the caller may wait. */
  private static Reply.Grant probe(Acquirer acquirer, Settings settings, LockRequest probe, BooleanSupplier mayWait)
      throws InterruptedException {
    while (true) {
      long start = settings.clock().now();
      try {
        Reply.Grant grant = touch(acquirer, probe, 0);
        if (grant != null && Thread.interrupted()) throw new InterruptedException();
        return grant;
      } catch (LockdException e) {
        boolean isOutage = settings.clock().now() - start >= settings.timeout() / 2; // A quota fails at once.
        if (e.reason() != LockdException.Reason.UNAVAILABLE || !isOutage || !mayWait.getAsBoolean()) throw e;
        if (Thread.interrupted()) throw new InterruptedException();
      }
    }
  }

  private static void call(Job job, Hold hold, String period) throws ExecutionException, InterruptedException {
    try {
      job.run(hold, period);
    } catch (InterruptedException e) {
      throw e;
    } catch (Exception e) {
      throw new ExecutionException("the job has failed in period " + period + ": " + e, e);
    }
  }

  /** During an outage, keeps trying for as long as the lock is held. */
  private void mark(Acquirer acquirer, Hold hold, String marker, long ttl) {
    String cause = "its lock has ended";
    // After an outage the request must wait, because the try may still be granted and then given back.
    for (long nanos = 0; hold.isHeld(); nanos = ttl) {
      try {
        if (touch(acquirer, LockRequest.exclusive(marker).withAtLeast(keep), nanos) != null) return;
        cause = hold.isHeld() ? "the marker is busy" : "its lock has ended";
        break;
      } catch (LockdException e) {
        cause = e.getMessage();
        if (e.reason() != LockdException.Reason.UNAVAILABLE || nanos > 0) break; // A quota would fail for ever.
      }
    }
    throw new LockLostException("the job ran, but may run again, because '" + LockRequest.oneLine(marker)
        + "' was not written: " + cause);
  }

  /** The second hold makes the marker leave room in a quota for that of a later success. */
  private void markFailure(Acquirer acquirer, String name, String period) {
    Duration length = Duration.ofMillis(key == null ? everyMs : Math.max(1, keep.toMillis() / KEEP_PERIODS));
    try (Hold reserve = acquirer.uninterruptibly(LockRequest.shared(name + "/failed"), 0)) {
      if (reserve != null) touch(acquirer, LockRequest.exclusive(name + "/failed/" + period).withAtLeast(length), 0);
    } catch (LockdException | LockLostException | IllegalArgumentException e) {
      // Only operators read this marker. Its name can be too long.
    }
  }

  /** Takes a name and releases it. Returns the grant, or null if the name stays busy. */
  private static Reply.Grant touch(Acquirer acquirer, LockRequest request, long waitNanos) {
    Hold hold = acquirer.uninterruptibly(request, waitNanos);
    if (hold == null) return null;
    release(hold);
    return hold.state.grant;
  }

  private static void release(Hold hold) {
    try {
      hold.close();
    } catch (LockLostException e) {
      // The client has logged the loss, which no longer changes the result.
    }
  }

  private static Duration checked(String what, Duration time, Duration least) {
    if (time.compareTo(least) < 0 || time.compareTo(KEEP_MAX) > 0) {
      throw new IllegalArgumentException(what + " is " + time + "; allowed: " + least + " to 31 days");
    }
    return time;
  }
}
