package lockd;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import lockd.TestNode.Worker;

/** Forwards connections to a node on loopback, and can drop the node's replies. */
final class Relay implements AutoCloseable {
  private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
  private final Queue<Socket> sockets = new ConcurrentLinkedQueue<>();
  private volatile boolean dropsReplies;

  Relay(int port) throws IOException {
    new Worker<Void>(() -> {
      while (true) {
        Socket client = listener.accept();
        Socket node = new Socket(InetAddress.getLoopbackAddress(), port);
        sockets.add(client);
        sockets.add(node);
        new Worker<>(() -> client.getInputStream().transferTo(node.getOutputStream()));
        new Worker<Void>(() -> {
          byte[] bytes = new byte[4096];
          for (int count; (count = node.getInputStream().read(bytes)) > 0; ) {
            if (!dropsReplies) client.getOutputStream().write(bytes, 0, count);
          }
          return null;
        });
      }
    });
  }

  String endpoint() {
    return "127.0.0.1:" + listener.getLocalPort();
  }

  void dropReplies() {
    dropsReplies = true;
  }

  /** Breaks all connections. Later ones work. */
  void reset() throws IOException {
    for (Socket socket; (socket = sockets.poll()) != null; ) socket.close();
    dropsReplies = false;
  }

  @Override
  public void close() throws IOException {
    listener.close();
    reset();
  }
}
