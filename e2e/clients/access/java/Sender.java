import software.amazon.awssdk.services.sqs.SqsClient;
import software.amazon.awssdk.services.sqs.model.SqsException;

/** The Java program of sdk_test.py. */
void main() {
    var url = System.getenv("QUEUE_URL");
    try (var sqs = SqsClient.create(); var lines = new Scanner(System.in)) {
        while (lines.hasNextLine()) {
            lines.nextLine();
            try {
                sqs.sendMessage(request -> request.queueUrl(url).messageBody("java"));
                IO.println(sqs.receiveMessage(request -> request.queueUrl(url)));
            } catch (SqsException error) {
                IO.println(error.getMessage());
            }
        }
    }
}
