// Since release 62db2b3, a Java program runs without protobuf-java.
import lockd.Hold;
import lockd.LockRequest;
import lockd.LockdClient;

public class Client {
  public static void main(String[] arguments) throws Exception {
    if (ClassLoader.getSystemResource("com/google/protobuf/Message.class") != null) throw new AssertionError("has protobuf");
    try (LockdClient client = LockdClient.builder().build(); Hold hold = client.acquire(LockRequest.exclusive("a"))) {
      if (!hold.isHeld()) throw new AssertionError("differs from the release");
    }
  }
}
