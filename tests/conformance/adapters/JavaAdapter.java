import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.logging.Logger;
import java.util.stream.Stream;
import lockd.FencedLock;
import lockd.Hold;
import lockd.LockLostException;
import lockd.LockRequest;
import lockd.LockdClient;
import lockd.LockdException;
import lockd.Once;

/**
 * The adapter for the Java client. Each request is a thread with a try-with-resources block. Interruption cancels it.
 */
public final class JavaAdapter {
  private static final Logger LOG = Logger.getLogger("lockd");

  private JavaAdapter() {}

  public static void main(String[] arguments) throws IOException {
    Map<String, LockdClient> clients = new HashMap<>();
    Map<String, Request> requests = new HashMap<>();
    Map<String, JavaLoad> loads = new HashMap<>();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    // A slow log shows whether the client waits for its warnings before the program can exit.
    LOG.setFilter(record -> {
      LockSupport.parkNanos(200_000_000);
      return true;
    });
    emit("ready", "descriptor-limit", "term-options");
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] fields = line.split(" ");
      String id = fields[1];
      switch (fields[0]) {
        case "open" -> clients.put(id, open(fields));
        case "acquire" -> {
          Request request = new Request(id, clients.get(fields[2]), fields[3], fields[4], fields[5], options(fields, 7));
          requests.put(id, request);
          if (request.second != null) requests.put(request.second.id, request.second);
          request.start();
        }
        case "load" -> loads.put(id, new JavaLoad(clients.get(fields[2]), fields).start());
        case "resume" -> loads.get(id).resumed.add(Integer.parseInt(fields[2]));
        case "exit" -> System.exit(0);
        case "cancel" -> requests.get(id).interrupt();
        case "check" -> requests.get(id).commands.add("check");
        case "release" -> requests.get(id).commands.add("release");
        case "close" -> {
          LockdClient client = clients.remove(id);
          new Thread(() -> {
            client.close();
            emit("closed", id);
          }).start();
        }
        default -> throw new IllegalArgumentException("unknown command: " + line);
      }
    }
    System.exit(0);
  }

  private static LockdClient open(String[] fields) {
    LockdClient.Builder builder = LockdClient.builder().owner(fields[1]).endpoints(fields[2]);
    if (!fields[3].equals("0")) {
      builder.ttl(millis(fields[3])).timeout(millis(fields[4])).grace(millis(options(fields, 9).get("grace")));
    }
    if (!fields[6].equals("-")) {
      builder.tls(Path.of(fields[5]), Path.of(fields[6]), Path.of(fields[fields[7].equals("-") ? 6 : 7]));
    } else if (!fields[5].equals("-")) {
      builder.tls(Path.of(fields[5]));
    }
    if (!fields[8].equals("-")) builder.tokenFile(Path.of(fields[8]));
    return builder.build();
  }

  private static Map<String, String> options(String[] fields, int first) {
    Map<String, String> options = new HashMap<>();
    for (int i = first; i < fields.length; i++) options.put(fields[i].split("=")[0], fields[i].split("=")[1]);
    return options;
  }

  private static Duration millis(String field) {
    return field == null ? Duration.ZERO : Duration.ofMillis(Long.parseLong(field));
  }

  static LockRequest request(String names, String[] mode) {
    return Arrays.stream(names.split(",")).map(name -> switch (mode[0]) {
      case "shared" -> LockRequest.shared(name);
      case "update" -> LockRequest.update(name);
      case "permits" -> LockRequest.permits(name, Integer.parseInt(mode[1]), Integer.parseInt(mode[2]));
      default -> LockRequest.exclusive(name);
    }).reduce(LockRequest::and).orElseThrow();
  }

  static void emit(String... fields) {
    System.out.println(String.join(" ", fields).replace('\n', ' '));
  }

  private static final class Request extends Thread {
    final BlockingQueue<String> commands = new LinkedBlockingQueue<>();
    final String id;
    final Request second; // or null
    private final LockdClient client;
    private final String names;
    private final String[] mode;
    private final String wait;
    private final Map<String, String> options;
    private int terms;
    private boolean isInterruptedInWork;

    Request(String id, LockdClient client, String names, String mode, String wait, Map<String, String> options) {
      this.id = id;
      this.client = client;
      this.names = names;
      this.mode = mode.split(":");
      this.wait = wait;
      this.options = options;
      second = Stream.of("nested", "hand-on", "next-term").filter(options::containsKey).findAny()
          .map(key -> new Request(options.get(key), client, names, mode, "-", Map.of())).orElse(null);
    }

    @Override
    public void run() {
      try {
        if (options.containsKey("form")) {
          emit("released", id, runForm());
        } else if (options.containsKey("next-term")) {
          client.election(names).run("", term -> {
            LockLostException loss = (terms++ == 0 ? this : second).guard(term);
            if (loss != null) throw new IllegalStateException(loss);
          });
        } else if (options.containsKey("hand-on")) {
          Hold hold = acquire().handOn();
          new Thread(() -> guard(hold)).start();
          second.run();
        } else {
          guard(acquire());
        }
      } catch (IllegalArgumentException e) {
        emit("failed", id, "invalid", e.getMessage());
      } catch (InterruptedException e) {
        emit("failed", id, "cancelled");
      } catch (TimeoutException e) {
        emit("failed", id, "timeout", e.getMessage());
      } catch (LockdException e) {
        emit("failed", id, switch (e.reason()) {
          case DENIED -> "denied";
          case UNAVAILABLE -> "unavailable";
          case DEADLOCK -> "deadlock";
          case REFUSED -> "invalid";
          default -> "error";
        }, e.getMessage());
      }
      if (options.containsKey("exit")) System.exit(0);
    }

    /** Returns the last word of the event {@code released}. */
    private String runForm() throws InterruptedException, TimeoutException {
      Duration limit = wait.equals("-") ? Duration.ofHours(1) : millis(wait);
      try {
        switch (options.get("form")) {
          case "once" -> client.once(request(), Once.period("1", Duration.ofHours(1)).withWait(limit), (hold, key) -> {
            work(hold);
            end();
          });
          case "election" -> client.election(names).run("", term -> {
            work(term);
            end();
            if (!term.isHeld()) interruptWork(); // Otherwise it would campaign again.
          });
          case "future" -> client.supplyLocked(request(), limit, Runnable::run, hold -> {
            emit("granted", id, Long.toString(hold.token()));
            return new CompletableFuture<>();
          }).get();
          case "mutex" -> runWithMutex(client.getLock(names), limit);
          default -> {
            try (Hold hold = options.get("form").equals("handed-on") ? acquireInAnotherThread() : acquire()) {
              work(hold);
              end();
            }
          }
        }
        return "ok";
      } catch (LockLostException e) {
        return "lost";
      } catch (ExecutionException | ArithmeticException e) {
        return options.get("form").equals("future") && e.getCause() instanceof IllegalStateException ? "refused" : "ok";
      } catch (InterruptedException e) {
        if (!isInterruptedInWork) throw e;
        return options.containsKey("end") ? "ok" : "lost";
      }
    }

    private void runWithMutex(FencedLock mutex, Duration limit) throws InterruptedException, TimeoutException {
      if (!mutex.tryLock(limit.toMillis(), TimeUnit.MILLISECONDS)) throw new TimeoutException("the mutex is busy");
      try {
        emit("granted", id, Long.toString(mutex.getFence()));
        mutex.onLost(() -> emit("lost", id));
        answerChecks(mutex::isLockedByCurrentThread);
        end();
      } finally {
        mutex.unlock();
      }
    }

    /** Ends the work as the option {@code end} asks. */
    private void end() throws InterruptedException {
      if ("interrupt".equals(options.get("end"))) interruptWork();
      if (options.containsKey("end")) throw new ArithmeticException("the work has failed");
    }

    private void interruptWork() throws InterruptedException {
      isInterruptedInWork = true;
      throw new InterruptedException();
    }

    private Hold acquire() throws InterruptedException, TimeoutException {
      return wait.equals("-") ? client.acquire(request()) : client.acquire(request(), millis(wait));
    }

    private Hold acquireInAnotherThread() throws InterruptedException, ExecutionException {
      FutureTask<Hold> task = new FutureTask<>(() -> acquire().handOn());
      new Thread(task).start();
      return task.get();
    }

    private LockRequest request() {
      return JavaAdapter.request(names, mode).withMaxHold(millis(options.get("max-hold")))
          .withAtLeast(millis(options.get("at-least"))).withLockDelay(millis(options.get("lock-delay")));
    }

    /** The code under the lock. */
    private void work(Hold hold) {
      emit("granted", id, Long.toString(hold.token()));
      hold.onJeopardy(() -> {
        if (hold.isHeld()) emit("jeopardy", id); // A loss runs the callback too, which is no warning.
      });
      hold.onLost(() -> emit("lost", id));
      if (options.containsKey("nested")) second.run();
      answerChecks(hold::isHeld);
    }

    private void answerChecks(BooleanSupplier isHeld) {
      while (nextCommand().equals("check")) emit("checked", id, isHeld.getAsBoolean() ? "held" : "lost");
    }

    /** Returns the loss, or null. */
    private LockLostException guard(Hold hold) {
      try (hold) {
        work(hold);
      } catch (LockLostException e) {
        emit("released", id, "lost");
        return e;
      }
      emit("released", id, "ok");
      return null;
    }

    private String nextCommand() {
      while (true) {
        try {
          return commands.take();
        } catch (InterruptedException e) {
          // The cancellation came after the grant.
        }
      }
    }
  }
}
