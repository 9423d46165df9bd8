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
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeoutException;
import lockd.Hold;
import lockd.LockLostException;
import lockd.LockRequest;
import lockd.LockdClient;
import lockd.LockdException;

/**
 * The adapter for the Java client. Each request is a thread with a try-with-resources block. Interruption cancels it.
 */
public final class JavaAdapter {
  private JavaAdapter() {}

  public static void main(String[] arguments) throws IOException {
    Map<String, LockdClient> clients = new HashMap<>();
    Map<String, Request> requests = new HashMap<>();
    BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    emit("ready");
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] fields = line.split(" ");
      String id = fields[1];
      switch (fields[0]) {
        case "open" -> clients.put(id, open(fields));
        case "acquire" -> {
          requests.put(id, new Request(clients.get(fields[2]), fields));
          requests.get(id).start();
        }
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
    LockdClient.Builder builder = LockdClient.builder().owner(fields[1]).endpoints(fields[2]).ttl(millis(fields[3]))
        .timeout(millis(fields[4]));
    if (!fields[6].equals("-")) {
      builder.tls(Path.of(fields[5]), Path.of(fields[6]), Path.of(fields[7]));
    } else if (!fields[5].equals("-")) {
      builder.tls(Path.of(fields[5]));
    }
    if (!fields[8].equals("-")) builder.tokenFile(Path.of(fields[8]));
    return builder.build();
  }

  private static Duration millis(String field) {
    return Duration.ofMillis(Long.parseLong(field));
  }

  private static void emit(String... fields) {
    System.out.println(String.join(" ", fields).replace('\n', ' '));
  }

  private static final class Request extends Thread {
    final BlockingQueue<String> commands = new LinkedBlockingQueue<>();
    private final LockdClient client;
    private final String id;
    private final LockRequest request;
    private final String wait;

    Request(LockdClient client, String[] fields) {
      this.client = client;
      id = fields[1];
      String[] mode = fields[4].split(":");
      request = Arrays.stream(fields[3].split(",")).map(name -> switch (mode[0]) {
        case "shared" -> LockRequest.shared(name);
        case "update" -> LockRequest.update(name);
        case "permits" -> LockRequest.permits(name, Integer.parseInt(mode[1]), Integer.parseInt(mode[2]));
        default -> LockRequest.exclusive(name);
      }).reduce(LockRequest::and).orElseThrow();
      wait = fields[5];
    }

    @Override
    public void run() {
      try {
        try (Hold hold = wait.equals("-") ? client.acquire(request) : client.acquire(request, millis(wait))) {
          emit("granted", id, Long.toString(hold.token()));
          hold.onLost(() -> emit("lost", id));
          while (nextCommand().equals("check")) emit("checked", id, hold.isHeld() ? "held" : "lost");
        }
        emit("released", id, "ok");
      } catch (LockLostException e) {
        emit("released", id, "lost");
      } catch (InterruptedException e) {
        emit("failed", id, "cancelled");
      } catch (TimeoutException e) {
        emit("failed", id, "timeout", e.getMessage());
      } catch (LockdException e) {
        emit("failed", id, switch (e.reason()) {
          case DENIED -> "denied";
          case UNAVAILABLE -> "unavailable";
          default -> "error";
        }, e.getMessage());
      }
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
