package lockd;

import java.io.IOException;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/** The messages that a node sends. */
sealed interface Reply {
  /** A member, or a hint at the leader. Unknown parts are 0 or empty. */
  record Node(long id, String address) {}

  record Hello(long clusterId, long nodeId, long leaderId, String leaderAddress, long features, long inFlightMax,
      long featureLevel, String principal) implements Reply {
    boolean isLeader() {
      return nodeId == leaderId;
    }

    Node leader() {
      return new Node(leaderId, leaderAddress);
    }

    /** A session belongs to its principal, if it has one. */
    boolean maySucceed(Hello used) {
      return leaderId != 0 && !principal.isEmpty() && (principal.equals(used.principal) || used.principal.isEmpty());
    }

    boolean offers(int feature) {
      return (features & feature) != 0;
    }
  }

  /** An Error, a Reason, or a NotLeader push. In a Reason, {@code leader} is null. */
  record Failure(long code, String message, Node leader, long retryAfter, boolean isLimit) implements Reply {
    static final int INVALID_ARGUMENT = 1;
    static final int NOT_LEADER = 2;
    static final int RESOURCE_EXHAUSTED = 3;
    static final int SESSION_ENDED = 4;
    static final int STALE_EPOCH = 5;
    static final int BAD_SEQUENCE = 7;
    static final int WRONG_SECRET = 8;
    static final int UNAVAILABLE = 9;
    static final int PROTOCOL = 10;
    static final int WRONG_CLUSTER = 11;
    static final int PERMISSION_DENIED = 14;

    boolean isRefusal() {
      return code == INVALID_ARGUMENT || code == PERMISSION_DENIED;
    }

    /** Returns whether the connection is still good. Only a late attach of this client can cause STALE_EPOCH. */
    boolean onlyDetaches() {
      return code == NOT_LEADER || code == UNAVAILABLE || code == STALE_EPOCH;
    }

    /** Returns whether the client must reconnect and repeat its requests. That includes unknown codes. */
    boolean needsReconnect() {
      return !isRefusal() && code != RESOURCE_EXHAUSTED && code != SESSION_ENDED && code != BAD_SEQUENCE
          && code != WRONG_SECRET;
    }

    LockdException.Reason reason() {
      if (code == RESOURCE_EXHAUSTED) return LockdException.Reason.UNAVAILABLE;
      return code == PERMISSION_DENIED ? LockdException.Reason.DENIED : LockdException.Reason.REFUSED;
    }
  }

  /** The reply to an open, an attach or a keep-alive. Fields that it does not have are 0 or empty. */
  record Renewal(long sessionId, long epoch, List<Outcome> outcomes, List<Long> revoked, long clusterTimeMs)
      implements Reply {}

  /** The interval, in nanoseconds, is 0 unless the leader has many clients. */
  record Pinged(long waiterInterval) implements Reply {}

  /** In the order of AcquireResult, from 1. */
  enum Result { GRANTED, QUEUED, BUSY, TIMED_OUT, CANCELLED, LIMIT, DEADLOCK, NO_HOLD }

  /** The result of an acquire. The two ids are 0 in a direct reply. */
  record Outcome(long sessionId, long acquireId, Result result, Grant grant, String limit) implements Reply {}

  /** {@code timestamp} is the leader's time of day when it sent the grant, or 0 if it is unknown. */
  record Grant(long token, long fenceFloor, Hold.Previous previous, long clusterTimeMs, long timestamp) {}

  record Released(boolean wasHeld) implements Reply {}

  record Marked(long sessionId, List<Long> revoked) implements Reply {}

  record Ended(long sessionId, boolean isByOperator) implements Reply {}

  /** A revoked hold is not among the holders, but it still leads, because its work may be running. */
  record State(LockInfo lock, Optional<Election.Leader> leader, long index) implements Reply {}

  record Members(long nodeId, long leaderId, String version, List<Node> members) implements Reply {}

  /** A reply without content that matters. */
  record Done() implements Reply {}

  static Reply parse(int opcode, boolean isError, Fields it) throws IOException {
    if (isError) return error(it);
    return switch (opcode) {
      case Frame.HELLO -> hello(it);
      case Frame.REASON -> new Failure(it.number(Pb.Reason.CODE), it.text(Pb.Reason.MESSAGE), null, 0, false);
      case Frame.NOT_LEADER -> new Failure(Failure.NOT_LEADER, "the node is no longer the leader",
          hint(it.message(Pb.NotLeader.LEADER)), 0, false);
      case Frame.OPEN -> new Renewal(it.id(Pb.OpenSessionReply.SESSION_ID), it.number(Pb.OpenSessionReply.EPOCH),
          List.of(), List.of(), clusterTime(it, Pb.OpenSessionReply.STAMP));
      case Frame.ATTACH -> attached(it);
      case Frame.KEEP_ALIVE -> new Renewal(0, 0, List.of(), revoked(it.message(Pb.KeepAliveReply.MARKS)),
          clusterTime(it, Pb.KeepAliveReply.STAMP));
      case Frame.ACQUIRE -> outcome(0, 0, it, Pb.AcquireReply.RESULT, Pb.AcquireReply.GRANT,
          Pb.AcquireReply.LIMIT_NAME, Pb.AcquireReply.LIMIT_MESSAGE);
      case Frame.OUTCOME -> outcome(it);
      case Frame.RELEASE ->
          new Released(it.choice(Pb.ReleaseReply.RESULT, Pb.ReleaseResult.STALE) == Pb.ReleaseResult.RELEASED);
      case Frame.CANCEL -> it.choice(Pb.CancelReply.RESULT, Pb.CancelResult.ENDED) == Pb.CancelResult.TOO_LATE
          ? outcome(it.message(Pb.CancelReply.OUTCOME)) : new Done();
      case Frame.HOLD_MARKED -> new Marked(it.id(Pb.HoldMarked.SESSION_ID), revoked(it.message(Pb.HoldMarked.MARKS)));
      case Frame.SESSION_ENDED -> new Ended(it.id(Pb.SessionEnded.SESSION_ID),
          it.number(Pb.SessionEnded.REASON) == Pb.SessionEndReason.REVOKED);
      case Frame.GET_LOCK -> state(it.message(Pb.GetLockReply.LOCK),
          it.message(Pb.GetLockReply.STAMP).number(Pb.Stamp.APPLIED_INDEX));
      case Frame.STATUS -> members(it);
      case Frame.PING -> new Pinged((it.number(Pb.PingReply.WAITER_INTERVAL_MS) & 0xFFFFFFFFL) * Clock.MILLISECOND);
      case Frame.CLOSE, Frame.ABANDON, Frame.WATCH -> new Done();
      default -> throw new ProtocolException("the node sent a frame with the unexpected opcode " + opcode);
    };
  }

  private static Failure error(Fields it) throws IOException {
    long retryAfter = Math.min(Math.max(it.number(Pb.Error.RETRY_AFTER_MS), 20), 1000) * Clock.MILLISECOND;
    return new Failure(it.number(Pb.Error.CODE), it.text(Pb.Error.MESSAGE), hint(it.message(Pb.Error.LEADER)), retryAfter,
        !it.text(Pb.Error.LIMIT_NAME).isEmpty());
  }

  private static Node hint(Fields it) throws IOException {
    return new Node(it.number(Pb.LeaderHint.NODE_ID), it.text(Pb.LeaderHint.CLIENT_ADDRESS));
  }

  private static Hello hello(Fields it) throws IOException {
    if (it.number(Pb.ServerHello.MAGIC) != Frame.MAGIC || it.number(Pb.ServerHello.VERSION) != Frame.VERSION) {
      throw new ProtocolException(Frame.NOT_LOCKD);
    }
    Node leader = hint(it.message(Pb.ServerHello.LEADER));
    return new Hello(it.number(Pb.ServerHello.CLUSTER_ID), it.number(Pb.ServerHello.NODE_ID), leader.id(),
        leader.address(), it.number(Pb.ServerHello.FEATURES),
        it.number(Pb.ServerHello.REQUESTS_IN_FLIGHT_MAX), it.number(Pb.ServerHello.FEATURE_LEVEL),
        it.text(Pb.ServerHello.PRINCIPAL));
  }

  private static Members members(Fields it) throws IOException {
    List<Node> members = new ArrayList<>();
    for (Fields each : it.messages(Pb.StatusReply.MEMBERS)) {
      members.add(new Node(each.number(Pb.MemberRecord.NODE_ID), each.text(Pb.MemberRecord.CLIENT_ADDRESS)));
    }
    return new Members(it.number(Pb.StatusReply.NODE_ID), it.number(Pb.StatusReply.LEADER_ID),
        it.text(Pb.StatusReply.VERSION), members);
  }

  private static Renewal attached(Fields it) throws IOException {
    List<Outcome> outcomes = new ArrayList<>();
    for (Fields each : it.messages(Pb.AttachSessionReply.OUTCOMES)) outcomes.add(outcome(each));
    return new Renewal(0, it.number(Pb.AttachSessionReply.EPOCH), outcomes,
        revoked(it.message(Pb.AttachSessionReply.MARKS)), clusterTime(it, Pb.AttachSessionReply.STAMP));
  }

  private static List<Long> revoked(Fields marks) throws IOException {
    return marks.numbers(Pb.HoldMarks.REVOKED_ACQUIRE_IDS);
  }

  private static Outcome outcome(Fields it) throws IOException {
    return outcome(it.number(Pb.AcquireOutcome.SESSION_ID), it.number(Pb.AcquireOutcome.ACQUIRE_ID), it,
        Pb.AcquireOutcome.RESULT, Pb.AcquireOutcome.GRANT, Pb.AcquireOutcome.LIMIT_NAME,
        Pb.AcquireOutcome.LIMIT_MESSAGE);
  }

  private static Outcome outcome(long sessionId, long acquireId, Fields it, int resultField, int grantField,
      int limitNameField, int limitMessageField) throws IOException {
    Result result = Result.values()[it.choice(resultField, Result.values().length) - 1];
    Grant grant = null;
    String limit = "";
    if (result == Result.GRANTED) {
      Fields fields = it.message(grantField);
      Hold.Previous[] ends = Hold.Previous.values();
      long end = fields.number(Pb.Grant.PREVIOUS);
      Hold.Previous previous = end >= 0 && end < ends.length ? ends[(int) end] : Hold.Previous.UNKNOWN;
      grant = new Grant(fields.id(Pb.Grant.TOKEN), fields.number(Pb.Grant.FENCE_FLOOR), previous,
          fields.number(Pb.Grant.GRANTED_TIME_MS), fields.number(Pb.Grant.TIMESTAMP));
    } else if (result == Result.LIMIT) {
      limit = it.text(limitMessageField);
      if (limit.isEmpty()) limit = "the cluster has reached its limit " + it.text(limitNameField);
    }
    return new Outcome(sessionId, acquireId, result, grant, limit);
  }

  private static long clusterTime(Fields it, int stampField) throws IOException {
    return it.message(stampField).number(Pb.Stamp.CLUSTER_TIME_MS);
  }

  private static State state(Fields lock, long index) throws IOException {
    List<LockInfo.Holder> holders = new ArrayList<>();
    List<LockInfo.Holder> withRevoked = new ArrayList<>();
    boolean isDelayed = false;
    for (Fields hold : lock.messages(Pb.LockRecord.HOLDS)) {
      boolean isClosed = hold.number(Pb.HoldRecord.IS_CLOSED) != 0 || hold.number(Pb.HoldRecord.IS_RESTORED) != 0;
      boolean isRevoked = hold.number(Pb.HoldRecord.IS_REVOKED) != 0;
      isDelayed |= isClosed || isRevoked;
      if (isClosed || hold.number(Pb.HoldRecord.TOKEN) == 0) continue; // A reservation has no token.
      LockInfo.Holder holder = holder(hold);
      withRevoked.add(holder);
      if (!isRevoked) holders.add(holder);
    }
    Optional<Election.Leader> leader = withRevoked.stream().filter(each -> each.mode() == LockInfo.Mode.EXCLUSIVE)
        .findFirst().map(each -> new Election.Leader(each.value(), each.owner(), each.token()));
    return new State(new LockInfo(List.copyOf(holders), lock.number(Pb.LockRecord.WAITERS), isDelayed), leader, index);
  }

  private static LockInfo.Holder holder(Fields hold) throws IOException {
    LockInfo.Mode[] modes = LockInfo.Mode.values();
    return new LockInfo.Holder(hold.text(Pb.HoldRecord.VALUE), hold.text(Pb.HoldRecord.OWNER_ID),
        hold.id(Pb.HoldRecord.TOKEN), modes[hold.choice(Pb.HoldRecord.MODE, modes.length) - 1],
        (int) hold.number(Pb.HoldRecord.PERMITS));
  }
}
