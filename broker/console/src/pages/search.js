/** @import { BlockedGroups, Broker, Message, QueueList, TopicPage } from "../types.js" */
/**
 * @typedef {object} Part The search in one queue.
 * @property {string} name
 * @property {number} size
 * @property {Results} results
 * @property {Snapshot<BlockedGroups>} [blocked] Present for a FIFO queue.
 * @property {string} [failure]
 */
import { errorText, get, getCached, path, withQuery } from "../core/api.js";
import { number, plural, shortTime, zone } from "../core/format.js";
import { hasRole } from "../core/person.js";
import { messageHref, queueHref, route, topicHref, traceHref } from "../core/route.js";
import { html, nothing, refresh } from "../core/screen.js";
import { Snapshot } from "../core/snapshot.js";
import { backlog } from "../core/traffic.js";
import { preview } from "../messages/body.js";
import { stateBadge } from "../messages/detail.js";
import { decodingWarning, Results, SEARCH_SCOPE, searchProgress } from "../messages/results.js";
import { rowLink, table } from "../ui/table.js";
import { badge, button, card, empty, notice, pageHeader, roleNeeded, when } from "../ui/widgets.js";

const MAX_QUEUES = 100;
const MATCHES_PER_QUEUE = 10;
const MAX_NAMES = 10;
const PART_OF_NAME = /^[\w.-]{1,80}$/;

/** A search for text in the names of queues and topics, and in all queues that hold messages. */
export class SearchPage {
  title = "Search";
  /** @type {{ text: string, parts: Part[], hasOthers: boolean, isStopped: boolean } | undefined} */
  #run;
  /** @type {{ text: string, lists: [QueueList, TopicPage] } | undefined} */
  #names;

  /** @param {Broker} broker */
  async load({ showsBodies }) {
    const { text } = route().params;
    if (text && PART_OF_NAME.test(text)) this.#names = { text, lists: await findNames(text) };
    if (!text || !showsBodies) return;
    if (text !== this.#run?.text) this.#run = await plan(text);
    const part = this.#next;
    if (!part) return;
    await part.blocked?.load(path`queues/${part.name}/blocked-groups`, { limit: 100 });
    await part.results.advance().catch((error) => (part.failure = errorText(error)));
    refresh();
  }

  get #next() {
    if (this.#run?.isStopped) return undefined;
    return this.#run?.parts.find(({ results, failure }) => results.isSearching && !failure);
  }

  /** @param {Broker} broker */
  view(broker) {
    const { showsBodies, nowMs } = broker;
    const { text } = route().params;
    if (!text) return pageHeader(this.title, "Enter text in the box above.");
    const names = this.#names?.text === text ? namesCard(text, ...this.#names.lists) : nothing;
    if (!hasRole(broker, "read")) {
      return [
        pageHeader(`Search for “${text}”`, "In the names of queues and topics."),
        names,
        roleNeeded(broker, "read"),
      ];
    }
    const restart = () => {
      this.#run = undefined;
      refresh();
    };
    return html`${pageHeader(`Search for “${text}”`, SEARCH_SCOPE, button("Refresh", restart))} ${names}
      ${showsBodies ? this.#matches(text, nowMs) : notice("info", "This broker hides bodies, so it finds messages only by ID.")}
      <p><a href=${traceHref(text)}>Trace this text as a message ID</a></p>`;
  }

  /**
   * @param {string} text
   * @param {number} nowMs
   */
  #matches(text, nowMs) {
    const run = this.#run;
    if (run?.text !== text) return nothing;
    const { parts, hasOthers, isStopped } = run;
    const rows = parts.flatMap(({ name, results, blocked }) =>
      results.messages.map((message) => ({ name, message, blocked: blocked?.outcome.value })),
    );
    const searched = parts.reduce((sum, { results }) => sum + results.search.searched, 0);
    const total = parts.reduce((sum, { size }) => sum + size, 0);
    const none = empty("No message found", "Deleted messages, archives and subscriptions are not searched.");
    const extent = isStopped
      ? `Stopped after ${number(searched)} of ${plural(total, "message")}`
      : `Searched ${plural(searched, "message")} in ${plural(parts.length, "queue")}`;
    return [
      when(hasOthers, () =>
        notice("warning", `Only the ${MAX_QUEUES} longest queues are searched. Search others on their own pages.`),
      ),
      card("Matches", [
        rows.length ? list(rows, nowMs) : when(!this.#next, () => none),
        this.#next
          ? searchProgress(searched, total, () => (run.isStopped = true))
          : html`<footer class="muted">${extent}</footer>`,
      ]),
      decodingWarning(...parts.map(({ results }) => results)),
      parts.map((part) => remainder(part, text)),
    ];
  }
}

/**
 * @param {string} search
 * @returns {Promise<[QueueList, TopicPage]>}
 */
function findNames(search) {
  const query = { search, limit: MAX_NAMES };
  return Promise.all([getCached(5, "queues", query), getCached(5, "topics", query)]);
}

/**
 * @param {string} search
 * @param {QueueList} queues
 * @param {TopicPage} topics
 */
function namesCard(search, queues, topics) {
  const rows = [
    ...queues.queues.map(({ name, counts }) => ({
      name,
      kind: "Queue",
      href: queueHref(name),
      holds: plural(backlog(counts), "message"),
    })),
    ...topics.topics.map(({ name, subscriptions }) => ({
      name,
      kind: "Topic",
      href: topicHref(name),
      holds: plural(subscriptions, "subscription"),
    })),
  ];
  if (!rows.length) return nothing;
  const list = table(rows, ({ href }) => href, [
    { title: "Name", style: "lead", cell: ({ name, kind, href }) => [rowLink(href, name), badge(kind)] },
    { title: "Has", style: "numeric", cell: ({ holds }) => holds },
  ]);
  const more = Object.entries({ queues, topics })
    .filter(([, { cursor }]) => cursor)
    .map(([section]) => html`<a href=${withQuery(`#/${section}`, { search })}>More ${section}</a>`);
  return card("Queues and topics", [list, when(more.length, () => html`<footer>${more}</footer>`)]);
}

/** @param {string} text */
async function plan(text) {
  /** @type {QueueList} */
  const { queues, cursor } = await get("queues", { sort: "backlog", limit: MAX_QUEUES });
  const query = { search: text, body: "prefix", decode: true };
  const parts = queues
    .map(({ name, kind, counts }) => ({
      name,
      size: backlog(counts),
      blocked: kind === "fifo" ? new Snapshot() : undefined,
      results: new Results([path`queues/${name}/messages`], query, MATCHES_PER_QUEUE),
    }))
    .filter(({ size }) => size)
    // Short queues come first, so that one long backlog does not hold up their matches.
    .reverse();
  return { text, parts, hasOthers: cursor !== null && parts.length === MAX_QUEUES, isStopped: false };
}

/**
 * @param {{ name: string, message: Message, blocked?: BlockedGroups }[]} rows
 * @param {number} nowMs
 */
function list(rows, nowMs) {
  return table(rows, ({ message }) => message, [
    { title: "Queue", style: "tight", cell: ({ name }) => html`<strong>${name}</strong>` },
    {
      title: "Message",
      style: "lead preview",
      cell: ({ name, message }) => rowLink(messageHref(name, message), preview(message)),
    },
    { title: "Found in", style: "tight", cell: ({ message }) => message.foundIn },
    { title: "State", style: "unlabelled", cell: ({ message, blocked }) => stateBadge(message, blocked) },
    { title: `Sent (${zone(nowMs)})`, style: "numeric", cell: ({ message }) => shortTime(message.sentMs, nowMs) },
  ]);
}

/**
 * @param {Part} part
 * @param {string} search
 */
function remainder({ name, results, failure }, search) {
  const link = html`<a href=${withQuery(queueHref(name), { search })}>${name}</a>`;
  if (failure) return notice("warning", html`The search in ${link} failed: ${failure}`);
  return when(results.search.hasMore && !results.isSearching, () =>
    notice("info", html`${link} may have more matches.`),
  );
}
