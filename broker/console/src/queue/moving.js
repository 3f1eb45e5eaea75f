// Both ends of a move: the source that a queue drains, and the queue to which it is drained.

/** @import { Queue, QueueSummary, Source } from "../types.js" */
import { duration, number, plural } from "../core/format.js";
import { html } from "../core/screen.js";
import { backlog } from "../core/traffic.js";
import { badge, card, facts, notice, when } from "../ui/widgets.js";

/** @type {Record<string, Parameters<typeof badge>[1]>} */
const TONES = { drained: "good", waiting: "warning", failing: "bad" };

/** @param {QueueSummary} queue */
export function movingBadges({ source, drainsTo }) {
  return [when(source, sourceBadge), when(drainsTo, (target) => badge(`Drains to ${target}`))];
}

/** @param {Queue} queue */
export function movingView(queue) {
  return [
    when(queue.drainsTo, (target) => drainNotice(queue, target)),
    when(queue.source, (source) => sourceCard(source, queue.atMs)),
  ];
}

/** @param {Source} source */
function sourceBadge({ state }) {
  return badge(`Source ${state}`, TONES[state]);
}

/**
 * The URL comes from a team, so it never becomes a link.
 * @param {Source} source
 * @param {number} nowMs
 */
function sourceCard(source, nowMs) {
  const { url, state, reason, counts, lastMoveMs } = source;
  const list = facts({
    URL: url,
    Cause: reason,
    "Messages there": counts
      ? `${number(counts.ready)} ready · ${number(counts.inFlight)} in flight · ${number(counts.delayed)} delayed`
      : "Unknown",
    "Last move": lastMoveMs ? `${duration(nowMs - lastMoveMs)} ago` : "None since this broker started",
    "Old queue": state === "drained" ? "It can go once nobody sends to it." : "Keep it until it is drained.",
  });
  return card("Source", html`<div class="stack padded">${list}</div>`, sourceBadge(source));
}

/**
 * @param {Queue} queue
 * @param {string} target
 */
function drainNotice({ kind, counts }, target) {
  const left = backlog(counts);
  const others = kind === "fifo" ? " Other consumers get nothing." : "";
  const outlook = left ? `It still has ${plural(left, "message")}.` : "It can go once nobody sends to it.";
  return notice("info", `This queue drains to ${target}.${others} ${outlook}`);
}
