import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** Gives each test a broker of its own. A failed test shows its log. */
final class Broker implements BeforeEachCallback, AfterEachCallback {

  private Process process;
  private Path log;
  private JsonNode started;

  @Override
  public void beforeEach(ExtensionContext context) throws IOException {
    log = Files.createTempFile("cmq-broker", ".log");
    process = new ProcessBuilder("cmq-broker", "--ephemeral", "--clock=manual").redirectError(log.toFile()).start();
    var line = process.inputReader().readLine();
    assertNotNull(line, "the broker did not start");
    started = new ObjectMapper().readTree(line);
  }

  @Override
  public void afterEach(ExtensionContext context) throws IOException, InterruptedException {
    if (process != null) {
      process.getOutputStream().close();
      process.waitFor();
    }
    if (context.getExecutionException().isPresent()) System.err.print(Files.readString(log));
    Files.delete(log);
  }

  URI url() {
    return URI.create(started.get("url").asString());
  }

  /** Returns when all that became due has happened. */
  void advance(Duration by) throws IOException, InterruptedException {
    var url = URI.create(started.get("adminUrl").asString() + "/api/v1/clock?advance=" + by.toMillis() + "ms");
    var request = HttpRequest.newBuilder(url)
      .header("X-Requested-By", "test")
      .POST(HttpRequest.BodyPublishers.noBody());
    try (var http = HttpClient.newHttpClient()) {
      var response = http.send(request.build(), BodyHandlers.ofString());
      assertEquals(200, response.statusCode(), response.body());
    }
  }
}
