/** @import { BlockedGroups, Broker, Message, Queue } from "../types.js" */
/** @import { Column } from "../ui/table.js" */
/** @import { Search } from "./search.js" */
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
import { openLoad } from "./load.js";
import { decodingWarning, Results, SEARCH_SCOPE } from "./results.js";

/** A longer queue is searched in stored order, which is faster and reaches every message. */
const MAX_SORTED_SEARCH = 10_000;

/** The messages of a queue, as a snapshot: rows never move while somebody reads them. */
export class MessageList {
  #form = new FilterForm();
  /** @type {{ results: Results, selected: Set<Message>, queue: Queue, blocked?: BlockedGroups } | undefined} */
  #snapshot;
  /** The query of the snapshot. A poll takes a new snapshot if the address asks for another. */
  #queryKey = "";
  #failure = "";

  /** Makes the next poll take a new snapshot. */
  invalidate() {
    this.#queryKey = "";
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   * @param {BlockedGroups} [blocked]
   */
  async load(broker, queue, blocked) {
    const query = {
      ...currentFilters(),
      order: route().params.order ?? "newest",
      body: broker.showsBodies ? "prefix" : "none",
      decode: broker.showsBodies || null,
    };
    const queryKey = JSON.stringify(query);
    const shown = this.#snapshot?.results;
    const gotFirstMessage =
      !isFiltered() && shown?.messages.length === 0 && !shown.search.hasMore && backlog(queue.counts) > 0;
    try {
      if (queryKey !== this.#queryKey || gotFirstMessage) {
        this.#queryKey = queryKey;
        if (isFiltered() && backlog(queue.counts) > MAX_SORTED_SEARCH) query.order = "stored";
        const results = new Results(path`queues/${queue.name}/messages`, query);
        this.#snapshot = { results, selected: new Set(), queue, blocked };
      }
      await this.#snapshot?.results.advance();
      if (this.#snapshot) this.#failure = "";
    } catch (error) {
      this.#failure = errorText(error);
      this.#snapshot = undefined;
      if (!hasStatus(error, 400, 403)) this.invalidate();
    }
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
    const { results, selected, blocked } = this.#snapshot;
    const { search, messages, isSearching } = results;
    const reload = () => {
      this.invalidate();
      refresh();
    };
    const total = Math.max(messages.length, backlog(this.#snapshot.queue.counts));
    const extent = isFiltered()
      ? `${number(messages.length)} found${search.hasMore ? " so far" : ""}`
      : `${number(messages.length)} of ${plural(total, "message")}`;
    return html`<div class="toolbar">
        <span class="muted">${selected.size ? `${selected.size} selected` : extent}</span>
        ${when(messages.length, () => this.#actions(broker, queue, [...selected]))}
        ${when(broker.allowsChanges && !selected.size, () => button("Load", () => openLoad({ broker, queue, onChange: reload }), "link"))}
        ${button(refreshLabel(this.#snapshot.queue, queue), reload, "link")}
      </div>
      ${messages.length ? table(messages, ({ id }) => id, columns(broker, selected, blocked)) : when(!isSearching, () => noMessages(search))}
      ${decodingWarning(results)} ${isSearching ? results.progress() : footer(search, results.loadMore)}`;
  }

  /**
   * @param {Broker} broker
   * @param {Queue} queue
   * @param {Message[]} selected
   */
  #actions(broker, queue, selected) {
    const scope = { broker, queue, onChange: () => this.invalidate() };
    const hasCopies = this.#snapshot?.results.messages.some(({ origin }) => origin);
    const mayRedrive = broker.allowsChanges && (queue.deadLetterSources.length > 0 || hasCopies);
    if (selected.length) {
      return [
        when(mayRedrive, () => button("Redrive selected", () => openBatch(scope, "Redrive", selected), "link")),
        button("Delete selected", () => openBatch(scope, "Delete", selected), "link danger"),
      ];
    }
    return [
      when(mayRedrive && isFiltered(), () =>
        button(
          "Redrive matches",
          () =>
            openRedriveMatches(scope, currentFilters(), "This moves all matches, also those that are not listed yet."),
          "link",
        ),
      ),
      button("Export", () => openExport(scope), "link"),
    ];
  }
}

/**
 * @param {Broker} broker
 * @param {Set<Message>} selected
 * @param {BlockedGroups} [blocked] Present for a FIFO queue.
 * @returns {Column<Message>[]}
 */
function columns({ allowsChanges, nowMs }, selected, blocked) {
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
  /** @type {Column<Message>[]} */
  const optional = [];
  if (route().params.search) optional.push({ title: "Found in", style: "tight", cell: ({ foundIn }) => foundIn });
  if (blocked) optional.push({ title: "Group", style: "tight wide", cell: ({ group }) => group });
  return [
    {
      title: "Message",
      style: "lead preview",
      cell: (message) => [
        when(allowsChanges, () => checkbox(message)),
        rowLink(hrefWith({ message: message.id, ref: message.ref }), preview(message), message.id === openId),
      ],
    },
    ...optional,
    { title: "State", style: "unlabelled", cell: (message) => stateBadge(message, blocked) },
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
function noMessages({ hasMore, searched }) {
  if (!isFiltered())
    return empty("No messages", "Messages stay here until a consumer deletes them. Looking at them changes nothing.");
  return empty(
    hasMore ? "No match so far" : "No message matches",
    route().params.search ? `Searched ${plural(searched, "message")}. ${SEARCH_SCOPE}` : "Change or clear the filters.",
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
