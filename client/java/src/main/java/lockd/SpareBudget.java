package lockd;

/**
 * One client's share of the spare connections that a process may keep.
 *
 * <p>A client gets all the spares that it wants, or none. Holders come first: the other clients give their spares up while
 * a holder lacks its own. All do so while the process is short of descriptors or threads. A share changes only in
 * {@link #ask}, so a client that has one must ask about once a second.
 */
final class SpareBudget {
  /** The sums of all shares. Its monitor guards them. */
  static final class Totals {
    static final Totals PROCESS = new Totals();

    private int granted;
    private int claimed;
    private long shortUntil = -Clock.NEVER;
  }

  private final Totals totals;
  private int granted;
  private int claimed; // what a holder wants, or what another client has

  SpareBudget(Totals totals) {
    this.totals = totals;
  }

  /** Returns how many spares the client may keep from now on. It allocates nothing, so a full heap cannot spoil the sums. */
  int ask(int wanted, boolean isHolder, long now) {
    synchronized (totals) {
      totals.granted -= granted;
      totals.claimed -= claimed;
      claimed = now >= totals.shortUntil && (isHolder || totals.claimed + wanted <= Timers.SPARES_MAX) ? wanted : 0;
      granted = totals.granted + claimed <= Timers.SPARES_MAX ? claimed : 0;
      totals.granted += granted;
      totals.claimed += claimed;
      return granted;
    }
  }

  void onShortage(long now) {
    synchronized (totals) {
      totals.shortUntil = now + Timers.SHORTAGE;
    }
  }
}
