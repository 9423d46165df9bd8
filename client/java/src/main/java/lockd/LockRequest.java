package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import lockd.LockInfo.Mode;

/**
 * What to lock: one or more names, each in a mode. A request is immutable, and can be used many times.
 *
 * <p>A name has 1 to 1,024 bytes in UTF-8. The methods throw {@link IllegalArgumentException} if a limit is exceeded.
 */
public final class LockRequest {
  private static final int NAME_BYTES_MAX = 1024;
  private static final int NAMES_MAX = 128;
  private static final int ALL_NAMES_BYTES_MAX = 32_768;
  private static final int VALUE_BYTES_MAX = 4096;
  private static final int PERMITS_MAX = 1_000_000_000;

  record Claim(String name, byte[] bytes, Mode mode, int permits, int of) {}

  final List<Claim> claims;
  final byte[] value;
  final long maxHoldMs;
  final long atLeastMs;
  final long lockDelayMs;

  private LockRequest(List<Claim> claims, byte[] value, long maxHoldMs, long atLeastMs, long lockDelayMs) {
    this.claims = claims;
    this.value = value;
    this.maxHoldMs = maxHoldMs;
    this.atLeastMs = atLeastMs;
    this.lockDelayMs = lockDelayMs;
  }

  /**
   * {@return a request that admits no other holder}
   *
   * @param name the name of the lock
   */
  public static LockRequest exclusive(String name) {
    return of(name, Mode.EXCLUSIVE, 0, 0);
  }

  /**
   * {@return a request that admits other readers and one updater}
   *
   * @param name the name of the lock
   */
  public static LockRequest shared(String name) {
    return of(name, Mode.SHARED, 0, 0);
  }

  /**
   * {@return a request that admits readers, but no second updater}
   *
   * @param name the name of the lock
   */
  public static LockRequest update(String name) {
    return of(name, Mode.UPDATE, 0, 0);
  }

  /**
   * {@return a request for permits of a semaphore}
   *
   * @param name the name of the semaphore
   * @param permits how many permits to take
   * @param of how many permits the semaphore has; if clients disagree, the smallest number among the holders applies
   */
  public static LockRequest permits(String name, int permits, int of) {
    if (permits < 1 || permits > of || of > PERMITS_MAX) {
      throw new IllegalArgumentException(
          "cannot take " + permits + " of " + of + " permits; required: 1 <= permits <= of <= " + PERMITS_MAX);
    }
    return of(name, Mode.PERMITS, permits, of);
  }

  /**
   * {@return a request for the names of both requests, which are granted together under one token}
   *
   * @param other further names; at most 128 distinct names with 32,768 bytes are allowed in total
   */
  public LockRequest and(LockRequest other) {
    List<Claim> all = new ArrayList<>(claims);
    all.addAll(other.claims);
    if (all.stream().map(Claim::name).distinct().count() < all.size()) {
      throw new IllegalArgumentException(this + " and " + other + " have a name in common; list each name once");
    }
    int bytes = all.stream().mapToInt(claim -> claim.bytes().length).sum();
    if (all.size() > NAMES_MAX || bytes > ALL_NAMES_BYTES_MAX) {
      throw new IllegalArgumentException("the request has " + all.size() + " names with " + bytes + " bytes; allowed: "
          + NAMES_MAX + " names with " + ALL_NAMES_BYTES_MAX + " bytes");
    }
    if (value.length > 0 && other.value.length > 0) {
      throw new IllegalArgumentException("both requests have a value; call withValue once, on the combined request");
    }
    return new LockRequest(List.copyOf(all), value.length > 0 ? value : other.value,
        either("withMaxHold", maxHoldMs, other.maxHoldMs), either("withAtLeast", atLeastMs, other.atLeastMs),
        either("withLockDelay", lockDelayMs, other.lockDelayMs));
  }

  /**
   * {@return a copy of this request with a value, which other clients can read while the lock is held} Of
   * several names, the last in byte order gets the value.
   *
   * @param value at most 4,096 bytes in UTF-8
   */
  public LockRequest withValue(String value) {
    return new LockRequest(claims, encode("the value", value, 0, VALUE_BYTES_MAX), maxHoldMs, atLeastMs, lockDelayMs);
  }

  /**
   * {@return a copy of this request whose hold is lost this long after the grant, even if the holder hangs}
   *
   * @param time zero for no maximum
   */
  public LockRequest withMaxHold(Duration time) {
    return new LockRequest(claims, value, millis("the maximum hold time", time, Clock.LONGEST), atLeastMs, lockDelayMs);
  }

  /**
   * {@return a copy of this request that keeps the name unavailable until this long after the grant, even if closed}
   *
   * @param time at most 31 days
   */
  public LockRequest withAtLeast(Duration time) {
    return new LockRequest(claims, value, maxHoldMs, millis("at-least", time, Duration.ofDays(31)), lockDelayMs);
  }

  /**
   * {@return a copy of this request that keeps the name unavailable for this long if the hold ends without a release}
   *
   * @param time at most one hour
   */
  public LockRequest withLockDelay(Duration time) {
    return new LockRequest(claims, value, maxHoldMs, atLeastMs, millis("the lock-delay", time, Duration.ofHours(1)));
  }

  @Override
  public String toString() {
    return "lock '" + oneLine(claims.get(0).name()) + "'"
        + (claims.size() > 1 ? " with " + (claims.size() - 1) + " more" : "");
  }

  /** Escapes control characters, so that a name cannot forge a line of a log. */
  static String oneLine(String name) {
    StringBuilder shown = new StringBuilder();
    for (char each : name.toCharArray()) {
      if (Character.isISOControl(each) || each == 0x2028 || each == 0x2029) {
        for (byte part : String.valueOf(each).getBytes(UTF_8)) shown.append(String.format("\\x%02x", part));
      } else {
        shown.append(each);
      }
    }
    return shown.toString();
  }

  /** Returns whether this request must wait for as long as the others are held. */
  boolean isBlockedBy(List<LockRequest> others) {
    for (Claim claim : claims) {
      long permits = claim.permits();
      for (LockRequest other : others) {
        for (Claim held : other.claims) {
          if (!held.name().equals(claim.name())) continue;
          permits += held.permits();
          if (!admits(held.mode(), claim.mode()) || permits > claim.of()) return true;
        }
      }
    }
    return false;
  }

  static byte[] encode(String what, String text, int bytesMin, int bytesMax) {
    byte[] bytes = text.getBytes(UTF_8);
    if (bytes.length < bytesMin || bytes.length > bytesMax) {
      throw new IllegalArgumentException(
          what + " has " + bytes.length + " bytes; allowed: " + bytesMin + " to " + bytesMax);
    }
    if (!new String(bytes, UTF_8).equals(text)) {
      throw new IllegalArgumentException(what + " has an unpaired surrogate, which UTF-8 cannot represent");
    }
    return bytes;
  }

  static long millis(String what, Duration time, Duration max) {
    if (time.isNegative() || time.compareTo(max) > 0) {
      throw new IllegalArgumentException(what + " is " + time + "; allowed: zero to " + max);
    }
    return Clock.millisRoundedUp(time.toNanos());
  }

  private static long either(String method, long first, long second) {
    if (first != 0 && second != 0 && first != second) {
      throw new IllegalArgumentException("the requests disagree; call " + method + " once, on the combined request");
    }
    return Math.max(first, second);
  }

  private static boolean admits(Mode held, Mode other) {
    return switch (held) {
      case SHARED -> other == Mode.SHARED || other == Mode.UPDATE;
      case UPDATE -> other == Mode.SHARED;
      case PERMITS -> other == Mode.PERMITS;
      default -> false;
    };
  }

  private static LockRequest of(String name, Mode mode, int permits, int of) {
    Claim claim = new Claim(name, encode("the lock name", name, 1, NAME_BYTES_MAX), mode, permits, of);
    return new LockRequest(List.of(claim), new byte[0], 0, 0, 0);
  }
}
