import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.LongAdder;
import lockd.Hold;
import lockd.LockRequest;
import lockd.LockdClient;

/** Runs lockbench's uncontended workload: each worker locks and releases one of its own 16 names, again and again. */
public final class JavaBenchmark {
  private static final String USAGE = "usage: JavaBenchmark [--endpoints HOST:PORT,...] [--in-flight 64] [--seconds 5] "
      + "[--warm-up 15] [--api async|threads]";
  private static final int NAMES_PER_WORKER = 16;

  private final LockdClient client;
  private final LongAdder cycles = new LongAdder();
  private volatile boolean isStopping;

  private JavaBenchmark(LockdClient client) {
    this.client = client;
  }

  public static void main(String[] arguments) throws InterruptedException {
    try {
      Map<String, String> flags = parse(arguments);
      LockdClient.Builder builder = LockdClient.builder();
      if (!flags.get("--endpoints").isEmpty()) builder.endpoints(flags.get("--endpoints"));
      int inFlight = Integer.parseInt(flags.get("--in-flight"));
      double seconds = Double.parseDouble(flags.get("--seconds"));
      double warmUp = Double.parseDouble(flags.get("--warm-up"));
      if (inFlight < 1 || !(seconds > 0) || !(warmUp >= 0)
          || !List.of("async", "threads").contains(flags.get("--api"))) {
        throw new IllegalArgumentException("a value is out of range");
      }
      try (LockdClient client = builder.build()) {
        new JavaBenchmark(client).run(flags.get("--api"), inFlight, warmUp, seconds);
      }
    } catch (IllegalArgumentException e) {
      System.err.println(e.getMessage() + "\n" + USAGE);
      System.exit(2);
    } catch (ExecutionException e) {
      System.err.println(e.getCause().getMessage());
      System.exit(1);
    }
  }

  private static Map<String, String> parse(String[] arguments) {
    Map<String, String> flags = new HashMap<>(
        Map.of("--endpoints", "", "--in-flight", "64", "--seconds", "5", "--warm-up", "15", "--api", "async"));
    for (int i = 0; i < arguments.length; i++) {
      String[] parts = arguments[i].split("=", 2);
      if (!flags.containsKey(parts[0])) throw new IllegalArgumentException("unknown flag " + parts[0]);
      if (parts.length == 1 && i + 1 == arguments.length) {
        throw new IllegalArgumentException(parts[0] + " needs a value");
      }
      flags.put(parts[0], parts.length == 2 ? parts[1] : arguments[++i]);
    }
    return flags;
  }

  private void run(String api, int inFlight, double warmUp, double seconds)
      throws InterruptedException, ExecutionException {
    String prefix = "bench/" + ProcessHandle.current().pid() + "/";
    // Fails early.
    client.acquireAsync(LockRequest.exclusive(prefix), Duration.ZERO).thenCompose(Hold::closeAsync).get();
    CompletableFuture<?>[] workers = new CompletableFuture<?>[inFlight];
    for (int worker = 0; worker < inFlight; worker++) {
      List<String> names = new ArrayList<>();
      for (int i = 0; i < NAMES_PER_WORKER; i++) names.add(prefix + (worker * NAMES_PER_WORKER + i));
      CompletableFuture<Void> done = new CompletableFuture<>();
      workers[worker] = done;
      if (api.equals("async")) {
        cycleAsync(names, done);
      } else {
        Thread thread = new Thread(() -> cycleBlocking(names, done));
        thread.setDaemon(true);
        thread.start();
      }
    }
    CompletableFuture<Object> firstFailure = CompletableFuture.anyOf(workers);
    pause(firstFailure, warmUp);
    cycles.reset();
    long cpuBefore = cpuNanos();
    long start = System.nanoTime();
    pause(firstFailure, seconds);
    long count = cycles.sum();
    double elapsed = (System.nanoTime() - start) / 1e9;
    double cpuMicros = (cpuNanos() - cpuBefore) / 1e3;
    isStopping = true;
    CompletableFuture.allOf(workers).get();
    System.out.printf(Locale.ROOT,
        "{\"client\": \"java\", \"api\": \"%s\", \"in_flight\": %d, \"seconds\": %.3f, \"cycles\": %d, "
        + "\"cycles_per_s\": %.1f, \"client_cpu_us_per_cycle\": %.2f}%n",
        api, inFlight, elapsed, count, count / elapsed, cpuMicros / Math.max(count, 1));
  }

  private void cycleAsync(List<String> names, CompletableFuture<Void> done) {
    client.acquireAsync(pick(names)).thenCompose(Hold::closeAsync).whenComplete((nothing, error) -> {
      cycles.increment();
      if (error != null) {
        done.completeExceptionally(error);
      } else if (isStopping) {
        done.complete(null);
      } else {
        cycleAsync(names, done);
      }
    });
  }

  private void cycleBlocking(List<String> names, CompletableFuture<Void> done) {
    try {
      for (; !isStopping; cycles.increment()) client.acquire(pick(names)).close();
      done.complete(null);
    } catch (InterruptedException | RuntimeException e) {
      done.completeExceptionally(e);
    }
  }

  private static LockRequest pick(List<String> names) {
    return LockRequest.exclusive(names.get(ThreadLocalRandom.current().nextInt(names.size())));
  }

  private static void pause(CompletableFuture<Object> failure, double seconds)
      throws InterruptedException, ExecutionException {
    try {
      failure.get((long) (seconds * 1e9), TimeUnit.NANOSECONDS);
    } catch (TimeoutException expected) {
      // No worker has failed.
    }
  }

  private static long cpuNanos() {
    return ProcessHandle.current().info().totalCpuDuration().orElse(Duration.ZERO).toNanos();
  }
}
