/** @import { Broker, Cluster, MarkedHistory, ProblemList, QueueList, QueueSummary, Totals } from "../types.js" */
/** @import { Column } from "../ui/table.js" */
/** @typedef {QueueSummary & { traffic: Traffic }} Row */
import { get, getCached, mayCreate } from "../core/api.js";
import { duration, number, plural, rate } from "../core/format.js";
import { queueHref, route, setParams } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { backlog, Traffic } from "../core/traffic.js";
import { openCreate } from "../queue/manage.js";
import { manifest } from "../queue/manifest.js";
import { movingBadges } from "../queue/moving.js";
import { sparkline } from "../ui/chart.js";
import { historyPanel, loadHistory } from "../ui/history.js";
import { icon } from "../ui/icons.js";
import { rowLink, table } from "../ui/table.js";
import {
  badge,
  button,
  codeBlock,
  empty,
  notice,
  pageHeader,
  pager,
  searchBox,
  segments,
  when,
} from "../ui/widgets.js";
import { attention } from "./attention.js";

const PAGE_SIZE = 50;

/** @type {Column<Row>[]} */
const COLUMNS = [
  { title: "Name", style: "lead", sort: "name", cell: nameCell },
  { title: "Ready", style: "numeric", sort: "backlog", cell: ({ counts }) => number(counts.ready) },
  { title: "In flight", style: "numeric", cell: ({ counts }) => number(counts.inFlight) },
  { title: "Delayed", style: "numeric wide", cell: ({ counts }) => number(counts.delayed) },
  { title: "Oldest", style: "numeric", sort: "age", cell: ({ counts }) => duration(counts.longestWaitMs) },
  { title: "Consumers", style: "numeric", cell: ({ consumers }) => number(consumers) },
  { title: "Sent", style: "numeric wide", cell: ({ traffic }) => rate(traffic.latest.sent) },
  { title: "Received", style: "numeric wide", cell: ({ traffic }) => rate(traffic.latest.received) },
  { title: "Backlog", style: "numeric wide", cell: ({ traffic }) => sparkline(traffic) },
];

/** The home page: totals, what needs attention, and one page of queues. */
export class QueuesPage {
  title = "Queues";
  #traffic = new Traffic();
  /** @type {{ totals: Totals, history: MarkedHistory, rows: Row[], cursor: string | null } | undefined} */
  #data;

  async load() {
    const { search, sort, cursor, dead_letters } = route().params;
    const query = { search: search?.trim(), sort, cursor, dead_letters, limit: PAGE_SIZE };
    /** @type {[Totals, MarkedHistory, QueueList, QueueList]} */
    const [totals, history, list, histories] = await Promise.all([
      get("totals"),
      loadHistory(),
      get("queues", query),
      getCached(60, "queues", { ...query, history: true }),
    ]);
    const rows = list.queues.map((queue) => {
      const traffic = this.#data?.rows.find(({ name }) => name === queue.name)?.traffic ?? new Traffic();
      const past = histories.queues.find(({ name }) => name === queue.name)?.history;
      return { ...queue, traffic: traffic.record(queue, list.atMs, past) };
    });
    this.#traffic.record(totals, totals.atMs, history);
    this.#data = { totals, history, rows, cursor: list.cursor };
  }

  /**
   * @param {Broker} broker
   * @param {Cluster} _cluster
   * @param {ProblemList} problems
   */
  view(broker, _cluster, problems) {
    if (!this.#data) return nothing;
    const { totals, history, rows, cursor } = this.#data;
    if (!totals.queues) return [attention(problems, broker), noQueues(broker)];
    const create = when(mayCreate(broker), () => button([icon("plus"), "Create queue"], openCreate));
    const isUnused = broker.allowsChanges && !totals.counters.sent && !backlog(totals.counts);
    return html`${pageHeader("Queues", `${plural(totals.queues, "queue")} at ${broker.clientUrl}`, create)}
      ${when(isUnused, () => welcome(rows))} ${historyPanel(this.#traffic, history, broker.nowMs)}
      ${attention(problems, broker)}
      <section class="card" aria-label="Queues">
        <header>${searchBox("Find a queue")}${kindFilter()}</header>
        ${
          rows.length
            ? table(rows, ({ name }) => name, COLUMNS)
            : empty("No queue matches", "Search for any part of a name.")
        }
        ${pager(cursor)}
      </section>`;
  }
}

/** @param {Row} queue */
function nameCell(queue) {
  const { name, kind, paused, closed, isDeadLetterQueue, counts } = queue;
  return [
    rowLink(queueHref(name), name),
    when(kind === "fifo", () => badge("FIFO")),
    when(isDeadLetterQueue, () => badge("Dead letters", backlog(counts) ? "bad" : undefined)),
    when(paused, () => badge("Paused", "warning")),
    when(closed, () => badge("Closed", "warning")),
    movingBadges(queue),
  ];
}

function kindFilter() {
  const [all, dead] = ["All", "Dead letters"];
  return segments([all, dead], route().params.dead_letters ? dead : all, (label) =>
    setParams({ dead_letters: label === dead || null, cursor: null }),
  );
}

/** @param {Row[]} rows */
function welcome(rows) {
  const queue = rows.find(({ isDeadLetterQueue }) => !isDeadLetterQueue);
  return when(queue, ({ name }) =>
    notice("info", html`All queues are empty. <a href=${queueHref(name)}>Send a first message to ${name}</a>`),
  );
}

/** @param {Broker} broker */
function noQueues(broker) {
  const advice = html`A queue keeps messages until a consumer deletes them. To declare one, give this file to
    <code>cmq apply -f</code> or <code>--manifests</code>.`;
  return empty("No queues yet", advice, [
    codeBlock("orders.yaml", manifest("Queue", { name: "orders" }, { visibilityTimeoutSeconds: 30 })),
    when(mayCreate(broker), () => button("Create orders", () => openCreate("orders"), "primary")),
  ]);
}
