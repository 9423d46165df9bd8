package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static lockd.LockRequest.exclusive;
import static lockd.LockRequest.permits;
import static lockd.LockRequest.update;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;

import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.DescriptorProtos.FileDescriptorSet;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.TextFormat;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import lockd.Reply.Result;
import org.junit.BeforeClass;
import org.junit.Test;

/** Checks every field number and enum value that the client uses against lock.proto. It needs protoc. */
public class SchemaTest {
  private static final String HEAD =
      "mutation { session_id: 1 sequence: 3 acknowledged_through: 2 acknowledged_acquire_ids: [4, 5] } ";
  private static final String GRANT =
      "result: ACQUIRE_RESULT_GRANTED grant { token: 9 fence_floor: 8 granted_time_ms: 7 previous: HOLD_END_MAX_HOLD "
          + "timestamp: 6 } ";
  private static final String OUTCOME = "session_id: 1 acquire_id: 2 " + GRANT;
  private static final String MARKS = "marks { revoked_acquire_ids: [4, 5] wanted_acquire_ids: 6 } ";
  private static final String LEADER = "leader { node_id: 2 client_address: 'a:1' } ";
  private static FileDescriptor schema;

  @BeforeClass
  public static void compileSchema() throws Exception {
    Process protoc = new ProcessBuilder("protoc", "-I../../protocol", "-o/dev/stdout", "lock.proto").start();
    FileDescriptorSet files = FileDescriptorSet.parseFrom(protoc.getInputStream());
    assertEquals(new String(protoc.getErrorStream().readAllBytes(), UTF_8), 0, protoc.waitFor());
    schema = FileDescriptor.buildFrom(files.getFile(0), new FileDescriptor[0]);
  }

  @Test
  public void requests() throws IOException {
    byte[] a = {'a'};
    byte[] head = Requests.mutation(1, 3, 2, List.of(4L, 5L));
    assertRequest(Requests.hello(7, a), "ClientHello", "magic: 0x314C43444B434F4C version_min: 1 version_max: 1 "
        + "features: 118 cluster_id: 7 client_name: 'lockd-java' token: 'a'");
    assertRequest(Requests.open(a, 2, 3, new byte[] {'b'}), "OpenSessionRequest",
        "nonce: 'a' ttl_ms: 2 grace_ms: 3 owner_id: 'b'");
    assertRequest(Requests.attach(1, a), "AttachSessionRequest", "session_id: 1 nonce: 'a'");
    assertRequest(Requests.keepAlive(1, 2, List.of(3L)), "KeepAliveRequest",
        "session_id: 1 transmission: 2 acknowledged_acquire_ids: 3");
    assertRequest(Requests.ping(1, 2, 3), "PingRequest", "session_id: 1 epoch: 2 transmission: 3");
    assertRequest(Requests.close(1), "CloseSessionRequest", "session_id: 1");
    assertRequest(Requests.giveBack(1, a), "AbandonSessionRequest", "session_id: 1 nonce: 'a' is_lost: true");
    assertRequest(Requests.getLock(a), "GetLockRequest", "name: 'a'");
    assertRequest(Requests.watch(a, 2, 3), "WatchRequest", "name: 'a' after_index: 2 wait_ms: 3");
    LockRequest all = permits("a", 2, 3).and(permits("b", 4, 5)).and(update("c")).withMaxHold(Duration.ofNanos(1))
        .and(exclusive("d").withAtLeast(Duration.ofMillis(2))).withLockDelay(Duration.ofMillis(3)).withValue("v");
    assertRequest(Requests.acquire(head, all, -1, List.of(new Requests.HoldId(6, 7))), "AcquireRequest", HEAD
        + "name: 'a' mode: LOCK_MODE_PERMITS permits: 2 of: 3 wait_ms: -1 value: 'v' "
        + "max_hold_ms: 1 at_least_ms: 2 lock_delay_ms: 3 "
        + "also { name: 'b' mode: LOCK_MODE_PERMITS permits: 4 of: 5 } also { name: 'c' mode: LOCK_MODE_UPDATE } "
        + "also { name: 'd' mode: LOCK_MODE_EXCLUSIVE } waited_for_by { session_id: 6 acquire_id: 7 }");
    assertRequest(Requests.downgrade(head, a, 6), "AcquireRequest",
        HEAD + "name: 'a' mode: LOCK_MODE_SHARED converts_acquire_id: 6");
    assertRequest(Requests.release(head, a, 6, true), "ReleaseRequest", HEAD + "name: 'a' token: 6 is_unused: true");
    assertRequest(Requests.confirmRevocation(head, 6), "ReleaseRequest", HEAD + "acquire_id: 6");
    assertRequest(Requests.cancel(head, 6), "CancelRequest", HEAD + "acquire_id: 6");
  }

  @Test
  public void repliesAboutSessions() throws IOException {
    assertReply(new Reply.Hello(7, 2, 2, "a:1", 16, 99, 6, "ann"), Frame.HELLO, "ServerHello",
        "magic: 0x314C43444B434F4C version: 1 features: 16 cluster_id: 7 node_id: 2 requests_in_flight_max: 99 "
        + "feature_level: 6 principal: 'ann' " + LEADER);
    assertReply(new Reply.Failure(3, "m", new Reply.Node(2, "a:1"), 50 * Clock.MILLISECOND, true), Frame.OPEN, "Error",
        "code: ERROR_CODE_RESOURCE_EXHAUSTED message: 'm' retry_after_ms: 50 limit_name: 'l' " + LEADER);
    assertReply(new Reply.Renewal(1, 2, List.of(), List.of(), 0), Frame.OPEN, "OpenSessionReply",
        "session_id: 1 epoch: 2");
    assertReply(new Reply.Renewal(0, 3, List.of(granted(1, 2)), List.of(4L, 5L), 0), Frame.ATTACH, "AttachSessionReply",
        "epoch: 3 outcomes { " + OUTCOME + "} " + MARKS);
    assertReply(new Reply.Renewal(0, 0, List.of(), List.of(4L, 5L), 0), Frame.KEEP_ALIVE, "KeepAliveReply", MARKS);
    assertReply(new Reply.Pinged(5 * Clock.SECOND), Frame.PING, "PingReply", "waiter_interval_ms: 5000");
    assertReply(new Reply.Marked(1, List.of(4L, 5L)), Frame.HOLD_MARKED, "HoldMarked", "session_id: 1 " + MARKS);
    assertReply(new Reply.Members(3, 4, "v", List.of(new Reply.Node(5, "a:1"), new Reply.Node(0, ""))), Frame.STATUS, "StatusReply",
        "node_id: 3 leader_id: 4 version: 'v' members { node_id: 5 client_address: 'a:1' } members { peer_address: 'b:2' }");
    assertReply(new Reply.Ended(1, true), Frame.SESSION_ENDED, "SessionEnded",
        "session_id: 1 reason: SESSION_END_REASON_REVOKED");
  }

  @Test
  public void aReasonMayHaveACause() throws IOException {
    assertReply(new Reply.Failure(Reply.Failure.UNAVAILABLE, "m", null, 0, false), Frame.REASON, "Reason",
        "code: ERROR_CODE_UNAVAILABLE message: 'm' cause: 1");
  }

  @Test
  public void repliesAboutLocks() throws IOException {
    assertReply(granted(0, 0), Frame.ACQUIRE, "AcquireReply", GRANT);
    assertReply(granted(1, 2), Frame.OUTCOME, "AcquireOutcome", OUTCOME);
    for (int opcode : new int[] {Frame.ACQUIRE, Frame.OUTCOME}) {
      String type = opcode == Frame.ACQUIRE ? "AcquireReply" : "AcquireOutcome";
      String limit = "result: ACQUIRE_RESULT_LIMIT limit_name: 'l' ";
      assertReply(new Reply.Outcome(0, 0, Result.LIMIT, null, "the cluster has reached its limit l"),
          opcode, type, limit);
      assertReply(new Reply.Outcome(0, 0, Result.LIMIT, null, "m"), opcode, type, limit + "limit_message: 'm'");
    }
    assertReply(granted(1, 2), Frame.CANCEL, "CancelReply",
        "result: CANCEL_RESULT_TOO_LATE outcome { " + OUTCOME + "}");
    assertReply(new Reply.Done(), Frame.CANCEL, "CancelReply", "result: CANCEL_RESULT_ENDED");
    assertReply(new Reply.Released(true), Frame.RELEASE, "ReleaseReply", "result: RELEASE_RESULT_RELEASED");
    assertReply(new Reply.Released(false), Frame.RELEASE, "ReleaseReply", "result: RELEASE_RESULT_STALE");
    List<LockInfo.Holder> holders = List.of(new LockInfo.Holder("", "", 4, LockInfo.Mode.SHARED, 0),
        new LockInfo.Holder("v", "o", 3, LockInfo.Mode.EXCLUSIVE, 0));
    Optional<Election.Leader> revoked = Optional.of(new Election.Leader("", "", 2));
    assertReply(new Reply.State(new LockInfo(holders, 0, true), revoked, 0), Frame.GET_LOCK, "GetLockReply",
        "lock { holds { token: 9 mode: 1 is_revoked: true is_restored: true } "
        + "holds { token: 1 mode: 1 is_closed: true } holds { token: 2 mode: 1 is_revoked: true } "
        + "holds { owner_id: 'reserved' mode: 1 } holds { token: 4 mode: LOCK_MODE_SHARED } "
        + "holds { token: 3 mode: LOCK_MODE_EXCLUSIVE owner_id: 'o' value: 'v' } }");
  }

  @Test
  public void enumValues() throws IllegalAccessException {
    for (Result result : Result.values()) {
      assertEquals(number("AcquireResult", "ACQUIRE_RESULT_" + result), result.ordinal() + 1);
    }
    for (LockInfo.Mode mode : LockInfo.Mode.values()) {
      assertEquals(number("LockMode", "LOCK_MODE_" + mode), mode.number());
    }
    for (Hold.Previous end : Hold.Previous.values()) {
      assertEquals(number("HoldEnd", "HOLD_END_" + (end == Hold.Previous.RELEASED ? "UNSPECIFIED" : end)),
          end.ordinal());
    }
    for (Field code : Reply.Failure.class.getDeclaredFields()) {
      if (!Modifier.isStatic(code.getModifiers())) continue;
      assertEquals(code.getName(), number("ErrorCode", "ERROR_CODE_" + code.getName()), code.getInt(null));
    }
  }

  @Test
  public void namedConstants() throws IllegalAccessException {
    for (Class<?> type : Pb.class.getClasses()) {
      String name = type.getSimpleName();
      Descriptor message = schema.findMessageTypeByName(name);
      String enumPrefix = name.replaceAll("\\B[A-Z]", "_$0").toUpperCase(Locale.ROOT) + "_";
      for (Field constant : type.getFields()) {
        int expected = message == null ? number(name, enumPrefix + constant.getName())
            : message.findFieldByName(constant.getName().toLowerCase(Locale.ROOT)).getNumber();
        assertEquals(name + "." + constant.getName(), expected, constant.getInt(null));
      }
    }
  }

  @Test
  public void valuesOfEveryLengthAreWrittenAndReadAsByProtobuf() throws IOException {
    for (int bits = 1; bits < Long.SIZE; bits++) {
      for (long value : new long[] {(1L << bits) - 1, 1L << bits, -1L << bits}) {
        String text = "\u00e9".repeat(bits * bits * 3);
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        CodedOutputStream out = CodedOutputStream.newInstance(bytes);
        out.writeInt64(1, value);
        out.writeFixed64(15, value);
        out.writeString(16, text);
        out.writeUInt32(2048, 7);
        out.flush();
        assertArrayEquals(bytes.toByteArray(), new Requests.Message().number(1, value).fixed(15, value)
            .bytes(16, text.getBytes(UTF_8)).number(2048, 7).build());
        out.writeFixed32(2, -1);
        out.writeInt64(1, 5);
        out.flush();
        Fields fields = new Fields(bytes.toByteArray());
        assertEquals(List.of(List.of(value, 5L), 5L, value, text, 7L, 0xFFFFFFFFL, 0L, ""),
            List.of(fields.numbers(1), fields.number(1), fields.number(15), fields.text(16), fields.number(2048),
                fields.number(2), fields.number(3), fields.text(3)));
      }
    }
  }

  private static int number(String type, String value) {
    return schema.findEnumTypeByName(type).findValueByName(value).getNumber();
  }

  private static Reply.Outcome granted(long sessionId, long acquireId) {
    return new Reply.Outcome(sessionId, acquireId, Result.GRANTED, new Reply.Grant(9, 8, Hold.Previous.MAX_HOLD, 7, 6), "");
  }

  private static DynamicMessage message(String type, String text) throws IOException {
    DynamicMessage.Builder builder = DynamicMessage.newBuilder(schema.findMessageTypeByName(type));
    TextFormat.merge(text, builder);
    return builder.build();
  }

  private static void assertRequest(byte[] payload, String type, String text) throws IOException {
    assertEquals(message(type, text), DynamicMessage.parseFrom(schema.findMessageTypeByName(type), payload));
  }

  private static void assertReply(Reply expected, int opcode, String type, String text) throws IOException {
    assertEquals(expected, Reply.parse(opcode, type.equals("Error"), new Fields(message(type, text).toByteArray())));
  }
}
