package lockd;

import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.stream.BaseStream;

/** Runs a task under a lock. Whichever comes first releases the hold: the task, or the end of its future. */
final class LockedTask<T> {
  private final CompletableFuture<T> result = new CompletableFuture<>();
  private final AtomicBoolean isClaimed = new AtomicBoolean();
  private final Executor executor;
  private final Function<Hold, T> task;

  LockedTask(Executor executor, Function<Hold, T> task) {
    this.executor = executor;
    this.task = task;
  }

  CompletableFuture<T> startAfter(CompletableFuture<Hold> request) {
    result.whenComplete((value, error) -> request.cancel(false));
    request.whenComplete((hold, error) -> {
      if (error != null) {
        result.completeExceptionally(error);
      } else {
        submit(hold);
      }
    });
    return result;
  }

  private void submit(Hold hold) {
    result.whenComplete((value, error) -> {
      if (!isClaimed.getAndSet(true)) hold.state.engine.releaseUnused(hold.state);
    });
    try {
      executor.execute(() -> run(hold));
    } catch (RuntimeException | Error e) {
      result.completeExceptionally(e);
    }
  }

  private void run(Hold hold) {
    if (!hold.isHeld()) result.completeExceptionally(hold.state.lossException());
    if (result.isDone() || isClaimed.getAndSet(true)) return;
    T value;
    try (hold) {
      Acquirer.own(hold.state);
      value = task.apply(hold);
      // Waiting could be a deadlock, because the future may need this lock or this thread.
      if (Arrays.stream(partsOf(value)).anyMatch(LockedTask::isUnfinished)) {
        throw new IllegalStateException("the lock " + OpenHolds.names(List.of(hold.state)) + " cannot protect the "
            + "unfinished future or the stream that the task of supplyLocked has returned; wait for the future or collect "
            + "the stream before returning, or wrap it in an Optional if its work needs no lock");
      }
    } catch (Throwable e) {
      result.completeExceptionally(e);
      return;
    }
    result.complete(value);
  }

  /** Looks only into the JDK's own collections, because reading another one, such as an ORM's, can start a query. */
  private static Object[] partsOf(Object value) {
    if (value instanceof Collection<?> all && all.getClass().getModule() == List.class.getModule()) return all.toArray();
    return value instanceof Object[] all ? all : new Object[] {value};
  }

  private static boolean isUnfinished(Object value) {
    if (value instanceof CompletionStage<?> stage) return !stage.toCompletableFuture().isDone(); // It may lack isDone.
    return value instanceof Future<?> future ? !future.isDone() : value instanceof BaseStream;
  }
}
