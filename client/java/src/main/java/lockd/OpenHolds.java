package lockd;

import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Collectors;

/** The holds of one session that are not closed. It signals their jeopardy and loss, and logs likely mistakes. */
final class OpenHolds {
  private static final long OWN_WAIT_SECONDS = 10; // before the warning
  private static final int LOGGED_NAMES_MAX = 8;

  private final Set<HoldState> all = new LinkedHashSet<>();
  private final Set<HoldState> limited = new HashSet<>(); // Their maximum hold time is running.
  private final Set<HoldState> dropped = new HashSet<>();
  private final Map<String, Long> warnedAt = new HashMap<>(); // of long waits in the last minute, by name
  private boolean isInJeopardy;
  private long nextScanAt;

  /** Signals the loss of holds, and logs one line for them. */
  static void lose(Collection<HoldState> holds, String cause) {
    List<HoldState> lost = new ArrayList<>();
    for (HoldState hold : holds) {
      if (hold.lose(cause)) lost.add(hold);
    }
    if (lost.isEmpty()) return;
    // The first formatting loads many classes, which must not delay the callbacks.
    CountDownLatch logged = Threads.startWarning(() -> "lost the lock " + names(lost) + ": " + cause);
    for (HoldState hold : lost) hold.lossLogged = logged;
  }

  boolean isEmpty() {
    return all.isEmpty();
  }

  /** Returns whether the application can still close a hold that belongs to none of these threads' lists. */
  boolean hasClosableBesides(Set<List<HoldState>> lists) {
    return all.stream().anyMatch(hold -> !lists.contains(hold.threadHolds) && !hold.isDropped());
  }

  void add(HoldState hold) {
    all.add(hold);
    if (hold.request.maxHoldMs > 0) limited.add(hold);
    if (isInJeopardy) hold.setJeopardy(true);
  }

  void remove(HoldState hold) {
    all.remove(hold);
    limited.remove(hold);
  }

  void loseAll(String cause) {
    lose(all, cause);
  }

  void onRenewal() {
    limited.forEach(HoldState::refineMaxHold);
  }

  /** Returns the nanoseconds until the next maximum hold time ends. */
  long remaining(long now) {
    long left = Clock.NEVER;
    for (HoldState hold : limited) left = Math.min(left, hold.endsAt() - now);
    return Math.max(left, 0);
  }

  void setJeopardy(boolean isSo) {
    if (isSo == isInJeopardy) return;
    for (HoldState hold : all) hold.setJeopardy(isSo);
    isInJeopardy = isSo;
  }

  /** Ends the overdue holds, and logs the warnings that are due. */
  void tick(Collection<Waiter> waiters, long now) {
    limited.removeIf(hold -> {
      if (!hold.isOverdue(now)) return false;
      lose(List.of(hold), hold.describeLoss());
      return true;
    });
    warnOfOwnHolds(waiters, now);
    if (now < nextScanAt) return;
    nextScanAt = now + Clock.SECOND;
    warnOfDroppedHolds();
  }

  /** Logs the long waits that may be deadlocks which the cluster cannot detect. */
  private void warnOfOwnHolds(Collection<Waiter> waiters, long now) {
    Set<String> awaited = new HashSet<>();
    for (Waiter waiter : waiters) {
      if (waiter.wasCheckedForOwnHolds || !waiter.wasQueued) continue;
      if (now < waiter.submittedAt + OWN_WAIT_SECONDS * Clock.SECOND) continue;
      waiter.wasCheckedForOwnHolds = true;
      for (LockRequest.Claim claim : waiter.request.claims) awaited.add(claim.name());
    }
    if (awaited.isEmpty()) return;
    warnedAt.values().removeIf(time -> now - time > 60 * Clock.SECOND);
    awaited.removeAll(warnedAt.keySet());
    List<String> own = all.stream().flatMap(hold -> hold.request.claims.stream()).map(LockRequest.Claim::name)
        .filter(awaited::contains).distinct().toList();
    if (own.isEmpty()) return;
    for (String name : own) warnedAt.put(name, now);
    Threads.warn("still waiting for " + quote(own) + " after " + OWN_WAIT_SECONDS + " s, which this client itself "
        + "holds; if the holder waits for this request, that is a deadlock", null);
  }

  /** They are not released, because a program may mean to keep a lock until it exits. */
  private void warnOfDroppedHolds() {
    List<HoldState> found = new ArrayList<>();
    for (HoldState hold : all) {
      if (hold.isDropped() && !hold.isLost() && dropped.add(hold)) found.add(hold);
    }
    if (found.isEmpty()) return;
    Threads.warn("the hold of " + names(found) + " is unreachable but was never closed, so it stays held until it "
        + "expires after the client's close; use try-with-resources or supplyLocked", null);
  }

  static String names(List<HoldState> holds) {
    return quote(holds.stream().map(hold -> hold.request.claims.get(0).name()).toList());
  }

  private static String quote(List<String> names) {
    int more = names.size() - LOGGED_NAMES_MAX;
    return names.stream().limit(LOGGED_NAMES_MAX).map(LockRequest::oneLine)
        .collect(Collectors.joining("\", \"", "\"", more > 0 ? "\", and " + more + " more" : "\""));
  }
}
