/** @import { Query } from "../core/api.js" */
/** @import { Message, MessagePage } from "../types.js" */
import { get } from "../core/api.js";

/** How long one click follows pages without a match. */
const SCAN_MS = 3000;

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
  #scanned = 0;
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

  get scanned() {
    return this.#scanned;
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
    this.#scanned += page.lookedAt;
    this.#partial ||= page.partial ?? false;
    // A message whose delay or visibility timeout ends during the search can be on two pages.
    const unseen = page.messages.filter(({ id }) => !this.#seen.has(id));
    for (const { id } of unseen) this.#seen.add(id);
    return unseen;
  }

  /** The next page that has a match. It is empty at the end, or if the search takes long. */
  async nextMatches() {
    const deadline = performance.now() + SCAN_MS;
    while (this.hasMore && performance.now() < deadline) {
      const messages = await this.next();
      if (messages.length) return messages;
    }
    return [];
  }
}
