import { SQS } from "@aws-sdk/client-sqs";

const sqs = new SQS({ endpoint: "http://127.0.0.1:9324", region: "us-east-1" });
const { QueueUrl } = await sqs.getQueueUrl({ QueueName: "orders.fifo" });

const { Messages = [] } = await sqs.receiveMessage({ QueueUrl, WaitTimeSeconds: 10 });
for (const { Body, ReceiptHandle } of Messages) {
  console.log("received", Body);
  await sqs.deleteMessage({ QueueUrl, ReceiptHandle });
}
