package lockd;

import static lockd.Clock.NEVER;

import java.net.ProtocolException;
import java.util.HashMap;
import java.util.Map;

/** The protocol state of one connection: it matches replies to requests, and knows since when a reply is due. */
final class Link {
  /** Of a link in the pool. While it is ANSWERED, the pool has yet to look at the hello. */
  enum State { DIALING, CONNECTED, ANSWERED, SPARE, POLLED }

  interface Handler {
    void onReply(Reply reply, long now);
  }

  private record Pending(int opcode, Handler handler) {}

  final Address address;
  final Connection connection;
  final boolean isQuiet; // It was dialed as a spare, so it logs nothing and leaves a search's choice of credentials alone.
  final long dialedAt;
  final int refusals; // of the address, when the dial began
  Reply.Hello hello; // the last one, or null
  long node; // before the hello, the expected one or zero
  long heardAt;
  long roundTrip; // an upper estimate, from the times that the hello and Status took
  boolean isReused; // It has waited in the pool, so its credentials may be outdated.
  boolean isAccepted; // The node has accepted the credentials.

  // Only the pool uses these.
  State state = State.DIALING;
  long since; // when it was dialed or polled
  long dueAt = NEVER; // when to poll it if it is a spare, and otherwise when to close it
  long overdueAt = NEVER; // From then on, it counts as absent.
  long relayAt = -NEVER; // until when it must not relay to the leader that it has failed to reach
  boolean isShort; // the last dial that its address may have
  boolean isAwaited; // A second dial to its address would not help.
  boolean isUnheard; // It is a spare, and has not answered in this search.
  boolean isOutdated; // A connection with newer credentials should replace it.
  boolean isSuccessor; // It should replace the link in use.

  private final Map<Integer, Pending> pending = new HashMap<>();
  private long membersDueAt;
  private int requestId;
  private long owedSince;
  private int owed; // the pending requests, except watches
  private int testId; // of the unanswered ping of testLiveness, or 0

  Link(Address address, Connection connection, boolean isQuiet, long now) {
    this.address = address;
    this.connection = connection;
    this.isQuiet = isQuiet;
    connection.link = this;
    refusals = isQuiet ? address.spareRefusals : address.refusals;
    dialedAt = heardAt = since = now;
  }

  /** Returns a spare for the same connection, without the pending requests. */
  Link renewed(long now) {
    Link link = new Link(address, connection, isQuiet, now);
    link.hello = hello;
    link.node = node;
    link.roundTrip = roundTrip;
    link.state = State.SPARE;
    link.dueAt = now;
    return link;
  }

  /** Returns whether the dial waits for this process rather than for the node, and has not done so for too long. */
  boolean isPreparing(long now) {
    return connection.stage == Connection.Stage.PREPARING && now < dialedAt + 2 * Timers.DIAL_TIMEOUT;
  }

  void poll(long patience, long now) {
    state = State.POLLED;
    since = now;
    overdueAt = now + patience;
    dueAt = now + Timers.POLL_TIMEOUT + roundTrip;
    connection.sendPoll();
  }

  void onHello(Reply.Hello reply, long now) {
    isReused = hello != null;
    if (isReused && reply.leaderId() != hello.leaderId()) relayAt = -NEVER;
    hello = reply;
    node = reply.nodeId();
    if (!isReused) {
      address.node = node;
      roundTrip = Math.min((now - dialedAt) / 2, Timers.ROUND_TRIP_MAX);
    }
    state = State.ANSWERED;
    dueAt = overdueAt = NEVER;
    isUnheard = false;
    heardAt = now;
  }

  /** Makes the next dial of its kind use other credentials. Overlapping dials with the same credentials count once. */
  void onRefused() {
    if (isQuiet) {
      address.spareRefusals = Math.max(address.spareRefusals, refusals + 1);
    } else {
      address.refusals = Math.max(address.refusals, refusals + 1);
    }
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
    membersDueAt = now + Timers.MEMBERS_AGE;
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
    return owed == 0 ? NEVER : Math.max(heardAt, owedSince);
  }
}
