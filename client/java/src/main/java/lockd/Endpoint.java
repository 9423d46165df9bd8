package lockd;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The address of a node. */
record Endpoint(String host, int port) {
  private static final int DEFAULT_PORT = 7420;
  private static final Pattern FORMAT = Pattern.compile("(?:\\[([\\w.%-]*:[\\w:.%-]*)]|([\\w.-]+))(?::(\\d{1,5}))?");

  /** Returns null if the text is not an address. */
  static Endpoint parse(String text) {
    Matcher match = FORMAT.matcher(text.strip());
    if (!match.matches()) return null;
    int port = match.group(3) == null ? DEFAULT_PORT : Integer.parseInt(match.group(3));
    return port < 1 || port > 65_535 ? null : new Endpoint(match.group(match.group(1) == null ? 2 : 1), port);
  }

  boolean isIpAddress() {
    return host.contains(":") || host.matches("[\\d.]+");
  }

  @Override
  public String toString() {
    return (host.contains(":") ? "[" + host + "]" : host) + ":" + port;
  }
}
