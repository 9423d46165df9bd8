package lockd;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import javax.net.ssl.SSLContext;

/**
 * The TLS files and the access token of a client. They are read again before each dial.
 *
 * <p>If a node refuses the new contents, later dials try their combinations with those that last worked. So a wrong CA
 * file does not block the renewal of the certificate.
 */
final class Credentials {
  private static final int FILE_BYTES_MAX = 1 << 20;
  /** ASCII text in UTF-8, UTF-16LE or UTF-16BE. In any other file, dropping bytes could leave a different token. */
  private static final String ASCII_TEXT =
      "(\\xEF\\xBB\\xBF)?[\t-\r -~]*|(\\xFF\\xFE)?([\t-\r -~]\0)*+|(\\xFE\\xFF)?(\0[\t-\r -~])*+";

  /** What the application has configured. Each part may be null. */
  record Sources(SSLContext context, Path authority, Path certificate, Path key, Path tokenFile) {
    Sources {
      if (Arrays.asList(authority, certificate, key).toString().contains("-----BEGIN")) {
        throw new IllegalArgumentException("a CA, certificate or key must be a path, not the content of the file");
      }
    }
  }

  /** The contents of the files. Each part may be null. */
  record Version(String authority, String certificate, String key, String token) {}

  /**
   * The credentials of one connection. {@code tls} is null for plain TCP, and {@code working} is the version that had
   * last worked when they were chosen. After the last combination, the next refusal starts again with the newest.
   */
  record Choice(Version version, Version working, SSLContext tls, byte[] token, boolean isNewest, boolean isLast,
      boolean hasAlternatives, boolean mayFallBack) {}

  final boolean hasTls;

  private final Sources sources;
  private final Map<Version, SSLContext> contexts = new HashMap<>();
  private volatile Version newest;
  private volatile Version working;
  private String lastWarning = "";

  Credentials(Sources sources) {
    this.sources = sources;
    hasTls = sources.context != null || sources.authority != null;
    checkSecretPath("the key or LOCKD_KEY", sources.key);
    checkSecretPath("tokenFile or LOCKD_TOKEN_FILE", sources.tokenFile);
    try {
      newest = working = new Version(read(sources.authority, null), read(sources.certificate, null),
          read(sources.key, null), readToken(null));
      context(newest);
    } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
      throw new IllegalArgumentException(describe(e), e);
    }
  }

  /**
   * Returns the credentials for a node that has refused so many dials in a row. It blocks while it reads the files. A
   * quiet call leaves the warning about an unusable file to the next other call.
   */
  synchronized Choice choose(int refusals, boolean isQuiet) throws IOException, GeneralSecurityException {
    reload(isQuiet);
    Version old = working;
    List<Version> versions = new ArrayList<>();
    for (String authority : new String[] {newest.authority, old.authority}) {
      for (Version identity : List.of(newest, old)) {
        for (String token : new String[] {newest.token, old.token}) {
          Version version = new Version(authority, identity.certificate, identity.key, token);
          if (!versions.contains(version)) versions.add(version);
        }
      }
    }
    contexts.keySet().retainAll(versions);
    int index = refusals % versions.size();
    Version chosen = versions.get(index);
    boolean isNewPrincipal = !Objects.equals(chosen.certificate, old.certificate)
        || !Objects.equals(chosen.token, old.token);
    return new Choice(chosen, old, context(chosen), chosen.token == null ? new byte[0] : chosen.token.getBytes(ISO_8859_1),
        chosen.equals(newest), index == versions.size() - 1, versions.size() > 1,
        isNewPrincipal && refusals < versions.size());
  }

  /** Returns the last contents that could be loaded. It never blocks. */
  Version newest() {
    return newest;
  }

  /** Records that a leader has served a request with these credentials. It never blocks. */
  void onAccepted(Choice choice) {
    // A spare can be older than the credentials that have worked since its dial.
    if (choice.working.equals(working) || choice.version.equals(newest)) working = choice.version;
  }

  /** Each credential that cannot be loaded keeps its last contents. */
  private void reload(boolean isQuiet) {
    List<String> problems = new ArrayList<>();
    for (int part = 0; part < 3; part++) {
      try {
        Version version = new Version(part == 0 ? read(sources.authority, newest.authority) : newest.authority,
            part == 1 ? read(sources.certificate, newest.certificate) : newest.certificate,
            part == 1 ? read(sources.key, newest.key) : newest.key, part == 2 ? readToken(newest.token) : newest.token);
        context(version);
        newest = version;
      } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
        problems.add(describe(e));
      }
    }
    if (isQuiet) return;
    String warning = String.join("; ", problems);
    if (!warning.isEmpty() && !warning.equals(lastWarning)) {
      Threads.warn(warning + "; using the previous contents", null);
    }
    lastWarning = warning;
  }

  private SSLContext context(Version version) throws IOException, GeneralSecurityException {
    if (version.authority == null) return sources.context;
    if (!contexts.containsKey(version)) {
      contexts.put(version, Pem.context(version.authority, version.certificate, version.key));
    }
    return contexts.get(version);
  }

  private String readToken(String previous) throws IOException {
    String text = read(sources.tokenFile, previous);
    if (text == null) return null;
    String token = text.replaceAll("[\0\\xEF\\xBB\\xBF\\xFE\\xFF]", "").strip(); // Windows PowerShell writes UTF-16.
    if (!text.matches(ASCII_TEXT) || token.length() < 16 || token.length() > 256) {
      throw new IOException("an access token has 16 to 256 ASCII characters, saved as UTF-8 or UTF-16");
    }
    return token;
  }

  /** The exception omits the value: if there is no such file, it may be the secret itself. */
  private static void checkSecretPath(String option, Path file) {
    try {
      if (file != null) Files.size(file);
    } catch (IOException e) {
      String reason = e instanceof FileSystemException it && it.getReason() != null ? it.getReason() : e.getClass().getName();
      throw new IllegalArgumentException("cannot load " + option + ", which must be a path: " + reason,
          e instanceof NoSuchFileException ? new NoSuchFileException(option) : new IOException(reason));
    }
  }

  private static String read(Path file, String previous) throws IOException {
    // A pipe can be read only once, and a second attempt could block.
    if (file == null || (previous != null && Files.exists(file) && !Files.isRegularFile(file))) return previous;
    try (InputStream in = Files.newInputStream(file)) {
      byte[] bytes = in.readNBytes(FILE_BYTES_MAX + 1);
      if (bytes.length > FILE_BYTES_MAX) throw new IOException(file + " is larger than 1 MiB");
      return new String(bytes, ISO_8859_1);
    }
  }

  private String describe(Exception e) {
    List<String> files = new ArrayList<>();
    for (Path file : new Path[] {sources.authority, sources.certificate, sources.key, sources.tokenFile}) {
      if (file != null) files.add(file.toString());
    }
    return "cannot load the credentials in " + String.join(", ", files) + ": " + e;
  }
}
