/** @import { Query } from "../core/api.js" */
/** @import { Message, MessagePage } from "../types.js" */
import { get } from "../core/api.js";

/** Follows the cursors of one search through messages. Browsing receives nothing and changes nothing. */
export class Search {
  #resource;
  #query;
  /** @type {Set<string>} */
  #seen = new Set();
  /**
   * Undefined before the first page, null after the last.
   * @type {string | null | undefined}
   */
  #cursor;
  #searched = 0;
  #partlySearched = 0;
  /** @type {number | undefined} */
  #total;
  #partial = false;

  /**
   * @param {string} resource The list in the admin API.
   * @param {Query} query
   */
  constructor(resource, query) {
    this.#resource = resource;
    this.#query = query;
  }

  get hasMore() {
    return this.#cursor !== null;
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
    const page = await get(this.#resource, { ...this.#query, cursor: this.#cursor });
    this.#cursor = page.cursor;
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
