package lockd;

import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.CRC32C;

/** A frame that a node has sent. docs/reference/protocol.md describes the format. */
record Frame(int opcode, int requestId, Reply reply) {
  static final long MAGIC = 0x314C43444B434F4CL;
  static final int VERSION = 1;
  static final int FEATURE_RELAY = 16;
  static final int FEATURE_POLL = 32;
  static final int FEATURE_SPARE = 64;
  static final String NOT_LOCKD = "this is not the client port of a lockd node, or it needs TLS";

  static final int HELLO = 1;
  static final int REASON = 2;
  static final int OPEN = 16;
  static final int ATTACH = 17;
  static final int KEEP_ALIVE = 18;
  static final int CLOSE = 19;
  static final int PING = 20;
  static final int ABANDON = 22;
  static final int ACQUIRE = 32;
  static final int RELEASE = 33;
  static final int CANCEL = 34;
  static final int OUTCOME = 35;
  static final int SESSION_ENDED = 36;
  static final int NOT_LEADER = 37;
  static final int HOLD_MARKED = 39;
  static final int GET_LOCK = 48;
  static final int STATUS = 51;
  static final int WATCH = 52;

  private static final int HEADER_BYTES = 16;
  private static final int BYTES_MAX = 65_536;
  private static final int FLAG_REPLY = 1;
  private static final int FLAG_ERROR = 2;

  static byte[] encode(int opcode, int requestId, byte[] payload) {
    ByteBuffer frame = ByteBuffer.allocate(HEADER_BYTES + payload.length).order(ByteOrder.LITTLE_ENDIAN);
    frame.putInt(frame.capacity()).putInt(0).putInt(opcode).putInt(requestId).put(payload); // Flags and group are 0.
    return frame.putInt(4, checksum(frame.array(), 0, frame.capacity())).array();
  }

  static int checksum(byte[] bytes, int start, int length) {
    CRC32C crc = new CRC32C();
    crc.update(bytes, start, 4);
    crc.update(bytes, start + 8, length - 8);
    return (int) crc.getValue();
  }

  /** Splits a stream into frames. */
  static final class Reader {
    private final InputStream in;
    private final ByteBuffer buffer = ByteBuffer.allocate(BYTES_MAX).order(ByteOrder.LITTLE_ENDIAN);

    Reader(InputStream in) {
      this.in = in;
    }

    /** Waits for a frame, and returns all that have arrived. Throws ProtocolException if the bytes are invalid. */
    List<Frame> read() throws IOException {
      List<Frame> frames = new ArrayList<>();
      while (frames.isEmpty()) {
        int count = in.read(buffer.array(), buffer.position(), buffer.remaining());
        if (count < 0) throw new EOFException("the node closed the connection");
        buffer.position(buffer.position() + count).flip();
        while (buffer.remaining() >= Integer.BYTES) {
          int length = buffer.getInt(buffer.position());
          if (length < HEADER_BYTES || length > BYTES_MAX) throw new ProtocolException(NOT_LOCKD);
          if (buffer.remaining() < length) break;
          frames.add(decode(buffer.position(), length));
          buffer.position(buffer.position() + length);
        }
        buffer.compact();
      }
      return frames;
    }

    private Frame decode(int start, int length) throws IOException {
      if (buffer.getInt(start + 4) != checksum(buffer.array(), start, length)) {
        throw new ProtocolException("the checksum of a frame does not match");
      }
      int opcode = buffer.get(start + 8) & 0xFF;
      int flags = buffer.get(start + 9);
      boolean isError = flags == (FLAG_REPLY | FLAG_ERROR);
      if ((flags != 0 && flags != FLAG_REPLY && !isError) || buffer.getShort(start + 10) != 0) {
        throw new ProtocolException("the node sent a frame with an invalid header");
      }
      Fields payload = new Fields(buffer.array(), start + HEADER_BYTES, start + length);
      return new Frame(opcode, buffer.getInt(start + 12), Reply.parse(opcode, isError, payload));
    }
  }
}
