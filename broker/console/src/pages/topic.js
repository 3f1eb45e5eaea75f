/** @import { Access, Broker, MarkedHistory, Subscription, SubscriptionPage, Topic, TopicDetails, Users } from "../types.js" */
/** @import { Column } from "../ui/table.js" */
import { get, getCached, mayManage, mayPause, path, withQuery } from "../core/api.js";
import { duration, number, plural } from "../core/format.js";
import { hasRole } from "../core/person.js";
import { parkedHref, route } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { Traffic } from "../core/traffic.js";
import { openPublish } from "../messages/compose.js";
import { MessageList } from "../messages/list.js";
import { manifest } from "../queue/manifest.js";
import { isUrl, openDeleteTopic, openSubscribe, subscriptionActions } from "../topic/actions.js";
import { archiveView, mayListArchive } from "../topic/archive.js";
import { filterView } from "../topic/filter.js";
import { othersCard } from "../topic/others.js";
import { hasEnded, replayState } from "../topic/replay.js";
import { openTester } from "../topic/tester.js";
import { LatestEvents } from "../trace/events.js";
import { TOPIC_RATES } from "../ui/chart.js";
import { historyPanel, loadHistory } from "../ui/history.js";
import { icon } from "../ui/icons.js";
import { table } from "../ui/table.js";
import { usersView } from "../ui/users.js";
import { badge, button, card, codeBlock, empty, pageHeader, pager, queueLink, tabs, when } from "../ui/widgets.js";
import { grantsCard } from "./grants.js";

/** One topic, with its traffic, its archive and the state of each subscription. */
export class TopicPage {
  /** @type {[TopicDetails, SubscriptionPage, Access, MarkedHistory] | undefined} */
  #data;
  /** @type {Users | undefined} */
  #users;
  #traffic = new Traffic();
  #archived = new MessageList();
  #events;

  /** @param {string} name */
  constructor(name) {
    this.title = name;
    this.#events = new LatestEvents("topic", name);
  }

  /** @param {Broker} broker */
  async load(broker) {
    this.#data = await Promise.all([
      get(path`topics/${this.title}`),
      get(path`topics/${this.title}/subscriptions`, { cursor: route().params.cursor, limit: 50 }),
      getCached(10, "access"),
      loadHistory({ topic: this.title }),
    ]);
    const [topic, , , history] = this.#data;
    const { atMs, backlog, oldestAgeMs, published, delivered } = topic.traffic;
    this.#traffic.add({ atMs, backlog, ageMs: oldestAgeMs ?? 0 }, { sent: published, received: delivered }, history);
    if (showsTrace(broker)) await this.#events.load();
    else this.#events.invalidate();
    if (showsArchive() && mayListArchive(broker, topic)) await this.#archived.load(broker, topic);
    else this.#archived.invalidate();
    this.#users = showsUsers(broker, topic) ? await get(path`topics/${this.title}/users`) : undefined;
  }

  /** @param {Broker} broker */
  view(broker) {
    if (!this.#data) return nothing;
    const [topic, page, access, history] = this.#data;
    const content = () => {
      if (showsTrace(broker)) return this.#events.view(broker, topic);
      if (showsUsers(broker, topic)) return this.#users ? usersView(this.#users, "topic") : nothing;
      if (showsArchive()) return archiveView(broker, topic, this.#archived);
      const others = othersCard(topic.otherSubscriptions ?? []);
      return [subscriptionsCard(broker, topic, page), others, grantsCard(topic, access)];
    };
    const title = [
      topic.name,
      when(topic.fifo, () => badge("FIFO")),
      when(topic.closed, () => badge("Closed", "warning")),
    ];
    return [
      pageHeader(title, topic.arn, this.#actions(broker, topic)),
      historyPanel(this.#traffic, history, broker.nowMs, TOPIC_RATES),
      tabs("Topic", {
        "": "Subscriptions and grants",
        archive: "Archive",
        ...(maySeeUsers(broker, topic) && { users: "Users" }),
        ...(hasRole(broker, "read") && { trace: "Trace" }),
      }),
      content(),
    ];
  }

  /**
   * @param {Broker} broker
   * @param {Topic} topic
   */
  #actions(broker, topic) {
    return [
      when(mayManage(broker, topic), () => [
        button("Delete topic", () => openDeleteTopic(broker, topic), "danger"),
        when(broker.createsQueues, () => button([icon("plus"), "Subscribe"], () => openSubscribe(topic))),
      ]),
      when(hasRole(broker, "read"), () => button("Test filters", () => openTester(topic))),
      when(broker.allowsChanges, () =>
        button([icon("send"), "Publish message"], () => openPublish(topic, () => this.#events.invalidate()), "primary"),
      ),
    ];
  }
}

/** @param {Broker} broker */
function showsTrace(broker) {
  return route().params.tab === "trace" && hasRole(broker, "read");
}

/**
 * A team may see the topics of others, but not their users.
 * @param {Broker} broker
 * @param {Topic} topic
 */
function maySeeUsers({ namespace }, { declaredBy, createdBy }) {
  return !namespace || namespace === (declaredBy ?? createdBy)?.namespace;
}

/**
 * @param {Broker} broker
 * @param {Topic} topic
 */
function showsUsers(broker, topic) {
  return route().params.tab === "users" && maySeeUsers(broker, topic);
}

function showsArchive() {
  return route().params.tab === "archive";
}

/**
 * @param {Broker} broker
 * @param {Topic} topic
 * @param {SubscriptionPage} page
 */
function subscriptionsCard(broker, topic, { subscriptions, cursor }) {
  const shown = columns(broker, topic);
  if (broker.allowsChanges && subscriptions.some((row) => topic.archive ?? row.replay ?? mayPause(broker, row))) {
    shown.push({ title: "Actions", style: "tight unlabelled", cell: (row) => subscriptionActions(broker, topic, row) });
  }
  const list = subscriptions.length
    ? html`<div class="dense">${table(subscriptions, ({ name }) => name, shown)}</div>`
    : noSubscriptions(topic);
  return card("Subscriptions", [list, pager(cursor)]);
}

/**
 * @param {Broker} broker
 * @param {Topic} topic
 * @returns {Column<Subscription>[]}
 */
function columns(broker, topic) {
  const mayRead = hasRole(broker, "read");
  return [
    { title: "Subscription", style: "lead", cell: target },
    { title: "State", style: "lead", cell: (subscription) => state(subscription, topic, broker) },
    { title: "Filter", style: "lead", cell: ({ filter }) => filterView(filter) },
    {
      title: "Matched",
      style: "numeric",
      cell: ({ matched, lastMatchedMs }) => [
        number(matched),
        when(lastMatchedMs, (ms) => html`<small>${duration(broker.nowMs - ms)} ago</small>`),
      ],
    },
    { title: "Filtered out", style: "numeric", cell: ({ filtered }) => number(filtered) },
    {
      title: "Backlog",
      style: "numeric",
      cell: (row) =>
        row.backlog
          ? [
              mayRead
                ? html`<a href=${withQuery(parkedHref(row), { place: "backlog" })}>${number(row.backlog)}</a>`
                : number(row.backlog),
              html`<small>oldest ${duration(row.oldestAgeMs)}</small>`,
            ]
          : 0,
    },
    {
      title: "Parked",
      style: "numeric",
      cell: (row) =>
        row.parked && mayRead ? html`<a href=${parkedHref(row)}>${number(row.parked)}</a>` : number(row.parked),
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
function target({ name, alias, endpoint }) {
  return html`<strong>${alias ?? name}</strong
    ><small>${isUrl(endpoint) ? endpoint : ["Queue ", queueLink(endpoint)]}</small>`;
}

/**
 * @param {Subscription} subscription
 * @param {Topic} topic
 * @param {Broker} broker
 */
function state(subscription, topic, broker) {
  const { nowMs } = broker;
  const { failure, pending, paused, draining, suspendedSinceMs, missed, matched, filtered } = subscription;
  if (pending) {
    const status = failure?.lastError ?? "The endpoint must open the SubscribeURL that it is sent.";
    return [badge("Awaiting confirmation", failure ? "bad" : "warning"), html`<small>${status}</small>`];
  }
  const matchesNothing = !matched && filtered > 0;
  const isEnded = hasEnded(subscription, nowMs);
  return [
    when(!paused && !suspendedSinceMs && !failure && !matchesNothing && !isEnded, () => badge("Delivering", "good")),
    when(isEnded, () => badge("Gets no new messages", "warning")),
    when(paused, () => badge("Paused", "warning")),
    when(subscription.pausedByBroker, () => html`<small>The broker pauses all pushes (--push-paused)</small>`),
    when(draining, () => badge("Draining", "warning")),
    when(subscription.blocksTopic, () => badge("Blocks the topic", "bad")),
    when(suspendedSinceMs, (sinceMs) => badge(`Suspended for ${duration(nowMs - sinceMs)}`, "bad")),
    when(failure, ({ failingSinceMs, lastError }) => [
      badge(`Failing for ${duration(nowMs - failingSinceMs)}`, "bad"),
      html`<small>${lastError}</small>`,
    ]),
    when(matchesNothing, () => [
      badge(`0 of ${number(filtered)} matched`, "warning"),
      when(
        hasRole(broker, "read"),
        () => html`<small>${button("Find out why", () => openTester(topic), "link")}</small>`,
      ),
    ]),
    when(missed, () => html`<small>Missed ${plural(missed, "message")}</small>`),
    replayState(subscription, nowMs),
  ];
}

/** @param {Topic} topic */
function noSubscriptions({ declaredBy, archive, subscriptions }) {
  if (subscriptions) return empty("None of your team", `Other teams have ${plural(subscriptions, "subscription")}.`);
  const example = when(declaredBy, ({ name, namespace }) =>
    codeBlock(
      "subscription.yaml",
      manifest("Subscription", { name: "orders", namespace }, { topicRef: { name }, queueRef: { name: "orders" } }),
    ),
  );
  return empty(
    "No subscriptions yet",
    `Messages published now reach ${archive ? "only the archive" : "nobody"}. Subscribe a queue or an HTTP endpoint.`,
    example,
  );
}
