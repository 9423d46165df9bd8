package lockd;

import java.io.IOException;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Remembers the IP addresses of one endpoint. Each look-up runs in its own thread, so that a name server that fails or
 * hangs does not stop the renewal of locks. Any thread may use it.
 */
final class Resolver {
  // How long a look-up can delay dials if an earlier one has succeeded.
  private static final long REFRESH_TIMEOUT = 100 * Clock.MILLISECOND;

  private record Query(long startedAt, CountDownLatch done) {}

  private final Endpoint endpoint;
  private Query latest;
  private volatile List<InetAddress> known;
  private volatile String error = "cannot start the look-up";

  Resolver(Endpoint endpoint) {
    this.endpoint = endpoint;
  }

  /** Starts the first look-up, because the name server may be down when the client has to dial. It does not block. */
  synchronized void prefetch() {
    if (latest == null && !endpoint.isIpAddress()) query();
  }

  /** Returns the current IP addresses, or the last known ones. It blocks, so a dial's thread calls it. */
  List<InetAddress> resolve() throws IOException {
    if (endpoint.isIpAddress()) return List.of(InetAddress.getAllByName(endpoint.host()));
    Query query = query();
    try {
      query.done.await(known == null ? Clock.NEVER : query.startedAt + REFRESH_TIMEOUT - System.nanoTime(),
          TimeUnit.NANOSECONDS);
    } catch (InterruptedException e) {
      throw new IOException("the look-up was interrupted", e);
    }
    if (known == null) throw new UnknownHostException(error);
    return known;
  }

  /** Returns the look-up that is in progress, or starts one. */
  private synchronized Query query() {
    if (latest != null && latest.done.getCount() > 0) return latest;
    Query query = new Query(System.nanoTime(), new CountDownLatch(1));
    if (!Threads.tryStart(Threads.NEW, () -> lookUp(query))) query.done.countDown();
    latest = query;
    return query;
  }

  private void lookUp(Query query) {
    try {
      known = List.of(InetAddress.getAllByName(endpoint.host()));
    } catch (UnknownHostException e) {
      // If the JVM has cached the failure, its message is only the name.
      error = "cannot resolve the host name " + e.getMessage();
    } finally {
      query.done.countDown();
    }
  }
}
