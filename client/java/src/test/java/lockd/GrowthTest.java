package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.TestNode.eventually;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.lang.ref.Reference;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.logging.Logger;
import lockd.TestNode.Worker;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/**
 * Counts how often the timer runs, and how many holds, waiters and reads the client visits. To count visits, a test
 * changes these objects behind the client's back, so that a visit leaves a trace.
 */
public class GrowthTest {
  private static final Logger LOGGER = Logger.getLogger("lockd");
  private static final int MANY = 20;

  @Rule public final Timeout timeout = Timeout.seconds(120);

  private final AtomicInteger readings = new AtomicInteger(); // of the clock; one for each update
  private final AtomicLong slept = new AtomicLong();
  private final Queue<String> warnings = new ConcurrentLinkedQueue<>();
  private final List<Hold> holds = new ArrayList<>();
  private FakeNode node;
  private LockdClient client;
  private Engine engine;

  @Before
  public void connect() throws Exception {
    LOGGER.setFilter(record -> !warnings.add(record.getMessage()));
    node = new FakeNode();
    Clock clock = new Clock(() -> {
      readings.incrementAndGet();
      return System.nanoTime();
    }, () -> System.nanoTime() + slept.get() + Clock.NEVER, () -> -1);
    client = new LockdClient.Builder(Map.of(), clock).endpoints(node.endpoint()).ttl(Duration.ofHours(1))
        .timeout(TestNode.LONG).owner("test").build();
    for (int i = 0; i < MANY; i++) holds.add(client.acquire(exclusive("held/" + i).withMaxHold(Duration.ofHours(1))));
    engine = holds.get(0).state.engine;
  }

  @After
  public void close() throws IOException {
    node.close();
    slept.addAndGet(Duration.ofHours(2).toNanos()); // The client does not wait for an expired session.
    client.close();
    holds.forEach(Hold::closeUnused); // This waits for the warning of their loss.
    LOGGER.setFilter(null);
  }

  /** A renewal or a slow reply adds updates, so one round within the budget is enough. */
  @Test
  public void anIdleHolderWakesAtMostSevenTimesForEachPing() throws Exception {
    eventually(() -> {
      int before = readings.get();
      int pings = await(Frame.PING, 2);
      return readings.get() - before <= 7 * pings;
    });
  }

  @Test
  public void ticksVisitNoHoldBeforeItsMaximumHoldTime() throws Exception {
    for (Hold hold : holds) hold.state.isOverdue(Clock.NEVER); // It stays so.
    awaitTicks();
    assertEquals(0, holds.stream().filter(hold -> hold.state.isLost()).count());
  }

  @Test
  public void ticksDoNotSearchForDroppedHolds() throws Exception {
    for (Hold hold : holds) ((Reference<?>) field(hold.state, "handle")).clear(); // Unlike a collection, it notifies nobody.
    awaitTicks();
    assertFalse(warnings.toString(), warnings.toString().contains("is unreachable"));
  }

  @Test
  public void aLongWaitIsCheckedOnceAndWithoutVisitingTheHolds() throws Exception {
    node.ignoredOpcode = Frame.ACQUIRE;
    for (Hold hold : holds.subList(1, MANY)) hold.state.request = exclusive("trace");
    List<Waiter> waiters = new ArrayList<>();
    for (int i = 0; i < MANY; i++) {
      Waiter waiter = new Waiter(exclusive("held/0").and(exclusive("trace")), engine.settings.clock().now(), Clock.NEVER, List.of());
      waiter.wasQueued = true;
      waiters.add(waiter);
      engine.submit(waiter);
    }
    slept.addAndGet(10 * Clock.SECOND);
    eventually(() -> warnings.toString().contains("which this client itself holds"));
    assertFalse(warnings.toString(), warnings.toString().contains("\"trace\""));
    eventually(() -> checked(waiters) == MANY);
    synchronized (engine) {
      for (Waiter waiter : waiters) waiter.wasCheckedForOwnHolds = false;
    }
    awaitTicks();
    assertEquals(0, checked(waiters));
  }

  @Test
  public void aRequestVisitsNoReads() throws Exception {
    node.ignoredOpcode = Frame.WATCH;
    for (int i = 0; i < MANY; i++) new Worker<>(() -> engine.read(exclusive("a"), Frame.WATCH, new byte[0], Clock.NEVER));
    Collection<?> reads = (Collection<?>) field(engine, "reads");
    eventually(() -> {
      synchronized (engine) {
        return reads.size() == MANY;
      }
    });
    synchronized (engine) { // This stops the timer.
      for (Object read : reads) ((Read) read).result.cancel(false);
      holds.get(0).release();
      assertEquals(MANY, reads.size());
    }
  }

  @Test
  public void aCloseVisitsEachHoldOfItsOwnThreadOnce() {
    AtomicInteger visits = new AtomicInteger();
    @SuppressWarnings("serial")
    Set<List<HoldState>> everyThread = new HashSet<>() {
      @Override
      public boolean contains(Object list) {
        return visits.incrementAndGet() > 0;
      }
    };
    synchronized (engine) {
      for (int update = 0; update < 10; update++) assertFalse(holds.get(0).state.locks.open.hasClosableBesides(everyThread));
    }
    assertTrue(visits + " visits", visits.get() <= MANY);
  }

  private long checked(List<Waiter> waiters) {
    synchronized (engine) {
      return waiters.stream().filter(waiter -> waiter.wasCheckedForOwnHolds).count();
    }
  }

  /** Lets more than a second pass on the client's clock, and then at least one whole tick. */
  private void awaitTicks() throws Exception {
    slept.addAndGet(2 * Clock.SECOND);
    await(Frame.PING, 3);
  }

  /** Waits for so many further requests, and returns how many have arrived. */
  private int await(int opcode, int count) throws Exception {
    int before = Collections.frequency(node.received, opcode);
    eventually(() -> Collections.frequency(node.received, opcode) >= before + count);
    return Collections.frequency(node.received, opcode) - before;
  }

  private static Object field(Object owner, String name) throws ReflectiveOperationException {
    Field field = owner.getClass().getDeclaredField(name);
    field.setAccessible(true);
    return field.get(owner);
  }
}
