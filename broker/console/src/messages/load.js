// Sends the messages of an export to a queue.

/** @import { Broker, Message, Queue, SendResults } from "../types.js" */
/** @import { Job } from "../ui/dialog.js" */
/** @import { Scope } from "./actions.js" */
/** @typedef {{ line: number, size: number, losesDelay: boolean, message: Partial<Message> }} Entry */
import { ApiError, change, errorText, get, path } from "../core/api.js";
import { bytes, number, plural } from "../core/format.js";
import { html } from "../core/screen.js";
import { openAction } from "../ui/dialog.js";
import { field } from "../ui/form.js";
import { randomId } from "./compose.js";
import { MAX_FILE_BYTES } from "./export.js";

const BATCH_MESSAGES = 16;
const BATCH_CHARS = 256 * 1024;

/** @param {Scope} scope */
export function openLoad({ broker, queue, onChange }) {
  openAction({
    title: `Load into ${queue.name} on ${broker.name}`,
    verb: "Load",
    view: () =>
      html`<p>
          This sends each message of an export, with its attributes, group, priority, tags, trace header and remaining
          delay. The messages get new IDs. Keep this page open meanwhile. For the files of SQS and Lambda, use
          <code>cmq load</code>.
        </p>
        ${field("Exported file", "file", { type: "file", required: true })}`,
    async run(values, job) {
      const file = new Blob([values.file]);
      if (file.size > MAX_FILE_BYTES) throw new Error(`Use cmq load for a file over ${bytes(MAX_FILE_BYTES)}.`);
      /** @type {Broker} */
      const { nowMs } = await get("broker");
      return sendAll(queue, parse(await file.text(), queue, nowMs), job).finally(onChange);
    },
  });
}

/**
 * @param {string} text
 * @param {Queue} queue
 * @param {number} nowMs
 * @returns {Entry[]}
 */
function parse(text, { name, kind }, nowMs) {
  return text.split("\n").flatMap((json, index) => {
    if (!json.trim()) return [];
    const line = index + 1;
    try {
      const { body, attributes, group, traceHeader, priority, tags, dueMs, ...others } = JSON.parse(json);
      if (!body?.text && !body?.base64) throw new Error("it has no body.text or body.base64");
      // The other fields that a broker lists tell the past of a message. Those that a person wrote were meant to be sent.
      const unknown = "ref" in others ? [] : Object.keys(others);
      if (unknown.length) throw new Error(`a load would drop ${unknown.join(", ")}`);
      // A FIFO queue would drop a message whose exported deduplication ID, or whose body, it has just seen.
      const deduplicationId = kind === "fifo" ? `${randomId()}-${line}` : undefined;
      const delaySeconds = kind === "fifo" ? undefined : Math.max(0, Math.ceil(((dueMs ?? 0) - nowMs) / 1000));
      const message = { body, attributes, group, traceHeader, priority, tags, deduplicationId, delaySeconds };
      return { line, size: json.length, losesDelay: kind === "fifo" && dueMs > nowMs, message };
    } catch (cause) {
      const advice = `The console loads only exports. For a file of SQS or Lambda, run: cmq load ${name} FILE`;
      throw new Error(`Nothing was sent. Line ${line} is not an exported message (${errorText(cause)}). ${advice}`, {
        cause,
      });
    }
  });
}

/** @param {Entry[]} entries */
function* batches(entries) {
  let [start, size] = [0, 0];
  for (const [index, entry] of entries.entries()) {
    if (index - start === BATCH_MESSAGES || (size && size + entry.size > BATCH_CHARS)) {
      yield entries.slice(start, index);
      [start, size] = [index, 0];
    }
    size += entry.size;
  }
  if (size) yield entries.slice(start);
}

/**
 * @param {Queue} queue
 * @param {Entry[]} entries
 * @param {Job} job
 */
async function sendAll({ name }, entries, { signal, report }) {
  let count = 0;
  const progress = () => `Loaded ${number(count)} of ${plural(entries.length, "message")}.`;
  /** @param {number} line */
  const resume = (line) => `To go on, run: cmq load ${name} FILE --from-line ${line}`;
  for (const batch of batches(entries)) {
    const [first, last] = [batch[0].line, batch[batch.length - 1].line];
    if (signal.aborted) return `Stopped. ${progress()} ${resume(first)}`;
    report(progress());
    const messages = batch.map(({ message }) => message);
    /** @type {SendResults} */
    const { results } = await change("POST", path`queues/${name}/messages`, { messages }).catch((cause) => {
      throw new Error(`${progress()} Lines ${first} to ${last} failed (${errorText(cause)}). ${resume(first)}`, {
        cause,
      });
    });
    const refused = results.flatMap((result, index) => ("error" in result ? { ...batch[index], ...result } : []));
    count += batch.length - refused.length;
    if (refused.length) {
      const lines = refused.map(({ line }) => line).join(", ");
      const reason = new ApiError(refused[0].error).message;
      throw new Error(`${progress()} Refused line ${lines} (${reason}). ${resume(refused[0].line)}`);
    }
  }
  const undelayed = entries.filter(({ losesDelay }) => losesDelay).length;
  if (!undelayed) return progress();
  return `${progress()} ${number(undelayed)} lost a delay, because a FIFO queue has one for all messages.`;
}
