package lockd;

import java.io.ByteArrayOutputStream;
import java.io.FilterInputStream;
import java.io.FilterOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.SocketOption;
import java.security.GeneralSecurityException;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLPeerUnverifiedException;
import javax.net.ssl.SSLSocket;

/**
 * A socket with a thread that connects and reads and, once it has been in use, a thread that writes. The application's
 * threads use the socket only in {@link #tryWrite}, so they never block on it, and interrupting them cannot close it.
 */
final class Connection {
  private static final int DIRECT_BYTES_MAX = 2048; // fits into the smallest send buffer, even with TLS
  private static final int DNS_NAME = 2; // a type of subject alternative name
  // By name, because the constants are in the module jdk.net, which a runtime may lack. The times are in seconds.
  private static final Map<String, Integer> KEEP_ALIVE = Map.of("TCP_KEEPIDLE", 20, "TCP_KEEPINTERVAL", 5, "TCP_KEEPCOUNT", 3);

  /** How far a dial is. A JVM with little CPU time can spend seconds on preparing its first handshake. */
  enum Stage { PREPARING, WAITING, ANSWERED }

  private final ByteArrayOutputStream unsent = new ByteArrayOutputStream();
  private final ReentrantLock writeMutex = new ReentrantLock();
  private volatile Runnable onProgress;
  private volatile Consumer<Throwable> onFailure;
  private volatile OutputStream out; // set after the hello
  private volatile boolean isIdle;
  private volatile boolean isClosed;
  private volatile Socket socket;
  private volatile Thread writer;
  private boolean hasWriter; // The engine's monitor guards it.
  volatile Stage stage = Stage.WAITING;
  /** Set once the TCP connection exists. */
  volatile Credentials.Choice credentials;
  /** The credentials that this connection or its replacement has tried. */
  volatile Credentials.Version versionTried;
  /** A socket could not be created, which is how a lack of descriptors shows. */
  volatile boolean lacksSocket;
  /** The link that uses the connection now. The engine's monitor guards it. */
  Link link;

  /**
   * Returns the task that connects, sends the hello and reads. The callbacks run on the connection's threads, possibly
   * after {@link #close}. {@code onProgress} runs when the node has accepted the connection, and when it begins to answer.
   */
  Runnable prepare(Link dial, Settings settings, long clusterId, Runnable onProgress, Consumer<List<Frame>> onFrames,
      Consumer<Throwable> onFailure) {
    this.onProgress = onProgress;
    this.onFailure = onFailure;
    stage = Stage.PREPARING;
    return () -> {
      try {
        Credentials.Choice choice = settings.credentials().choose(dial.refusals, dial.isQuiet);
        versionTried = choice.version();
        Socket stream = open(dial.address, settings.certifiedHosts(dial.address.endpoint), choice);
        stream.getOutputStream().write(Frame.encode(Frame.HELLO, 0, Requests.hello(clusterId, choice.token())));
        out = stream.getOutputStream();
        Frame.Reader reader = new Frame.Reader(stream.getInputStream());
        while (true) onFrames.accept(reader.read()); // It throws once the socket is closed.
      } catch (IOException | GeneralSecurityException | RuntimeException | OutOfMemoryError e) {
        onFailure.accept(e);
      } finally {
        close();
      }
    };
  }

  /** Call it before the first request. If the process has no thread left, the connection fails. */
  void startWriter() {
    if (!hasWriter) hasWriter = Threads.tryStart(Threads.NEW, this::runWriter);
    if (!hasWriter) close();
  }

  /** A spare has no writer thread, so each poll gets its own. If there is none, the poll becomes overdue. */
  void sendPoll() {
    send(Frame.encode(Frame.HELLO, 0, new byte[0]));
    if (hasWriter) {
      flush();
    } else if (out != null) {
      Threads.tryStart(Threads.NEW, this::write);
    }
  }

  /** Buffers a frame until the next {@link #flush}. */
  void send(byte[] frame) {
    unsent.writeBytes(frame);
  }

  void flush() {
    if (unsent.size() > 0) LockSupport.unpark(writer);
  }

  /** Sends the buffered frames in the calling thread, which must be one of the client's own. It may block. */
  void write() {
    writeMutex.lock();
    try {
      writeLocked(true);
    } finally {
      writeMutex.unlock();
    }
  }

  /**
   * Sends the buffered frames in the calling thread if they are small, and the socket's send buffer is empty.
   *
   * <p>A virtual thread sends nothing. An interrupt could close the socket, and renewals could wait for its carrier.
   */
  void tryWrite() {
    try {
      if (!isIdle || !Threads.isPlatformThread() || !writeMutex.tryLock()) return;
      try {
        if (isIdle) writeLocked(false);
      } finally {
        writeMutex.unlock();
      }
    } catch (RuntimeException | VirtualMachineError e) {
      close(); // The next connection repeats the request, so its caller must keep waiting for the grant.
    }
  }

  /** Records that the node has answered all requests, so that the send buffer is empty until the next write. */
  void onAllAnswered() {
    isIdle = true;
  }

  private void writeLocked(boolean mayBlock) {
    try {
      byte[] batch;
      synchronized (unsent) {
        if (unsent.size() == 0 || (!mayBlock && unsent.size() > DIRECT_BYTES_MAX)) return;
        batch = unsent.toByteArray();
        unsent.reset();
      }
      isIdle = false;
      out.write(batch);
    } catch (IOException e) {
      onFailure.accept(e);
    } catch (Error e) { // The batch may be lost, and only a new connection repeats it.
      close();
      throw e;
    }
  }

  void close() {
    isClosed = true;
    LockSupport.unpark(writer);
    try {
      if (socket != null) socket.close(); // Closing the TLS socket instead would wait for a blocked write.
    } catch (IOException e) {
      Threads.warn("cannot close a socket", e);
    }
  }

  /** A handshake verifies one host, so each further host that the certificate may have takes another connection. */
  private Socket open(Address address, List<String> hosts, Credentials.Choice choice)
      throws IOException, GeneralSecurityException {
    if (!address.endpoint.isIpAddress()) stage = Stage.WAITING;
    List<InetAddress> ips = address.inTurn(new ArrayList<>(address.resolver.resolve()));
    SSLException first = null;
    for (String host : hosts) {
      connect(ips, address.endpoint.port());
      credentials = choice;
      onProgress.run();
      try {
        return choice.tls() == null ? socket : secure(choice.tls(), new Endpoint(host, address.endpoint.port()));
      } catch (SSLException e) {
        if (!(e instanceof SSLPeerUnverifiedException || e.getCause() instanceof CertificateException)) throw e;
        socket.close();
        if (first == null) first = e;
      }
    }
    throw first;
  }

  private void connect(List<InetAddress> addresses, int port) throws IOException {
    IOException failure = new IOException("the dial was abandoned");
    for (InetAddress address : addresses) {
      socket = new NodeSocket();
      if (isClosed) break;
      try {
        create();
        stage = Stage.WAITING;
        socket.connect(new InetSocketAddress(address, port)); // The pool closes a dial that takes too long.
        stage = Stage.PREPARING;
        return;
      } catch (IOException e) {
        socket.close();
        failure = e;
      }
    }
    throw failure;
  }

  private void create() throws IOException {
    try {
      socket.setTcpNoDelay(true); // The first option makes the JDK ask for a descriptor.
    } catch (IOException e) {
      lacksSocket = !isClosed;
      throw e;
    }
  }

  /** A spare sends nothing, so only TCP keep-alive notices that the node's host has rebooted. */
  private void probeWhileIdle() throws IOException {
    socket.setKeepAlive(true);
    for (SocketOption<?> option : socket.supportedOptions()) {
      if (KEEP_ALIVE.containsKey(option.name())) trySet(option, KEEP_ALIVE.get(option.name()));
    }
  }

  private <T> void trySet(SocketOption<T> option, Integer value) {
    try {
      socket.setOption(option, option.type().cast(value));
    } catch (IOException | UnsupportedOperationException e) {
      // The system's default applies.
    }
  }

  private Socket secure(SSLContext context, Endpoint endpoint) throws IOException, GeneralSecurityException {
    probeWhileIdle();
    String host = endpoint.host().replaceFirst("\\.$", ""); // The JDK sends no server name that ends with a dot.
    SSLSocket tls = (SSLSocket) context.getSocketFactory().createSocket(socket, host, endpoint.port(), true);
    SSLParameters parameters = tls.getSSLParameters();
    parameters.setProtocols(new String[] {"TLSv1.3"});
    // The JDK refuses a name with an underscore, such as those of Docker Compose, even if the certificate has it.
    boolean needsExactName = !endpoint.isIpAddress() && host.contains("_");
    parameters.setEndpointIdentificationAlgorithm(needsExactName ? null : "HTTPS");
    tls.setSSLParameters(parameters);
    tls.startHandshake();
    // Without DNS names, Java would accept a matching common name, which is how a client's certificate names its owner.
    Collection<List<?>> names = ((X509Certificate) tls.getSession().getPeerCertificates()[0])
        .getSubjectAlternativeNames();
    if (!endpoint.isIpAddress() && (names == null || names.stream().noneMatch(name -> name.get(0).equals(DNS_NAME)
        && (!needsExactName || host.equalsIgnoreCase((String) name.get(1)))))) {
      throw new SSLPeerUnverifiedException("the node's certificate has no DNS name that matches " + endpoint.host());
    }
    return tls;
  }

  private void runWriter() {
    writer = Thread.currentThread();
    try {
      while (!isClosed) {
        write();
        if (unsent.size() == 0 && !isClosed) LockSupport.park(this);
        Thread.interrupted(); // The flag would make every later park return at once.
      }
    } finally {
      close(); // Waiting for the mutex can run out of memory.
    }
  }

  /**
   * A node that refuses the client's certificate hangs up while the client still writes. So a failed write does not end
   * a dial. The next read fails at once, and usually has the node's reason.
   */
  private final class NodeSocket extends Socket {
    NodeSocket() {
      super(Proxy.NO_PROXY);
    }

    @Override
    public InputStream getInputStream() throws IOException {
      return new FilterInputStream(super.getInputStream()) {
        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
          if (stage == Stage.PREPARING) stage = Stage.WAITING;
          int count = in.read(bytes, offset, length);
          if (stage == Stage.WAITING && count > 0) {
            stage = Stage.ANSWERED;
            onProgress.run();
          }
          return count;
        }
      };
    }

    @Override
    public OutputStream getOutputStream() throws IOException {
      return new FilterOutputStream(super.getOutputStream()) {
        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
          try {
            this.out.write(bytes, offset, length);
          } catch (IOException e) {
            if (Connection.this.out != null) throw e;
          }
        }
      };
    }
  }
}
