package lockd;

import java.net.ProtocolException;
import java.util.HashMap;
import java.util.Map;

/** The protocol state of one connection: it matches replies to requests, and knows since when a reply is due. */
final class Link {
  private static final long MEMBERS_AGE_MAX = 60 * Clock.SECOND;

  interface Handler {
    void onReply(Reply reply, long now);
  }

  private record Pending(int opcode, Handler handler) {}

  final LeaderFinder.Address address;
  final Connection connection;
  final long dialedAt;
  final int refusals; // of the address, when the dial began
  LeaderFinder.Slot slot;
  long endsAt; // of the dial, unless the hello has arrived
  boolean isAwaited; // The node has begun to answer, and a second dial to its address would not help.
  Reply.Hello hello;
  long keptNode; // the node's id, if a search has kept the connection to poll it
  long heardAt;
  long roundTrip; // an upper estimate, from the times that the hello and Status took
  boolean isAccepted; // The node has accepted the credentials.

  private final Map<Integer, Pending> pending = new HashMap<>();
  private long membersDueAt;
  private int requestId;
  private long owedSince;
  private int owed; // the pending requests, except watches
  private int testId; // of the unanswered ping of testLiveness, or 0

  Link(LeaderFinder.Address address, long now) {
    this(address, new Connection(), now);
  }

  Link(LeaderFinder.Address address, Connection connection, long now) {
    this.address = address;
    this.connection = connection;
    connection.link = this;
    refusals = address.refusals;
    dialedAt = heardAt = now;
  }

  /** Makes the next dial use other credentials. Overlapping dials with the same credentials count once. */
  void onRefused() {
    address.refusals = Math.max(address.refusals, refusals + 1);
  }

  /** Returns the address of the leader to which the node relays, or an empty string. */
  String relayedTo() {
    return hello.isLeader() ? "" : hello.leaderAddress();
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

  /** Sends a Status request, at most once a minute. */
  void requestMembers(long now) {
    if (now < membersDueAt) return;
    membersDueAt = now + MEMBERS_AGE_MAX;
    send(Frame.STATUS, new byte[0], now, (reply, time) -> roundTrip = Math.min(roundTrip, time - now));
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

  /** Returns the time since which the node should have sent something, or NEVER if it owes no reply. */
  long silentSince() {
    return owed == 0 ? Clock.NEVER : Math.max(heardAt, owedSince);
  }
}
