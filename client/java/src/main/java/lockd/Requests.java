package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.CodedOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Arrays;
import java.util.List;

/** The messages that the client sends. The numbers are those of protocol/lock.proto. */
final class Requests {
  private static final int FEATURES = 2 | 4; // hold marks and denials

  /** Identifies a hold in the cluster. */
  record HoldId(long sessionId, long acquireId) {}

  private Requests() {}

  static byte[] hello(long clusterId, byte[] accessToken) {
    return new Message().fixed(1, Frame.MAGIC).number(2, 1).number(3, 1).number(4, FEATURES).number(5, clusterId)
        .bytes(6, "lockd-java".getBytes(UTF_8)).bytes(8, accessToken).build();
  }

  static byte[] open(byte[] nonce, long ttlMs, byte[] owner) {
    return new Message().bytes(1, nonce).number(2, ttlMs).bytes(4, owner).build();
  }

  static byte[] attach(long sessionId, byte[] nonce) {
    return new Message().number(1, sessionId).bytes(2, nonce).build();
  }

  static byte[] keepAlive(long sessionId, long transmission, List<Long> receivedOutcomes) {
    return new Message().number(1, sessionId).number(2, transmission).numbers(3, receivedOutcomes).build();
  }

  static byte[] ping(long sessionId, long epoch, long transmission) {
    return new Message().number(1, sessionId).number(2, epoch).number(3, transmission).build();
  }

  static byte[] close(long sessionId) {
    return new Message().number(1, sessionId).build();
  }

  static byte[] getLock(byte[] name) {
    return new Message().bytes(1, name).build();
  }

  /** Returns the head that the following requests start with. */
  static byte[] mutation(long sessionId, long sequence, long answeredThrough, List<Long> receivedOutcomes) {
    return new Message().number(1, sessionId).number(2, sequence).number(3, answeredThrough)
        .numbers(4, receivedOutcomes).build();
  }

  static byte[] acquire(byte[] head, LockRequest request, long waitMs, List<HoldId> waitedForBy) {
    LockRequest.Claim first = request.claims.get(0);
    Message message = new Message().bytes(1, head).bytes(2, first.bytes()).number(3, first.mode().number)
        .number(4, waitMs).number(6, first.permits()).number(7, first.of());
    for (int i = 1; i < request.claims.size(); i++) {
      LockRequest.Claim claim = request.claims.get(i);
      message.bytes(8, new Message().bytes(1, claim.bytes()).number(2, claim.mode().number).number(3, claim.permits())
          .number(4, claim.of()).build());
    }
    message.bytes(11, request.value);
    for (HoldId hold : waitedForBy) {
      message.bytes(14, new Message().number(1, hold.sessionId()).number(2, hold.acquireId()).build());
    }
    return message.build();
  }

  static byte[] downgrade(byte[] head, byte[] name, long acquireId) {
    return new Message().bytes(1, head).bytes(2, name).number(3, LockRequest.Mode.SHARED.number).number(13, acquireId)
        .build();
  }

  static byte[] release(byte[] head, byte[] name, long token, boolean isUnused) {
    return new Message().bytes(1, head).bytes(2, name).number(3, token).number(5, isUnused ? 1 : 0).build();
  }

  static byte[] confirmRevocation(byte[] head, long acquireId) {
    return new Message().bytes(1, head).number(4, acquireId).build();
  }

  static byte[] cancel(byte[] head, long acquireId) {
    return new Message().bytes(1, head).number(2, acquireId).build();
  }

  /** Writes fields by number, and omits those that are 0 or empty. */
  static final class Message {
    private static final int OVERHEAD_MAX = 16; // a tag, and a number or a length

    private interface Write {
      void to(CodedOutputStream out) throws IOException;
    }

    private byte[] buffer = new byte[64];
    private int size;

    Message number(int field, long value) {
      return value == 0 ? this : append(0, out -> out.writeInt64(field, value));
    }

    Message numbers(int field, List<Long> values) {
      if (values.isEmpty()) return this;
      Message packed = new Message();
      for (long value : values) packed.append(0, out -> out.writeInt64NoTag(value));
      return bytes(field, packed.build());
    }

    Message fixed(int field, long value) {
      return append(0, out -> out.writeFixed64(field, value));
    }

    Message bytes(int field, byte[] value) {
      return value.length == 0 ? this : append(value.length, out -> out.writeByteArray(field, value));
    }

    byte[] build() {
      return Arrays.copyOf(buffer, size);
    }

    private Message append(int length, Write write) {
      if (size + length + OVERHEAD_MAX > buffer.length) {
        buffer = Arrays.copyOf(buffer, 2 * (size + length + OVERHEAD_MAX));
      }
      CodedOutputStream out = CodedOutputStream.newInstance(buffer, size, buffer.length - size);
      try {
        write.to(out);
      } catch (IOException e) {
        throw new UncheckedIOException(e); // The buffer is large enough.
      }
      size += out.getTotalBytesWritten();
      return this;
    }
  }
}
