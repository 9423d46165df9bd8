package lockd;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.FileInputStream;
import java.io.IOException;
import java.time.Duration;
import java.util.function.LongSupplier;

/**
 * A monotonic clock, in nanoseconds, that keeps counting while the machine sleeps.
 *
 * <p>System.nanoTime stops during sleep, but the wall clock does not. A change in their difference therefore means
 * sleep or a step of the wall clock. On Linux, /proc/uptime tells which. Elsewhere, every forward step counts as sleep,
 * which can end a lease early but never late.
 */
final class Clock {
  static final long MILLISECOND = 1_000_000;
  static final long SECOND = 1000 * MILLISECOND;
  /** Later than any real time. Adding a few of these does not overflow. */
  static final long NEVER = Long.MAX_VALUE / 4;
  static final Clock SYSTEM =
      new Clock(System::nanoTime, () -> System.currentTimeMillis() * MILLISECOND, Clock::readUptime);

  private static final long JITTER = 20 * MILLISECOND; // The wall clock of Windows advances in steps of 16 ms.
  private static final long UNREADABLE = Long.MIN_VALUE;
  static final Duration LONGEST = Duration.ofMillis(1_000_000_000_000L); // the protocol's longest wait

  private final LongSupplier monotonic;
  private final LongSupplier wall;
  private final LongSupplier uptime;
  private final long origin;
  private final long uptimeOffset;
  private volatile long wallOffset;
  private volatile long asleep;

  /** {@code uptime} includes sleep. It returns a negative number if the system has no such clock. */
  Clock(LongSupplier monotonic, LongSupplier wall, LongSupplier uptime) {
    this.monotonic = monotonic;
    this.wall = wall;
    this.uptime = uptime;
    origin = monotonic.getAsLong();
    uptimeOffset = offsetOf(uptime);
    wallOffset = offsetOf(wall);
  }

  long now() {
    long time = monotonic.getAsLong();
    if (Math.abs(wall.getAsLong() - time - wallOffset) > JITTER) measureSleep();
    return time - origin + asleep;
  }

  /** Converts a duration. Negative ones become 0, and those above 31 years become NEVER. */
  static long nanos(Duration duration) {
    return duration.isNegative() ? 0 : duration.compareTo(LONGEST) >= 0 ? NEVER : duration.toNanos();
  }

  static long millisRoundedUp(long nanos) {
    return (nanos + MILLISECOND - 1) / MILLISECOND;
  }

  private synchronized void measureSleep() {
    long offset = offsetOf(wall);
    if (Math.abs(offset - wallOffset) <= JITTER) return; // The caller was preempted between its two readings.
    long current = uptimeOffset == UNREADABLE ? UNREADABLE : offsetOf(uptime);
    asleep = Math.max(asleep, current == UNREADABLE ? asleep + offset - wallOffset : current - uptimeOffset);
    wallOffset = offset; // This comes last, so that a thread that sees it also sees the sleep.
  }

  /**
   * Returns how far a clock is ahead of the monotonic one. It repeats readings during which the thread was preempted.
   */
  private long offsetOf(LongSupplier other) {
    for (int attempt = 1; ; attempt++) {
      long before = monotonic.getAsLong();
      long time = other.getAsLong();
      if (time < 0) return UNREADABLE;
      if (monotonic.getAsLong() - before < MILLISECOND || attempt == 10) return time - before;
    }
  }

  private static long readUptime() {
    try (FileInputStream file = new FileInputStream("/proc/uptime")) {
      return (long) (Double.parseDouble(new String(file.readNBytes(64), US_ASCII).split(" ")[0]) * SECOND);
    } catch (IOException | NumberFormatException e) {
      return -1;
    }
  }
}
