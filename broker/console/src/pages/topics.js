/** @import { Broker, SubscriptionPage, TopicPage } from "../types.js" */
import { get, getCached, mayCreate } from "../core/api.js";
import { NONE, number } from "../core/format.js";
import { route, topicHref } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { manifest } from "../queue/manifest.js";
import { openCreateTopic } from "../topic/actions.js";
import { icon } from "../ui/icons.js";
import { rowLink, table } from "../ui/table.js";
import { badge, button, codeBlock, empty, pageHeader, pager, searchBox, when } from "../ui/widgets.js";

const TROUBLES = [
  { filter: "failing", label: "Failing" },
  { filter: "suspended", label: "Suspended" },
  { filter: "parked", label: "Parked messages" },
];

/** One page of topics. */
export class TopicsPage {
  title = "Topics";
  /** @type {[TopicPage, ...SubscriptionPage[]] | undefined} */
  #data;

  async load() {
    const { search, cursor } = route().params;
    this.#data = await Promise.all([
      get("topics", { search: search?.trim(), cursor, limit: 50 }),
      ...TROUBLES.map(({ filter }) => getCached(5, "subscriptions", { [filter]: true, limit: 100 })),
    ]);
  }

  /** @param {Broker} broker */
  view(broker) {
    if (!this.#data) return nothing;
    const [{ topics, cursor }, ...troubled] = this.#data;
    const list = table(topics, ({ name }) => name, [
      {
        title: "Name",
        style: "lead",
        cell: ({ name, fifo, closed }) => [
          rowLink(topicHref(name), name),
          when(fifo, () => badge("FIFO")),
          when(closed, () => badge("Closed", "warning")),
        ],
      },
      {
        title: "Namespace",
        style: "wide",
        cell: ({ declaredBy, createdBy }) => (declaredBy ?? createdBy)?.namespace ?? NONE,
      },
      { title: "Delivery", cell: ({ name, subscriptions }) => (subscriptions ? delivery(name, troubled) : NONE) },
      { title: "Subscriptions", style: "numeric", cell: ({ subscriptions }) => number(subscriptions) },
    ]);
    const create = when(mayCreate(broker), () => button([icon("plus"), "Create topic"], openCreateTopic));
    return html`${pageHeader("Topics", "A topic copies each message to the queues and endpoints that subscribe to it.", create)}
      <section class="card" aria-label="Topics">
        <header>${searchBox("Find a topic")}</header>
        ${topics.length ? list : noTopics()}${pager(cursor)}
      </section>`;
  }
}

/**
 * @param {string} name
 * @param {SubscriptionPage[]} troubled One page for each of `TROUBLES`.
 */
function delivery(name, troubled) {
  const found = TROUBLES.filter((_, index) => troubled[index].subscriptions.some(({ topic }) => topic === name));
  if (found.length) return found.map(({ label }) => badge(label, "bad"));
  // With more failures than fit on a page, a topic that is not listed may fail too.
  return troubled.some(({ cursor }) => cursor) ? NONE : badge("No failures", "good");
}

function noTopics() {
  if (route().params.search) return empty("No topic matches", "Search for any part of a name.");
  const example = manifest("Topic", { name: "order-events" }, { brokerRef: { name: "orders" } });
  return empty(
    "No topics yet",
    "Create one with an SNS client, or add this to your manifests.",
    codeBlock("topic.yaml", example),
  );
}
