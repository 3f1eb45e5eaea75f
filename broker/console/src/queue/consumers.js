/** @import { Consumer, Consumers } from "../types.js" */
import { duration, NONE, number, plural, shortTime } from "../core/format.js";
import { html } from "../core/screen.js";
import { traceLink } from "../trace/timeline.js";
import { table } from "../ui/table.js";
import { card, empty } from "../ui/widgets.js";

/**
 * @param {Consumers} consumers
 * @param {boolean} mayTrace
 */
export function consumersCard({ consumers, nowMs, sinceMs }, mayTrace) {
  const list = table(consumers, ({ caller, keyId, userAgent }) => JSON.stringify([caller, keyId, userAgent]), [
    { title: "Caller", style: "lead", cell: identity },
    { title: "Holds", cell: (consumer) => (mayTrace ? held(consumer) : plural(consumer.holds.length, "message")) },
    { title: "Long polls", style: "numeric", cell: ({ waiting }) => number(waiting) },
    { title: "Received", style: "numeric", cell: ({ received }) => number(received) },
    { title: "Deleted", style: "numeric", cell: ({ deleted }) => number(deleted) },
    { title: "Last call", style: "numeric", cell: ({ lastCallMs }) => `${duration(nowMs - lastCallMs)} ago` },
  ]);
  return card(
    "Consumers",
    consumers.length
      ? list
      : empty("No consumer was seen", "Check that your consumers run, use this queue, and have the right to receive."),
    html`<span class="muted">At all brokers, since ${shortTime(sinceMs, nowMs)}</span>`,
  );
}

/** @param {Consumer} consumer */
function identity({ caller: { name, pod, address }, keyId, userAgent }) {
  const details = [pod && `pod ${pod}`, address, keyId && `key ${keyId}`, userAgent].filter(Boolean);
  return html`<strong>${name}</strong><small>${details.join(" · ")}</small>`;
}

/** @param {Consumer} consumer */
function held({ holds }) {
  if (holds.length < 2) return holds.length ? traceLink(holds[0]) : NONE;
  return html`<details>
    <summary>${plural(holds.length, "message")}</summary>
    ${holds.map((id) => html`<small>${traceLink(id)}</small>`)}
  </details>`;
}
