package lockd;

import static lockd.Clock.NEVER;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import lockd.Address.DialFailure;

/**
 * Decides which cluster a client uses (docs/reference/protocol.md, "Which cluster").
 *
 * <p>The first search dials all endpoints at once and compares their cluster ids, because two clusters would grant the
 * same lock twice. Every later hello carries that id, and nodes of other clusters are skipped.
 */
final class ClusterProbe {
  private static final long FOLLOW_AFTER = 60 * Clock.SECOND; // for which the endpoints must lead only to another cluster

  long clusterId;
  long followAt = NEVER; // Another cluster's reply sets it, and any reply of this one clears it.

  private final AddressBook book;
  private final Consumer<String> warn;
  private boolean hasWarned;

  ClusterProbe(AddressBook book, Consumer<String> warn) {
    this.book = book;
    this.warn = warn;
  }

  /** Sets the cluster id once the other endpoints have had their time. Returns the end of that time. */
  long compare(List<Link> answered, List<Link> dials, long now) {
    List<Address> heard = new ArrayList<>();
    long endsAt = NEVER;
    for (Link link : answered) {
      heard.add(link.address);
      endsAt = Math.min(endsAt, link.heardAt + Math.max(Timers.STRAGGLER_TIMEOUT, link.heardAt - link.since));
    }
    if (now < endsAt && dials.stream().anyMatch(dial -> !heard.contains(dial.address))) return endsAt;
    long first = answered.get(0).hello.clusterId();
    if (answered.stream().anyMatch(link -> link.hello.clusterId() != first)) {
      throw new LockdException(LockdException.Reason.REFUSED, answered.stream()
          .map(link -> link.address.endpoint + " is in cluster " + Long.toUnsignedString(link.hello.clusterId()))
          .distinct().collect(Collectors.joining(", ",
              "the endpoints belong to several clusters, each of which would grant the same lock: ",
              "; give endpoints of one cluster only")));
    }
    clusterId = first;
    return now;
  }

  /** Handles the reply of another cluster, and returns the error. */
  String onForeign(Address address, boolean isSearching, long now) {
    String error =
        "the node is not in cluster " + Long.toUnsignedString(clusterId) + "; check the endpoints and --client-advertise";
    if (address.isEndpoint && isSearching) followAt = Math.min(followAt, now + FOLLOW_AFTER);
    if (!hasWarned) warn.accept("skipping " + address.endpoint + ": " + error);
    hasWarned = true;
    return error;
  }

  /** Throws if the failures of this search show that waiting cannot help. */
  void checkFailures(List<Link> dials, long now) {
    List<DialFailure> failures = new ArrayList<>();
    for (Address address : book.endpoints) failures.add(address.failure);
    if (clusterId == 0 && Collections.frequency(failures, DialFailure.PERMANENT) == failures.size()) {
      throw new LockdException(LockdException.Reason.UNAVAILABLE,
          "cannot connect with these settings: " + book.describeErrors(dials));
    }
    int foreign = Collections.frequency(failures, DialFailure.FOREIGN);
    boolean isReplaced = (now >= followAt ? 2 : 1) * foreign >= failures.size();
    if (isReplaced && book.all().stream().allMatch(address -> address.failure != null)) {
      throw new LockdException(LockdException.Reason.UNAVAILABLE, "all endpoints now belong to another cluster, as "
          + "after a restore; the client follows it after a minute, once its locks have ended: "
          + book.describeErrors(dials), true);
    }
  }

  /** Returns whether even an idle client must search, so that it notices if its own cluster returns in time. */
  boolean isAstray(long now) {
    return followAt != NEVER && now < followAt;
  }

  void forgetCluster() {
    warn.accept("following a new cluster: the endpoints have not led to cluster " + Long.toUnsignedString(clusterId)
        + " for a minute");
    clusterId = 0;
    hasWarned = false;
  }
}
