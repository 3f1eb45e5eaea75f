/** @import { Access, Broker, MessagePage, Subscription, SubscriptionPage, Topic } from "../types.js" */
/** @import { Column } from "../ui/table.js" */
import { get, getCached, path } from "../core/api.js";
import { duration, number, plural, timestamp } from "../core/format.js";
import { parkedHref, route } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { preview } from "../messages/body.js";
import { openPublish } from "../messages/compose.js";
import { manifest } from "../queue/manifest.js";
import { openDialog } from "../ui/dialog.js";
import { icon } from "../ui/icons.js";
import { table } from "../ui/table.js";
import { attempt } from "../ui/toast.js";
import { badge, button, card, codeBlock, empty, pageHeader, pager, queueLink, when } from "../ui/widgets.js";
import { grantsCard } from "./grants.js";

/** One topic, with the state of each subscription. */
export class TopicPage {
  /** @type {[Topic, SubscriptionPage, Access] | undefined} */
  #data;

  /** @param {string} name */
  constructor(name) {
    this.title = name;
  }

  async load() {
    this.#data = await Promise.all([
      get(path`topics/${this.title}`),
      get(path`topics/${this.title}/subscriptions`, { cursor: route().params.cursor, limit: 50 }),
      getCached(10, "access"),
    ]);
  }

  /** @param {Broker} broker */
  view(broker) {
    if (!this.#data) return nothing;
    const [topic, { subscriptions, cursor }, access] = this.#data;
    const publish = when(broker.allowsChanges, () =>
      button([icon("send"), "Publish message"], () => openPublish(topic), "primary"),
    );
    const list = subscriptions.length
      ? table(subscriptions, ({ name }) => name, columns(broker))
      : noSubscriptions(topic);
    return html`${pageHeader([topic.name, when(topic.fifo, () => badge("FIFO"))], topic.arn, publish)}
    ${card("Subscriptions", [list, pager(cursor)])} ${grantsCard(topic, access)}`;
  }
}

/**
 * @param {Broker} broker
 * @returns {Column<Subscription>[]}
 */
function columns(broker) {
  return [
    { title: "Subscription", style: "lead", cell: target },
    { title: "State", style: "lead", cell: (subscription) => state(subscription, broker.nowMs) },
    {
      title: "Filter",
      cell: ({ filter }) =>
        filter === "all" ? "All messages" : html`<code>${Object.values(filter).flat().join(", ")}</code>`,
    },
    {
      title: "Waiting",
      style: "numeric",
      cell: (row) =>
        row.backlog ? button(number(row.backlog), () => attempt(() => openOutbox(broker, row)), "link") : 0,
    },
    { title: "Oldest", style: "numeric", cell: ({ oldestAgeMs }) => duration(oldestAgeMs) },
    {
      title: "Parked",
      style: "numeric",
      cell: (row) => (row.parked ? html`<a href=${parkedHref(row)}>${number(row.parked)}</a>` : 0),
    },
    {
      title: "Dead letters",
      style: "numeric",
      cell: (row) => html`${number(row.deadLettered)}<small>${when(row.deadLetterQueue, queueLink)}</small>`,
    },
    { title: "Dropped", style: "numeric", cell: ({ dropped }) => number(dropped) },
  ];
}

/**
 * An endpoint's URL comes from a client, so it never becomes a link.
 * @param {Subscription} subscription
 */
function target({ name, endpoint }) {
  return html`<strong>${name}</strong
    ><small>${endpoint.includes("://") ? endpoint : ["Queue ", queueLink(endpoint)]}</small>`;
}

/**
 * @param {Subscription} subscription
 * @param {number} nowMs
 */
function state({ failure, pending, paused, draining, suspendedSinceMs, missed }, nowMs) {
  if (pending) return badge("Awaiting confirmation", "warning");
  return [
    when(!paused && !suspendedSinceMs && !failure, () => badge("Delivering", "good")),
    when(paused, () => badge("Paused", "warning")),
    when(draining, () => badge("Draining", "warning")),
    when(suspendedSinceMs, (sinceMs) => badge(`Suspended for ${duration(nowMs - sinceMs)}`, "bad")),
    when(failure, ({ failingSinceMs, lastError }) => [
      badge(`Failing for ${duration(nowMs - failingSinceMs)}`, "bad"),
      html`<small>${lastError}</small>`,
    ]),
    when(missed, () => html`<small>Missed ${plural(missed, "message")}</small>`),
  ];
}

/**
 * @param {Broker} broker
 * @param {Subscription} subscription
 */
async function openOutbox(broker, { topic, name, backlog }) {
  /** @type {MessagePage} */
  const { messages } = await get(path`topics/${topic}/subscriptions/${name}/messages`, {
    body: broker.showsBodies ? "prefix" : "none",
  });
  const list = table(messages, ({ ref }) => ref, [
    { title: "Message", style: "lead preview", cell: preview },
    { title: "Attempts", style: "numeric", cell: ({ receiveCount }) => receiveCount },
    { title: "Published", style: "numeric", cell: ({ sentMs }) => timestamp(sentMs) },
  ]);
  openDialog(`Waiting for ${name}`, () => card(`${messages.length} of ${plural(backlog, "message")}`, list), "drawer");
}

/** @param {Topic} topic */
function noSubscriptions({ declaredBy }) {
  const example = when(declaredBy, ({ name, namespace }) =>
    codeBlock(
      "subscription.yaml",
      manifest("Subscription", { name: "orders", namespace }, { topicRef: { name }, queueRef: { name: "orders" } }),
    ),
  );
  return empty(
    "No subscriptions yet",
    "Messages published now reach nobody. Subscribe a queue or an HTTP endpoint.",
    example,
  );
}
