/** @import { Broker, Message, Subscription } from "../types.js" */
/** @import { Selection } from "../messages/copies.js" */
import { get, path } from "../core/api.js";
import { NONE, number, plural, shortTime, zone } from "../core/format.js";
import { hrefWith, route, setParams, topicHref } from "../core/route.js";
import { html, nothing } from "../core/screen.js";
import { preview } from "../messages/body.js";
import { MessageContent } from "../messages/content.js";
import { openPurgeParked, openRedriveParked, parkedPath } from "../messages/copies.js";
import { closeMessage } from "../messages/detail.js";
import { bodySearchField } from "../messages/filters.js";
import { decodingWarning, Results, SEARCH_SCOPE } from "../messages/results.js";
import { withValues } from "../ui/form.js";
import { rowLink, table } from "../ui/table.js";
import { button, empty, iconButton, notice, pageHeader, when } from "../ui/widgets.js";

/** The parked messages of one subscription, as a snapshot: rows never move while somebody reads them. */
export class ParkedPage {
  /** @readonly */
  role = "read";
  /** @type {Subscription | undefined} */
  #subscription;
  /** @type {{ search?: string, results: Results } | undefined} */
  #snapshot;
  #isStale = true;
  #content = new MessageContent();

  /** @param {string} name TOPIC/SUBSCRIPTION */
  constructor(name) {
    this.title = name;
  }

  /** @param {Broker} broker */
  async load({ showsBodies }) {
    const [topic, name] = this.title.split("/");
    /** @type {Subscription} */
    const subscription = await get(path`topics/${topic}/subscriptions/${name}`);
    this.#subscription = subscription;
    const { search } = route().params;
    const gotFirstMessage = !search && !this.#snapshot?.results.messages.length && subscription.parked > 0;
    if (this.#isStale || gotFirstMessage || search !== this.#snapshot?.search) {
      this.#isStale = false;
      // No call reads a single parked message, so the list has the whole bodies.
      const query = { search, body: showsBodies ? "full" : "none", decode: showsBodies || null };
      this.#snapshot = { search, results: new Results(parkedPath(subscription), query) };
    }
    try {
      await this.#snapshot?.results.advance();
    } catch (error) {
      this.#isStale = true;
      throw error;
    }
  }

  /** @param {Broker} broker */
  view(broker) {
    if (!this.#subscription || !this.#snapshot) return nothing;
    const { topic, name, alias, parked, backlog, failure } = this.#subscription;
    const { search, results } = this.#snapshot;
    const { messages, isSearching } = results;
    const selection = { broker, subscription: this.#subscription, query: { search }, onChange: this.#reload };
    const summary = html`Subscription of <a href=${topicHref(topic)}>${topic}</a> · ${number(parked)} parked · backlog
      of ${number(backlog)}`;
    const extent = search ? "found" : `of ${plural(Math.max(parked, messages.length), "parked message")}`;
    const open = messages.find(({ id }) => id === route().params.message);
    return html`${pageHeader(
        alias ?? name,
        summary,
        when(messages.length, () => actions(selection, search ? " matches" : " all")),
      )}
      ${when(failure, ({ lastError }) => notice("warning", `The last delivery failed: ${lastError}`))}
      <section class="card" aria-label="Parked messages">
        <form
          class="filters"
          role="search"
          aria-label="This subscription"
          @submit=${withValues(({ text }) => setParams({ search: text }))}
        >
          <div class="actions">${bodySearchField(broker.showsBodies)}<button>Search</button></div>
        </form>
        <div class="toolbar">
          <span class="muted">${number(messages.length)} ${extent}</span>${button("Refresh", this.#reload, "link")}
        </div>
        ${messages.length ? list(messages, broker.nowMs, open) : when(!isSearching, () => noMessages(search, results))}
        ${decodingWarning(results)}
        ${isSearching ? results.progress() : when(results.search.hasMore, () => html`<footer>${button("Load more", results.loadMore)}</footer>`)}
      </section>
      ${when(open, (message) => this.#detail(selection, message))}`;
  }

  /**
   * @param {Selection} selection
   * @param {Message} message
   */
  #detail(selection, message) {
    return html`<aside class="card detail" aria-label="Message">
      <header>
        <h2>Parked message</h2>
        <div class="actions">${actions({ ...selection, query: { id: message.id } })}</div>
        ${iconButton("close", "Close message", closeMessage)}
      </header>
      <div class="stack padded">${this.#content.view(message)}</div>
    </aside>`;
  }

  #reload = () => {
    this.#isStale = true;
    closeMessage();
  };
}

/** @param {Selection} selection */
function actions(selection, suffix = "") {
  return when(selection.broker.allowsChanges, () => [
    button(`Purge${suffix}`, () => openPurgeParked(selection), "danger"),
    button(`Redrive${suffix}`, () => openRedriveParked(selection), "primary"),
  ]);
}

/**
 * @param {Message[]} messages
 * @param {number} nowMs
 * @param {Message} [open]
 */
function list(messages, nowMs, open) {
  return table(messages, ({ id }) => id, [
    {
      title: "Message",
      style: "lead preview",
      cell: (message) => rowLink(hrefWith({ message: message.id }), preview(message), message === open),
    },
    { title: "Last error", style: "wide last-error", cell: ({ origin }) => origin?.lastError || NONE },
    { title: "Attempts", style: "numeric", cell: ({ origin }) => origin?.attempts ?? NONE },
    { title: `Parked (${zone(nowMs)})`, style: "numeric", cell: ({ sentMs }) => shortTime(sentMs, nowMs) },
  ]);
}

/**
 * @param {string | undefined} search
 * @param {Results} results
 */
function noMessages(search, results) {
  if (!search) return empty("No parked messages", "What cannot be delivered stays here for up to 14 days.");
  return empty(results.search.hasMore ? "No match so far" : "No message matches", SEARCH_SCOPE);
}
