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

  Link(Engine engine, LeaderFinder.Node node, long now) {
    this.engine = engine;
    this.node = node;
    dialedAt = heardAt = now;
  }

  /** Returns whether a request can be sent without taking the room that releases and renewals need. */
  boolean hasRoom() {
    return pending.size() <= hello.inFlightMax() * 3 / 4;
  }

  void send(int opcode, byte[] payload, long now, Handler handler) {
    if (pending.isEmpty()) owedSince = now;
    requestId = requestId % Integer.MAX_VALUE + 1;
    pending.put(requestId, new Pending(opcode, handler));
    connection.send(Frame.encode(opcode, requestId, payload));
  }

  void dispatch(Frame frame, long now) throws ProtocolException {
    Pending request = pending.remove(frame.requestId());
    if (request == null || request.opcode != frame.opcode()) {
      throw new ProtocolException("the node sent a reply that matches no request");
    }
    request.handler.onReply(frame.reply(), now);
  }

  /** Returns the time since which the node should have sent something, or NEVER if it owes no reply. */
  long silentSince() {
    return pending.isEmpty() ? Clock.NEVER : Math.max(heardAt, owedSince);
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
