package lockd;

import java.util.concurrent.CompletableFuture;

/** A request that needs no session. It is repeated on each new link until it has a result. */
final class Read {
  final CompletableFuture<Reply> result = new CompletableFuture<>();
  final LockRequest subject;
  final long startedAt;
  final long deadline;
  /** The message of the last RESOURCE_EXHAUSTED, or null. */
  String overload;

  private final int opcode;
  private final byte[] payload;
  private long retryAt;
  private Link sentOn;

  Read(LockRequest subject, int opcode, byte[] payload, long now, long timeout) {
    this.subject = subject;
    this.opcode = opcode;
    this.payload = payload;
    startedAt = now;
    deadline = now + timeout;
  }

  void fail(LockdException.Reason reason, String cause) {
    result.completeExceptionally(new LockdException(reason, "cannot read " + subject + ": " + cause));
  }

  /** {@code link} may be null. */
  boolean isDue(Link link, long now) {
    return sentOn != link && now >= retryAt && !result.isDone();
  }

  /** Runs {@code onResult} if the reply is final. */
  void send(Link link, long now, Runnable onResult) {
    sentOn = link;
    link.send(opcode, payload, now, (reply, time) -> {
      if (!(reply instanceof Reply.Failure failure)) {
        result.complete(reply);
      } else if (failure.code() == Reply.Failure.RESOURCE_EXHAUSTED) {
        overload = failure.message();
        retryAt = time + failure.retryAfter();
        sentOn = null;
      } else {
        fail(failure.reason(), failure.message());
      }
      if (result.isDone()) onResult.run();
    });
  }
}
