import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.sqs.SqsClient;
import software.amazon.awssdk.services.sqs.model.ReceiveMessageRequest;

/** Run `mvn test` beside pom.xml, with cmq-broker on PATH. */
class OrdersTest {

  @RegisterExtension
  final Broker cmq = new Broker();

  @Test
  void anUnfinishedOrderComesBack() throws Exception {
    var client = SqsClient.builder()
      .endpointOverride(cmq.url())
      .region(Region.US_EAST_1)
      .credentialsProvider(() -> AwsBasicCredentials.create("any", "any"));
    try (var sqs = client.build()) {
      var orders = sqs.createQueue(queue -> queue.queueName("orders")).queueUrl();
      sqs.sendMessage(message -> message.queueUrl(orders).messageBody("espresso"));
      var receive = ReceiveMessageRequest.builder().queueUrl(orders).visibilityTimeout(900).build();

      assertEquals(1, sqs.receiveMessage(receive).messages().size());
      assertEquals(0, sqs.receiveMessage(receive).messages().size());
      cmq.advance(Duration.ofMinutes(15));
      assertEquals("espresso", sqs.receiveMessage(receive).messages().getFirst().body());
    }
  }
}
