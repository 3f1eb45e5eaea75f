/** @import { Schedule } from "../types.js" */
import { duration, NONE, number, timestamp } from "../core/format.js";
import { html } from "../core/screen.js";
import { table } from "../ui/table.js";
import { badge, card, notice } from "../ui/widgets.js";

/** A miss needs attention for a day, so that one at night is seen in the morning. */
const MISS_SHOWN_MS = 24 * 3_600_000;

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
  return [scheduleProblems(schedules, nowMs).map((text) => notice("warning", text)), card("Schedules", list)];
}

/**
 * @param {Schedule[]} schedules
 * @param {number} nowMs
 */
export function scheduleProblems(schedules, nowMs) {
  return schedules.flatMap(({ name, problem, lastMissMs }) => {
    if (problem) return `Schedule ${name} cannot send its tick: ${problem}`;
    if (lastMissMs === null || nowMs - lastMissMs >= MISS_SHOWN_MS) return [];
    return `Schedule ${name} missed a tick ${duration(nowMs - lastMissMs)} ago; send it yourself if it is still needed`;
  });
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
