package lockd;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;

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
    } catch (Throwable e) {
      result.completeExceptionally(e);
      return;
    }
    result.complete(value);
  }
}
