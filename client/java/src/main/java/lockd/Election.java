package lockd;

import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;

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
   * Runs a task whenever this caller is elected, and campaigns again after a loss. If the task returns while it still
   * leads, or throws, this method resigns and does the same.
   *
   * @param value what {@link #leader} returns to others
   * @param task runs in the calling thread
   * @throws InterruptedException if the thread is interrupted
   * @throws LockdException if a campaign fails, for example because the client is closed
   */
  public void run(String value, Task task) throws InterruptedException {
    while (true) {
      Hold term = campaign(value);
      try (term) {
        task.lead(term);
        return;
      } catch (LockLostException e) {
        if (!term.isLost()) throw e; // The task has lost another lock.
      }
    }
  }

  /**
   * {@return the current leader, if there is one} The read is linearizable.
   *
   * @throws InterruptedException if the thread is interrupted
   * @throws LockdException if the read fails
   */
  public Optional<Leader> leader() throws InterruptedException {
    CompletableFuture<Reply> reply = engine.getLock(request.claims.get(0).bytes());
    engine.wakeups.await(reply);
    try {
      return ((Reply.Holder) reply.join()).leader();
    } catch (CompletionException e) {
      LockdException cause = (LockdException) e.getCause();
      throw new LockdException(cause.reason(), "cannot read " + request + ": " + cause.getMessage());
    }
  }
}
