package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Arrays;
import java.util.List;

/** The messages that the client sends. */
final class Requests {
  // 2: hold marks, 4: denials
  private static final int FEATURES = 2 | 4 | Frame.FEATURE_RELAY | Frame.FEATURE_POLL | Frame.FEATURE_SPARE;

  /** Identifies a hold in the cluster. */
  record HoldId(long sessionId, long acquireId) {}

  private Requests() {}

  static byte[] hello(long clusterId, byte[] accessToken) {
    return new Message().fixed(Pb.ClientHello.MAGIC, Frame.MAGIC).number(Pb.ClientHello.VERSION_MIN, Frame.VERSION)
        .number(Pb.ClientHello.VERSION_MAX, Frame.VERSION).number(Pb.ClientHello.FEATURES, FEATURES)
        .number(Pb.ClientHello.CLUSTER_ID, clusterId).bytes(Pb.ClientHello.CLIENT_NAME, "lockd-java".getBytes(UTF_8))
        .bytes(Pb.ClientHello.TOKEN, accessToken).build();
  }

  static byte[] open(byte[] nonce, long ttlMs, long graceMs, byte[] owner) {
    return new Message().bytes(Pb.OpenSessionRequest.NONCE, nonce).number(Pb.OpenSessionRequest.TTL_MS, ttlMs)
        .number(Pb.OpenSessionRequest.GRACE_MS, graceMs).bytes(Pb.OpenSessionRequest.OWNER_ID, owner).build();
  }

  static byte[] attach(long sessionId, byte[] nonce) {
    return new Message().number(Pb.AttachSessionRequest.SESSION_ID, sessionId)
        .bytes(Pb.AttachSessionRequest.NONCE, nonce).build();
  }

  static byte[] keepAlive(long sessionId, long transmission, List<Long> receivedOutcomes) {
    return new Message().number(Pb.KeepAliveRequest.SESSION_ID, sessionId)
        .number(Pb.KeepAliveRequest.TRANSMISSION, transmission)
        .numbers(Pb.KeepAliveRequest.ACKNOWLEDGED_ACQUIRE_IDS, receivedOutcomes).build();
  }

  static byte[] ping(long sessionId, long epoch, long transmission) {
    return new Message().number(Pb.PingRequest.SESSION_ID, sessionId).number(Pb.PingRequest.EPOCH, epoch)
        .number(Pb.PingRequest.TRANSMISSION, transmission).build();
  }

  static byte[] close(long sessionId) {
    return new Message().number(Pb.CloseSessionRequest.SESSION_ID, sessionId).build();
  }

  static byte[] giveBack(long sessionId, byte[] nonce) {
    return new Message().number(Pb.AbandonSessionRequest.SESSION_ID, sessionId)
        .bytes(Pb.AbandonSessionRequest.NONCE, nonce).number(Pb.AbandonSessionRequest.IS_LOST, 1).build();
  }

  static byte[] getLock(byte[] name) {
    return new Message().bytes(Pb.GetLockRequest.NAME, name).build();
  }

  static byte[] watch(byte[] name, long afterIndex, long waitMs) {
    return new Message().bytes(Pb.WatchRequest.NAME, name).number(Pb.WatchRequest.AFTER_INDEX, afterIndex)
        .number(Pb.WatchRequest.WAIT_MS, waitMs).build();
  }

  /** Returns the head that the following requests start with. */
  static byte[] mutation(long sessionId, long sequence, long answeredThrough, List<Long> receivedOutcomes) {
    return new Message().number(Pb.Mutation.SESSION_ID, sessionId).number(Pb.Mutation.SEQUENCE, sequence)
        .number(Pb.Mutation.ACKNOWLEDGED_THROUGH, answeredThrough)
        .numbers(Pb.Mutation.ACKNOWLEDGED_ACQUIRE_IDS, receivedOutcomes).build();
  }

  static byte[] acquire(byte[] head, LockRequest request, long waitMs, List<HoldId> waitedForBy) {
    LockRequest.Claim first = request.claims.get(0);
    Message message = new Message().bytes(Pb.AcquireRequest.MUTATION, head).bytes(Pb.AcquireRequest.NAME, first.bytes())
        .number(Pb.AcquireRequest.MODE, first.mode().number()).number(Pb.AcquireRequest.WAIT_MS, waitMs)
        .number(Pb.AcquireRequest.PERMITS, first.permits()).number(Pb.AcquireRequest.OF, first.of());
    for (int i = 1; i < request.claims.size(); i++) {
      LockRequest.Claim claim = request.claims.get(i);
      message.bytes(Pb.AcquireRequest.ALSO, new Message().bytes(Pb.Claim.NAME, claim.bytes())
          .number(Pb.Claim.MODE, claim.mode().number()).number(Pb.Claim.PERMITS, claim.permits())
          .number(Pb.Claim.OF, claim.of()).build());
    }
    message.bytes(Pb.AcquireRequest.VALUE, request.value).number(Pb.AcquireRequest.MAX_HOLD_MS, request.maxHoldMs)
        .number(Pb.AcquireRequest.AT_LEAST_MS, request.atLeastMs)
        .number(Pb.AcquireRequest.LOCK_DELAY_MS, request.lockDelayMs);
    for (HoldId hold : waitedForBy) {
      message.bytes(Pb.AcquireRequest.WAITED_FOR_BY, new Message().number(Pb.AcquireName.SESSION_ID, hold.sessionId())
          .number(Pb.AcquireName.ACQUIRE_ID, hold.acquireId()).build());
    }
    return message.build();
  }

  static byte[] downgrade(byte[] head, byte[] name, long acquireId) {
    return new Message().bytes(Pb.AcquireRequest.MUTATION, head).bytes(Pb.AcquireRequest.NAME, name)
        .number(Pb.AcquireRequest.MODE, LockInfo.Mode.SHARED.number())
        .number(Pb.AcquireRequest.CONVERTS_ACQUIRE_ID, acquireId).build();
  }

  static byte[] release(byte[] head, byte[] name, long token, boolean isUnused) {
    return new Message().bytes(Pb.ReleaseRequest.MUTATION, head).bytes(Pb.ReleaseRequest.NAME, name)
        .number(Pb.ReleaseRequest.TOKEN, token).number(Pb.ReleaseRequest.IS_UNUSED, isUnused ? 1 : 0).build();
  }

  static byte[] confirmRevocation(byte[] head, long acquireId) {
    return new Message().bytes(Pb.ReleaseRequest.MUTATION, head).number(Pb.ReleaseRequest.ACQUIRE_ID, acquireId)
        .build();
  }

  static byte[] cancel(byte[] head, long acquireId) {
    return new Message().bytes(Pb.CancelRequest.MUTATION, head).number(Pb.CancelRequest.ACQUIRE_ID, acquireId).build();
  }

  /** Writes fields by number, and omits those that are 0 or empty. */
  static final class Message {
    private static final int VARINT_BYTES_MAX = 10;

    private byte[] buffer = new byte[64];
    private int size;

    Message number(int field, long value) {
      return value == 0 ? this : tag(field, Fields.VARINT).varint(value);
    }

    Message numbers(int field, List<Long> values) {
      if (values.isEmpty()) return this;
      Message packed = new Message();
      for (long value : values) packed.varint(value);
      return bytes(field, packed.build());
    }

    Message fixed(int field, long value) {
      tag(field, Fields.FIXED64).reserve(Long.BYTES);
      for (int shift = 0; shift < Long.SIZE; shift += Byte.SIZE) buffer[size++] = (byte) (value >>> shift);
      return this;
    }

    Message bytes(int field, byte[] value) {
      if (value.length == 0) return this;
      tag(field, Fields.BYTES).varint(value.length).reserve(value.length);
      System.arraycopy(value, 0, buffer, size, value.length);
      size += value.length;
      return this;
    }

    byte[] build() {
      return Arrays.copyOf(buffer, size);
    }

    private Message tag(int field, int type) {
      return varint(field << 3 | type);
    }

    private Message varint(long value) {
      reserve(VARINT_BYTES_MAX);
      long rest = value;
      for (; rest >>> 7 != 0; rest >>>= 7) buffer[size++] = (byte) (rest | 0x80);
      buffer[size++] = (byte) rest;
      return this;
    }

    private void reserve(int length) {
      if (size + length > buffer.length) buffer = Arrays.copyOf(buffer, 2 * (size + length));
    }
  }
}
