package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.SECOND;

import java.util.Random;

/** The table "Constants" of docs/reference/protocol.md. Times are in nanoseconds. */
final class Timers {
  static final long STEP = 250 * MILLISECOND;
  static final long BACKOFF_MIN = 20 * MILLISECOND;
  static final long BACKOFF_MAX = 1 * SECOND;
  static final long DIAL_TIMEOUT = 5 * SECOND;
  static final long SHORT_DIAL_MAX = 2 * SECOND;
  static final long REST_MAX = 10 * SECOND;
  static final long OVERDUE = 1 * SECOND;
  static final long LEADER_POLL = 500 * MILLISECOND;
  static final long POLL_TIMEOUT = 6 * SECOND;
  static final long MAJORITY_TRUST = 10 * SECOND;
  static final long MEMBER_PATIENCE_MAX = 2 * SECOND;
  static final long RELAY_WAIT_MAX = 500 * MILLISECOND;
  static final long ROUND_TRIP_MAX = 600 * MILLISECOND;
  static final long SPARE_PAUSE_MIN = 2 * SECOND;
  static final long SPARE_PAUSE_MAX = 20 * SECOND;
  static final long BALANCER_PAUSE_MIN = 6 * SECOND;
  static final int BALANCER_TRIES = 5;
  static final long SPARE_LASTED = 5 * SECOND;
  static final long REFUSED_SPARE_PAUSE = 600 * SECOND;
  static final long LEADER_SPARE_POLL = 1 * SECOND;
  static final int SPARES_MAX = 64;
  static final long HOLDER_MEMORY = 30 * SECOND;
  static final long SHORTAGE = 60 * SECOND;
  static final long CREDENTIALS_CHECK = 20 * SECOND;
  static final long MEMBERS_AGE = 60 * SECOND;
  static final int LEARNED_MAX = 32;
  static final long STRAGGLER_TIMEOUT = 200 * MILLISECOND;

  private Timers() {}

  static long clamp(long value, long least, long most) {
    return Math.min(Math.max(value, least), most);
  }

  static long jitter(Random random, long pause) {
    return random.nextLong(pause / 2, pause);
  }
}
