import com.amazonaws.services.lambda.runtime.Context;
import com.amazonaws.services.lambda.runtime.events.SQSBatchResponse;
import com.amazonaws.services.lambda.runtime.events.SQSEvent;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Base64;

/** The handler of jobs.py, for the scenario of test_work_runtimes.py. */
public class Jobs {

  static {
    Runtime.getRuntime().addShutdownHook(new Thread(() -> append("hooks", "SIGTERM")));
  }

  public SQSBatchResponse handle(SQSEvent event, Context context) throws InterruptedException {
    var failures = new ArrayList<SQSBatchResponse.BatchItemFailure>();
    for (var record : event.getRecords()) {
      var words = record.getBody().split(" ");
      append("handled", words[0]);
      if (words.length == 1 || !record.getAttributes().get("ApproximateReceiveCount").equals("1")) {
        continue;
      }
      switch (words[1]) {
        case "describe" -> {
          var text = record.getMessageAttributes().get("text").getStringValue();
          var bytes = Base64.getEncoder().encodeToString(
            record.getMessageAttributes().get("bytes").getBinaryValue().array()
          );
          append("described", String.join(" ", text, bytes, context.getFunctionName(), context.getAwsRequestId()));
        }
        case "report" -> failures.add(new SQSBatchResponse.BatchItemFailure(record.getMessageId()));
        case "wait" -> {
          while (!Files.exists(Path.of("go"))) {
            Thread.sleep(50);
          }
        }
        default -> throw new IllegalStateException("no good");
      }
    }
    return new SQSBatchResponse(failures);
  }

  private static void append(String file, String line) {
    try {
      Files.writeString(Path.of(file), line + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }
}
