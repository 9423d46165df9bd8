package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.List;

/**
 * Reads the fields of one protobuf message by number, and skips unknown ones. A missing field is 0 or empty.
 *
 * <p>The client does without protobuf-java, which jlink refuses. SchemaTest checks the encoding against that library.
 */
final class Fields {
  // the wire types of proto3
  static final int VARINT = 0;
  static final int FIXED64 = 1;
  static final int DELIMITED = 2;
  static final int FIXED32 = 5;

  private final byte[] bytes;
  private final int start;
  private final int end;
  private int position;
  private long type; // of the field that `seek` has found
  private long value; // its number, or the length of its bytes, which end at `position`

  Fields(byte[] bytes, int start, int end) {
    this.bytes = bytes;
    this.start = position = start;
    this.end = end;
  }

  long number(int field) throws ProtocolException {
    long last = 0;
    for (position = start; seek(field); last = value) require(type != DELIMITED);
    return last;
  }

  /** Ids and tokens are below 2^63, so they are positive as a long. */
  long id(int field) throws ProtocolException {
    long id = number(field);
    if (id <= 0) throw new ProtocolException("the node sent the invalid id or token " + Long.toUnsignedString(id));
    return id;
  }

  int choice(int field, int max) throws ProtocolException {
    long choice = number(field);
    if (choice < 1 || choice > max) throw new ProtocolException("the node sent the unknown enum value " + choice);
    return (int) choice;
  }

  List<Long> numbers(int field) throws ProtocolException {
    List<Long> values = new ArrayList<>();
    for (position = start; seek(field); ) {
      if (type == VARINT) {
        values.add(value);
      } else {
        for (Fields packed = content(); packed.position < packed.end; ) values.add(packed.readVarint());
      }
    }
    return values;
  }

  List<Fields> messages(int field) throws ProtocolException {
    List<Fields> values = new ArrayList<>();
    for (position = start; seek(field); ) values.add(content());
    return values;
  }

  Fields message(int field) throws ProtocolException {
    position = start;
    return seek(field) ? content() : new Fields(bytes, end, end);
  }

  String text(int field) throws ProtocolException {
    Fields text = message(field);
    return new String(bytes, text.start, text.end - text.start, UTF_8);
  }

  /** Reads through the next value of a field. Returns false if there is none. */
  private boolean seek(int field) throws ProtocolException {
    while (position < end) {
      long tag = readVarint();
      type = tag & 7;
      require(tag >>> 3 != 0 && (type <= DELIMITED || type == FIXED32));
      value = type == FIXED64 ? readFixed(64) : type == FIXED32 ? readFixed(32) : readVarint();
      if (type == DELIMITED) {
        require(value >= 0 && value <= end - position);
        position += (int) value;
      }
      if (tag >>> 3 == field) return true;
    }
    return false;
  }

  private Fields content() throws ProtocolException {
    require(type == DELIMITED);
    return new Fields(bytes, position - (int) value, position);
  }

  private long readVarint() throws ProtocolException {
    long number = 0;
    for (int shift = 0; ; shift += 7) {
      require(shift < Long.SIZE);
      long next = readByte();
      number |= (next & 0x7F) << shift;
      if (next < 0x80) return number;
    }
  }

  private long readFixed(int bits) throws ProtocolException {
    long number = 0;
    for (int shift = 0; shift < bits; shift += Byte.SIZE) number |= readByte() << shift;
    return number;
  }

  private long readByte() throws ProtocolException {
    require(position < end);
    return bytes[position++] & 0xFF;
  }

  private static void require(boolean isValid) throws ProtocolException {
    if (!isValid) throw new ProtocolException("the node sent a malformed message");
  }
}
