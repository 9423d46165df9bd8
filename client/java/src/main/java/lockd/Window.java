package lockd;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.function.UnaryOperator;

/** Numbers the mutations of a session and repeats them, so that each takes effect exactly once. */
final class Window {
  static final int SIZE = 1024;
  private static final int ACKNOWLEDGEMENTS_MAX = 1024;

  static final class Mutation {
    final int opcode;
    final long createdAt;
    /** Makes the payload from its head. */
    final UnaryOperator<byte[]> encoder;
    /** Receives the final reply. */
    final Link.Handler handler;
    long sequence;
    private byte[] payload; // Every repetition sends the same bytes.

    Mutation(int opcode, long createdAt, UnaryOperator<byte[]> encoder, Link.Handler handler) {
      this.opcode = opcode;
      this.createdAt = createdAt;
      this.encoder = encoder;
      this.handler = handler;
    }
  }

  long sessionId;
  /** The message of a recent RESOURCE_EXHAUSTED, or empty. */
  String overload = "";
  private final Map<Long, Mutation> unanswered = new LinkedHashMap<>();
  private final TreeSet<Long> repeats = new TreeSet<>();
  private final ArrayDeque<Long> receivedOutcomes = new ArrayDeque<>();
  private long last;
  private long pausedUntil;

  boolean isEmpty() {
    return unanswered.isEmpty();
  }

  boolean isAnswered(Mutation mutation) {
    return mutation.sequence != 0 && !unanswered.containsKey(mutation.sequence);
  }

  boolean isPaused(long now) {
    return now < pausedUntil;
  }

  long room() {
    return answeredThrough() + SIZE - last;
  }

  long nextSequence() {
    return last + 1;
  }

  Mutation oldest() {
    return unanswered.values().iterator().next();
  }

  void send(Link link, Mutation mutation, long now) {
    byte[] head = Requests.mutation(sessionId, last + 1, answeredThrough(), takeReceivedOutcomes());
    mutation.payload = mutation.encoder.apply(head);
    mutation.sequence = ++last;
    unanswered.put(last, mutation);
    transmit(link, mutation, now);
  }

  void sendRepeats(Link link, long now) {
    while (!repeats.isEmpty() && !isPaused(now)) {
      Mutation mutation = unanswered.get(repeats.pollFirst());
      if (mutation != null) transmit(link, mutation, now);
    }
  }

  void onAttached() {
    repeats.addAll(unanswered.keySet());
    pausedUntil = 0;
  }

  /** Stops waiting for a reply, because the result has arrived in another way. */
  void settle(long sequence) {
    unanswered.remove(sequence);
  }

  /** Lets the cluster forget the outcome of a queued acquire. */
  void acknowledge(long acquireId) {
    receivedOutcomes.add(acquireId);
  }

  List<Long> takeReceivedOutcomes() {
    if (receivedOutcomes.isEmpty()) return List.of();
    List<Long> taken = new ArrayList<>();
    while (!receivedOutcomes.isEmpty() && taken.size() < ACKNOWLEDGEMENTS_MAX) taken.add(receivedOutcomes.poll());
    return taken;
  }

  private long answeredThrough() {
    return unanswered.isEmpty() ? last : oldest().sequence - 1;
  }

  private void transmit(Link link, Mutation mutation, long sentAt) {
    link.send(mutation.opcode, mutation.payload, sentAt, (reply, now) -> {
      if (!unanswered.containsKey(mutation.sequence)) return;
      if (reply instanceof Reply.Failure failure && failure.code() == Reply.Failure.RESOURCE_EXHAUSTED) {
        overload = failure.message();
        repeats.add(mutation.sequence);
        pausedUntil = now + failure.retryAfter();
        return;
      }
      if (mutation.opcode == Frame.ACQUIRE) overload = "";
      settle(mutation.sequence);
      mutation.handler.onReply(reply, now);
    });
  }
}
