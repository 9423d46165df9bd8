package lockd;

import java.net.ProtocolException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The protocol state of one connection: it matches replies to requests, and knows since when a reply is due. */
final class Link implements Connection.Listener {
  interface Handler {
    void onReply(Reply reply, long now);
  }

  private record Pending(int opcode, Handler handler) {}

  final LeaderFinder.Node node;
  final Connection connection = new Connection(this);
  final long dialedAt;
  Reply.Hello hello;
  long heardAt;
  long roundTrip; // an estimate, from the time that the hello took
  boolean isAccepted; // The node has accepted the credentials.

  private final Engine engine;
  private final Map<Integer, Pending> pending = new HashMap<>();
  private int requestId;
  private long owedSince;
  private int owed; // the pending requests, except watches
  private int testId; // of the unanswered ping of testLiveness, or 0
  private long recheckPause = 2 * Clock.SECOND;
  private long recheckAt;

  Link(Engine engine, LeaderFinder.Node node, long now) {
    this.engine = engine;
    this.node = node;
    dialedAt = heardAt = now;
    recheckAt = now + recheckPause;
  }

  /** Returns whether a request can be sent without taking the room that releases and renewals need. */
  boolean hasRoom() {
    return pending.size() <= hello.inFlightMax() * 3 / 4;
  }

  void send(int opcode, byte[] payload, long now, Handler handler) {
    if (opcode != Frame.WATCH && owed++ == 0) owedSince = now;
    requestId = requestId % Integer.MAX_VALUE + 1;
    pending.put(requestId, new Pending(opcode, handler));
    connection.send(Frame.encode(opcode, requestId, payload));
  }

  void dispatch(Frame frame, long now) throws ProtocolException {
    Pending request = pending.remove(frame.requestId());
    if (request == null || request.opcode != frame.opcode()) {
      throw new ProtocolException("the node sent a reply that matches no request");
    }
    if (request.opcode != Frame.WATCH) owed--;
    if (pending.isEmpty()) connection.onAllAnswered();
    request.handler.onReply(frame.reply(), now);
  }

  /** Tells a leader with a slow disk from a dead one: a leader refuses a ping without a session at once. */
  void testLiveness(long now) {
    if (testId != 0) return;
    send(Frame.PING, Requests.ping(0, 0, 0), now, (reply, time) -> testId = 0);
    testId = requestId;
  }

  boolean answersTest(Frame frame) {
    return testId != 0 && frame.requestId() == testId;
  }

  /** Returns whether a search for a better link is due, and if so postpones the next one. */
  boolean takeRecheck(long now) {
    if (now < recheckAt) return false;
    recheckPause = Math.min(2 * recheckPause, 30 * Clock.SECOND);
    recheckAt = now + recheckPause;
    return true;
  }

  /** Returns the time since which the node should have sent something, or NEVER if it owes no reply. */
  long silentSince() {
    return owed == 0 ? Clock.NEVER : Math.max(heardAt, owedSince);
  }

  @Override
  public void onFrames(List<Frame> frames) {
    engine.onFrames(this, frames);
  }

  @Override
  public void onFailure(Exception error) {
    engine.onFailure(this, error);
  }
}
