package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.NEVER;
import static lockd.Clock.SECOND;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;

/**
 * Dials nodes until it reaches the leader. Dials overlap, so a frozen node does not delay the search.
 *
 * <p>The first search dials all endpoints at once and compares their cluster ids, because two clusters would grant the
 * same lock twice. Later, nodes of other clusters are skipped.
 */
final class LeaderFinder {
  private static final long STAGGER = 100 * MILLISECOND;
  private static final long DIAL_TIMEOUT = 5 * SECOND;
  private static final long BACKOFF_MIN = 20 * MILLISECOND;
  private static final long BACKOFF_MAX = 500 * MILLISECOND;
  private static final long PROBE_GRACE = 300 * MILLISECOND; // for the other endpoints, after the first hello
  // A longer time comes from a slow node, not the network.
  private static final long ROUND_TRIP_MAX = 600 * MILLISECOND;
  private static final int HINTS_MAX = 8;

  static final class Node {
    final Endpoint endpoint;
    final Connection.Addresses addresses = new Connection.Addresses();
    int refusals; // selects the credentials of the next dial
    private Link dial;
    private long retryAt;
    private String error;
    private boolean isMisconfigured; // The last dial failed in a way that waiting does not fix.

    Node(Endpoint endpoint) {
      this.endpoint = endpoint;
    }
  }

  private final Engine engine;
  private final Settings settings;
  private final List<Node> nodes = new ArrayList<>(); // the endpoints, and then the addresses that followers have named
  private long clusterId;
  private Node hint;
  private boolean isSearching;
  private long nextDialAt;
  private long probeEndsAt = NEVER;
  private long backoff = BACKOFF_MIN;

  LeaderFinder(Engine engine, Settings settings) {
    this.engine = engine;
    this.settings = settings;
    for (Endpoint endpoint : settings.endpoints()) nodes.add(new Node(endpoint));
  }

  boolean isSearching() {
    return isSearching;
  }

  boolean isDialing(Link link) {
    return link.node.dial == link;
  }

  String describeErrors() {
    return nodes.stream().filter(node -> node.error != null || node.dial != null)
        .map(node -> node.endpoint + ": " + (node.error == null ? "no response" : node.error))
        .collect(Collectors.joining("; "));
  }

  /** Starts the dials that are due. Returns a link to the leader, or null. Throws if the settings cannot work. */
  Link search(long now) {
    isSearching = true;
    for (Link dial : dials()) {
      if (dial.hello == null && now >= dial.dialedAt + DIAL_TIMEOUT) onFailure(dial, "no response", false, now);
    }
    if (clusterId == 0 && !probe(now)) return null;
    for (Link dial : dials()) {
      if (dial.hello == null) continue;
      if (dial.hello.clusterId() != clusterId) {
        onFailure(dial, describeOtherCluster(), false, now);
      } else if (dial.hello.isLeader()) {
        dial.node.dial = null;
        stop();
        return dial;
      } else {
        follow(dial.hello.leaderAddress());
        String error = hint == null ? "the node knows no leader" : "redirects to the leader at " + hint.endpoint;
        onFailure(dial, error, false, now);
      }
    }
    if (now >= nextDialAt) {
      nodes.stream().filter(node -> node.dial == null && node.retryAt <= now)
          .min(Comparator.comparingLong(node -> node == hint ? -1 : node.retryAt)).ifPresent(node -> dial(node, now));
    }
    return null;
  }

  void stop() {
    if (!isSearching) return;
    for (Node node : nodes) {
      if (node.dial != null) node.dial.connection.close();
      node.dial = null;
      node.isMisconfigured = false;
    }
    isSearching = false;
    hint = null;
    nextDialAt = 0;
    probeEndsAt = NEVER;
  }

  /** Handles a frame of a dial in progress. */
  void onReply(Link dial, Reply reply, long now) {
    if (reply instanceof Reply.Failure failure) {
      onFailure(dial, failure.code() == Reply.Failure.WRONG_CLUSTER ? describeOtherCluster() : failure.message(),
          failure.code() == Reply.Failure.PROTOCOL, now);
    } else if (!(reply instanceof Reply.Hello hello) || dial.hello != null) {
      onFailure(dial, Frame.NOT_LOCKD, true, now);
    } else if (hello.clusterId() == 0) {
      onFailure(dial, "the cluster has not formed yet", false, now);
    } else {
      dial.hello = hello;
      dial.roundTrip = Math.min((now - dial.dialedAt) / 2, ROUND_TRIP_MAX);
      probeEndsAt = Math.min(probeEndsAt, now + Math.max(PROBE_GRACE, now - dial.dialedAt));
    }
  }

  /** Closes a dial or an established link, and delays the next dial of its node. */
  void onFailure(Link link, String error, boolean isMisconfigured, long now) {
    link.connection.close();
    if (isDialing(link)) link.node.dial = null;
    backoff = Math.min(backoff * 13 / 10, Math.min(BACKOFF_MAX, settings.ttl() / 10));
    link.node.retryAt = now + ThreadLocalRandom.current().nextLong(backoff / 2, backoff + 1);
    link.node.error = error;
    link.node.isMisconfigured = isMisconfigured;
    nextDialAt = now;
  }

  /** Records that a leader has served a request. */
  void onProgress() {
    backoff = BACKOFF_MIN;
    for (Node node : nodes) node.error = null;
  }

  /** Makes the next dials start with the newest credentials again. */
  void forgetRefusals() {
    for (Node node : nodes) node.refusals = 0;
  }

  /** Prefers this address for the next dial. It is empty if the node knows no leader. */
  void follow(String leaderAddress) {
    Endpoint endpoint = Endpoint.parse(leaderAddress);
    hint = nodes.stream().filter(node -> node.endpoint.equals(endpoint)).findAny().orElse(null);
    if (hint != null || endpoint == null) return;
    if (nodes.size() == settings.endpoints().size() + HINTS_MAX) {
      Node oldest = nodes.remove(settings.endpoints().size());
      if (oldest.dial != null) oldest.dial.connection.close();
      oldest.dial = null;
    }
    hint = new Node(endpoint);
    nodes.add(hint);
  }

  /** Returns whether the cluster id has been found. */
  private boolean probe(long now) {
    List<Link> replied = dials().stream().filter(dial -> dial.hello != null).toList();
    if (replied.isEmpty()) {
      if (nodes.stream().allMatch(node -> node.isMisconfigured)) {
        throw new LockdException(LockdException.Reason.UNAVAILABLE,
            "cannot connect with these settings: " + describeErrors());
      }
      probeEndsAt = NEVER;
      for (Node node : nodes) {
        if (node.dial == null && node.retryAt <= now) dial(node, now);
      }
      return false;
    }
    if (replied.size() < dials().size() && now < probeEndsAt) return false;
    if (replied.stream().mapToLong(dial -> dial.hello.clusterId()).distinct().count() > 1) {
      throw new LockdException(LockdException.Reason.REFUSED, replied.stream()
          .map(dial -> dial.node.endpoint + " is in cluster " + Long.toUnsignedString(dial.hello.clusterId()))
          .collect(Collectors.joining(", ",
              "the endpoints belong to several clusters, each of which would grant the same lock: ",
              "; give endpoints of one cluster only")));
    }
    clusterId = replied.get(0).hello.clusterId();
    nextDialAt = now;
    return true;
  }

  private void dial(Node node, long now) {
    node.dial = new Link(engine, node, now);
    node.dial.connection.start(node.endpoint, node.addresses, settings.credentials(), node.refusals, clusterId);
    nextDialAt = now + STAGGER;
  }

  private List<Link> dials() {
    return nodes.stream().filter(node -> node.dial != null).map(node -> node.dial).toList();
  }

  private String describeOtherCluster() {
    return "the node is not in cluster " + Long.toUnsignedString(clusterId)
        + "; check the endpoints and --client-advertise";
  }
}
