// Line charts as SVG, coloured by CSS. The vertical axis always starts at zero.

/** @import { Point, Traffic } from "../core/traffic.js" */
/** @import { Mark } from "../types.js" */
import { dateTime, duration, NONE, number, plural, rate, timestamp } from "../core/format.js";
import { html, nothing, svg } from "../core/screen.js";

/**
 * @typedef {object} Metric One line of a chart.
 * @property {Exclude<keyof Point, "atMs">} key Also its CSS class.
 * @property {string} label
 * @property {(value: number) => string} format
 * @property {(peak: number) => number} ceiling The top of its axis.
 */

/** @type {Metric} */
const BACKLOG = { key: "backlog", label: "Backlog", format: number, ceiling: (peak) => roundUp(Math.max(peak, 2)) };
/** @type {Metric} */
const AGE = { key: "ageMs", label: "Oldest message", format: duration, ceiling: roundAgeUp };
export const QUEUE_RATES = ratesNamed("Sent", "Received");
export const TOPIC_RATES = ratesNamed("Published", "Delivered");
const SECONDS_SHOWN_BELOW_MS = 5 * 60_000;

/**
 * @param {string} incoming
 * @param {string} outgoing
 * @returns {Metric[]}
 */
function ratesNamed(incoming, outgoing) {
  return [
    { key: "sent", label: incoming, format: rate, ceiling: roundRateUp },
    { key: "received", label: outgoing, format: rate, ceiling: roundRateUp },
  ];
}

/**
 * The top of an axis: a round number whose half is round too.
 * @param {number} value Above 0.
 */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 4, 6, 8].find((step) => step * power >= value) ?? 10);
}

/** @param {number} perSecond */
function roundRateUp(perSecond) {
  return roundUp(Math.max(perSecond, 0.2));
}

/** @param {number} ms */
function roundAgeUp(ms) {
  const unit = [86_400_000, 3_600_000, 60_000].find((length) => ms > 2 * length) ?? 1000;
  return unit * roundUp(Math.max(ms / unit, 2));
}

/** @type {Record<string, { symbol: string, noun: string }>} */
export const MARKS = {
  expired: { symbol: "▲", noun: "expired message" },
  dead_lettered: { symbol: "◆", noun: "dead-lettered message" },
  purged: { symbol: "■", noun: "purge" },
  leader_changed: { symbol: "●", noun: "leader change" },
};

/** @param {Pick<Mark, "kind" | "count">} mark */
export function markText({ kind, count }) {
  return plural(count, MARKS[kind].noun);
}

/**
 * @param {Traffic} traffic
 * @param {Metric[]} rates
 * @param {Mark[]} marks
 */
export function trafficCharts({ points }, rates, marks) {
  return html`<div class="charts">
    ${chart(points, [BACKLOG], marks)}${chart(points, rates, marks)}${chart(points, [AGE], marks)}
  </div>`;
}

/** @param {Traffic} traffic */
export function sparkline({ points }) {
  return html`<svg
    class="sparkline"
    viewBox="0 0 100 100"
    preserveAspectRatio="none"
    role="img"
    aria-label=${sentence(points, BACKLOG)}
  >
    ${series(points, BACKLOG, peak(points, [BACKLOG]))}
  </svg>`;
}

/**
 * @param {Point[]} points
 * @param {Metric[]} metrics All have the same unit.
 * @param {Mark[]} marks
 */
function chart(points, metrics, marks) {
  const highest = peak(points, metrics);
  const { format, ceiling } = metrics[0];
  const top = ceiling(highest);
  const latest = points[points.length - 1];
  return html`<figure class="card chart">
    <div class="readings">
      ${metrics.map(
        (metric) =>
          html`<div>
            <span class="legend ${metric.key}">${metric.label}</span><strong>${reading(latest, metric)}</strong>
          </div>`,
      )}
    </div>
    <div class="plot">
      <div class="axis vertical">${[top, top / 2, 0].map((value) => html`<span>${format(value)}</span>`)}</div>
      <svg role="img" aria-label=${metrics.map((metric) => sentence(points, metric)).join(" ")}>
        <svg viewBox="0 0 100 100" preserveAspectRatio="none">
          <path class="grid" d="M0 0H100M0 50H100M0 100H100" />
          ${metrics.map((metric) => series(points, metric, top))}${tooltips(points, metrics)}
        </svg>
        ${marks.map((mark) => pin(points, mark))}
      </svg>
      ${timeAxis(points)}
    </div>
    <figcaption>
      ${points.length > 1 ? `Last ${duration(spanMs(points))} · peak ${format(highest)}` : "Collecting data…"}
    </figcaption>
  </figure>`;
}

/** @param {Point[]} points */
function timeAxis(points) {
  const end = spanMs(points) < SECONDS_SHOWN_BELOW_MS ? 19 : 16;
  const times = [0, 0.5, 1].map((share) => dateTime(points[0].atMs + share * spanMs(points)).slice(11, end));
  return html`<div class="axis horizontal">
    ${times.map((time, index) => html`<span>${time === times[index - 1] ? "" : time}</span>`)}
  </div>`;
}

/**
 * Each kind of mark has its own height, so that those of one moment do not cover each other.
 * @param {Point[]} points
 * @param {Mark} mark
 */
function pin(points, mark) {
  const x = `${Math.min(100, Math.max(0, position(points, mark)))}%`;
  const y = 10 * Object.keys(MARKS).indexOf(mark.kind);
  return svg`<g class="mark ${mark.kind}">
    <title>${`${timestamp(mark.atMs)}\n${markText(mark)}`}</title>
    <line x1=${x} x2=${x} y1=${y} y2="100%" /><text x=${x} y=${y + 3}>${MARKS[mark.kind].symbol}</text>
  </g>`;
}

/**
 * @param {Point[]} points
 * @param {Metric} metric
 * @param {number} top
 */
function series(points, metric, top) {
  const vertices = points.flatMap((point) => {
    const value = point[metric.key];
    return value === undefined ? [] : [[position(points, point), 100 - (100 * value) / (top || 1)]];
  });
  if (vertices.length < 2) return nothing;
  const line = `M${vertices.join("L")}`;
  return svg`<g class=${metric.key}>
    <path class="area" d="${line}V100H${vertices[0][0]}Z" /><path class="line" d=${line} />
  </g>`;
}

/**
 * @param {Point[]} points
 * @param {Metric[]} metrics
 */
function tooltips(points, metrics) {
  return points.slice(1).map((point, previous) => {
    const left = position(points, points[previous]);
    const readings = metrics.map((metric) => `${metric.label}: ${reading(point, metric)}`);
    return svg`<rect x=${left} width=${Math.max(0, position(points, point) - left)} height="100">
      <title>${[timestamp(point.atMs), ...readings].join("\n")}</title>
    </rect>`;
  });
}

/**
 * @param {Point[]} points
 * @param {Metric} metric
 */
function sentence(points, metric) {
  const { label, format } = metric;
  const now = reading(points[points.length - 1], metric);
  return `${label}: ${now} now, at most ${format(peak(points, [metric]))} in the last ${duration(spanMs(points))}.`;
}

/**
 * @param {Point} point
 * @param {Metric} metric
 */
function reading(point, metric) {
  const value = point[metric.key];
  return value === undefined ? NONE : metric.format(value);
}

/**
 * @param {Point[]} points
 * @param {Metric[]} metrics
 */
function peak(points, metrics) {
  return Math.max(...points.flatMap((point) => metrics.map((metric) => point[metric.key] ?? 0)));
}

/** @param {Point[]} points */
function spanMs(points) {
  return points[points.length - 1].atMs - points[0].atMs;
}

/**
 * The place of a point on the time axis, from 0 to 100.
 * @param {Point[]} points
 * @param {{ atMs: number }} point
 */
function position(points, point) {
  return (100 * (point.atMs - points[0].atMs)) / (spanMs(points) || 1);
}
