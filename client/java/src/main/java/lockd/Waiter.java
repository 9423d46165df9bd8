package lockd;

import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;

/** A request for a lock, until it has a result. It can move from an expired session to a new one. */
final class Waiter {
  final LockRequest request;
  final long submittedAt;
  final long waitUntil;
  /** Completed under the engine's monitor, so the application's code must not be attached to it directly. */
  final CompletableFuture<HoldState> result = new CompletableFuture<>();
  /** The holds that the caller keeps while it waits, for the cluster's deadlock detection. */
  final List<HoldState> keeps;
  /** A cancellation whose reply must arrive before this request is sent, or null. */
  Window.Mutation follows;
  boolean wasQueued;
  boolean wasCheckedForOwnHolds;
  Locks locks;
  volatile HoldState hold;

  Waiter(LockRequest request, long submittedAt, long waitUntil, List<HoldState> keeps) {
    this.request = request;
    this.submittedAt = submittedAt;
    this.waitUntil = waitUntil;
    this.keeps = keeps;
  }

  /** Returns a new waiter with the same time limit. */
  Waiter again() {
    return new Waiter(request, submittedAt, waitUntil, keeps);
  }

  void fail(LockdException.Reason reason, String cause) {
    fail(reason, cause, false);
  }

  void fail(LockdException.Reason reason, String cause, boolean isOtherCluster) {
    result.completeExceptionally(new LockdException(reason, request + " was not granted: " + cause, isOtherCluster));
  }

  void failAsBusy() {
    long millis = (waitUntil - submittedAt) / Clock.MILLISECOND;
    // The cluster does not report which of several names is busy.
    String names = String.join("', '", request.claims.stream().map(claim -> LockRequest.oneLine(claim.name())).toList());
    result.completeExceptionally(
        new TimeoutException("lock '" + names + "' is busy" + (millis > 0 ? " after " + millis + " ms" : "")
            + ": it is held or delayed, or an earlier request waits for it; see lockctl explain"));
  }
}
