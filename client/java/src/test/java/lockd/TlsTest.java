package lockd;

import static lockd.LockRequest.exclusive;
import static lockd.LockdClientTest.assertFails;
import static lockd.LockdException.Reason.UNAVAILABLE;
import static lockd.TestNode.eventually;
import static lockd.TestNode.isAvailable;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.logging.Logger;
import javax.net.ServerSocketFactory;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.Timeout;

/** The conformance suite covers access tokens, denials, and the renewal of credentials. */
public class TlsTest {
  @Rule(order = 0) public final TestNode node = new TestNode();
  @Rule(order = 1) public final Timeout timeout = Timeout.seconds(120);

  @Before
  public void createCertificates() throws Exception {
    node.run(TestNode.program("lockd"), "certificates", ".", "--clients=app");
  }

  @Test
  public void theKeysOfLockdAndOpensslWork() throws Exception {
    start("node");
    assertLocks(mutual("app"));
    Map<String, String> commands = Map.of(
        "sec1", "ecparam -name prime256v1 -genkey -out sec1.key",
        "pkcs1", "genrsa -traditional -out pkcs1.key 2048",
        "ed25519", "genpkey -algorithm ed25519 -out ed25519.key");
    for (String name : commands.keySet()) {
      openssl(commands.get(name));
      sign(name, "/CN=client");
      assertLocks(mutual(name));
    }
    Files.writeString(file("both.pem"), (text("app.key") + text("app.crt")).replace("\n", "\r\n"));
    assertLocks(new LockdClient.Builder(Map.of("LOCKD_ENDPOINTS", "localhost:" + node.port, "LOCKD_AUTHORITY",
        file("authority.crt").toString(), "LOCKD_CERTIFICATE", file("both.pem").toString()), Clock.SYSTEM)
            .timeout(TestNode.LONG));
    assertLocks(node.client().tls(context()));
    assertRefused(node.client(), "TLS");
  }

  @Test
  public void aCertificateForAnotherHostIsRejected() throws Exception {
    openssl("ecparam -name prime256v1 -genkey -out other.key");
    sign("other", "/CN=localhost -addext subjectAltName=URI:lockd:node"); // The host is only its common name.
    start("other");
    assertRefused(mutual("app"), "TLS failed");
    assertRefused(node.client().tls(context()), "TLS failed");
    assertRefused(mutual("app").endpoints("localhost:" + node.port), "no DNS name");
  }

  @Test
  public void anAdvertisedAddressMayHaveTheCertificateOfAnEndpoint() throws Exception {
    ServerSocketFactory tls = serverSockets();
    try (FakeNode leader = new FakeNode(tls, "127.0.0.2"); FakeNode follower = new FakeNode(tls, "127.0.0.1")) {
      follower.leader = leader;
      assertLocks(follower.client().tls(context()));
      assertTrue(leader.received.contains(Frame.ACQUIRE));
      assertRefused(leader.client().tls(context()), "127.0.0.2 found");
    }
  }

  @Test
  public void aSessionKeepsASpareUntilTheClientIsClosed() throws Exception {
    ServerSocketFactory tls = serverSockets();
    try (FakeNode leader = new FakeNode(tls, "127.0.0.1"); FakeNode follower = new FakeNode(tls, "127.0.0.1")) {
      leader.features = follower.features = Frame.FEATURE_POLL | Frame.FEATURE_SPARE;
      leader.member = follower.endpoint();
      follower.leader = leader;
      try (LockdClient client = leader.client().tls(context()).build()) {
        client.acquire("a").close();
        eventually(() -> follower.received.contains(Frame.HELLO) && follower.open.get() == 1);
      }
      eventually(() -> leader.open.get() + follower.open.get() == 0);
    }
  }

  @Test
  public void aSpareLeavesTheWarningOfAnUnusableFileToTheNextSearch() throws Exception {
    Path token = Files.writeString(file("token"), "t".repeat(16));
    Credentials credentials = new Credentials(new Credentials.Sources(context(), null, null, null, token));
    BlockingQueue<String> warnings = new LinkedBlockingQueue<>();
    Logger logger = Logger.getLogger("lockd");
    logger.setFilter(record -> !(record.getMessage().contains(token.toString()) && warnings.add(record.getMessage())));
    try {
      Files.writeString(token, "1");
      credentials.choose(0, true);
      Files.writeString(token, "22");
      credentials.choose(0, true);
      credentials.choose(0, false);
      assertTrue(warnings.take().contains("16 to 256"));
      assertNull(warnings.poll());
    } finally {
      logger.setFilter(null);
    }
  }

  @Test
  public void unusableFilesFailAtOnce() throws Exception {
    openssl("pkey -in app.key -aes128 -passout pass:secret -out encrypted.key");
    Files.writeString(file("short.token"), "short");
    Path authority = file("authority.crt");
    Map<String, LockdClient.Builder> mistakes = Map.of(
        "passphrase", node.client().tls(authority, file("app.crt"), file("encrypted.key")),
        "does not belong", node.client().tls(authority, file("app.crt"), file("node.key")),
        "no private key", node.client().tls(authority, file("app.crt"), file("app.crt")),
        "no certificate", node.client().tls(file("app.key")),
        "missing.crt", node.client().tls(file("missing.crt")),
        "16 to 256", node.client().tls(authority).tokenFile(file("short.token")));
    mistakes.forEach((cause, builder) -> {
      String message = assertThrows(IllegalArgumentException.class, builder::build).getMessage();
      assertTrue(message, message.contains(cause));
    });
  }

  @Test
  public void aHalfWrittenFileDoesNotPreventADial() throws Exception {
    start("node");
    try (LockdClient client = mutual("app").build()) {
      Files.writeString(file("app.key"), text("app.key").substring(0, 60));
      assertTrue(isAvailable(client, exclusive("a")));
    }
  }

  private ServerSocketFactory serverSockets() throws Exception {
    openssl("pkcs12 -export -in node.crt -inkey node.key -passout pass:p -out node.p12");
    char[] password = {'p'};
    KeyManagerFactory keys = KeyManagerFactory.getInstance("SunX509");
    keys.init(KeyStore.getInstance(file("node.p12").toFile(), password), password);
    SSLContext server = SSLContext.getInstance("TLS");
    server.init(keys.getKeyManagers(), null, null);
    return server.getServerSocketFactory();
  }

  private void start(String name) throws Exception {
    node.start("--certificate=" + name + ".crt", "--key=" + name + ".key", "--authority=authority.crt");
  }

  private void sign(String name, String subject) throws Exception {
    openssl("req -new -key " + name + ".key -subj " + subject + " -out request");
    openssl("x509 -req -in request -CA authority.crt -CAkey authority.key -copy_extensions copy -days 1 -out " + name
        + ".crt");
  }

  private void openssl(String arguments) throws Exception {
    node.run(("openssl " + arguments).split(" "));
  }

  private LockdClient.Builder mutual(String name) {
    return node.client().tls(file("authority.crt"), file(name + ".crt"), file(name + ".key"));
  }

  private SSLContext context() throws Exception {
    return Pem.context(text("authority.crt"), text("app.crt"), text("app.key"));
  }

  private Path file(String name) {
    return node.folder.resolve(name);
  }

  private String text(String name) throws Exception {
    return Files.readString(file(name));
  }

  private static void assertLocks(LockdClient.Builder builder) throws InterruptedException {
    try (LockdClient client = builder.build()) {
      assertTrue(isAvailable(client, exclusive("a")));
    }
  }

  /** Even a wait without a limit fails, because waiting cannot fix the settings. */
  private static void assertRefused(LockdClient.Builder builder, String cause) {
    try (LockdClient client = builder.build()) {
      String message = assertFails(UNAVAILABLE, () -> client.acquire("a"));
      assertTrue(message, message.contains(cause));
    }
  }
}
