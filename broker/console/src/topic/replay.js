// The replay of an archive to one subscription: the span, the count of its matches, and the progress. The broker runs it.

/** @import { Broker, Replay, ReplayCount, ReplaySpan, Subscription, Topic } from "../types.js" */
/** @import { Job } from "../ui/dialog.js" */
/** @typedef {Pick<ReplayCount, "span" | "found" | "searched">} Count */
import { change, path } from "../core/api.js";
import { dateTime, number, parseDateTime, plural, shortTime, timestamp, zone } from "../core/format.js";
import { html, nothing } from "../core/screen.js";
import { ownerName } from "../messages/places.js";
import { takeStep } from "../messages/steps.js";
import { openAction } from "../ui/dialog.js";
import { field } from "../ui/form.js";
import { badge, button, notice, when } from "../ui/widgets.js";

const DEFAULT_AGE_MS = 86_400_000;

/**
 * Whether the latest replay has left the subscription without new messages, as the EndingPoint of SNS does.
 * @param {Subscription} subscription
 * @param {number} nowMs
 */
export function hasEnded({ replay }, nowMs) {
  return Boolean(replay?.span.endsDelivery) && (replay?.span.untilMs ?? 0) < nowMs;
}

/**
 * @param {Subscription} subscription
 * @param {number} nowMs
 */
export function replayState({ replay }, nowMs) {
  if (!replay) return nothing;
  const { span, state, reachedMs, failure } = replay;
  const since = shortTime(span.fromMs, nowMs);
  if (state === "Completed") return html`<small>Replayed from ${since}</small>`;
  if (state === "Failed") return [badge("Replay failed", "bad"), html`<small>${failure}</small>`];
  const lengthMs = Math.min(span.untilMs ?? nowMs, nowMs) - span.fromMs;
  const share = ((reachedMs ?? span.fromMs) - span.fromMs) / Math.max(lengthMs, 1);
  return html`${badge(state === "Pending" ? "Replay pending" : "Replaying", "info")}
    <small>From ${since}${when(reachedMs, (ms) => `, now at ${shortTime(ms, nowMs)}`)}</small>
    <progress class="info" aria-label="Replayed" value=${share}></progress>`;
}

/**
 * @param {Broker} broker
 * @param {Topic} topic
 * @param {Subscription} subscription
 */
export function replayActions(broker, { archived }, subscription) {
  const { replay } = subscription;
  const canStop = replay && (replay.state !== "Completed" || replay.span.endsDelivery);
  return [
    when(archived, ({ beginningMs }) => button("Replay", () => openSpan(broker, subscription, beginningMs), "link")),
    when(canStop, () => button("Stop replay", () => openStop(broker, subscription), "link")),
  ];
}

/**
 * @param {Broker} broker
 * @param {Subscription} subscription
 * @param {number} beginningMs
 */
function openSpan(broker, subscription, beginningMs) {
  const { nowMs } = broker;
  const [type, value] = ["datetime-local", dateTime(Math.max(beginningMs, nowMs - DEFAULT_AGE_MS))];
  openAction({
    title: title("Replay to", broker, subscription),
    verb: "Count",
    view: () =>
      html`<p>The archive begins at ${timestamp(beginningMs)}. You see the count before anything is delivered.</p>
        <div class="fields">
          ${field(`From (${zone(nowMs)})`, "from", { type, value, required: true })}
          ${field(`Until (${zone(nowMs)}, optional)`, "until", { type })}
        </div>`,
    async run({ from, until }, job) {
      const span = { fromMs: parseDateTime(from), untilMs: until ? parseDateTime(until) : undefined };
      const count = await countMatches(subscription, span, job);
      if (!count) return "Stopped. Nothing was replayed.";
      if (!count.found) throw new Error(`Nothing to replay: ${matchesInWords(count)}`);
      return () => openConfirmation(broker, subscription, count);
    },
  });
}

/**
 * @param {Subscription} subscription
 * @param {ReplaySpan} span
 * @param {Job} job
 * @returns {Promise<Count | undefined>} Nothing if it was stopped.
 */
async function countMatches(subscription, span, { signal, report }) {
  let [found, searched] = [0, 0];
  /** @type {ReplayCount | undefined} */
  let step;
  do {
    report(`Found ${number(found)} in ${plural(searched, "message")}.`);
    step = await takeStep(`${replayPath(subscription)}/count`, { span, cursor: step?.cursor }, signal);
    if (!step || signal.aborted) return undefined;
    found += step.found;
    searched += step.searched;
  } while (step.cursor);
  return { span: step.span, found, searched };
}

/**
 * @param {Broker} broker
 * @param {Subscription} subscription
 * @param {Count} count Its span may begin later than the one that was asked for.
 */
function openConfirmation(broker, subscription, count) {
  openAction({
    title: title("Replay to", broker, subscription),
    verb: "Replay",
    view: () =>
      html`<p>
          <strong>${matchesInWords(count)}</strong> They go to <code>${subscription.endpoint}</code>, even if it has had
          them before. The broker continues if you close this page.
        </p>
        ${when(isRunning(subscription.replay), () => notice("warning", "This replaces the replay that is running."))}`,
    async run() {
      await change("POST", replayPath(subscription), count.span);
      return "The replay has started.";
    },
  });
}

/**
 * @param {Broker} broker
 * @param {Subscription} subscription
 */
function openStop(broker, subscription) {
  openAction({
    title: title("Stop the replay to", broker, subscription),
    verb: "Stop replay",
    view: () =>
      html`<p>The subscription goes on with new messages, and does not get what the replay has not reached.</p>`,
    async run() {
      await change("DELETE", replayPath(subscription));
      return "The replay has stopped.";
    },
  });
}

/** @param {Count} count */
function matchesInWords({ span: { fromMs, untilMs }, found, searched }) {
  const span = `from ${timestamp(fromMs)} ${untilMs ? `until ${timestamp(untilMs)}` : "on"}`;
  return `${number(found)} of ${plural(searched, "message")} ${span} ${found === 1 ? "matches" : "match"}.`;
}

/** @param {Replay | null} [replay] */
function isRunning(replay) {
  return replay?.state === "Pending" || replay?.state === "InProgress";
}

/** @param {Subscription} subscription */
function replayPath({ topic, name }) {
  return path`topics/${topic}/subscriptions/${name}/replay`;
}

/**
 * @param {string} action
 * @param {Broker} broker
 * @param {Subscription} subscription
 */
function title(action, broker, subscription) {
  return `${action} ${ownerName(subscription)} on ${broker.name}`;
}
