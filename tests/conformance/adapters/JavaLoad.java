import java.time.Duration;
import java.util.Queue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import lockd.Hold;
import lockd.LockRequest;
import lockd.LockdClient;
import lockd.Once;

/** The commands {@code load} and {@code resume} of the Java adapter. Each worker is a thread. */
final class JavaLoad {
  private static final int HOLDS_IN_FLIGHT = 64;

  final BlockingQueue<Integer> resumed = new LinkedBlockingQueue<>();
  private final LockdClient client;
  private final String id;
  private final String operation;
  private final int count;
  private final String names;
  private final String[] mode;
  private final Duration maxHold;
  private final Queue<Hold> holds = new ConcurrentLinkedQueue<>();
  private final AtomicInteger started = new AtomicInteger();
  private final AtomicInteger finished = new AtomicInteger();
  private int passesLeft;

  JavaLoad(LockdClient client, String[] fields) {
    this.client = client;
    id = fields[1];
    operation = fields[3];
    count = Integer.parseInt(fields[4]);
    names = fields[5];
    mode = fields[6].split(":");
    maxHold = Duration.ofMillis(Long.parseLong(fields[7]));
  }

  JavaLoad start() {
    for (int i = 0; i < (operation.equals("hold") ? HOLDS_IN_FLIGHT : count); i++) {
      new Thread(() -> {
        try {
          work();
        } catch (Exception e) {
          JavaAdapter.emit("failed", id, "error", e.toString());
        }
      }).start();
    }
    return this;
  }

  private void work() throws Exception {
    LockRequest request = request(names);
    switch (operation) {
      case "hold" -> {
        for (int number = started.getAndIncrement(); number < count; number = started.getAndIncrement()) {
          holds.add(client.acquire(request(names.replace("#", Integer.toString(number)))).handOn());
          countOne();
        }
      }
      case "observe" -> client.election(names).observe(leader -> leader.ifPresent(present -> countOne()));
      case "mutex" -> {
        for (Lock mutex = client.getLock(names); ; mutex.unlock()) {
          mutex.lock();
          pass();
        }
      }
      default -> {
        for (long round = 0; ; round++) runOne(request, round);
      }
    }
  }

  private void runOne(LockRequest request, long round) throws Exception {
    switch (operation) {
      case "guard" -> {
        Hold hold = client.acquire(request);
        try (hold) {
          pass();
        }
      }
      case "election" -> client.election(names).run("", term -> pass());
      case "once" -> client.once(request, Once.period(Long.toString(round), Duration.ofHours(1)), (hold, key) -> pass());
      default -> throw new IllegalArgumentException("unknown operation: " + operation);
    }
  }

  private LockRequest request(String list) {
    return JavaAdapter.request(list, mode).withMaxHold(maxHold);
  }

  private void countOne() {
    if (finished.incrementAndGet() % count == 0) JavaAdapter.emit("reached", id, Integer.toString(count));
  }

  private synchronized void pass() throws InterruptedException {
    if (passesLeft == 0) {
      JavaAdapter.emit("reached", id, "1");
      passesLeft = resumed.take();
    }
    passesLeft--;
  }
}
