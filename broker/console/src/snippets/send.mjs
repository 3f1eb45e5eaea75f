import { SQS } from "@aws-sdk/client-sqs";

const sqs = new SQS({ endpoint: "http://127.0.0.1:9324", region: "us-east-1" });
const { QueueUrl } = await sqs.getQueueUrl({ QueueName: "orders.fifo" });

const { MessageId } = await sqs.sendMessage({
  QueueUrl,
  MessageBody: "one espresso",
  MessageGroupId: "table-4",
  MessageDeduplicationId: crypto.randomUUID(),
});
console.log("sent", MessageId);
