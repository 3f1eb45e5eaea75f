/** @import { Schedule } from "../types.js" */
import { duration, NONE, number, timestamp } from "../core/format.js";
import { html } from "../core/screen.js";
import { table } from "../ui/table.js";
import { badge, card } from "../ui/widgets.js";

/**
 * @param {Schedule[]} schedules
 * @param {number} nowMs
 */
export function schedulesView(schedules, nowMs) {
  const list = table(schedules, ({ name }) => name, [
    { title: "Name", style: "lead", cell: ({ name }) => html`<strong>${name}</strong>` },
    { title: "Cron", cell: ({ cron, timeZone }) => html`<code>${cron}</code><small>${timeZone}</small>` },
    { title: "Last tick", cell: ({ lastTickMs }) => tick(lastTickMs, nowMs) },
    { title: "Next tick", cell: ({ suspend, nextTickMs }) => (suspend ? badge("Suspended") : tick(nextTickMs, nowMs)) },
    { title: "Missed", style: "numeric", cell: ({ missed }) => number(missed) },
  ]);
  return card("Schedules", list);
}

/**
 * @param {number | null} ms
 * @param {number} nowMs
 */
function tick(ms, nowMs) {
  if (ms === null) return NONE;
  const distance = duration(Math.abs(ms - nowMs));
  return html`${ms > nowMs ? `in ${distance}` : `${distance} ago`}<small>${timestamp(ms)}</small>`;
}
