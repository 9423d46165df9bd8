package lockd;

/**
 * The deadline of a session, as its client counts it. An ended lease stays ended. Any thread may check it. Its times are
 * those at which answered requests were sent.
 */
final class Lease {
  private final long ttl;
  private final long grace;
  private volatile long renewedAt; // an open, attach or keep-alive
  private volatile long pingedAt; // an attach or ping
  private volatile long openedAt; // when the reply to the open arrived; 0 after the first grant
  private volatile boolean hasEnded;
  private long clusterTimeMs; // in the reply to the last renewal
  private volatile long clusterZeroAt = -Clock.NEVER; // Each renewal gives a safe value, so the latest one counts.

  /**
   * The grace period starts with the reply to the open, which can be slow. That is safe, because a grant proves that the
   * leader has still read a later request from the connection.
   */
  Lease(Settings settings, long sentAt, long now) {
    ttl = certain(settings.ttl());
    grace = settings.grace() > 0 ? certain(settings.grace()) : Clock.NEVER;
    renewedAt = sentAt;
    pingedAt = openedAt = now;
  }

  /** Java has no clock that is exempt from NTP's slewing, which can slow it by up to a tenth. */
  static long certain(long time) {
    return time / 10 * 9;
  }

  /** Returns the nanoseconds that are left, or 0 if the lease has ended. */
  long remaining(long now) {
    long left = Math.min(Math.max(renewedAt, openedAt) + ttl, pingedAt + grace) - now;
    if (left <= 0) hasEnded = true;
    return hasEnded ? 0 : left;
  }

  /** Until now, the deadline has protected nothing, so a slow open has not shortened the time for the first renewal. */
  void onGrant() {
    openedAt = 0;
  }

  boolean isInJeopardy(long now) {
    return now >= Math.min(renewedAt + ttl / 2, pingedAt + grace / 2);
  }

  String describeEnd() {
    return "the session was not renewed within its " + (pingedAt + grace < renewedAt + ttl ? "grace period" : "TTL");
  }

  /** A reply after the deadline has no effect. */
  void renew(long sentAt, long replyTimeMs, long now) {
    if (remaining(now) == 0 || sentAt < renewedAt) return;
    renewedAt = sentAt;
    clusterTimeMs = replyTimeMs;
    clusterZeroAt = Math.max(clusterZeroAt, sentAt - certain(replyTimeMs * Clock.MILLISECOND));
  }

  void renewGrace(long sentAt, long now) {
    if (remaining(now) > 0) pingedAt = Math.max(pingedAt, sentAt);
  }

  /** Returns whether the cluster's clock is known to have reached {@code timeMs}. Only the engine calls this. */
  boolean hasPassed(long timeMs) {
    return timeMs <= clusterTimeMs;
  }

  /** Returns a time before which the cluster's clock does not reach {@code timeMs}. */
  long localTimeOf(long timeMs) {
    return clusterZeroAt + certain(timeMs * Clock.MILLISECOND);
  }
}
