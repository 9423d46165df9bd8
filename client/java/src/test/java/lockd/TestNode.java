package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.net.ConnectException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.junit.rules.ExternalResource;

/** A real node on loopback. LOCKD_BIN is the folder with lockd and lockctl. */
public final class TestNode extends ExternalResource {
  static final Duration LONG = Duration.ofSeconds(60);

  Path folder;
  int port;
  private final List<String> command = new ArrayList<>();
  private final List<DatagramSocket> reservations = new ArrayList<>();
  private Process process;

  @Override
  protected void before() throws IOException {
    // Syncs in memory are fast.
    Path memory = Path.of("/dev/shm");
    folder = Files.createTempDirectory(Files.isWritable(memory)
        ? memory : Path.of(System.getProperty("java.io.tmpdir")), "lockd");
    port = freePort();
    command.addAll(List.of(program("lockd"), "--data-dir=data", "--segment-bytes=1MiB", "--client-listen=" + endpoint(),
        "--peer-listen=127.0.0.1:" + freePort(), "--http-listen=127.0.0.1:" + freePort()));
  }

  @Override
  protected void after() {
    kill();
    reservations.forEach(DatagramSocket::close);
    try (Stream<Path> files = Files.walk(folder)) {
      files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  /** Starts the node, or restarts it with its data, and waits until it listens. */
  void start(String... flags) throws Exception {
    kill();
    ProcessBuilder builder = builder(Stream.concat(command.stream(), Stream.of(flags)).toList());
    builder.environment().put("LOCKD_DISK_RESERVE", "0"); // A flag overrides it.
    process = builder.redirectOutput(folder.resolve("log").toFile()).start();
    eventually(() -> {
      assertTrue(Files.readString(folder.resolve("log")), process.isAlive());
      try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
        return socket.isConnected();
      } catch (ConnectException e) {
        return false;
      }
    });
  }

  void kill() {
    if (process != null) process.destroyForcibly().onExit().join();
  }

  String endpoint() {
    return "127.0.0.1:" + port;
  }

  LockdClient.Builder client() {
    return client(Clock.SYSTEM);
  }

  LockdClient.Builder client(Clock clock) {
    return new LockdClient.Builder(Map.of(), clock).endpoints(endpoint()).ttl(LONG).timeout(LONG).owner("test");
  }

  /** Runs a program in the node's folder, and returns its output. */
  String run(String... words) throws IOException, InterruptedException {
    Process tool = builder(List.of(words)).start();
    String output = new String(tool.getInputStream().readAllBytes(), UTF_8);
    assertEquals(output, 0, tool.waitFor());
    return output;
  }

  String lockctl(String... words) throws IOException, InterruptedException {
    return run(Stream.concat(Stream.of(program("lockctl"), "--timeout=60s", "--endpoints=" + endpoint()),
        Stream.of(words))
        .toArray(String[]::new));
  }

  void awaitWaiters(String name, int count) throws Exception {
    eventually(() -> lockctl("get", name, "--json").matches("(?s).*\"waiters\": ?\"?" + count + "\\b.*"));
  }

  static String program(String name) {
    String folder =
        Objects.requireNonNull(System.getenv("LOCKD_BIN"), "set LOCKD_BIN to the folder with lockd and lockctl");
    return Path.of(folder, name).toAbsolutePath().toString();
  }

  static void eventually(Callable<Boolean> condition) throws Exception {
    for (long end = System.nanoTime() + LONG.toNanos(); !condition.call(); Thread.sleep(20)) {
      assertTrue("the condition did not become true", System.nanoTime() < end);
    }
  }

  static boolean isAvailable(LockdClient client, LockRequest request) throws InterruptedException {
    try {
      client.acquire(request, Duration.ZERO).close();
      return true;
    } catch (TimeoutException e) {
      return false;
    }
  }

  /** A task that runs in its own thread. */
  static final class Worker<T> extends FutureTask<T> {
    final Thread thread = new Thread(this);

    Worker(Callable<T> task) {
      super(task);
      thread.setDaemon(true);
      thread.start();
    }
  }

  private ProcessBuilder builder(List<String> words) {
    ProcessBuilder builder = new ProcessBuilder(words).directory(folder.toFile()).redirectErrorStream(true);
    builder.environment().keySet().removeIf(name -> name.startsWith("LOCKD_"));
    return builder;
  }

  /** As in the Python tests, a UDP socket reserves the number. */
  private int freePort() throws IOException {
    for (int attempt = 1; ; attempt++) {
      int candidate = ThreadLocalRandom.current().nextInt(8000, 10_000);
      try {
        reservations.add(new DatagramSocket(candidate, InetAddress.getLoopbackAddress()));
        new ServerSocket(candidate, 1, InetAddress.getLoopbackAddress()).close();
        return candidate;
      } catch (IOException e) {
        if (attempt == 100) throw e;
      }
    }
  }
}
