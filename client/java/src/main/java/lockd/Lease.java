package lockd;

/** The deadline of a session, as its client counts it. An ended lease stays ended. Any thread may check it. */
final class Lease {
  private final long length;
  private volatile long deadline;
  private volatile boolean hasEnded;

  Lease(long ttl, long sentAt) {
    // Java has no clock that is exempt from NTP's slewing, which can slow it by up to a tenth.
    length = ttl / 10 * 9;
    deadline = sentAt + length;
  }

  /** Returns the nanoseconds that are left, or 0 if the lease has ended. */
  long remaining(long now) {
    long left = deadline - now;
    if (left <= 0) hasEnded = true;
    return hasEnded ? 0 : left;
  }

  /** Credits the reply to a request that was sent at {@code sentAt}. A reply after the deadline has no effect. */
  void renew(long sentAt, long now) {
    if (remaining(now) > 0) deadline = Math.max(deadline, sentAt + length);
  }
}
