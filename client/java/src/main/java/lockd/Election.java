package lockd;

import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.function.Consumer;

/** Elects one leader among processes. It is an exclusive lock whose value is usually the leader's address. */
public final class Election {
  /**
   * The current leader.
   *
   * @param value the value with which it campaigned
   * @param owner the owner of its session
   * @param token the fencing token of its term
   */
  public record Leader(String value, String owner, long token) {}

  /** The work of a leader. */
  @FunctionalInterface
  public interface Task {
    /**
     * Leads for one term. It must return soon after the term is lost.
     *
     * @param term the leader's hold
     * @throws InterruptedException to resign and end the campaign
     */
    void lead(Hold term) throws InterruptedException;
  }

  private static final long WATCH_MS = 1000;

  private final LockdClient client;
  private final Engine engine;
  private final LockRequest request;

  Election(LockdClient client, Engine engine, String name) {
    this.client = client;
    this.engine = engine;
    request = LockRequest.exclusive(name);
  }

  /**
   * Waits until this caller is elected.
   *
   * @param value what {@link #leader} returns to others
   * @return one term; closing it resigns
   * @throws InterruptedException if the thread is interrupted; it is then no longer a candidate
   */
  public Hold campaign(String value) throws InterruptedException {
    return client.acquire(request.withValue(value));
  }

  /**
   * Runs a task whenever this caller is elected. After a lost term it campaigns again, even if the task has thrown an
   * exception. If the task returns or throws while it still leads, this method resigns and does the same.
   *
   * @param value what {@link #leader} returns to others
   * @param task runs in the calling thread
   * @throws InterruptedException if the thread is interrupted
   * @throws LockdException if a campaign fails, for example because the client is closed
   */
  public void run(String value, Task task) throws InterruptedException {
    while (true) {
      Hold term = campaignInAnyCluster(value);
      try (term) {
        task.lead(term);
      } catch (InterruptedException e) {
        throw e;
      } catch (Exception e) {
        if (!term.state.isLost()) throw e;
        if (!(e instanceof LockLostException)) Threads.warn("campaigning again for " + request + " after an error", e);
      }
      if (!term.state.isLost()) return;
    }
  }

  /**
   * Like {@link #run}, but interrupts the task if its term is lost or the calling thread is interrupted. In both cases,
   * it waits for the task to end before it closes the term.
   *
   * @param value what {@link #leader} returns to others
   * @param task runs in a new thread for each term
   * @throws InterruptedException if the calling thread is interrupted
   * @throws LockdException if a campaign fails, for example because the client is closed
   */
  public void runInterruptibly(String value, Task task) throws InterruptedException {
    run(value, term -> leadInNewThread(term.handOn(), task));
  }

  /**
   * {@return the current leader, if there is one} The read is linearizable. A revoked leader is reported until it
   * confirms the loss or its TTL ends.
   *
   * @throws InterruptedException if the thread is interrupted
   * @throws LockdException if the read fails
   */
  public Optional<Leader> leader() throws InterruptedException {
    return engine.readLock(request, engine.settings.timeout()).leader();
  }

  /**
   * Reports the current leader, and then each change, until the thread is interrupted. It can skip a term that has
   * already ended. It survives failovers and outages, during which the client logs warnings.
   *
   * @param observer runs in the calling thread
   * @throws InterruptedException if the thread is interrupted
   * @throws LockdException if the client is closed, or the cluster refuses a request
   */
  public void observe(Consumer<Optional<Leader>> observer) throws InterruptedException {
    for (Optional<Leader> known = null; !Thread.interrupted(); ) {
      Reply.State state = engine.readLock(request, Clock.NEVER);
      Optional<Leader> leader = state.leader();
      if (!leader.equals(known)) observer.accept(leader);
      known = leader;
      awaitEvent(state.index());
    }
    throw new InterruptedException();
  }

  /** Waits only briefly, because a node that is frozen or cut off reports no events. The next read reveals that. */
  private void awaitEvent(long afterIndex) throws InterruptedException {
    try {
      engine.read(request, Frame.WATCH, Requests.watch(request.claims.get(0).bytes(), afterIndex, WATCH_MS),
          2 * WATCH_MS * Clock.MILLISECOND);
    } catch (LockdException e) {
      if (e.reason() != LockdException.Reason.UNAVAILABLE) throw e;
    }
  }

  /** With a thread of its own, the interrupt for a loss cannot be mistaken for one from the application. */
  private static void leadInNewThread(Hold term, Task task) throws InterruptedException {
    FutureTask<Void> result = new FutureTask<>(() -> {
      Acquirer.own(term.state);
      term.onLost(Thread.currentThread()::interrupt);
      if (term.isHeld()) {
        task.lead(term);
      } else {
        term.closeUnused();
      }
      return null;
    });
    Thread thread = new Thread(result, "lockd-leader");
    thread.start();
    InterruptedException interruption = null;
    while (thread.isAlive()) {
      try {
        thread.join();
      } catch (InterruptedException e) {
        interruption = e;
        thread.interrupt();
      }
    }
    if (interruption != null) throw interruption;
    try {
      result.get();
    } catch (ExecutionException e) {
      if (e.getCause() instanceof RuntimeException cause) throw cause;
      if (e.getCause() instanceof Error cause) throw cause;
      if (!(e.getCause() instanceof InterruptedException cause)) throw new IllegalStateException(e.getCause());
      if (!term.state.isLost()) throw cause;
    }
  }

  /** After a restore, campaigns fail until the client follows the new cluster. */
  private Hold campaignInAnyCluster(String value) throws InterruptedException {
    while (true) {
      try {
        return campaign(value);
      } catch (LockdException e) {
        if (!e.isOtherCluster) throw e;
        Thread.sleep(1000);
      }
    }
  }
}
