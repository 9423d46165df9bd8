package lockd;

import java.util.IdentityHashMap;
import java.util.Map;

/** Makes lost sessions expire in the cluster, which would keep them for another TTL after an outage. */
final class LostSessions {
  private final Map<byte[], Link> requests = new IdentityHashMap<>(); // with the link that owes the reply, or null
  private long pausedUntil = -Clock.NEVER;

  /** The session's lease must be over, and all of its holds closed. */
  void add(byte[] request) {
    requests.put(request, null);
  }

  boolean isEmpty() {
    return requests.isEmpty();
  }

  void clear() {
    requests.clear();
  }

  /** Sends the requests that are due. */
  void send(Link link, long now) {
    if (isEmpty() || now < pausedUntil) return;
    requests.replaceAll((request, sentOn) -> {
      if (sentOn != link) link.send(Frame.ABANDON, request, now, (reply, time) -> onReply(request, reply, time));
      return link;
    });
  }

  private void onReply(byte[] request, Reply reply, long now) {
    if (reply instanceof Reply.Failure failure && failure.code() == Reply.Failure.RESOURCE_EXHAUSTED) {
      add(request);
      pausedUntil = now + failure.retryAfter();
    } else {
      requests.remove(request);
    }
  }
}
