/** @import { Query } from "./api.js" */
import { errorText, get, hasStatus, withQuery } from "./api.js";
import { refresh } from "./screen.js";

/**
 * A response that is read once, because it is costly or must not move while somebody reads it.
 * Its failure leaves the rest of the page working.
 * @template T
 */
export class Snapshot {
  #url = "";
  /** @type {{ value?: T, failure?: string }} */
  #outcome = {};

  get outcome() {
    return this.#outcome;
  }

  /**
   * Does nothing if it has this response already.
   * @param {string} resource
   * @param {Query} [query]
   */
  async load(resource, query = {}) {
    const url = withQuery(resource, query);
    if (url === this.#url) return;
    if (this.#url) this.#outcome = {};
    this.#url = url;
    try {
      this.#outcome = { value: await get(url) };
    } catch (error) {
      this.#outcome = { failure: errorText(error) };
      if (!hasStatus(error, 400, 403, 404)) this.invalidate();
    }
  }

  invalidate() {
    this.#url = "";
  }

  reload = () => {
    this.invalidate();
    refresh();
  };
}
