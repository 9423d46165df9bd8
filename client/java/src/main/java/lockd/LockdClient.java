package lockd;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import javax.net.ssl.SSLContext;

/**
 * A client of one lockd cluster. Create one for each process: its locks share a connection and a session, which daemon
 * threads renew.
 *
 * <pre>{@code
 * try (LockdClient client = LockdClient.builder().endpoints("node-a:7420,node-b:7420").build();
 *     Hold hold = client.acquire("invoices")) {
 *   write(hold.token());
 * }
 * }</pre>
 *
 * <p>Waiting requests survive failovers and outages. A request that fails, times out or is interrupted leaves nothing
 * held. Failures other than a timeout are reported as {@link LockdException}.
 */
public final class LockdClient implements AutoCloseable {
  private final Engine engine;
  private final Acquirer acquirer;
  private final ThreadLocal<Map<String, FencedLock.Ownership>> ownerships = ThreadLocal.withInitial(HashMap::new);

  private LockdClient(Settings settings) {
    engine = new Engine(settings);
    acquirer = new Acquirer(engine);
  }

  /** {@return a builder whose defaults come from the environment variables that lockctl reads} */
  public static Builder builder() {
    return new Builder(System.getenv(), Clock.SYSTEM);
  }

  /**
   * Waits for an exclusive lock, as {@link #acquire(LockRequest)} does.
   *
   * @param name the name of the lock
   * @return the hold, which the caller must close
   * @throws InterruptedException if the thread is interrupted
   */
  public Hold acquire(String name) throws InterruptedException {
    return acquire(LockRequest.exclusive(name));
  }

  /**
   * Waits without a limit. Holds are not re-entrant: if the request would wait for a hold that this thread has
   * acquired, it fails with {@link LockdException.Reason#DEADLOCK}. So call {@link Hold#handOn} on holds that other
   * threads close.
   *
   * @param request what to lock
   * @return the hold, which the caller must close
   * @throws InterruptedException if the thread is interrupted
   */
  public Hold acquire(LockRequest request) throws InterruptedException {
    return acquirer.interruptibly(request);
  }

  /**
   * Waits for a limited time. If the cluster does not respond, the call can take the client's timeout instead.
   *
   * @param request what to lock
   * @param wait how long to wait in the queue; zero only tries
   * @return the hold, which the caller must close
   * @throws TimeoutException if the lock stays busy
   * @throws InterruptedException if the thread is interrupted
   */
  public Hold acquire(LockRequest request, Duration wait) throws InterruptedException, TimeoutException {
    return acquirer.interruptibly(request, Clock.nanos(wait));
  }

  /**
   * Requests a lock without blocking. If the returned future, or a stage that is attached directly to it, is cancelled,
   * times out or is otherwise completed before the grant, the request is withdrawn.
   *
   * <p>Stages run in a thread of the client. One that blocks delays other stages by about 100 ms, but never a renewal.
   * If an executor rejects the stage that would close the hold, the lock stays held. {@link #supplyLocked} avoids that.
   *
   * @param request what to lock
   * @return the future hold, which the caller must close
   */
  public CompletableFuture<Hold> acquireAsync(LockRequest request) {
    return acquirer.async(request, Clock.NEVER);
  }

  /**
   * Requests a lock as {@link #acquireAsync(LockRequest)} does, with a time limit.
   *
   * @param request what to lock
   * @param wait how long to wait in the queue; zero only tries
   * @return the future hold; it fails with {@link TimeoutException} if the lock stays busy
   */
  public CompletableFuture<Hold> acquireAsync(LockRequest request, Duration wait) {
    return acquirer.async(request, Clock.nanos(wait));
  }

  /**
   * Waits for a lock without blocking, runs a task under it, and releases it when the task ends.
   *
   * <p>If the returned future is cancelled or times out before the task starts, or the executor rejects the task, then
   * the task never runs and nothing stays held. A task that has started keeps its lock until it ends.
   *
   * @param <T> the result of the task
   * @param request what to lock
   * @param wait how long to wait in the queue; zero only tries
   * @param executor runs the task
   * @param task the work under the lock
   * @return the task's result; it fails with {@link TimeoutException} if the lock stays busy, with {@link
   *     LockLostException} if the lock is lost, and with {@link IllegalStateException} if the task returns an
   *     unfinished future or a stream, whose work the lock cannot protect
   */
  public <T> CompletableFuture<T> supplyLocked(LockRequest request, Duration wait, Executor executor,
      Function<Hold, T> task) {
    return new LockedTask<>(Objects.requireNonNull(executor), Objects.requireNonNull(task))
        .startAfter(acquireAsync(request, wait));
  }

  /**
   * Waits for a lock and runs a job under it, unless a replica has already done the period.
   *
   * @param request one exclusive name, without at-least; its options do not apply to the period's marker
   * @param once the period
   * @param job the work; the period is done if it returns
   * @return true if the job ran, and false if the period was already done
   * @throws ExecutionException if the job has failed; the period stays due
   * @throws TimeoutException if another run outlasts the wait
   * @throws Once.TooLateException if the marker may have expired during the wait, or this host's clock is wrong
   * @throws LockLostException if the job ran, but the lock was lost or the marker could not be written
   * @throws InterruptedException if the thread is interrupted
   */
  public boolean once(LockRequest request, Once once, Once.Job job)
      throws ExecutionException, InterruptedException, TimeoutException {
    return once.run(acquirer, engine.settings, request, Objects.requireNonNull(job));
  }

  /**
   * {@return the state of a lock} The read is linearizable, and takes at most the client's timeout.
   *
   * @param name the name of the lock
   * @throws InterruptedException if the thread is interrupted
   */
  public LockInfo read(String name) throws InterruptedException {
    return engine.readLock(LockRequest.exclusive(name), engine.settings.timeout()).lock();
  }

  /**
   * {@return a re-entrant exclusive lock} It is the write lock of {@link #getReadWriteLock}.
   *
   * @param name the name of the lock
   */
  public FencedLock getLock(String name) {
    return new FencedLock(acquirer, ownerships, name, true);
  }

  /**
   * {@return a re-entrant read-write lock}
   *
   * @param name the name of the lock
   */
  public FencedReadWriteLock getReadWriteLock(String name) {
    return new FencedReadWriteLock(new FencedLock(acquirer, ownerships, name, false), getLock(name));
  }

  /**
   * {@return an election}
   *
   * @param name the name of its lock
   */
  public Election election(String name) {
    return new Election(this, engine, name);
  }

  /**
   * Fails all waiting requests and closes the session, waiting at most 5 seconds for the cluster.
   *
   * <p>Code may still be running under an open hold, so the client does not release it. The hold is reported as lost,
   * and expires when all such holds are closed, or after the TTL. Unless the hold belongs to the calling thread,
   * this method first waits for that, up to the {@linkplain Builder#timeout timeout}. So it suits a shutdown hook.
   */
  @Override
  public void close() {
    engine.close();
  }

  /** The settings of a client. Its methods throw {@link IllegalArgumentException} for invalid values. */
  public static final class Builder {
    private final Map<String, String> environment;
    private final Clock clock;
    private List<Endpoint> endpoints;
    private long ttl = 10 * Clock.SECOND;
    private long grace;
    private long timeout = 10 * Clock.SECOND;
    private byte[] owner;
    private Credentials.Sources tls;
    private Path tokenFile;

    Builder(Map<String, String> environment, Clock clock) {
      this.environment = environment;
      this.clock = clock;
    }

    /**
     * Sets the nodes' addresses. The default is LOCKD_ENDPOINTS, or else 127.0.0.1:7420.
     *
     * @param addresses comma-separated, such as {@code "node-a:7420,[::1]:7430"}
     * @return this builder
     */
    public Builder endpoints(String addresses) {
      endpoints = Endpoint.parseList(addresses);
      return this;
    }

    /**
     * Sets how long the locks of a dead process stay held. The default is 10 seconds.
     *
     * @param ttl by default, a cluster allows 1 second to 1 hour
     * @return this builder
     */
    public Builder ttl(Duration ttl) {
      this.ttl = positive("the TTL", ttl);
      return this;
    }

    /**
     * Frees the locks this long after the connection has closed, as in a crash, if that is sooner than the TTL. An
     * outage of this length also loses them. The default is zero, which turns it off.
     *
     * @param grace by default, a cluster requires at least 3 seconds
     * @return this builder
     */
    public Builder grace(Duration grace) {
      this.grace = LockRequest.millis("the grace period", grace, Clock.LONGEST) * Clock.MILLISECOND;
      return this;
    }

    /**
     * Limits reads, releases, downgrades, closing, and the first reply to a limited wait. The default is 10 s.
     *
     * @param timeout at least 1 ms
     * @return this builder
     */
    public Builder timeout(Duration timeout) {
      this.timeout = positive("the timeout", timeout);
      return this;
    }

    /**
     * Sets the name that other clients see. The default is the host name and the process id.
     *
     * @param owner at most 256 bytes in UTF-8
     * @return this builder
     */
    public Builder owner(String owner) {
      this.owner = LockRequest.encode("the owner", owner, 0, 256);
      return this;
    }

    /**
     * Enables TLS without a client certificate.
     *
     * @param authority a PEM file with the CA certificates; no other CA is trusted
     * @return this builder
     */
    public Builder tls(Path authority) {
      tls = new Credentials.Sources(null, Objects.requireNonNull(authority), null, null, null);
      return this;
    }

    /**
     * Enables mutual TLS. The client reads the PEM files again before each dial. The defaults are LOCKD_AUTHORITY,
     * LOCKD_CERTIFICATE and LOCKD_KEY.
     *
     * @param authority the CA certificates; no other CA is trusted
     * @param certificate the client's certificate, followed by any intermediate ones
     * @param key its unencrypted private key: RSA, EC or EdDSA
     * @return this builder
     */
    public Builder tls(Path authority, Path certificate, Path key) {
      tls = new Credentials.Sources(null, Objects.requireNonNull(authority), Objects.requireNonNull(certificate),
          Objects.requireNonNull(key), null);
      return this;
    }

    /**
     * Enables TLS with the application's own context. The client requires TLS 1.3, and verifies host names.
     *
     * @param context an initialized context
     * @return this builder
     */
    public Builder tls(SSLContext context) {
      tls = new Credentials.Sources(Objects.requireNonNull(context), null, null, null, null);
      return this;
    }

    /**
     * Authenticates with an access token, which needs TLS. The default is LOCKD_TOKEN_FILE.
     *
     * @param file the token's file, which the client reads again before each dial
     * @return this builder
     */
    public Builder tokenFile(Path file) {
      tokenFile = Objects.requireNonNull(file);
      return this;
    }

    /** {@return a new client} It loads the credentials now, and connects at the first request. */
    public LockdClient build() {
      return new LockdClient(new Settings(
          endpoints != null ? endpoints : Endpoint.fromEnvironment(environment), ttl, grace, timeout,
          owner != null ? owner : defaultOwner(), new Credentials(credentialSources()), clock));
    }

    private Credentials.Sources credentialSources() {
      Credentials.Sources it = tls;
      if (it == null) {
        Path certificate = variable("LOCKD_CERTIFICATE");
        Path key = variable("LOCKD_KEY");
        if (key != null && certificate == null) throw new IllegalArgumentException("LOCKD_KEY needs LOCKD_CERTIFICATE");
        it = new Credentials.Sources(null, variable("LOCKD_AUTHORITY"), certificate,
            key != null ? key : certificate, null);
      }
      Path token = tokenFile != null ? tokenFile : variable("LOCKD_TOKEN_FILE");
      if (it.context() == null && it.authority() == null && (token != null || it.certificate() != null)) {
        throw new IllegalArgumentException(
            "an access token or a certificate needs TLS: call tls(), or set LOCKD_AUTHORITY");
      }
      return new Credentials.Sources(it.context(), it.authority(), it.certificate(), it.key(), token);
    }

    private Path variable(String name) {
      String value = environment.getOrDefault(name, "");
      return value.isEmpty() ? null : Path.of(value);
    }

    private static long positive(String what, Duration duration) {
      long nanos = Clock.nanos(duration);
      if (nanos < Clock.MILLISECOND) {
        throw new IllegalArgumentException(what + " is " + duration + ", but must be at least 1 ms");
      }
      return nanos;
    }

    private static byte[] defaultOwner() {
      String host;
      try {
        host = InetAddress.getLocalHost().getHostName();
      } catch (UnknownHostException e) {
        host = Objects.requireNonNullElse(System.getenv("HOSTNAME"), "java");
      }
      return LockRequest.encode("the host name", host + "/" + ProcessHandle.current().pid(), 0, 256);
    }
  }
}
