package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.List;

/**
 * Reads the fields of one protobuf message by number, and skips unknown ones. A missing field is 0 or empty.
 *
 * <p>The client does not use protobuf-java, because that calls sun.misc.Unsafe, about which Java 24 and later warn.
 * SchemaTest compares this class and {@link Requests.Message} with it.
 */
record Fields(byte[] bytes, int start, int end) {
  // The wire types. proto3 has no groups.
  static final int VARINT = 0;
  static final int FIXED64 = 1;
  static final int BYTES = 2;
  static final int FIXED32 = 5;

  Fields(byte[] bytes) {
    this(bytes, 0, bytes.length);
  }

  long number(int field) throws IOException {
    long value = 0;
    for (Cursor in = new Cursor(); in.seek(field); ) value = in.number();
    return value;
  }

  /** Ids and tokens are below 2^63, so they are positive as a long. */
  long id(int field) throws IOException {
    long id = number(field);
    if (id <= 0) throw new ProtocolException("the node sent the invalid id or token " + Long.toUnsignedString(id));
    return id;
  }

  int choice(int field, int max) throws IOException {
    long value = number(field);
    if (value < 1 || value > max) throw new ProtocolException("the node sent the unknown enum value " + value);
    return (int) value;
  }

  List<Long> numbers(int field) throws IOException {
    List<Long> values = new ArrayList<>();
    for (Cursor in = new Cursor(); in.seek(field); ) {
      if (in.type == BYTES) {
        for (Cursor packed = in.message().new Cursor(); packed.left() > 0; ) values.add(packed.varint());
      } else {
        values.add(in.number());
      }
    }
    return values;
  }

  List<Fields> messages(int field) throws IOException {
    List<Fields> values = new ArrayList<>();
    for (Cursor in = new Cursor(); in.seek(field); ) values.add(in.message());
    return values;
  }

  Fields message(int field) throws IOException {
    Cursor in = new Cursor();
    return in.seek(field) ? in.message() : new Fields(bytes, end, end);
  }

  String text(int field) throws IOException {
    Fields value = message(field);
    return new String(bytes, value.start, value.end - value.start, UTF_8);
  }

  private static ProtocolException malformed() {
    return new ProtocolException("the node sent a malformed message");
  }

  private final class Cursor {
    private int at = start;
    private int type; // of the value at the cursor

    /** Moves to the next value of a field. Returns false at the end of the message. */
    boolean seek(int field) throws ProtocolException {
      while (left() > 0) {
        long tag = varint();
        if (tag >>> 3 == 0) throw malformed();
        type = (int) tag & 7;
        if (tag >>> 3 == field) return true;
        if (type == BYTES) {
          message();
        } else {
          number();
        }
      }
      return false;
    }

    long number() throws ProtocolException {
      return switch (type) {
        case VARINT -> varint();
        case FIXED64 -> fixed(Long.SIZE);
        case FIXED32 -> fixed(Integer.SIZE);
        default -> throw malformed();
      };
    }

    Fields message() throws ProtocolException {
      long length = varint();
      if (type != BYTES || length < 0 || length > left()) throw malformed();
      at += (int) length;
      return new Fields(bytes, at - (int) length, at);
    }

    long varint() throws ProtocolException {
      long value = 0;
      for (int shift = 0; shift < Long.SIZE; shift += 7) {
        long next = nextByte();
        value |= (next & 0x7F) << shift;
        if (next < 0x80) return value;
      }
      throw malformed();
    }

    int left() {
      return end - at;
    }

    private long fixed(int bits) throws ProtocolException {
      long value = 0;
      for (int shift = 0; shift < bits; shift += Byte.SIZE) value |= nextByte() << shift;
      return value;
    }

    private long nextByte() throws ProtocolException {
      if (at == end) throw malformed();
      return bytes[at++] & 0xFF;
    }
  }
}
