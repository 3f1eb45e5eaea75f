/** @import { Query } from "../core/api.js" */
/** @import { Message } from "../types.js" */
import { number, plural } from "../core/format.js";
import { html, redraw, refresh } from "../core/screen.js";
import { button, notice, when } from "../ui/widgets.js";
import { Search } from "./search.js";

/** How long one poll searches. Polls drive a search, so it ends with its page and rests in a hidden tab. */
const SLICE_MS = 1000;

export const SEARCH_SCOPE = "A search looks through bodies, attributes and their encodings, in any letter case.";

/** The messages that a search has found so far. It goes on until it has a page of them, or is stopped. */
export class Results {
  /** @type {Message[]} */
  #messages = [];
  #pageSize;
  #wanted;

  /**
   * @param {string[]} resources
   * @param {Query} query
   */
  constructor(resources, query, pageSize = 50) {
    /** @readonly */
    this.search = new Search(resources, { ...query, limit: pageSize });
    this.#pageSize = this.#wanted = pageSize;
  }

  get messages() {
    return this.#messages;
  }

  get isSearching() {
    return this.search.hasMore && this.#messages.length < this.#wanted;
  }

  async advance() {
    const deadline = performance.now() + SLICE_MS;
    while (this.isSearching && performance.now() < deadline) {
      this.#messages.push(...(await this.search.next()));
      redraw();
    }
    if (this.isSearching) refresh();
  }

  loadMore = () => {
    this.#wanted = this.#messages.length + this.#pageSize;
    refresh();
  };

  progress() {
    return searchProgress(this.search.searched, this.search.total, () => (this.#wanted = 0));
  }
}

/**
 * @param {number} searched
 * @param {number | undefined} total
 * @param {() => void} stop
 */
export function searchProgress(searched, total, stop) {
  const max = Math.max(searched, total ?? 0);
  const onClick = () => {
    stop();
    redraw();
  };
  return html`<footer>
    <span class="muted">${total ? `Searched ${number(searched)} of ${plural(max, "message")}` : "Loading…"}</span>
    <progress class="info" aria-label="Searched" max=${max} value=${searched} ?hidden=${!total}></progress>
    ${button("Stop search", onClick)}
  </footer>`;
}

/** @param {Results[]} searches */
export function decodingWarning(...searches) {
  const count = searches.reduce((sum, { search }) => sum + search.partlySearched, 0);
  return when(count, () =>
    notice("warning", `The text may also be in ${plural(count, "message")} too large or deep to decode whole.`),
  );
}
