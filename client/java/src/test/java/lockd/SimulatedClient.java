package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.NEVER;
import static lockd.Clock.SECOND;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import lockd.Address.DialFailure;

/** Runs a pool in simulated time. The members are a, b and c, and a leads. They answer each dial at once. */
final class SimulatedClient {
  final ConnectionPool pool;
  final List<String> dialed = new ArrayList<>();
  String down = ""; // These hosts refuse dials.
  String silent = "";
  long now;

  SimulatedClient(String endpoints, int budget) {
    Settings settings = new Settings(Endpoint.parseList(endpoints), 10 * SECOND, 0, NEVER, null, null, null);
    pool = new ConnectionPool(settings, new Random(1), dial -> dialed.add(hostOf(dial)), warning -> {});
    pool.setBudget(budget);
    pool.search(null, now);
  }

  static Reply.Hello hello(String host) {
    return new Reply.Hello(5, host.charAt(0), 'a', "a", Frame.FEATURE_RELAY | Frame.FEATURE_POLL | Frame.FEATURE_SPARE, 100, 6, "");
  }

  SimulatedClient run(long ms) {
    for (long end = now + ms * MILLISECOND; now < end; now += MILLISECOND) {
      if (now >= pool.dueAt && pool.step(now) != null) {
        List<Reply.Node> members = Stream.of("a", "b", "c").map(host -> new Reply.Node(host.charAt(0), host)).toList();
        pool.onMembers(new Reply.Members('a', 'a', "", members), now);
      }
      for (Link link : List.copyOf(pool.links)) {
        if (link.hello != null || silent.contains(hostOf(link))) continue;
        if (down.contains(hostOf(link))) {
          pool.onFailure(link, "connection refused", DialFailure.TRANSIENT, now);
        } else {
          pool.onFrame(link, new Frame(Frame.HELLO, 0, hello(hostOf(link))), now);
        }
      }
    }
    return this;
  }

  String openHosts() {
    return Stream.concat(pool.links.stream(), Stream.of(pool.used)).map(SimulatedClient::hostOf).sorted().collect(Collectors.joining());
  }

  private static String hostOf(Link link) {
    return link.address.endpoint.host();
  }
}
