package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.Assert.assertArrayEquals;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import lockd.Reply.Result;
import org.junit.BeforeClass;
import org.junit.Test;

/** Checks whole frames against the protocol's test vectors, and fuzzes the reader with mutations of those. */
public class FrameTest {
  private static final long TIME = 86_400_000; // in the stamps of the vectors
  private static final Map<String, byte[]> VECTORS = new HashMap<>(); // by message and request id
  private static final Map<String, Reply> REPLIES = new LinkedHashMap<>();

  @BeforeClass
  public static void readVectors() throws IOException {
    Matcher block = Pattern.compile("(?s)```frame\n\\S+ (\\w+) \\S+ id=(\\d+)\n.*?----\n(.*?)```")
        .matcher(Files.readString(Path.of("../../protocol/example_frames.txt")));
    while (block.find()) {
      VECTORS.putIfAbsent(block.group(1) + " " + block.group(2),
          HexFormat.of().parseHex(block.group(3).replaceAll("\\s", "")));
    }
    REPLIES.put("ServerHello 0", new Reply.Hello(6148914691236517205L, 2, 1, "127.0.0.1:7420", 0, 4096, 6, ""));
    REPLIES.put("Reason 0", new Reply.Failure(10, "frame checksum does not match", null, 0, false));
    REPLIES.put("Error 7",
        new Reply.Failure(2, "node 2 does not lead", new Reply.Node(1, "127.0.0.1:7420"), 100 * Clock.MILLISECOND, false));
    REPLIES.put("NotLeader 0",
        new Reply.Failure(2, "the node is no longer the leader", new Reply.Node(3, "127.0.0.1:7440"), 0, false));
    REPLIES.put("OpenSessionReply 1", new Reply.Renewal(17, 1, List.of(), List.of(), TIME));
    REPLIES.put("AttachSessionReply 2",
        new Reply.Renewal(0, 2, List.of(granted(17, 4, 99, TIME - 1000)), List.of(), TIME));
    REPLIES.put("KeepAliveReply 3", new Reply.Renewal(0, 0, List.of(), List.of(), TIME));
    REPLIES.put("SessionEnded 0", new Reply.Ended(17, false));
    REPLIES.put("AcquireReply 7", new Reply.Outcome(0, 0, Result.QUEUED, null, ""));
    REPLIES.put("AcquireReply 8", granted(0, 0, 100, TIME));
    REPLIES.put("AcquireReply 9",
        new Reply.Outcome(0, 0, Result.LIMIT, null, "the cluster has reached its limit locks_max"));
    REPLIES.put("AcquireOutcome 0", granted(17, 13, 101, TIME));
    REPLIES.put("ReleaseReply 10", new Reply.Released(true));
    REPLIES.put("CancelReply 11", new Reply.Done());
    REPLIES.put("HoldMarked 0", new Reply.Marked(17, List.of(9L)));
    LockInfo.Holder reader = new LockInfo.Holder("10.0.0.8:80", "host-a/4711", 102, LockInfo.Mode.SHARED, 0);
    REPLIES.put("GetLockReply 24", new Reply.State(new LockInfo(List.of(reader), 1, false), Optional.empty(), 1042));
  }

  @Test
  public void requestsEqualTheTestVectors() {
    byte[] nonce = "0123456789abcdef".getBytes(UTF_8);
    assertFrame("AttachSessionRequest", Frame.ATTACH, 2, Requests.attach(17, nonce));
    assertFrame("KeepAliveRequest", Frame.KEEP_ALIVE, 3, Requests.keepAlive(17, 5, List.of(4L, 6L)));
    assertFrame("CloseSessionRequest", Frame.CLOSE, 4, Requests.close(17));
    assertFrame("PingRequest", Frame.PING, 5, Requests.ping(17, 2, 8));
    assertFrame("ReleaseRequest", Frame.RELEASE, 10,
        Requests.release(head(14), "resource1".getBytes(UTF_8), 101, false));
    assertFrame("CancelRequest", Frame.CANCEL, 11, Requests.cancel(head(15), 13));
    assertFrame("ReleaseRequest", Frame.RELEASE, 23, Requests.confirmRevocation(head(18), 16));
  }

  @Test
  public void repliesAreReadHoweverTheStreamIsSplit() throws IOException {
    ByteArrayOutputStream stream = new ByteArrayOutputStream();
    List<Reply> expected = new ArrayList<>();
    while (stream.size() < 200_000) {
      REPLIES.keySet().forEach(key -> stream.writeBytes(VECTORS.get(key)));
      expected.addAll(REPLIES.values());
    }
    for (int chunkMax : new int[] {1, 7, 300, 200_000}) {
      assertEquals(expected, readAll(stream.toByteArray(), chunkMax, new Random(1)));
    }
  }

  @Test
  public void theLargestTokenFitsALongAndLargerOnesAreRejected() throws IOException {
    assertEquals(List.of(granted(0, 0, Long.MAX_VALUE, 0)), readAll(grantFrame(Long.MAX_VALUE), 99, new Random(1)));
    assertThrows(ProtocolException.class, () -> readAll(grantFrame(Long.MIN_VALUE), 99, new Random(1)));
    assertThrows(ProtocolException.class, () -> readAll(grantFrame(0), 99, new Random(1)));
  }

  @Test
  public void deeplyNestedGroupsAreRejected() {
    byte[] groups = new byte[65_520];
    Arrays.fill(groups, (byte) 0x7B);
    assertThrows(ProtocolException.class, () -> readAll(Frame.encode(Frame.ACQUIRE, 1, groups), 70_000, new Random(1)));
  }

  @Test
  public void malformedMessagesAreRejected() {
    for (String hex : List.of(
        "08", "0880", "80", "0901020304050607", "0d010203", "0a", "0a0261", // cut short
        "088080808080808080808000", "0a8080808010", "0affffffffffffffffff01", // too long
        "0000", "0b", "0c", "0e00", "0f00", "1000")) { // no such field or wire type; a number instead of text
      byte[] bytes = HexFormat.of().parseHex(hex + "00".repeat(8)); // The rest belongs to the next frame.
      assertThrows(hex, ProtocolException.class, () -> new Fields(bytes, 0, hex.length() / 2).text(2));
    }
  }

  @Test(timeout = 300_000)
  public void damagedFramesAreReadOrRejectedWithAProtocolError() {
    List<byte[]> seeds = REPLIES.keySet().stream().map(VECTORS::get).toList();
    int read = 0;
    int rejected = 0;
    for (int seed = 1; seed <= 20_000; seed++) {
      Random random = new Random(seed * 0x9E3779B97F4A7C15L);
      byte[] frame = seeds.get(random.nextInt(seeds.size()));
      frame = Arrays.copyOf(frame, random.nextInt(4) > 0 ? frame.length : 16 + random.nextInt(frame.length));
      for (int i = random.nextInt(4); i >= 0; i--) frame[random.nextInt(frame.length)] = (byte) random.nextInt(256);
      if (random.nextInt(8) > 0) { // Most frames get a valid length and checksum, so that their payload is parsed.
        ByteBuffer.wrap(frame).order(ByteOrder.LITTLE_ENDIAN).putInt(frame.length)
            .putInt(Frame.checksum(frame, 0, frame.length));
      }
      try {
        read += readAll(frame, 64, random).size();
      } catch (ProtocolException expected) {
        rejected++;
      } catch (IOException | RuntimeException e) {
        throw new AssertionError("seed " + seed + ": " + HexFormat.of().formatHex(frame), e);
      }
    }
    assertTrue(read + " read, " + rejected + " rejected", read > 2000 && rejected > 2000);
  }

  private static List<Reply> readAll(byte[] bytes, int chunkMax, Random random) throws IOException {
    Frame.Reader reader = new Frame.Reader(new ByteArrayInputStream(bytes) {
      @Override
      public synchronized int read(byte[] buffer, int offset, int length) {
        return super.read(buffer, offset, Math.min(length, 1 + random.nextInt(chunkMax)));
      }
    });
    List<Reply> replies = new ArrayList<>();
    try {
      while (true) reader.read().forEach(frame -> replies.add(frame.reply()));
    } catch (EOFException end) {
      return replies;
    }
  }

  private static byte[] grantFrame(long token) {
    byte[] grant = new Requests.Message().number(1, token).number(3, token).build();
    return Frame.encode(Frame.ACQUIRE, 1, new Requests.Message().number(2, 1).bytes(3, grant).build());
  }

  private static Reply.Outcome granted(long sessionId, long acquireId, long token, long time) {
    return new Reply.Outcome(sessionId, acquireId, Result.GRANTED,
        new Reply.Grant(token, token, Hold.Previous.RELEASED, time, 0), "");
  }

  private static byte[] head(long sequence) {
    return Requests.mutation(17, sequence, sequence - 1, List.of());
  }

  private static void assertFrame(String message, int opcode, int requestId, byte[] payload) {
    assertArrayEquals(message, VECTORS.get(message + " " + requestId), Frame.encode(opcode, requestId, payload));
  }
}
