// The events and gaps of a trace. Their words come from the broker.

/** @import { Caller, Gap, Site, Trace, TraceEvent } from "../types.js" */
import { withQuery } from "../core/api.js";
import { duration, plural, preciseTime, shortTime } from "../core/format.js";
import { queueHref, topicHref, traceHref } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { notice, when, withCommands } from "../ui/widgets.js";

const SUCCESSES = ["deleted", "delivered", "pushed"];

/** @param {Caller} caller */
export function callerText({ name, pod, address }) {
  if (pod) return `${name}, pod ${pod}`;
  return address ? `${name} at ${address}` : name;
}

/** @param {Site} place */
export function placeName({ queue, topic, subscription, alias }) {
  return [queue, topic, alias ?? subscription].filter(Boolean).join("/");
}

/**
 * @param {Site} place
 * @param {string} [tab]
 */
function placeLink(place, tab) {
  const page = place.queue ? queueHref(place.queue) : place.topic && topicHref(place.topic);
  return when(page, (href) => html`<a href=${withQuery(href, { tab })}>${placeName(place)}</a>`);
}

/** @param {string} id */
export function traceLink(id) {
  return html`<a href=${traceHref(id)}><code>${id}</code></a>`;
}

/** @param {TraceEvent} event */
export function eventTone({ kind, warning }) {
  if (warning) return "warning";
  return SUCCESSES.includes(kind) ? "good" : "info";
}

/**
 * The life of one message, oldest first.
 * @param {Trace} trace
 * @param {number} nowMs
 */
export function timeline({ events, omitted, gaps }, nowMs) {
  const steps = events.map(
    (event, index) =>
      html`<li class=${eventTone(event)}>
        <time>${preciseTime(event.atMs, nowMs)}</time>
        <strong>${event.title}</strong>
        <span>${placeLink(event)}</span>
        <p>${event.detail} ${when(event.editId, (id) => html`<a href=${traceHref(id)}>Follow the edit</a>`)}</p>
        <span class="numeric muted">${when(index, () => elapsed(event.atMs - events[index - 1].atMs))}</span>
      </li>`,
  );
  return [
    when(
      steps.length,
      () =>
        html`<ol class="timeline" aria-label="Events">
          ${steps}
        </ol>`,
    ),
    when(omitted, () => notice("info", `Left out from the middle: ${plural(omitted, "event")}.`)),
    gapNotice(gaps, nowMs),
  ];
}

/**
 * @param {Gap[]} gaps
 * @param {number} nowMs
 */
export function gapNotice(gaps, nowMs) {
  if (!gaps.length) return nothing;
  const lines = gaps.map((gap, index) => {
    const from = gap.fromMs ? ` from ${shortTime(gap.fromMs, nowMs)}` : "";
    const until = gap.toMs ? ` until ${shortTime(gap.toMs, nowMs)}` : "";
    const place = when(placeName(gap), () => [" of ", placeLink(gap, "trace")]);
    const reason = gap.detail === gaps[index - 1]?.detail ? " too" : [": ", withCommands(gap.detail)];
    return html`<p>Events${place}${from}${until} may be missing${reason}.</p>`;
  });
  return notice("info", lines);
}

/** @param {number} ms */
function elapsed(ms) {
  return `+${ms < 1000 ? `${Math.max(ms, 0)} ms` : duration(ms)}`;
}
