package lockd;

import static lockd.Clock.MILLISECOND;
import static lockd.Clock.SECOND;
import static org.junit.Assert.assertEquals;

import org.junit.Test;

public class ClockTest {
  private long monotonic = -7 * SECOND; // The origin of System.nanoTime is arbitrary.
  private long wall = 1_800_000_000 * SECOND;
  private long uptime = 500 * SECOND;

  @Test
  public void onLinuxSleepCountsButStepsOfTheWallClockDoNot() {
    Clock clock = new Clock(() -> monotonic, () -> wall, () -> uptime);
    wall += 3600 * SECOND;
    assertEquals(0, clock.now());
    wall -= 7200 * SECOND;
    assertEquals(0, clock.now());
    uptime += 30 * SECOND; // The wall clock is set back during the sleep.
    wall -= SECOND;
    assertEquals(30 * SECOND, clock.now());
    uptime = -1; // The file cannot be read.
    wall += 5 * SECOND;
    assertEquals(35 * SECOND, clock.now());
  }

  @Test
  public void elsewhereForwardStepsCountAsSleep() {
    Clock clock = new Clock(() -> monotonic, () -> wall, () -> -1);
    wall -= 60 * SECOND;
    assertEquals(0, clock.now());
    wall += 30 * SECOND;
    assertEquals(30 * SECOND, clock.now());
  }

  @Test
  public void aCoarseWallClockDoesNotSpeedItUp() {
    long step = 16 * MILLISECOND;
    Clock clock = new Clock(() -> monotonic, () -> wall / step * step, () -> -1);
    for (long elapsed = 0; elapsed < SECOND; elapsed += MILLISECOND, monotonic += MILLISECOND, wall += MILLISECOND) {
      assertEquals(elapsed, clock.now());
    }
  }

  @Test
  public void aLeaseEndsATenthEarlyAndStaysEnded() {
    Lease lease = new Lease(new Settings(null, 10 * SECOND, 0, 0, null, null, null), 0, 0);
    lease.renew(2 * SECOND, 0, 8 * SECOND);
    lease.renew(SECOND, 0, 8 * SECOND);
    assertEquals(3 * SECOND, lease.remaining(8 * SECOND));
    lease.renew(10 * SECOND, 0, 11 * SECOND);
    assertEquals(0, lease.remaining(10 * SECOND));
  }

  @Test
  public void aSlowOpenShortensTheLeaseOnlyAfterAGrant() {
    Lease lease = new Lease(new Settings(null, 10 * SECOND, 0, 0, null, null, null), 0, 5 * SECOND);
    assertEquals(4 * SECOND, lease.remaining(10 * SECOND));
    lease.onGrant();
    assertEquals(0, lease.remaining(10 * SECOND));
  }

  @Test
  public void keepAlivesDoNotRenewTheGracePeriod() {
    Lease lease = new Lease(new Settings(null, 100 * SECOND, 10 * SECOND, 0, null, null, null), 0, 0);
    lease.renewGrace(2 * SECOND, 3 * SECOND);
    lease.renew(7 * SECOND, 0, 8 * SECOND);
    assertEquals(3 * SECOND, lease.remaining(8 * SECOND));
  }
}
