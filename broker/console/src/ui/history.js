// The charts of a page, with the choice of their range and the events that explain them.

/** @import { Traffic } from "../core/traffic.js" */
/** @import { Mark, MarkedHistory } from "../types.js" */
/** @import { Metric } from "./chart.js" */
import { getCached } from "../core/api.js";
import { shortTime } from "../core/format.js";
import { route, setParams } from "../core/route.js";
import { html } from "../core/screen.js";
import { MARKS, markText, QUEUE_RATES, trafficCharts } from "./chart.js";
import { queueLink, segments, when } from "./widgets.js";

const [HOUR, DAY] = ["1 hour", "24 hours"];

function showsDay() {
  return route().params.range === "day";
}

/**
 * @param {{ queue?: string, topic?: string }} [subject] Default: all queues.
 * @returns {Promise<MarkedHistory>}
 */
export function loadHistory(subject) {
  return getCached(10, "history", { ...subject, range: showsDay() ? "day" : null });
}

/**
 * @param {Traffic} traffic
 * @param {MarkedHistory} history
 * @param {number} nowMs
 * @param {Metric[]} [rates]
 */
export function historyPanel(traffic, { marks = [], sinceMs }, nowMs, rates = QUEUE_RATES) {
  const isDay = showsDay();
  const isShort = sinceMs && nowMs - sinceMs < (isDay ? 24 : 1) * 3_600_000;
  const since = isShort ? `This broker records since ${shortTime(sinceMs, nowMs)}` : "";
  const events = html`<details ?open=${isDay}>
    <summary><strong>Events</strong>${totals(marks).map(label)}</summary>
    <ol class="card marks" aria-label="Marked events" tabindex="0">
      ${marks.toReversed().map((mark) => item(mark, nowMs))}
    </ol>
  </details>`;
  return html`<section class="history ${isDay ? "day" : ""}" aria-label="History">
    <div class="actions">
      ${segments([HOUR, DAY], isDay ? DAY : HOUR, (choice) => setParams({ range: choice === DAY ? "day" : null }))}
      <span class="muted">${since}</span>
    </div>
    ${trafficCharts(traffic, rates, marks)} ${when(marks.length, () => events)}
  </section>`;
}

/** @param {Mark[]} marks */
function totals(marks) {
  /** @type {Map<Mark["kind"], number>} */
  const counts = new Map();
  for (const { kind, count } of marks) counts.set(kind, (counts.get(kind) ?? 0) + count);
  return [...counts].map(([kind, count]) => ({ kind, count }));
}

/** @param {Pick<Mark, "kind" | "count">} mark */
function label(mark) {
  return html`<span class="mark-label ${mark.kind}" data-symbol=${MARKS[mark.kind].symbol}>${markText(mark)}</span>`;
}

/**
 * @param {Mark} mark
 * @param {number} nowMs
 */
function item(mark, nowMs) {
  const queue = mark.queue === route().name ? null : mark.queue;
  return html`<li>
    <time>${shortTime(mark.fromMs, nowMs)} to ${shortTime(mark.atMs, mark.fromMs)}</time>
    <p>${label(mark)}${when(queue, (name) => [mark.count > 1 ? ", most in " : " in ", queueLink(name)])}</p>
  </li>`;
}
