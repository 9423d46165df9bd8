package lockd;

/** The lock was lost before its holder released it, so another client may have held it in the meantime. */
public final class LockLostException extends IllegalMonitorStateException {
  private static final long serialVersionUID = 1;

  LockLostException(LockRequest request, String cause) {
    super(request + " was lost: " + cause);
  }

  LockLostException(String message) {
    super(message);
  }
}
