// Line charts as SVG, coloured by CSS. The vertical axis always starts at zero.

/** @import { Point, Traffic } from "../core/traffic.js" */
/** @typedef {Exclude<keyof Point, "atMs">} Metric */
import { duration, NONE, number, rate, timestamp } from "../core/format.js";
import { html, nothing, svg } from "../core/screen.js";

/** @type {Record<Metric, { label: string, format: (value: number) => string }>} */
const METRICS = {
  backlog: { label: "Backlog", format: number },
  sent: { label: "Sent", format: rate },
  received: { label: "Received", format: rate },
  ageMs: { label: "Oldest message", format: duration },
};

/** @param {Traffic} traffic */
export function trafficCharts({ points }) {
  return html`<div class="charts">
    ${chart(points, ["backlog"])}${chart(points, ["sent", "received"])}${chart(points, ["ageMs"])}
  </div>`;
}

/** @param {Traffic} traffic */
export function sparkline({ points }) {
  return html`<svg
    class="sparkline"
    viewBox="0 0 100 100"
    preserveAspectRatio="none"
    role="img"
    aria-label=${sentence(points, "backlog")}
  >
    ${series(points, "backlog", peak(points, ["backlog"]))}
  </svg>`;
}

/**
 * @param {Point[]} points
 * @param {Metric[]} metrics All have the same unit.
 */
function chart(points, metrics) {
  const top = peak(points, metrics);
  const latest = points[points.length - 1];
  return html`<figure class="card chart">
    <div class="readings">
      ${metrics.map(
        (metric) =>
          html`<div>
            <span class="legend ${metric}">${METRICS[metric].label}</span><strong>${reading(latest, metric)}</strong>
          </div>`,
      )}
    </div>
    <svg
      viewBox="0 0 100 100"
      preserveAspectRatio="none"
      role="img"
      aria-label=${metrics.map((metric) => sentence(points, metric)).join(" ")}
    >
      <path class="grid" d="M0 0H100M0 50H100M0 100H100" />
      ${metrics.map((metric) => series(points, metric, top))}${tooltips(points, metrics)}
    </svg>
    <figcaption>
      ${
        points.length > 1
          ? `Last ${duration(spanMs(points))} · peak ${METRICS[metrics[0]].format(top)}`
          : "Collecting data…"
      }
    </figcaption>
  </figure>`;
}

/**
 * @param {Point[]} points
 * @param {Metric} metric
 * @param {number} top
 */
function series(points, metric, top) {
  const vertices = points.flatMap((point) => {
    const value = point[metric];
    return value === undefined ? [] : [[position(points, point), 100 - (100 * value) / (top || 1)]];
  });
  if (vertices.length < 2) return nothing;
  const line = `M${vertices.join("L")}`;
  return svg`<g class=${metric}>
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
    const readings = metrics.map((metric) => `${METRICS[metric].label}: ${reading(point, metric)}`);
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
  const { label, format } = METRICS[metric];
  const now = reading(points[points.length - 1], metric);
  return `${label}: ${now} now, at most ${format(peak(points, [metric]))} in the last ${duration(spanMs(points))}.`;
}

/**
 * @param {Point} point
 * @param {Metric} metric
 */
function reading(point, metric) {
  const value = point[metric];
  return value === undefined ? NONE : METRICS[metric].format(value);
}

/**
 * @param {Point[]} points
 * @param {Metric[]} metrics
 */
function peak(points, metrics) {
  return Math.max(...points.flatMap((point) => metrics.map((metric) => point[metric] ?? 0)));
}

/** @param {Point[]} points */
function spanMs(points) {
  return points[points.length - 1].atMs - points[0].atMs;
}

/**
 * The place of a point on the time axis, from 0 to 100.
 * @param {Point[]} points
 * @param {Point} point
 */
function position(points, point) {
  return (100 * (point.atMs - points[0].atMs)) / (spanMs(points) || 1);
}
