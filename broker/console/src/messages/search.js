/** @import { Query } from "../core/api.js" */
/** @import { Message, MessagePage } from "../types.js" */
import { get } from "../core/api.js";

/** Follows the cursors of one search through messages. Browsing receives nothing and changes nothing. */
export class Search {
  /** The lists that have not ended. */
  #resources;
  #query;
  /** @type {Set<string>} */
  #seen = new Set();
  /**
   * Where the next page of the first list begins.
   * @type {string | null | undefined}
   */
  #cursor;
  #searched = 0;
  #partlySearched = 0;
  /** @type {number | undefined} */
  #total;
  #partial = false;

  /**
   * @param {string[]} resources Lists of the admin API, which are searched one after the other.
   * @param {Query} query
   */
  constructor(resources, query) {
    this.#resources = resources;
    this.#query = query;
  }

  get hasMore() {
    return this.#resources.length > 0;
  }

  get searched() {
    return this.#searched;
  }

  /** Messages without a match that were too large or deep to decode whole. */
  get partlySearched() {
    return this.#partlySearched;
  }

  /** How many messages there are to search, if the broker says. */
  get total() {
    return this.#total;
  }

  /** Whether the broker left out the older part of a queue that is too long to sort. */
  get partial() {
    return this.#partial;
  }

  /**
   * The next page, which may be empty although more follow.
   * @returns {Promise<Message[]>}
   */
  async next() {
    /** @type {MessagePage} */
    const page = await get(this.#resources[0], { ...this.#query, cursor: this.#cursor });
    this.#cursor = page.cursor;
    if (!page.cursor) this.#resources = this.#resources.slice(1);
    this.#searched += page.searched;
    this.#partlySearched += page.partlySearched;
    this.#total = page.total ?? undefined;
    this.#partial ||= page.partial ?? false;
    // A message whose delay or visibility timeout ends during the search can be on two pages.
    const unseen = page.messages.filter(({ id }) => !this.#seen.has(id));
    for (const { id } of unseen) this.#seen.add(id);
    return unseen;
  }
}
