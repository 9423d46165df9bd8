package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockRequest.shared;
import static lockd.LockdClientTest.assertFails;
import static lockd.TestNode.eventually;
import static lockd.TestNode.isAvailable;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;

import java.nio.file.Files;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import lockd.LockdException.Reason;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** An acquire takes effect, its reply is lost, and the policy forbids its name before the retry. */
public class LostReplyTest {
  @Rule(order = 0) public final TestNode node = new TestNode();
  @Rule(order = 1) public final Timeout timeout = Timeout.seconds(120);

  private Relay relay;
  private LockdClient app;
  private LockdClient admin;
  private Hold bystander;

  @Before
  public void start() throws Exception {
    node.run(TestNode.program("lockd"), "certificates", ".", "--clients=app,admin");
    node.start("--certificate=node.crt", "--key=node.key", "--authority=authority.crt");
    relay = new Relay(node.port);
    app = client("app").endpoints(relay.endpoint()).build();
    admin = client("admin").build();
    bystander = app.acquire("allowed");
  }

  @After
  public void stop() throws Exception {
    bystander.close();
    app.close();
    admin.close();
    relay.close();
  }

  @Test
  public void aRetryGetsTheResultOfItsFirstCopy() throws Exception {
    Hold blocker = admin.acquire("queued");
    relay.dropReplies();
    CompletableFuture<Hold> granted = app.acquireAsync(exclusive("granted"));
    CompletableFuture<Hold> cancelled = app.acquireAsync(exclusive("cancelled"));
    CompletableFuture<Hold> queued = app.acquireAsync(exclusive("queued"));
    eventually(() -> lockctl("get", "queued", "--json").matches("(?s).*\"waiters\": ?\"?1\\b.*"));
    cancelled.cancel(false);
    denyAndReconnect();
    granted.get().close();
    blocker.close();
    queued.get().close();
    assertFails(Reason.DENIED, () -> app.acquire("granted"));
    eventually(() -> isAvailable(admin, exclusive("granted").and(exclusive("cancelled")).and(exclusive("queued"))));
  }

  @Test
  public void aDowngradedLockIsLostBeforeItsRevocationIsConfirmed() throws Exception {
    bystander.close();
    app.close();
    // The timeout limits the wait for the downgrade.
    app = client("app").endpoints(relay.endpoint()).timeout(Duration.ofMillis(300)).build();
    FencedReadWriteLock lock = app.getReadWriteLock("config");
    lock.writeLock().lock();
    lock.readLock().lock();
    relay.dropReplies();
    lock.writeLock().unlock();
    eventually(() -> isAvailable(admin, shared("config")));
    denyAndReconnect();
    app.acquire("allowed/later").close(); // The retry has its reply now.
    lockctl("unlock", "config");
    eventually(() -> !lock.readLock().isLockedByCurrentThread());
    assertFalse(isAvailable(admin, exclusive("config")));
    assertThrows(LockLostException.class, lock.readLock()::unlock);
    eventually(() -> isAvailable(admin, exclusive("config")));
  }

  private void denyAndReconnect() throws Exception {
    Files.writeString(node.folder.resolve("policy.toml"), """
        [[rule]]
        who = ["admin"]
        may = ["lock", "read", "unlock", "policy"]
        names = [""]

        [[rule]]
        who = ["app"]
        may = ["lock"]
        names = ["allowed"]
        """);
    lockctl("policy", "set", "policy.toml");
    relay.reset();
  }

  private LockdClient.Builder client(String name) {
    return node.client().tls(node.folder.resolve("authority.crt"), node.folder.resolve(name + ".crt"),
        node.folder.resolve(name + ".key"));
  }

  private String lockctl(String... words) throws Exception {
    return node.lockctl(Stream.concat(Stream.of("--authority=authority.crt", "--certificate=admin.crt",
        "--key=admin.key"), Stream.of(words)).toArray(String[]::new));
  }
}
