import java.time.Duration;
import java.util.Scanner;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import lockd.LockLostException;
import lockd.LockRequest;
import lockd.LockdClient;
import lockd.LockdException;
import lockd.Once;

/** A replica in Java. replicas.py describes its input and output. */
public final class Replica {
  private static final Scanner IN = new Scanner(System.in);

  public static void main(String[] args) throws InterruptedException {
    LockdClient client = LockdClient.builder().ttl(Duration.ofMillis(Long.parseLong(args[0]))).build();
    while (IN.hasNext()) System.out.println(fire(client, IN.next(), nextTime(), nextTime(), nextTime()));
  }

  private static Duration nextTime() {
    return Duration.ofMillis(IN.nextLong());
  }

  private static String fire(LockdClient client, String key, Duration every, Duration keep, Duration wait)
      throws InterruptedException {
    try {
      Once once = every.isZero() ? Once.period(key, keep) : Once.every(every);
      if (!keep.isZero()) once = once.withKeep(keep);
      return client.once(LockRequest.exclusive("job"), once.withWait(wait), (hold, period) -> {
        System.out.println("start " + period + " " + hold.token());
        String reply = IN.next();
        if (reply.equals("abort")) throw new AssertionError();
        if (!reply.equals("ok")) throw new Exception("the job failed");
      }) ? "ran" : "done";
    } catch (ExecutionException | AssertionError e) {
      return "failed";
    } catch (LockLostException e) {
      return "unmarked";
    } catch (TimeoutException e) {
      return "busy";
    } catch (Once.TooLateException e) {
      return "late " + e.getMessage();
    } catch (IllegalArgumentException e) {
      return "refused";
    } catch (LockdException e) {
      return "unavailable";
    }
  }
}
