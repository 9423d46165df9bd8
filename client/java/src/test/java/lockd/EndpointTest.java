package lockd;

import static java.util.stream.Collectors.joining;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.Test;

/** Runs the cases that all clients share. */
public class EndpointTest {
  @Test
  public void followsTheCommonGrammar() throws IOException {
    List<String[]> cases = Files.readAllLines(Path.of("../../tests/testdata/setting_cases.txt")).stream()
        .map(line -> line.split(" \\| ")).filter(row -> row[0].matches("endpoints|addresses|ports")).toList();
    assertFalse(cases.isEmpty());
    for (String[] row : cases) assertEquals(row[1], row[2], parse(row[1].substring(1, row[1].length() - 1)));
  }

  @Test
  public void aVariableWithoutEntriesCountsAsUnset() {
    assertEquals("[127.0.0.1:7420]", Endpoint.fromEnvironment(Map.of("LOCKD_ENDPOINTS", " , ")).toString());
    assertEquals("[a:7420]", Endpoint.fromEnvironment(Map.of("LOCKD_ENDPOINTS", "a,")).toString());
  }

  @Test
  public void anUnknownHostIsExplainedEvenIfTheJvmHasCachedTheFailure() {
    Resolver resolver = new Resolver(new Endpoint("a".repeat(64), 7420)); // No query can carry such a long label.
    for (int attempt = 0; attempt < 2; attempt++) {
      String message = assertThrows(IOException.class, resolver::resolve).getMessage();
      assertTrue(message, message.contains("cannot resolve the host name"));
    }
  }

  private static String parse(String list) {
    try {
      return Endpoint.parseList(list).stream().map(Endpoint::toString).collect(joining(","));
    } catch (IllegalArgumentException e) {
      return "refused";
    }
  }
}
