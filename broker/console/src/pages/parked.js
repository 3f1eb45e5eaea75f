/** @import { Broker, Message, Subscription } from "../types.js" */
/** @import { Selection } from "../messages/copies.js" */
import { get, path } from "../core/api.js";
import { NONE, number, plural, shortTime, zone } from "../core/format.js";
import { hrefWith, route, setParams, topicHref } from "../core/route.js";
import { html, nothing, refresh } from "../core/screen.js";
import { preview } from "../messages/body.js";
import { MessageContent } from "../messages/content.js";
import { openPurgeParked, openRedriveParked, parkedPath } from "../messages/copies.js";
import { closeMessage } from "../messages/detail.js";
import { bodySearchField } from "../messages/filters.js";
import { Search } from "../messages/search.js";
import { withValues } from "../ui/form.js";
import { rowLink, table } from "../ui/table.js";
import { button, empty, iconButton, notice, pageHeader, when } from "../ui/widgets.js";

const PAGE_SIZE = 50;

/** The parked messages of one subscription, as a snapshot: rows never move while somebody reads them. */
export class ParkedPage {
  /** @type {Subscription | undefined} */
  #subscription;
  /** @type {{ contains?: string, search: Search, messages: Message[] } | undefined} */
  #snapshot;
  #isStale = true;
  #wantsMore = false;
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
    const { contains } = route().params;
    const gotFirstMessage = !contains && !this.#snapshot?.messages.length && subscription.parked > 0;
    try {
      if (this.#isStale || gotFirstMessage || contains !== this.#snapshot?.contains) {
        this.#isStale = false;
        // No call reads a single parked message, so the list has the whole bodies.
        const query = { contains, body: showsBodies ? "full" : "none", limit: PAGE_SIZE };
        const search = new Search(parkedPath(subscription), query);
        this.#snapshot = { contains, search, messages: await search.nextMatches() };
      } else if (this.#wantsMore) {
        this.#snapshot?.messages.push(...(await this.#snapshot.search.nextMatches()));
      }
    } catch (error) {
      this.#isStale = true;
      throw error;
    }
    this.#wantsMore = false;
  }

  /** @param {Broker} broker */
  view(broker) {
    if (!this.#subscription || !this.#snapshot) return nothing;
    const { topic, name, parked, backlog, failure } = this.#subscription;
    const { contains, search, messages } = this.#snapshot;
    const selection = { broker, subscription: this.#subscription, query: { contains }, onChange: this.#reload };
    const summary = html`Subscription of <a href=${topicHref(topic)}>${topic}</a> · ${number(parked)} parked ·
      ${number(backlog)} waiting`;
    const extent = contains ? "found" : `of ${plural(Math.max(parked, messages.length), "parked message")}`;
    const open = messages.find(({ id }) => id === route().params.message);
    return html`${pageHeader(
        name,
        summary,
        when(messages.length, () => actions(selection, contains ? " matches" : " all")),
      )}
      ${when(failure, ({ lastError }) => notice("warning", `The last delivery failed: ${lastError}`))}
      <section class="card" aria-label="Parked messages">
        <form class="filters" role="search" @submit=${withValues(({ text }) => setParams({ contains: text }))}>
          <div class="actions">${bodySearchField(broker.showsBodies)}<button>Search</button></div>
        </form>
        <div class="toolbar">
          <span class="muted">${number(messages.length)} ${extent}</span>${button("Refresh", this.#reload, "link")}
        </div>
        ${messages.length ? list(messages, broker.nowMs, open) : noMessages(contains, search)}
        ${when(search.hasMore, () => html`<footer>${button("Load more", this.#loadMore)}</footer>`)}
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

  #loadMore = () => {
    this.#wantsMore = true;
    refresh();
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
 * @param {string | undefined} contains
 * @param {Search} search
 */
function noMessages(contains, { hasMore }) {
  if (!contains) return empty("No parked messages", "What cannot be delivered stays here for up to 14 days.");
  return empty(hasMore ? "No match so far" : "No message matches", "The search is case-sensitive.");
}
