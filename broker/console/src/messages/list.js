/** @import { BlockedGroups, Broker, Message, Place, Queue } from "../types.js" */
/** @import { Target } from "./actions.js" */
/** @import { Kind, Owner } from "./places.js" */
/** @import { Search } from "./search.js" */
/**
 * @typedef {object} Shown
 * @property {Owner} owner As it was when the list was read.
 * @property {Kind} kind
 * @property {number} total The messages that the place held then.
 * @property {Results} results
 * @property {Set<Message>} selected
 * @property {BlockedGroups} [blocked]
 */
import { errorText, hasStatus } from "../core/api.js";
import { number, plural } from "../core/format.js";
import { hrefWith, route } from "../core/route.js";
import { html, nothing, refresh } from "../core/screen.js";
import { backlog } from "../core/traffic.js";
import { table } from "../ui/table.js";
import { badge, button, empty, notice, when } from "../ui/widgets.js";
import { openOnSelection, verbButton, verbsFor } from "./actions.js";
import { columns } from "./columns.js";
import { MessageContent } from "./content.js";
import { closeMessage, messagePanel } from "./detail.js";
import { openExport } from "./export.js";
import { currentFilters, FilterForm, isFiltered, selectionOf } from "./filters.js";
import { openLoad } from "./load.js";
import { currentKind, KINDS, listsOf, messagesIn, ofKind, placeChooser, placesOf } from "./places.js";
import { decodingWarning, Results, SEARCH_SCOPE } from "./results.js";

/** A longer queue is searched in stored order, which is faster and reaches every message. */
const MAX_SORTED_SEARCH = 10_000;

/** @type {Partial<Record<Kind, string>>} */
const WHEN_EMPTY = {
  queue: "Messages stay here until a consumer deletes them. Looking at them changes nothing.",
  archive: "What is published from now on stays here until its retention ends.",
  backlog: "Copies wait here until they are delivered.",
  parked: "What cannot be delivered stays here for up to 14 days.",
};

/** The messages in one place of a queue, topic or subscription, as a snapshot: rows never move while somebody reads them. */
export class MessageList {
  #form = new FilterForm();
  #content = new MessageContent();
  /** @type {Place[]} */
  #places = [];
  /** @type {Shown | undefined} */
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
   * @param {Owner} owner
   * @param {BlockedGroups} [blocked]
   */
  async load({ showsBodies }, owner, blocked) {
    this.#places = (await placesOf(owner)).places;
    const kind = currentKind(owner);
    const total =
      kind === "queue" && "counts" in owner ? backlog(owner.counts) : messagesIn(ofKind(this.#places, kind));
    const query = {
      ...currentFilters(),
      order: route().params.order ?? "newest",
      // Only a queue has a call that reads a single message, so the other lists have the whole bodies.
      body: showsBodies ? (kind === "queue" ? "prefix" : "full") : "none",
      decode: showsBodies || null,
    };
    const queryKey = JSON.stringify([kind, query]);
    const shown = this.#snapshot?.results;
    const gotFirstMessage = !isFiltered() && shown?.messages.length === 0 && !shown.search.hasMore && total > 0;
    try {
      if (queryKey !== this.#queryKey || gotFirstMessage) {
        this.#queryKey = queryKey;
        if (isFiltered() && total > MAX_SORTED_SEARCH) query.order = "stored";
        const lists = listsOf(owner, kind, this.#places);
        const results = new Results(query.order === "newest" ? lists.reverse() : lists, query);
        this.#snapshot = { owner, kind, total, results, selected: new Set(), blocked };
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
   * @param {Owner} owner
   */
  view(broker, owner) {
    const kind = currentKind(owner);
    const shown = this.#snapshot?.kind === kind ? this.#snapshot : undefined;
    const open = shown?.results.messages.find(({ id }) => id === route().params.message);
    const target = { broker, owner, kind, onChange: () => this.invalidate() };
    return html`<section class="card" aria-label="Messages">
        ${placeChooser(owner, this.#places)} ${this.#form.view(broker, kind === "queue" || kind === "backlog")}
        ${when(this.#failure, (text) => html`<div class="padded">${notice("bad", text)}</div>`)}
        ${when(shown, (shown) => listView(target, shown))}
      </section>
      ${open && kind !== "queue" ? this.#panel(target, open) : nothing}`;
  }

  /**
   * @param {Target} target
   * @param {Message} message
   */
  #panel(target, message) {
    const onChange = () => {
      target.onChange();
      closeMessage();
    };
    const actions = verbsFor(target, [message]).map((verb) =>
      verbButton(verb, "", () =>
        openOnSelection({ ...target, onChange }, verb, { ids: [message.id] }, "This applies to 1 message."),
      ),
    );
    return messagePanel(badge(KINDS[target.kind]), actions, this.#content.view(message));
  }
}

/**
 * @param {Target} target
 * @param {Shown} shown
 */
function listView(target, shown) {
  const { broker, owner, kind } = target;
  const { results, selected, blocked } = shown;
  const { search, messages, isSearching } = results;
  const queue = kind === "queue" && "counts" in owner ? owner : undefined;
  const reload = () => {
    target.onChange();
    refresh();
  };
  const extent = isFiltered()
    ? `${number(messages.length)} found${search.hasMore ? " so far" : ""}`
    : `${number(messages.length)} of ${plural(Math.max(messages.length, shown.total), "message")}`;
  return html`<div class="toolbar">
      <span class="muted">${selected.size ? `${selected.size} selected` : extent}</span>
      ${when(messages.length, () => (selected.size ? actionsOnSelected(target, [...selected]) : actionsOnAll(target, messages)))}
      ${when(broker.allowsChanges && !selected.size ? queue : undefined, (queue) => button("Load", () => openLoad({ broker, queue, onChange: reload }), "link"))}
      ${button(queue && "counts" in shown.owner ? refreshLabel(shown.owner, queue) : "Refresh", reload, "link")}
    </div>
    ${messages.length ? table(messages, ({ id }) => id, columns(broker, kind, selected, blocked)) : when(!isSearching, () => noMessages(kind, search))}
    ${decodingWarning(results)} ${isSearching ? results.progress() : footer(search, results.loadMore)}`;
}

/**
 * @param {Target} target
 * @param {Message[]} messages
 */
function actionsOnSelected(target, messages) {
  const selection = { ids: messages.map(({ id }) => id) };
  const extent = `This applies to ${plural(messages.length, "message")}.`;
  return verbsFor(target, messages).map((verb) =>
    verbButton(verb, "selected", () => openOnSelection(target, verb, selection, extent)),
  );
}

/**
 * @param {Target} target
 * @param {Message[]} listed
 */
function actionsOnAll(target, listed) {
  const which = isFiltered() ? "matches" : "all";
  const extent = `This applies to all ${isFiltered() ? "matches" : "messages"}, also those that are not listed yet.`;
  // The page of a queue has Redrive all and Purge, which the broker finishes by itself.
  const elsewhere = target.kind === "queue" && !isFiltered() ? ["Redrive", "Delete"] : [];
  return [
    verbsFor(target, listed)
      .filter((verb) => !elsewhere.includes(verb))
      .map((verb) =>
        verbButton(verb, which, () => openOnSelection(target, verb, selectionOf(currentFilters()), extent)),
      ),
    button("Export", () => openExport(target), "link"),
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

/**
 * @param {Kind} kind
 * @param {Search} search
 */
function noMessages(kind, { hasMore, searched }) {
  if (!isFiltered()) return empty("No messages", WHEN_EMPTY[kind] ?? "There is nothing to undo here.");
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
  const hint = html`<span class="muted">Only the newer part of this long list is sorted.</span>
    <a href=${hrefWith({ order: "stored" })}>List all as stored</a>`;
  const label = isFiltered() ? "Continue search" : "Load more";
  return html`<footer>${when(partial, () => hint)} ${when(hasMore, () => button(label, loadMore))}</footer>`;
}
