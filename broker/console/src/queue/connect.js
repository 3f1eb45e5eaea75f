// The Connect panel: the programs in snippets/, with this broker's address and a real queue.

/** @import { Broker, QueueList, QueueSummary } from "../types.js" */
/** @typedef {Pick<QueueSummary, "name" | "kind">} Target */
import { get } from "../core/api.js";
import { preference, setPreference } from "../core/preferences.js";
import { html } from "../core/screen.js";
import { openDialog } from "../ui/dialog.js";
import { attempt } from "../ui/toast.js";
import { codeBlock, facts, notice, segments } from "../ui/widgets.js";

const LANGUAGES = [
  { label: "Python", extension: "py", install: "pip install boto3" },
  { label: "JavaScript", extension: "mjs", install: "npm install @aws-sdk/client-sqs" },
  { label: "Go", extension: "go", install: "go get github.com/aws/aws-sdk-go-v2/{config,service/sqs}" },
  { label: "curl", extension: "sh", install: "# Needs curl 7.75 or later, and jq." },
];
const FIFO_LINES = /^.*(MessageGroupId|MessageDeduplicationId).*\n/gm;

/**
 * @param {Broker} broker
 * @param {Target} [queue] From a response, never from the address: people paste its name into a shell.
 */
export function openConnect(broker, queue) {
  return attempt(async () => {
    const target = queue ?? (await firstQueue());
    const examples = await Promise.all(
      LANGUAGES.map(async (language) => ({
        ...language,
        send: await snippet(`send.${language.extension}`, broker, target),
        receive: await snippet(`receive.${language.extension}`, broker, target),
      })),
    );
    const credentials = broker.signed
      ? "# Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a key of this broker.\n" +
        "# In a pod, the queue's binding Secret configures the SDK."
      : "export AWS_ACCESS_KEY_ID=any AWS_SECRET_ACCESS_KEY=any";
    const view = () => {
      const { label, extension, install, send, receive } =
        examples.find(({ label }) => label === preference("language")) ?? examples[0];
      return html`<div class="stack">
        ${facts({
          "SQS and SNS endpoint": html`<code>${broker.clientUrl}</code>`,
          "CMQ endpoint": html`<code>${broker.clientUrl}/v2/index.php</code>`,
        })}
        ${segments(
          LANGUAGES.map(({ label }) => label),
          label,
          (choice) => setPreference("language", choice),
        )}
        ${codeBlock("Setup", `${install}\n${credentials}`)} ${codeBlock(`send.${extension}`, send)}
        ${notice("info", `The next program is a real consumer: it deletes a message from ${target.name}.`)}
        ${codeBlock(`receive.${extension}`, receive)}
      </div>`;
    };
    openDialog(`Connect to ${target.name}`, view, "drawer");
  });
}

/** @returns {Promise<Target>} */
async function firstQueue() {
  /** @type {QueueList} */
  const { queues } = await get("queues");
  return queues.find((queue) => !queue.isDeadLetterQueue) ?? { name: "orders", kind: "standard" };
}

/**
 * @param {string} file
 * @param {Broker} broker
 * @param {Target} queue
 */
async function snippet(file, broker, queue) {
  const response = await fetch(`src/snippets/${file}`);
  if (!response.ok) throw new Error(`Cannot load ${file}: HTTP ${response.status}`);
  const source = await response.text();
  return (queue.kind === "fifo" ? source : source.replace(FIFO_LINES, ""))
    .replaceAll("000000000000", broker.accountId)
    .replaceAll("orders.fifo", queue.name)
    .replaceAll("http://127.0.0.1:9324", broker.clientUrl);
}
