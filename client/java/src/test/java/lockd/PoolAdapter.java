package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static lockd.Clock.MILLISECOND;
import static lockd.Clock.NEVER;

import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import lockd.Address.DialFailure;

/** Lets the cases that all languages share drive a pool. tests/client/pool/README.md describes its lines. */
public final class PoolAdapter {
  private static final long MICROSECOND = MILLISECOND / 1000;

  private final ConnectionPool pool;
  private final StringBuilder out = new StringBuilder();
  private final Map<Integer, Connection> connections = new LinkedHashMap<>(); // by id
  private final Map<Link, Long> polledAt = new HashMap<>();
  private int lastId;

  private PoolAdapter(String endpoints, long ttlMs, long graceMs, long seed) {
    Settings settings = new Settings(Endpoint.parseList(endpoints), ttlMs * MILLISECOND, graceMs * MILLISECOND, NEVER, null, null, null);
    // The first numbers of neighbouring seeds are almost equal.
    pool = new ConnectionPool(settings, new Random(new Random(seed).nextLong()), this::dial, text -> print("warn " + text));
  }

  public static void main(String[] arguments) throws IOException {
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    PoolAdapter adapter = null;
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] words = line.split(" ");
      if (words[1].equals("new")) {
        adapter = new PoolAdapter(words[2], Long.parseLong(words[3]), Long.parseLong(words[4]), Long.parseLong(words[5]));
      } else {
        adapter.handle(Long.parseLong(words[0]) * MICROSECOND, words);
      }
    }
  }

  private void handle(long now, String[] words) throws IOException {
    switch (words[1]) {
      case "step" -> step(now);
      case "errors" -> System.out.println("errors " + pool.describeErrors());
      case "wanted" -> System.out.println("wanted " + pool.sparesWanted());
      case "search" -> pool.search(hint(words), now);
      case "take-back" -> {
        pool.takeBack(pool.used, now);
        pool.search(hint(words), now);
      }
      case "silent" -> pool.searchBeside(now);
      case "settle" -> pool.settle(pool.used, now);
      case "served" -> {
        pool.used.isAccepted = true;
        pool.used.roundTrip = Math.min(pool.used.roundTrip, Long.parseLong(words[2]) * MICROSECOND);
        pool.onServed();
        pool.onMembers((Reply.Members) frame(words).reply(), now);
      }
      case "budget" -> pool.setBudget(Integer.parseInt(words[2]));
      case "credentials" -> pool.onNewCredentials(now);
      case "replace-used" -> pool.replaceUsed(now);
      case "replace" -> pool.replace(link(words));
      case "connected" -> pool.onConnected(link(words), now);
      case "handshake" -> pool.onHandshake(link(words), words[3].equals("1"), now);
      case "frame" -> pool.onFrame(link(words), frame(words), now);
      case "closed" -> pool.onFailure(link(words), "closed", DialFailure.TRANSIENT, now);
      default -> throw new IllegalArgumentException("unknown command " + words[1]);
    }
  }

  private static Reply.Node hint(String[] words) {
    return words.length == 2 ? null : new Reply.Node(Long.parseLong(words[2]), words[3].equals("-") ? "" : words[3]);
  }

  private static Frame frame(String[] words) throws IOException {
    return new Frame.Reader(new ByteArrayInputStream(HexFormat.of().parseHex(words[3]))).read().get(0);
  }

  private Link link(String[] words) {
    return connections.get(Integer.parseInt(words[2])).link;
  }

  private void dial(Link dial) {
    connections.put(++lastId, dial.connection);
    print("dial " + lastId + " " + dial.address.endpoint);
  }

  /** The pool polls and closes connections itself, so its links show what it has done. */
  private void step(long now) {
    Link used = pool.used;
    Link found = now >= pool.dueAt ? stepPool(now) : null;
    for (int id : List.copyOf(connections.keySet())) {
      Link link = connections.get(id).link;
      if (link == found) {
        print("use " + id);
      } else if (link != pool.used && !pool.links.contains(link)) {
        if (link != used) print("close " + id);
        connections.remove(id);
      } else if (link.state == Link.State.POLLED && !Long.valueOf(link.since).equals(polledAt.put(link, link.since))) {
        print("poll " + id);
      }
    }
    print(pool.dueAt == NEVER ? "due never" : "due " + (pool.dueAt + MICROSECOND - 1) / MICROSECOND);
    System.out.print(out);
    out.setLength(0);
  }

  private Link stepPool(long now) {
    try {
      return pool.step(now);
    } catch (LockdException error) {
      if (pool.mayFollow(error)) {
        pool.forgetCluster(now);
        print("follow");
      } else {
        pool.giveUp(now);
        print("fail " + error.getMessage());
      }
      return null;
    }
  }

  private void print(String line) {
    out.append(line).append('\n');
  }
}
