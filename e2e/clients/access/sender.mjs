// The JavaScript program of sdk_test.py.
import { createInterface } from "node:readline";
import { SQS } from "@aws-sdk/client-sqs";

const sqs = new SQS();
const QueueUrl = process.env.QUEUE_URL;
createInterface({ input: process.stdin }).on("line", async () => {
  try {
    await sqs.sendMessage({ QueueUrl, MessageBody: "javascript" });
    console.log(await sqs.receiveMessage({ QueueUrl }));
  } catch (error) {
    console.log(String(error));
  }
});
