// Dialogs that change all messages of a queue.

/** @import { Broker, Queue } from "../types.js" */
import { change, path } from "../core/api.js";
import { dateTime, duration, number, parseDateTime, plural, zone } from "../core/format.js";
import { html } from "../core/screen.js";
import { backlog } from "../core/traffic.js";
import { openAction } from "../ui/dialog.js";
import { checkConfirmation, confirmationField, field } from "../ui/form.js";
import { prospect } from "../ui/prospect.js";

/**
 * @param {Broker} broker
 * @param {() => Queue} current The counts in the dialog follow the polls.
 * @param {() => void} onChange
 */
export function openPurge(broker, current, onChange) {
  const { name } = current();
  openAction({
    title: `Purge ${name} on ${broker.name}`,
    verb: "Purge",
    destructive: true,
    view() {
      const { counts } = current();
      return html`<p>
          This deletes <strong>${plural(backlog(counts), "message")}</strong>, ${number(counts.inFlight)} of them in
          flight.
        </p>
        ${prospect(broker, backlog(counts) > 0)} ${confirmationField(name)}`;
    },
    async run(values) {
      checkConfirmation(name, values);
      await change("POST", path`queues/${name}/purge`).finally(onChange);
      return `Purged ${name}.`;
    },
  });
}

/**
 * @param {Broker} broker
 * @param {Queue} queue
 * @param {() => void} onChange
 */
export function openRewind(broker, { name, attributes }, onChange) {
  const windowMs = attributes.rewindSeconds * 1000;
  const suggested = dateTime(broker.nowMs - Math.min(windowMs / 2, 10 * 60_000));
  openAction({
    title: `Rewind ${name} on ${broker.name}`,
    verb: "Rewind",
    destructive: true,
    view: () =>
      html`<p>
          Deleted messages come back, and consumers <strong>process them again</strong>. This queue can go back
          ${duration(windowMs)}.
        </p>
        ${field(`Messages sent since (${zone(broker.nowMs)})`, "start", {
          type: "datetime-local",
          value: suggested,
          required: true,
        })}`,
    async run({ start }) {
      await change("POST", path`queues/${name}/rewind`, { start: parseDateTime(start) / 1000 }).finally(onChange);
      return `Rewound ${name}.`;
    },
  });
}
