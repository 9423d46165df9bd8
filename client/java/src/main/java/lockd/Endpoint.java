package lockd;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The address of a node. */
record Endpoint(String host, int port) {
  private static final int DEFAULT_PORT = 7420;
  private static final Pattern FORMAT = Pattern.compile("(?:\\[([\\w:.%-]+)]|([\\w.-]+))(?::(\\d{1,5}))?");

  /** Returns null if the text is not an address. */
  static Endpoint parse(String text) {
    Matcher match = FORMAT.matcher(text.strip());
    if (!match.matches()) return null;
    int port = match.group(3) == null ? DEFAULT_PORT : Integer.parseInt(match.group(3));
    return port < 1 || port > 65_535 ? null : new Endpoint(match.group(match.group(1) == null ? 2 : 1), port);
  }

  /** Parses a comma-separated list, and skips its empty entries. */
  static List<Endpoint> parseList(String list) {
    if (list.contains("@")) {
      throw new IllegalArgumentException(
          "an endpoint cannot contain a user name or password; use a token file or a certificate");
    }
    List<Endpoint> parsed = new ArrayList<>();
    for (String entry : list.split(",")) {
      if (entry.isBlank()) continue;
      if (entry.strip().matches("[1-9]\\d{0,4}")) {
        Threads.warn("skipping the endpoint '" + entry + "', which is a port without a host; write HOST:PORT", null);
        continue;
      }
      Endpoint endpoint = parse(entry);
      if (endpoint == null) {
        throw new IllegalArgumentException(
            "'" + entry + "' is not the address of a node, such as node-a:7420 or [::1]:7420");
      }
      if (!parsed.contains(endpoint)) parsed.add(endpoint);
    }
    if (parsed.isEmpty()) {
      throw new IllegalArgumentException("the endpoints must not be empty: give the address of at least one node");
    }
    return List.copyOf(parsed);
  }

  /** Returns the entries of LOCKD_ENDPOINTS or, if there are none, the node on this machine. */
  static List<Endpoint> fromEnvironment(Map<String, String> environment) {
    String list = environment.getOrDefault("LOCKD_ENDPOINTS", "");
    return parseList(list.replace(",", "").isBlank() ? "127.0.0.1" : list);
  }

  boolean isIpAddress() {
    return host.contains(":") || host.matches("[\\d.]+");
  }

  @Override
  public String toString() {
    return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }
}
