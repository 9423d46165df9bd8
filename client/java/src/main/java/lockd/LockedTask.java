package lockd;

import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

/** Runs a task under a lock. Whichever comes first releases the hold: the task, or the end of its future. */
final class LockedTask<T> {
  private static final Set<String> WARNED = ConcurrentHashMap.newKeySet(); // the names of the tasks' classes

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
      if (isUnfinished(value) && WARNED.add(task.getClass().getName())) {
        Threads.log("a task of supplyLocked has returned an unfinished future, whose work continues without the lock "
            + OpenHolds.names(List.of(hold.state)) + "; wait for the future before returning", null);
      }
    } catch (Throwable e) {
      result.completeExceptionally(e);
      return;
    }
    result.complete(value);
  }

  private static boolean isUnfinished(Object value) {
    try {
      return value instanceof Future<?> future && !future.isDone();
    } catch (UnsupportedOperationException e) { // It is a minimal CompletionStage.
      return value instanceof CompletableFuture<?> stage && !stage.toCompletableFuture().isDone();
    }
  }
}
