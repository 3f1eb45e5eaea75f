// Actions on chosen messages. Each message is one atomic call, so stopping loses and duplicates nothing.

/** @import { Query } from "../core/api.js" */
/** @import { Broker, Message, Queue } from "../types.js" */
/** @import { Job } from "../ui/dialog.js" */
/** @typedef {{ broker: Broker, queue: Queue, onChange: () => void }} Scope */
import { change, errorText, hasStatus, path } from "../core/api.js";
import { bytes, number, plural } from "../core/format.js";
import { html } from "../core/screen.js";
import { openAction } from "../ui/dialog.js";
import { field } from "../ui/form.js";
import { save } from "../ui/save.js";
import { when } from "../ui/widgets.js";
import { rateField, runSteps } from "./copies.js";
import { currentFilters, isFiltered } from "./filters.js";
import { Search } from "./search.js";

/** The browser holds a file that it exports or loads in memory. */
export const MAX_FILE_BYTES = 256 * 1024 * 1024;

const OPERATIONS = /** @type {const} */ ({
  Delete: { method: "DELETE", suffix: "", done: "Deleted", effect: "No consumer will receive a deleted message." },
  Return: {
    method: "POST",
    suffix: "/return",
    done: "Returned",
    effect: "The message becomes ready now. If a consumer still works on it, it may be processed twice.",
  },
  Redrive: {
    method: "POST",
    suffix: "/redrive",
    done: "Moved",
    effect:
      "Each message goes back to the queue or subscription that it came from. Its receive count and retention start again.",
  },
});

/**
 * @param {Scope} scope
 * @param {keyof typeof OPERATIONS} verb
 * @param {Message[]} messages
 */
export function openBatch(scope, verb, messages) {
  openAction({
    title: `${verb} ${plural(messages.length, "message")} of ${scope.queue.name} on ${scope.broker.name}`,
    verb,
    destructive: verb === "Delete",
    view: () => html`<p>${OPERATIONS[verb].effect}</p>`,
    run: (_, job) => runBatch(scope, verb, messages, job).finally(scope.onChange),
  });
}

/**
 * @param {Scope} scope
 * @param {Query} filters
 * @param {string} extent A sentence about what the filters select.
 */
export function openRedriveMatches({ broker, queue, onChange }, filters, extent) {
  const resource = path`queues/${queue.name}/dead-letters/redrive`;
  openAction({
    title: `Redrive from ${queue.name} on ${broker.name}`,
    verb: "Redrive",
    view: () =>
      html`<p>${extent}</p>
        <p>${OPERATIONS.Redrive.effect} Keep this page open meanwhile.</p>
        <div class="fields">
          ${rateField()}${when(queue.kind !== "fifo", () => field("Destination", "to", { placeholder: "Where each came from" }))}
        </div>`,
    run: ({ rate, to }, job) =>
      runSteps(resource, { ...filters, rate, to: to?.trim() }, "Moved", job).finally(onChange),
  });
}

/**
 * @param {Scope} scope
 * @param {keyof typeof OPERATIONS} verb
 * @param {Message[]} messages
 * @param {Job} job
 */
async function runBatch({ queue }, verb, messages, { signal, report }) {
  const { method, suffix, done } = OPERATIONS[verb];
  let count = 0;
  let refusal = "";
  const progress = () => `${done} ${number(count)} of ${plural(messages.length, "message")}.`;
  // Lists show the newest first, but a FIFO group must go back in the order of sending.
  for (const { ref } of messages.toSorted((a, b) => a.sentMs - b.sentMs || Number(BigInt(a.id) - BigInt(b.id)))) {
    if (signal.aborted) return `Stopped. ${progress()}`;
    report(progress());
    try {
      await change(method, path`queues/${queue.name}/messages/${ref}` + suffix);
      count += 1;
    } catch (cause) {
      refusal = errorText(cause);
      // Skipping a message of a FIFO queue would let later ones overtake it.
      if (!hasStatus(cause, 404, 409) || queue.kind === "fifo") break;
    }
  }
  if (refusal) throw new Error(`${progress()} Last error: ${refusal}`);
  return progress();
}

/** @param {Scope} scope */
export function openExport({ broker, queue }) {
  openAction({
    title: `Export ${queue.name}`,
    verb: "Export",
    view: () =>
      html`<p>
        This saves ${isFiltered() ? "all matches" : "all messages"} as JSON Lines, up to ${bytes(MAX_FILE_BYTES)}. They
        stay in the queue. <em>Load</em>, or <code>cmq load QUEUE FILE</code>, sends them to a queue of any broker.
      </p>`,
    async run(_, { signal, report }) {
      const search = new Search(path`queues/${queue.name}/messages`, {
        ...currentFilters(),
        body: broker.showsBodies ? "full" : "none",
        limit: 100,
      });
      const chunks = [];
      let [count, size] = [0, 0];
      while (search.hasMore && !signal.aborted && size < MAX_FILE_BYTES) {
        report(`Read ${plural(count, "message")}.`);
        const messages = await search.next();
        const chunk = new Blob(messages.map((message) => `${JSON.stringify(message)}\n`));
        chunks.push(chunk);
        count += messages.length;
        size += chunk.size;
      }
      save(`${queue.name}${search.hasMore ? "-partial" : ""}.jsonl`, chunks);
      return `Exported ${search.hasMore ? "only the first " : ""}${plural(count, "message")}.`;
    },
  });
}
