package lockd;

import java.util.List;

/**
 * The state of a name at one moment. {@code holders} and {@code isDelayed} describe only its 100 oldest holds,
 * including delayed ones.
 *
 * @param holders oldest first; at most 100, and fewer if their values are large
 * @param waiters the number of queued requests
 * @param isDelayed whether a hold that has ended or was revoked still blocks the name
 */
public record LockInfo(List<Holder> holders, long waiters, boolean isDelayed) {
  /**
   * One hold of the name.
   *
   * @param value the value of its request
   * @param owner the owner of its session
   * @param token its fencing token
   * @param mode its mode
   * @param permits how many permits of a semaphore it has, or 0
   */
  public record Holder(String value, String owner, long token, Mode mode, int permits) {}

  /** The mode of a hold. Only clients in other languages can request the intent modes. */
  public enum Mode { // in the order of LockMode in lock.proto, from 1
    /** It admits no other holder. */
    EXCLUSIVE,
    /** It admits other readers and one updater. */
    SHARED,
    /** It admits readers, but no second updater. */
    UPDATE,
    /** It announces shared locks on parts of the resource. */
    INTENT_SHARED,
    /** It announces exclusive locks on parts of the resource. */
    INTENT_EXCLUSIVE,
    /** It combines {@link #SHARED} and {@link #INTENT_EXCLUSIVE}. */
    SHARED_INTENT_EXCLUSIVE,
    /** It has permits of a semaphore. */
    PERMITS;

    int number() {
      return ordinal() + 1;
    }
  }
}
