package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.NEVER;
import static lockd.Clock.SECOND;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Dials nodes until it reaches the leader. Dials overlap, so a frozen node does not delay the search. If followers name
 * a leader that the search does not reach, it settles for a follower that relays.
 *
 * <p>The first search dials all endpoints at once and compares their cluster ids, because two clusters would grant the
 * same lock twice. Later, nodes of other clusters are skipped.
 */
final class LeaderFinder {
  private static final long STAGGER = 100 * MILLISECOND;
  private static final long DIAL_TIMEOUT = 5 * SECOND;
  private static final long REDIAL_AFTER = SECOND; // Behind a load balancer, a second dial may reach a live node.
  private static final long HEAD_START = 250 * MILLISECOND; // for the direct path, before a follower is asked to relay
  private static final long RELAY_DELAY_MAX = 2 * SECOND;
  private static final long BACKOFF_MIN = 20 * MILLISECOND;
  private static final long BACKOFF_MAX = 500 * MILLISECOND;
  private static final long PROBE_GRACE = 200 * MILLISECOND; // for the other endpoints, after the first hello
  // A longer time comes from a slow node, not the network.
  private static final long ROUND_TRIP_MAX = 600 * MILLISECOND;
  private static final int HINTS_MAX = 8;

  static final class Node {
    final Endpoint endpoint;
    /** Its certificate must have one of these: its own host, or any endpoint's if only the cluster has named it. */
    final List<String> certifiedHosts;
    final Connection.Addresses addresses = new Connection.Addresses();
    int refusals; // selects the credentials of the next dial
    private boolean isTried; // in this search
    private boolean isForeign; // Its last reply in this search came from another cluster.
    private long retryAt;
    private String error;
    private boolean isMisconfigured; // The last dial failed in a way that waiting does not fix.

    Node(Endpoint endpoint, List<Endpoint> configured) {
      this.endpoint = endpoint;
      List<String> hosts = configured.stream().map(Endpoint::host).distinct().toList();
      certifiedHosts = hosts.contains(endpoint.host())
          ? List.of(endpoint.host()) : Stream.concat(Stream.of(endpoint.host()), hosts.stream()).toList();
    }
  }

  private final Engine engine;
  private final Settings settings;
  private final List<Node> nodes = new ArrayList<>(); // the endpoints, and then the addresses that followers have named
  private final List<Link> dials = new ArrayList<>();
  private long clusterId;
  private Node hint;
  private boolean isSearching;
  private Link working; // If set, the search dials each node once, to find a better link than this.
  private long leaderId; // as a follower has last named it in this search, or 0
  private long relayAt = NEVER; // the end of that leader's head start
  private long relayDelay; // added to the head start; it grows while relays serve nothing
  private long nextDialAt;
  private long probeEndsAt = NEVER;
  private long backoff = BACKOFF_MIN;

  LeaderFinder(Engine engine, Settings settings) {
    this.engine = engine;
    this.settings = settings;
    for (Endpoint endpoint : settings.endpoints()) nodes.add(new Node(endpoint, settings.endpoints()));
  }

  /** Returns whether the client has no working link, and searches for one. */
  boolean isSearching() {
    return isSearching && working == null;
  }

  /** Returns the nanoseconds for which the first search still waits for silent endpoints. */
  long remainingProbe(long now) {
    return clusterId == 0 && probeEndsAt > now ? probeEndsAt - now : NEVER;
  }

  boolean isDialing(Link link) {
    return dials.contains(link);
  }

  String describeErrors() {
    return nodes.stream().filter(node -> node.error != null || (node.isTried && isSearching()))
        .map(node -> node.endpoint + ": " + (node.error == null ? "no response" : node.error))
        .collect(Collectors.joining("; "));
  }

  /** Starts the dials that are due. Returns a link to the leader, or null. Throws if waiting cannot help. */
  Link search(long now) {
    if (working != null) stop();
    Link found = step(now);
    if (nodes.subList(0, settings.endpoints().size()).stream().allMatch(node -> node.isForeign)
        && nodes.stream().allMatch(node -> node.error != null)) {
      throw new LockdException(LockdException.Reason.UNAVAILABLE, "all endpoints now belong to another cluster, as "
          + "after a restore; create a new client to use it: " + describeErrors());
    }
    return found;
  }

  /** Now and then looks for a direct path instead of a relay, or for the successor of a slow leader. */
  Link improve(Link current, long now) {
    if (working != current) stop();
    if (current.takeRecheck(now)) {
      stop();
      working = current;
      follow(current.hello.leaderAddress());
    }
    if (working == null) return null;
    Link found = step(now);
    if (dials.isEmpty() && nodes.stream().allMatch(node -> node.isTried)) stop();
    return found;
  }

  private Link step(long now) {
    isSearching = true;
    for (Link dial : List.copyOf(dials)) {
      if (dial.hello == null && now >= dial.dialedAt + DIAL_TIMEOUT) onFailure(dial, "no response", false, now);
    }
    if (clusterId == 0 && !probe(now)) return null;
    for (Link dial : List.copyOf(dials)) {
      if (dial.hello != null && accepts(dial, now)) {
        dials.remove(dial);
        dial.node.retryAt = now;
        stop();
        return dial;
      }
    }
    if (now >= nextDialAt) {
      nodes.stream().filter(node -> node.retryAt <= now && (working == null || !node.isTried))
          .min(Comparator.comparingLong(node -> node == hint ? -1 : node.retryAt)).ifPresent(node -> dial(node, now));
    }
    return null;
  }

  /** Returns whether a dial with a hello ends the search. If not, it closes the dial. */
  private boolean accepts(Link dial, long now) {
    Reply.Hello hello = dial.hello;
    if (hello.clusterId() != clusterId) {
      onOtherCluster(dial, now);
    } else if (hello.isLeader()) {
      if (working == null || !working.hello.isLeader() || working.hello.leaderId() != hello.leaderId()) return true;
      onFailure(dial, "the leader is slow", false, now);
    } else if (hello.canRelay() && hello.leaderId() == leaderId && now >= relayAt) {
      relayDelay = Math.min(Math.max(2 * relayDelay, HEAD_START), RELAY_DELAY_MAX);
      return true;
    } else {
      if (working == null && hello.leaderId() != 0 && hello.leaderId() != leaderId) {
        if (leaderId != 0) relayDelay = 0;
        leaderId = hello.leaderId();
        relayAt = now + HEAD_START + relayDelay + 3 * dial.roundTrip;
      }
      follow(hello.leaderAddress());
      String error = hint == null ? "the node knows no leader" : "redirects to the leader at " + hint.endpoint;
      onFailure(dial, error, false, now);
    }
    return false;
  }

  void stop() {
    if (!isSearching) return;
    for (Link dial : dials) {
      dial.connection.close();
      dial.node.retryAt = dial.dialedAt;
    }
    dials.clear();
    for (Node node : nodes) node.isMisconfigured = node.isForeign = node.isTried = false;
    working = null;
    leaderId = 0;
    relayAt = NEVER;
    isSearching = false;
    hint = null;
    nextDialAt = 0;
    probeEndsAt = NEVER;
  }

  /** Handles a frame of a dial in progress. */
  void onReply(Link dial, Reply reply, long now) {
    if (reply instanceof Reply.Failure failure && failure.code() == Reply.Failure.WRONG_CLUSTER) {
      onOtherCluster(dial, now);
    } else if (reply instanceof Reply.Failure failure) {
      onFailure(dial, failure.message(), failure.code() == Reply.Failure.PROTOCOL, now);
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
    dials.remove(link);
    backoff = Math.min(backoff * 13 / 10, Math.min(BACKOFF_MAX, settings.outageMax() / 10));
    link.node.retryAt = now + ThreadLocalRandom.current().nextLong(backoff / 2, backoff + 1);
    link.node.error = error;
    link.node.isMisconfigured = isMisconfigured;
    link.node.isForeign = false;
    nextDialAt = now;
  }

  /** Records that a leader has served a request. */
  void onProgress() {
    backoff = BACKOFF_MIN;
    relayDelay = 0;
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
    if (nodes.size() == settings.endpoints().size() + HINTS_MAX) nodes.remove(settings.endpoints().size());
    hint = new Node(endpoint, settings.endpoints());
    nodes.add(hint);
  }

  /** Returns whether the cluster id has been found. */
  private boolean probe(long now) {
    List<Link> replied = dials.stream().filter(dial -> dial.hello != null).toList();
    if (replied.isEmpty()) {
      if (nodes.stream().allMatch(node -> node.isMisconfigured)) {
        throw new LockdException(LockdException.Reason.UNAVAILABLE,
            "cannot connect with these settings: " + describeErrors());
      }
      probeEndsAt = NEVER;
      for (Node node : nodes) {
        if (node.retryAt <= now) dial(node, now);
      }
      return false;
    }
    List<Node> heard = replied.stream().map(dial -> dial.node).toList();
    if (now < probeEndsAt && dials.stream().anyMatch(dial -> !heard.contains(dial.node))) return false;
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
    Link dial = new Link(engine, node, now);
    dials.add(dial);
    node.isTried = true;
    node.retryAt = now + REDIAL_AFTER;
    nextDialAt = now + STAGGER;
    dial.connection.start(node, settings.credentials(), clusterId, now >= relayAt);
  }

  private void onOtherCluster(Link dial, long now) {
    onFailure(dial, "the node is not in cluster " + Long.toUnsignedString(clusterId)
        + "; check the endpoints and --client-advertise", false, now);
    dial.node.isForeign = true;
  }
}
