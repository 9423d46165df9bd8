package lockd;

import static lockd.Clock.NEVER;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadLocalRandom;

/** Tells a client's pool how many spare connections it may keep, and which connections have outdated credentials. */
final class Spares {
  private static final long REVIEW_INTERVAL = Clock.SECOND;

  final SpareBudget budget;

  private final ConnectionPool pool;
  private final Credentials credentials;
  private final Executor fileReader;
  private long reviewAt = -NEVER;
  private long checkAt = -NEVER; // until the first review
  private boolean mayKeepBefore;
  private long holderUntil = -NEVER;
  private Credentials.Version lastRead;
  private volatile boolean isReading;
  private volatile Credentials.Version newest; // what the last check has read, until the next review

  Spares(ConnectionPool pool, SpareBudget budget, Credentials credentials, Executor fileReader) {
    this.pool = pool;
    this.budget = budget;
    this.credentials = credentials;
    this.fileReader = fileReader;
    lastRead = credentials.newest();
  }

  /** A client that takes and releases locks all the time should not gain and lose its spares. */
  void onHolding(long now) {
    holderUntil = now + Timers.HOLDER_MEMORY;
  }

  /** Call it at least once a second. Without TLS, a dial is cheap, and a client keeps no spares. */
  void review(boolean hasSession, long now) {
    boolean mayKeep = hasSession && credentials.hasTls;
    if (now < reviewAt && mayKeep == mayKeepBefore) return;
    mayKeepBefore = mayKeep;
    reviewAt = now + REVIEW_INTERVAL;
    pool.setBudget(budget.ask(mayKeep ? pool.sparesWanted() : 0, now < holderUntil, now));
    onFilesRead(now);
    if (now < checkAt) return;
    boolean isWanted = (mayKeep && pool.sparesWanted() > 0) || usedToken() != null;
    if (isWanted && !isReading && checkAt != -NEVER) Threads.tryStart(fileReader, this::readFiles);
    checkAt = now + Timers.jitter(ThreadLocalRandom.current(), Timers.CREDENTIALS_CHECK);
  }

  /** Returns the access token of the link in use, or null. */
  private String usedToken() {
    Credentials.Choice used = pool.mode == ConnectionPool.Mode.SETTLED ? pool.used.connection.credentials : null;
    return used == null ? null : used.version().token();
  }

  private void readFiles() {
    isReading = true;
    try {
      newest = credentials.choose(0, true).version();
    } catch (IOException | GeneralSecurityException | OutOfMemoryError e) {
      // The next check tries again.
    } finally {
      isReading = false;
    }
  }

  /** Each spare gets one attempt for each change of the files, because the nodes may refuse the new ones. */
  private void onFilesRead(long now) {
    Credentials.Version version = newest;
    if (version == null) return;
    newest = null;
    if (!version.equals(lastRead)) pool.onNewCredentials(now);
    lastRead = version;
    // Unlike a certificate, an access token is checked at each request. Spares get it once it works.
    if (usedToken() != null && !usedToken().equals(version.token())) {
      pool.replaceUsed(now);
      return;
    }
    for (Link link : pool.links) {
      if (link.state != Link.State.SPARE || version.equals(link.connection.versionTried)) continue;
      link.connection.versionTried = version;
      pool.replace(link);
      return;
    }
  }
}
