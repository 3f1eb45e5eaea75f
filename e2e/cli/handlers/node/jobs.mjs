// The handler of jobs.py, for the scenario of test_work_runtimes.py.
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout } from "node:timers/promises";

process.on("SIGTERM", () => {
  appendFileSync("hooks", "SIGTERM\n");
  process.exit(0);
});

export async function handler(event, context) {
  const batchItemFailures = [];
  for (const record of event.Records) {
    const [name, action] = record.body.split(" ");
    appendFileSync("handled", `${name}\n`);
    if (record.attributes.ApproximateReceiveCount !== "1") continue;
    if (action === "describe") {
      const { text, bytes } = record.messageAttributes;
      const seen = [text.stringValue, bytes.binaryValue, context.functionName, context.awsRequestId];
      appendFileSync("described", `${seen.join(" ")}\n`);
    }
    if (action === "raise") throw new Error("no good");
    if (action === "report") batchItemFailures.push({ itemIdentifier: record.messageId });
    while (action === "wait" && !existsSync("go")) await setTimeout(50);
  }
  return { batchItemFailures };
}
