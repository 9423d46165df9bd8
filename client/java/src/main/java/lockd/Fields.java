package lockd;

import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.WireFormat;
import java.io.IOException;
import java.net.ProtocolException;
import java.util.ArrayList;
import java.util.List;

/** Reads the fields of one message by number, and skips unknown ones. A missing field is 0 or empty. */
record Fields(ByteString bytes) {
  long number(int field) throws IOException {
    long value = 0;
    CodedInputStream in = bytes.newCodedInput();
    for (int type = seek(in, field); type >= 0; type = seek(in, field)) {
      value = type == WireFormat.WIRETYPE_FIXED64 ? in.readFixed64() : in.readUInt64();
    }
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
    CodedInputStream in = bytes.newCodedInput();
    for (int type = seek(in, field); type >= 0; type = seek(in, field)) {
      if (type == WireFormat.WIRETYPE_VARINT) {
        values.add(in.readUInt64());
      } else {
        for (CodedInputStream packed = in.readBytes().newCodedInput(); !packed.isAtEnd(); ) {
          values.add(packed.readUInt64());
        }
      }
    }
    return values;
  }

  List<Fields> messages(int field) throws IOException {
    List<Fields> values = new ArrayList<>();
    for (CodedInputStream in = bytes.newCodedInput(); seek(in, field) >= 0; ) values.add(new Fields(in.readBytes()));
    return values;
  }

  Fields message(int field) throws IOException {
    CodedInputStream in = bytes.newCodedInput();
    return new Fields(seek(in, field) >= 0 ? in.readBytes() : ByteString.EMPTY);
  }

  String text(int field) throws IOException {
    return message(field).bytes.toStringUtf8();
  }

  /** Moves to the next value of a field. Returns its wire type, or -1 at the end. */
  private static int seek(CodedInputStream in, int field) throws IOException {
    for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
      int type = WireFormat.getTagWireType(tag);
      // proto3 has no groups, and skipping nested ones could overflow the stack.
      if (type == WireFormat.WIRETYPE_START_GROUP || type == WireFormat.WIRETYPE_END_GROUP) {
        throw new ProtocolException("the node sent a malformed message");
      }
      if (WireFormat.getTagFieldNumber(tag) == field) return type;
      in.skipField(tag);
    }
    return -1;
  }
}
