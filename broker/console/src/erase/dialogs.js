// The three dialogs of an erasure: the text, its matches, and the result.
// The text is personal data, so it is only in memory and in the bodies of calls.

/** @import { Broker, Place } from "../types.js" */
/** @import { Job } from "../ui/dialog.js" */
/** @import { Request } from "./passes.js" */
import { NONE, number, plural } from "../core/format.js";
import { hasRole } from "../core/person.js";
import { html } from "../core/screen.js";
import { KINDS, listPlaces, messagesIn } from "../messages/places.js";
import { SEARCH_SCOPE } from "../messages/results.js";
import { walk } from "../messages/steps.js";
import { openAction, openDialog } from "../ui/dialog.js";
import { checkConfirmation, confirmationField, field } from "../ui/form.js";
import { table } from "../ui/table.js";
import { button, notice, when } from "../ui/widgets.js";
import { Erasure } from "./passes.js";

/** @typedef {{ found: Map<Place, number>, searched: number, unreadable: number }} Count */

/** @param {Broker} broker */
export function mayErase(broker) {
  return broker.allowsChanges && broker.showsBodies && hasRole(broker, "admin");
}

/** @param {Broker} broker */
export function openEraseByText(broker) {
  openAction({
    title: `Erase by text on ${broker.name}`,
    verb: "Count",
    view: () =>
      html`<p>
          This finds every message that has a text, in queues, subscriptions, archives, rewind histories and the trash.
          ${SEARCH_SCOPE} You see the counts before anything is erased.
        </p>
        ${field("Text", "text", { required: true, placeholder: "alice@example.com" })}
        ${when(!broker.namespace, () => field("Namespace", "namespace", { placeholder: "The whole broker" }))}`,
    async run({ text, namespace = "" }, job) {
      const request = { text: text.trim(), namespace: namespace.trim() };
      if (!request.text) throw new Error("Enter a text that is more than white space.");
      const count = await countMatches(request, job);
      return job.signal.aborted ? "Stopped. Nothing was erased." : () => openConfirmation(broker, request, count);
    },
  });
}

/**
 * @param {Request} request
 * @param {Job} job
 */
async function countMatches({ text, namespace }, { signal, report }) {
  const { places, horizon } = await listPlaces({ namespace });
  /** @type {Count} */
  const count = { found: new Map(), searched: 0, unreadable: 0 };
  const progress = () => report(`Searched ${number(count.searched)} of ${plural(messagesIn(places), "message")}.`);
  progress();
  for await (const step of walk(places, "count", { selection: { search: text }, horizon }, signal)) {
    if (step.found) count.found.set(step.place, step.found + (count.found.get(step.place) ?? 0));
    count.searched += step.searched;
    count.unreadable += step.unreadable;
    progress();
  }
  return count;
}

/**
 * @param {Broker} broker
 * @param {Request} request
 * @param {Count} count
 */
function openConfirmation(broker, request, { found, searched, unreadable }) {
  const total = [...found.values()].reduce((sum, count) => sum + count, 0);
  const namespace = broker.namespace ?? request.namespace;
  const matches = table([...found], ([{ id }]) => id, [
    { title: "Name", style: "lead", cell: ([{ name }]) => name },
    { title: "Place", cell: ([{ kind }]) => KINDS[kind] },
    { title: "Namespace", style: "wide", cell: ([place]) => place.namespace ?? NONE },
    { title: "Matches", style: "numeric", cell: ([, count]) => number(count) },
  ]);
  openAction({
    title: `Erase in ${namespace ? `namespace ${namespace}` : "every place"} on ${broker.name}`,
    verb: "Erase",
    destructive: true,
    view: () =>
      html`<p>
          <code>${request.text}</code> is in <strong>${number(total)} of ${plural(searched, "message")}</strong>. This
          erases each whole message that has it by now. It cannot be undone. Keep this page open meanwhile.
        </p>
        ${when(total, () => matches)}
        ${when(unreadable, () => notice("warning", `${plural(unreadable, "message")} could not be read whole, and may have it too.`))}
        ${confirmationField("erase")}`,
    async run(values, job) {
      checkConfirmation("erase", values);
      const erasure = new Erasure(request, job);
      const unreachable = await erasure.run();
      if (!unreachable) return `Stopped. ${erasure.progress} Copies may be left.`;
      return () =>
        openResult(
          `${erasure.progress} No place${namespace ? ` of namespace ${namespace}` : ""} has a match that was sent before you confirmed.`,
          unreachable,
        );
    },
  });
}

/**
 * @param {string} verdict
 * @param {string[]} unreachable
 */
function openResult(verdict, unreachable) {
  openDialog(
    "Erased",
    (close) =>
      html`<div class="stack">
        ${notice("good", verdict)}
        <h3>What this cannot reach</h3>
        <ul>
          ${unreachable.map((sentence) => html`<li>${sentence}</li>`)}
        </ul>
        <footer class="actions">${button("Done", close, "primary")}</footer>
      </div>`,
  );
}
