package lockd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static lockd.TestNode.LONG;

import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.ServerSocketFactory;
import lockd.TestNode.Worker;

/** A node that grants every lock, and records the opcodes of the requests. Node 1 is the leader. */
final class FakeNode implements AutoCloseable {
  private static final int REPLY = 1 << 8; // The flags follow the opcode.
  private static final int ERROR = 2 << 8;
  private static final int NOT_ATTACHED = 6;

  final Queue<Integer> received = new ConcurrentLinkedQueue<>();
  volatile int ignoredOpcode;
  volatile long clusterId = 5;
  volatile FakeNode leader = this;
  volatile int features;
  final AtomicInteger open = new AtomicInteger(); // connections
  volatile String member = ""; // the address of node 2
  /** So many of the next hellos get no reply, as if a load balancer had passed them to a frozen node. */
  final AtomicInteger frozenDials = new AtomicInteger();
  /** Releases fail with NOT_LEADER until the client attaches after a poll. That attach is denied. */
  volatile boolean awaitsPoll;
  private final ServerSocket listener;
  private final Queue<Socket> sockets = new ConcurrentLinkedQueue<>();

  FakeNode() throws IOException {
    this(ServerSocketFactory.getDefault(), "127.0.0.1");
  }

  FakeNode(ServerSocketFactory factory, String host) throws IOException {
    listener = factory.createServerSocket(0, 50, InetAddress.getByName(host));
    new Worker<Void>(() -> {
      while (true) {
        Socket socket = listener.accept();
        sockets.add(socket);
        open.incrementAndGet();
        new Worker<>(() -> {
          try {
            return serve(socket);
          } finally {
            open.decrementAndGet();
          }
        });
      }
    });
  }

  String endpoint() {
    return listener.getInetAddress().getHostAddress() + ":" + listener.getLocalPort();
  }

  LockdClient.Builder client() {
    return new LockdClient.Builder(Map.of(), Clock.SYSTEM).endpoints(endpoint()).ttl(LONG).timeout(LONG).owner("test");
  }

  void hangUp() throws IOException {
    for (Socket socket : List.copyOf(sockets)) socket.close();
  }

  @Override
  public void close() throws IOException {
    listener.close();
    hangUp();
  }

  private Void serve(Socket socket) throws IOException {
    boolean isPolled = false;
    for (DataInputStream in = new DataInputStream(socket.getInputStream()); ; ) {
      int[] header = new int[4];
      for (int i = 0; i < header.length; i++) header[i] = Integer.reverseBytes(in.readInt());
      byte[] payload = in.readNBytes(header[0] - 16);
      int opcode = header[2];
      received.add(opcode);
      if (opcode == ignoredOpcode || (opcode == Frame.HELLO && frozenDials.getAndDecrement() > 0)) continue;
      // A hello that the node has sent to a spare crosses the request.
      if (opcode == Frame.ACQUIRE && (features & Frame.FEATURE_SPARE) != 0) {
        socket.getOutputStream().write(Frame.encode(Frame.HELLO, 0, reply(Frame.HELLO, new Fields(new byte[0])).build()));
      }
      isPolled |= opcode == Frame.HELLO && payload.length == 0;
      int error = opcode == Frame.PING && payload.length == 0 ? NOT_ATTACHED : 0;
      if (opcode == Frame.RELEASE && awaitsPoll) error = Reply.Failure.NOT_LEADER;
      if (opcode == Frame.ATTACH && isPolled) {
        error = Reply.Failure.PERMISSION_DENIED;
        awaitsPoll = false;
      }
      socket.getOutputStream().write(error != 0
          ? Frame.encode(opcode | REPLY | ERROR, header[3], message().number(Pb.Error.CODE, error).build())
          : Frame.encode(opcode | REPLY, header[3], reply(opcode, new Fields(payload)).build()));
    }
  }

  private Requests.Message reply(int opcode, Fields request) throws IOException {
    return switch (opcode) {
      case Frame.HELLO -> message().fixed(Pb.ServerHello.MAGIC, Frame.MAGIC).number(Pb.ServerHello.VERSION, 1)
          .number(Pb.ServerHello.FEATURE_LEVEL, 6)
          .number(Pb.ServerHello.FEATURES, features & request.number(Pb.ClientHello.FEATURES))
          .number(Pb.ServerHello.CLUSTER_ID, clusterId).number(Pb.ServerHello.NODE_ID, leader == this ? 1 : 2)
          .number(Pb.ServerHello.REQUESTS_IN_FLIGHT_MAX, 100).bytes(Pb.ServerHello.LEADER, message()
              .number(Pb.LeaderHint.NODE_ID, 1).bytes(Pb.LeaderHint.CLIENT_ADDRESS, leader.endpoint().getBytes(UTF_8))
              .build());
      case Frame.OPEN -> message().number(Pb.OpenSessionReply.SESSION_ID, 17);
      case Frame.ACQUIRE -> message().number(Pb.AcquireReply.RESULT, 1)
          .bytes(Pb.AcquireReply.GRANT, message().number(Pb.Grant.TOKEN, 42).build());
      case Frame.RELEASE -> message().number(Pb.ReleaseReply.RESULT, Pb.ReleaseResult.RELEASED);
      case Frame.STATUS -> message().number(Pb.StatusReply.NODE_ID, leader == this ? 1 : 2).number(Pb.StatusReply.LEADER_ID, 1)
          .bytes(Pb.StatusReply.MEMBERS, member(1, leader.endpoint())).bytes(Pb.StatusReply.MEMBERS, member(2, member));
      default -> message();
    };
  }

  private static byte[] member(int id, String address) {
    return message().number(Pb.MemberRecord.NODE_ID, id).bytes(Pb.MemberRecord.CLIENT_ADDRESS, address.getBytes(UTF_8)).build();
  }

  private static Requests.Message message() {
    return new Requests.Message();
  }
}
