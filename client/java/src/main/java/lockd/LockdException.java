package lockd;

/** A request has failed. It leaves nothing held or queued. */
public final class LockdException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** The kinds of failure. */
  public enum Reason {
    /** The cluster did not respond in time, or a limit or quota was reached. A later attempt may succeed. */
    UNAVAILABLE,
    /** The policy forbids the request. */
    DENIED,
    /** The request can never succeed, or the endpoints belong to several clusters. */
    REFUSED,
    /** The thread would wait for one of its own holds, directly or through other waiters. */
    DEADLOCK,
    /** The client is closed. */
    CLOSED
  }

  /** The kind of failure. */
  private final Reason reason;

  /** Whether the endpoints lead only to another cluster. */
  final boolean isOtherCluster;

  LockdException(Reason reason, String message) {
    this(reason, message, false);
  }

  LockdException(Reason reason, String message, boolean isOtherCluster) {
    super(message);
    this.isOtherCluster = isOtherCluster;
    this.reason = reason;
  }

  /** {@return the kind of failure} */
  public Reason reason() {
    return reason;
  }
}
