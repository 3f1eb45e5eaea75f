// What an operator should look at first, among all queues and subscriptions.

/** @import { BlockedGroups, QueueList, QueueSummary, SchedulePage, Subscription, SubscriptionPage } from "../types.js" */
/** @typedef {{ tone: "bad" | "warning", name: string, href: string, text: string }} Finding */
import { getCached, path } from "../core/api.js";
import { duration, number, plural } from "../core/format.js";
import { parkedHref, queueHref, topicHref } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { backlog } from "../core/traffic.js";
import { scheduleProblems } from "../queue/schedules.js";
import { icon } from "../ui/icons.js";
import { card } from "../ui/widgets.js";

const STUCK_AFTER_MS = 15 * 60_000;
const SHOWN_PER_KIND = 3;
/** Each FIFO queue costs a call, so only those with the oldest messages are examined. */
const FIFO_QUEUES_EXAMINED = 10;
const SCHEDULE_PAGES_EXAMINED = 10;
const CACHE_SECONDS = 10;

/**
 * @param {number} nowMs
 * @returns {Promise<Finding[]>}
 */
export async function loadFindings(nowMs) {
  // One more than is shown reveals that there are others.
  const limit = SHOWN_PER_KIND + 1;
  /** @type {[QueueList, QueueList, SubscriptionPage, SubscriptionPage, SubscriptionPage, Finding[]]} */
  const [dead, oldest, failing, suspended, parked, ticks] = await Promise.all([
    getCached(CACHE_SECONDS, "queues", { sort: "backlog", dead_letters: true, history: true, limit }),
    getCached(CACHE_SECONDS, "queues", { sort: "age", limit: 100 }),
    getCached(CACHE_SECONDS, "subscriptions", { failing: true, limit }),
    getCached(CACHE_SECONDS, "subscriptions", { suspended: true, limit }),
    getCached(CACHE_SECONDS, "subscriptions", { parked: true, limit }),
    scheduleFindings(nowMs),
  ]);
  /** @type {Finding[]} */
  const failures = failing.subscriptions.map(({ topic, name, failure }) => ({
    tone: "bad",
    name: topic,
    href: topicHref(topic),
    text: `Delivery to ${name} fails: ${failure?.lastError}`,
  }));
  const fifo = oldest.queues.filter(
    ({ kind, counts, isDeadLetterQueue }) =>
      kind === "fifo" && counts.ready + counts.inFlight > 0 && !isDeadLetterQueue,
  );
  const stuck = (await Promise.all(fifo.slice(0, FIFO_QUEUES_EXAMINED).map(stuckGroups))).flat();
  const others = oldest.queues.filter((queue) => !stuck.some(({ name }) => name === queue.name));
  return [
    ...shorten(stuck, "Other FIFO queues are stuck too", "#/queues?sort=age"),
    ...shorten(suspended.subscriptions.map(suspension), "Other subscriptions are suspended too", "#/topics"),
    ...shorten(parked.subscriptions.map(parkedCopies), "Other subscriptions have parked messages too", "#/topics"),
    ...shorten(
      dead.queues.flatMap(deadLetters),
      "Other queues have dead letters too",
      "#/queues?sort=backlog&dead_letters=true",
    ),
    ...shorten(failures, "Other subscriptions fail too", "#/topics"),
    ...shorten(ticks, "Other schedules have problems too; cmq schedules lists all", ticks[SHOWN_PER_KIND]?.href),
    ...shorten(others.flatMap(slowConsumers), "Other queues are behind too", "#/queues?sort=age"),
  ];
}

/**
 * @param {Finding[]} findings
 * @param {string} text
 * @param {string} href Where the rest is listed.
 */
function shorten(findings, text, href) {
  if (findings.length <= SHOWN_PER_KIND) return findings;
  return [...findings.slice(0, SHOWN_PER_KIND), { tone: findings[0].tone, name: "More…", href, text }];
}

/**
 * @param {Subscription} subscription
 * @returns {Finding}
 */
function suspension({ topic, name, missed }) {
  const text = `${name} is suspended because its backlog is full, and has missed ${plural(missed, "message")}`;
  return { tone: "bad", name: topic, href: topicHref(topic), text };
}

/**
 * @param {Subscription} subscription
 * @returns {Finding}
 */
function parkedCopies({ topic, name, parked, oldestParkedAgeMs }) {
  const text = `${name} has ${plural(parked, "parked message")}, for up to ${duration(oldestParkedAgeMs)}`;
  return { tone: "bad", name: topic, href: parkedHref({ topic, name }), text };
}

/**
 * @param {QueueSummary} queue
 * @returns {Finding[]}
 */
function deadLetters({ name, counts, history }) {
  const count = backlog(counts);
  const growth = count - (history?.backlog[0] ?? count);
  const text = plural(count, "dead letter") + (growth > 0 ? `, up ${number(growth)} within the last hour` : "");
  return count ? [{ tone: "bad", name, href: queueHref(name), text }] : [];
}

/**
 * @param {QueueSummary} queue
 * @returns {Finding[]}
 */
function slowConsumers({ name, counts, paused, isDeadLetterQueue }) {
  if (isDeadLetterQueue || !counts.ready || (counts.oldestAgeMs ?? 0) < STUCK_AFTER_MS) return [];
  const cause = paused ? "the queue is paused" : counts.inFlight ? "consumers are behind" : "nothing is in flight";
  const text = `${plural(counts.ready, "message")} waiting for up to ${duration(counts.oldestAgeMs)}; ${cause}`;
  return [{ tone: "warning", name, href: queueHref(name), text }];
}

/**
 * @param {QueueSummary} queue
 * @returns {Promise<Finding[]>}
 */
async function stuckGroups({ name }) {
  // The home page must work without a quorum, and if the queue has just been deleted.
  /** @type {BlockedGroups | undefined} */
  const blocked = await getCached(CACHE_SECONDS, path`queues/${name}/blocked-groups`, { limit: 1 }).catch(
    () => undefined,
  );
  if (!blocked?.stuckGroups) return [];
  const waiting = blocked.blockedMessages ? `; ${plural(blocked.blockedMessages, "message")} blocked` : "";
  const text = `${plural(blocked.stuckGroups, "group")} stuck${waiting}`;
  return [{ tone: "bad", name, href: queueHref(name), text }];
}

/**
 * @param {number} nowMs
 * @returns {Promise<Finding[]>}
 */
async function scheduleFindings(nowMs) {
  /** @type {SchedulePage[]} */
  const pages = [];
  do pages.push(await getCached(CACHE_SECONDS, "schedules", { limit: 100, cursor: pages.at(-1)?.cursor }));
  while (pages.at(-1)?.cursor && pages.length < SCHEDULE_PAGES_EXAMINED);
  const queues = pages.flatMap((page) => page.queues);
  return queues.flatMap(({ queue, schedules }) =>
    scheduleProblems(schedules, nowMs).map((text) => ({ tone: "warning", name: queue, href: queueHref(queue), text })),
  );
}

/** @param {Finding[]} findings */
export function attention(findings) {
  if (!findings.length) return nothing;
  const rows = findings.map(
    ({ tone, name, href, text }) =>
      html`<a class="finding ${tone}" href=${href}>${icon(tone)}<strong>${name}</strong><span>${text}</span></a>`,
  );
  return card("Needs attention", rows);
}
