/** @import { Broker, Message, Queue } from "../types.js" */
/** @import { Column } from "../ui/table.js" */
import { errorText, hasStatus, path } from "../core/api.js";
import { bytes, number, plural, shortTime, zone } from "../core/format.js";
import { hrefWith, route } from "../core/route.js";
import { html, nothing, redraw, refresh } from "../core/screen.js";
import { backlog } from "../core/traffic.js";
import { rowLink, table } from "../ui/table.js";
import { button, empty, notice, when } from "../ui/widgets.js";
import { openBatch, openExport, openRedriveMatches } from "./actions.js";
import { preview } from "./body.js";
import { stateBadge } from "./detail.js";
import { currentFilters, FilterForm, isFiltered } from "./filters.js";
import { Search } from "./search.js";

const PAGE_SIZE = 50;

/** The messages of a queue, as a snapshot: rows never move while somebody reads them. */
export class MessageList {
  #form = new FilterForm();
  /** @type {{ search: Search, messages: Message[], selected: Set<Message>, queue: Queue } | undefined} */
  #snapshot;
  /** The query of the snapshot. A poll takes a new snapshot if the address asks for another. */
  #queryKey = "";
  #wantsMore = false;
  #failure = "";

  /** Makes the next poll take a new snapshot. */
  invalidate() {
    this.#queryKey = "";
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  async load(broker, queue) {
    const query = {
      ...currentFilters(),
      order: route().params.order ?? "newest",
      body: broker.showsBodies ? "prefix" : "none",
      limit: PAGE_SIZE,
    };
    const queryKey = JSON.stringify(query);
    const gotFirstMessage = !isFiltered() && this.#snapshot?.messages.length === 0 && backlog(queue.counts) > 0;
    try {
      if (queryKey !== this.#queryKey || gotFirstMessage) {
        this.#queryKey = queryKey;
        const resource = path`queues/${queue.name}/messages`;
        let search = new Search(resource, query);
        let messages = await search.next();
        // A search must cover the whole queue, even one that is too long to sort.
        if (search.partial && isFiltered())
          [search, messages] = [new Search(resource, { ...query, order: "stored" }), []];
        if (!messages.length) messages = await search.nextMatches();
        this.#snapshot = { search, messages, selected: new Set(), queue };
        this.#failure = "";
      } else if (this.#wantsMore) {
        this.#snapshot?.messages.push(...(await this.#snapshot.search.nextMatches()));
      }
    } catch (error) {
      this.#failure = errorText(error);
      this.#snapshot = undefined;
      if (!hasStatus(error, 400, 403)) this.invalidate();
    }
    this.#wantsMore = false;
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  view(broker, queue) {
    return html`<section class="card" aria-label="Messages">
      ${this.#form.view(broker)}
      ${when(this.#failure, (text) => html`<div class="padded">${notice("bad", text)}</div>`)}
      ${this.#results(broker, queue)}
    </section>`;
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   */
  #results(broker, queue) {
    if (!this.#snapshot) return nothing;
    const { search, messages, selected } = this.#snapshot;
    const reload = () => {
      this.invalidate();
      refresh();
    };
    const loadMore = () => {
      this.#wantsMore = true;
      refresh();
    };
    const total = Math.max(messages.length, backlog(this.#snapshot.queue.counts));
    const extent = isFiltered()
      ? `${number(messages.length)} found${search.hasMore ? " so far" : ""}`
      : `${number(messages.length)} of ${plural(total, "message")}`;
    return html`<div class="toolbar">
        <span class="muted">${selected.size ? `${selected.size} selected` : extent}</span>
        ${when(messages.length, () => this.#actions(broker, queue, [...selected]))}
        ${button(refreshLabel(this.#snapshot.queue, queue), reload, "link")}
      </div>
      ${messages.length ? table(messages, ({ id }) => id, columns(broker, selected)) : noMessages(search)}
      ${footer(search, loadMore)}`;
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   * @param {Message[]} selected
   */
  #actions(broker, queue, selected) {
    const scope = { broker, queue, onChange: () => this.invalidate() };
    const hasCopies = this.#snapshot?.messages.some(({ origin }) => origin);
    const mayRedrive = broker.allowsChanges && (queue.deadLetterSources.length > 0 || hasCopies);
    if (selected.length) {
      return [
        when(mayRedrive, () => button("Redrive selected", () => openBatch(scope, "Redrive", selected), "link")),
        button("Delete selected", () => openBatch(scope, "Delete", selected), "link danger"),
      ];
    }
    return [
      when(mayRedrive && isFiltered(), () => button("Redrive matches", () => openRedriveMatches(scope), "link")),
      button("Export", () => openExport(scope), "link"),
    ];
  }
}

/**
 * @param {Broker} broker
 * @param {Set<Message>} selected
 * @returns {Column<Message>[]}
 */
function columns({ allowsChanges, nowMs }, selected) {
  const openId = route().params.message;
  /** @param {Message} message */
  const checkbox = (message) => {
    const toggle = () => {
      if (!selected.delete(message)) selected.add(message);
      redraw();
    };
    return html`<input
      type="checkbox"
      aria-label="Select ${message.id}"
      .checked=${selected.has(message)}
      @change=${toggle}
    />`;
  };
  return [
    {
      title: "Message",
      style: "lead preview",
      cell: (message) => [
        when(allowsChanges, () => checkbox(message)),
        rowLink(hrefWith({ message: message.id, ref: message.ref }), preview(message), message.id === openId),
      ],
    },
    { title: "State", style: "unlabelled", cell: stateBadge },
    { title: "Receives", style: "numeric", cell: ({ receiveCount }) => number(receiveCount) },
    { title: "Size", style: "numeric wide", cell: (message) => bytes(message.bytes) },
    { title: `Sent (${zone(nowMs)})`, style: "numeric", cell: ({ sentMs }) => shortTime(sentMs, nowMs) },
  ];
}

/**
 * @param {Queue} then
 * @param {Queue} now
 */
function refreshLabel(then, now) {
  // Dead letters arrive without a send, so they show only in the backlog.
  const newer = Math.max(now.counters.sent - then.counters.sent, backlog(now.counts) - backlog(then.counts));
  return newer > 0 ? `Refresh (${number(newer)} newer)` : "Refresh";
}

/** @param {Search} search */
function noMessages({ hasMore, scanned }) {
  if (!isFiltered())
    return empty("No messages", "Messages stay here until a consumer deletes them. Looking at them changes nothing.");
  return empty(
    hasMore ? "No match so far" : "No message matches",
    `Scanned ${plural(scanned, "message")}. The search is case-sensitive.`,
  );
}

/**
 * @param {Search} search
 * @param {() => void} loadMore
 */
function footer({ hasMore, partial }, loadMore) {
  if (!hasMore && !partial) return nothing;
  const hint = html`<span class="muted">Only the newer part of this long queue is sorted.</span>
    <a href=${hrefWith({ order: "stored" })}>List all as stored</a>`;
  const label = isFiltered() ? "Continue search" : "Load more";
  return html`<footer>${when(partial, () => hint)} ${when(hasMore, () => button(label, loadMore))}</footer>`;
}
