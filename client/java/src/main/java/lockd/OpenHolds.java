package lockd;

import java.lang.ref.Reference;
import java.lang.ref.ReferenceQueue;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.stream.Collectors;

/** The holds of one session that are not closed. It signals their jeopardy and loss, and logs likely mistakes. */
final class OpenHolds {
  static final long OWN_WAIT_SECONDS = 10; // before the warning
  private static final int LOGGED_NAMES_MAX = 8;

  final ReferenceQueue<Hold> unreachable = new ReferenceQueue<>();
  private final Set<HoldState> all = new LinkedHashSet<>();
  private final Map<String, Integer> countByName = new HashMap<>();
  private final Schedule<HoldState> limited = new Schedule<>(); // Their maximum hold time is running.
  private final Map<String, Long> warnedAt = new LinkedHashMap<>(); // of long waits in the last minute, oldest first
  private ArrayDeque<HoldState> awaited; // by the client's close; null before it
  private boolean isInJeopardy;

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

  /**
   * Returns whether the application can still close a hold that belongs to none of these threads' lists. The client must
   * be closed, so that no hold is added later.
   */
  boolean hasClosableBesides(Set<List<HoldState>> lists) {
    if (awaited == null) awaited = new ArrayDeque<>(all);
    for (HoldState hold; (hold = awaited.peek()) != null; awaited.poll()) {
      if (!hold.isClosed && !lists.contains(hold.threadHolds) && !hold.isDropped()) return true;
    }
    return false;
  }

  void add(HoldState hold) {
    all.add(hold);
    for (LockRequest.Claim claim : hold.request.claims) countByName.merge(claim.name(), 1, Integer::sum);
    if (hold.request.maxHoldMs > 0) limited.put(hold, hold.endsAt());
    if (isInJeopardy) hold.setJeopardy(true);
  }

  void remove(HoldState hold) {
    if (!all.remove(hold)) return;
    limited.remove(hold);
    for (LockRequest.Claim claim : hold.request.claims) {
      countByName.computeIfPresent(claim.name(), (name, count) -> count > 1 ? count - 1 : null);
    }
  }

  void loseAll(String cause) {
    lose(all, cause);
  }

  /** Returns a time before which no maximum hold time ends. */
  long firstEnd() {
    return limited.first();
  }

  void setJeopardy(boolean isSo) {
    if (isSo == isInJeopardy) return;
    for (HoldState hold : all) hold.setJeopardy(isSo);
    isInJeopardy = isSo;
  }

  /** Ends the overdue holds, and logs the dropped ones. */
  void tick(long now) {
    for (HoldState hold : limited.due(now)) {
      if (hold.isOverdue(now)) {
        lose(List.of(hold), hold.describeLoss());
        limited.remove(hold);
      } else {
        limited.put(hold, hold.endsAt());
      }
    }
    warnOfDroppedHolds();
  }

  /** Logs a long wait for these names, because it may be a deadlock which the cluster cannot detect. */
  void warnOfOwnHolds(List<String> names, long now) {
    for (Iterator<Long> times = warnedAt.values().iterator(); times.hasNext(); times.remove()) {
      if (now - times.next() <= 60 * Clock.SECOND) break;
    }
    List<String> own = new ArrayList<>();
    for (String name : names) {
      if (countByName.containsKey(name) && warnedAt.putIfAbsent(name, now) == null) own.add(name);
    }
    if (own.isEmpty()) return;
    Threads.warn("still waiting for " + quote(own) + " after " + OWN_WAIT_SECONDS + " s, which this client itself "
        + "holds; if the holder waits for this request, that is a deadlock", null);
  }

  /** They are not released, because a program may mean to keep a lock until it exits. */
  private void warnOfDroppedHolds() {
    List<HoldState> found = new ArrayList<>();
    for (Reference<?> handle; (handle = unreachable.poll()) != null; ) {
      HoldState hold = ((HoldState.Handle) handle).state();
      if (!hold.isClosed && !hold.isLost()) found.add(hold);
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
