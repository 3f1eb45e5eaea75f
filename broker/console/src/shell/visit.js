/** @import { Broker, Cluster, ProblemList, Queue } from "../types.js" */
import { get } from "../core/api.js";
import { Poller } from "../core/poller.js";
import { redraw } from "../core/screen.js";

/**
 * @typedef {object} Page
 * @property {string} title
 * @property {Queue} [queue] The queue for the Connect panel.
 * @property {(broker: Broker) => Promise<void>} [load] Called at each poll.
 * @property {(broker: Broker, cluster: Cluster, problems: ProblemList) => unknown} view Called once a poll has succeeded.
 */

/** The time for which one page is open: its polls and their outcome. */
export class Visit {
  #poller = new Poller(() => this.#load());
  #context;
  /** @type {{ loadedMs?: number, error?: unknown }} */
  #outcome = {};

  /**
   * @param {Page} page
   * @param {{ broker: Broker, cluster: Cluster, problems: ProblemList }} [context]
   */
  constructor(page, context) {
    /** @readonly */
    this.page = page;
    this.#context = context;
  }

  /** What every page shows of the broker. */
  get context() {
    return this.#context;
  }

  /** When a poll last succeeded, and why the latest one failed. */
  get outcome() {
    return this.#outcome;
  }

  poll() {
    return this.#poller.poll();
  }

  /** @param {Page} page */
  leaveFor(page) {
    this.#poller.stop();
    return new Visit(page, this.#context);
  }

  async #load() {
    try {
      /** @type {[Broker, Cluster, ProblemList]} */
      const [broker, cluster, problems] = await Promise.all([get("broker"), get("cluster"), get("problems")]);
      this.#context = { broker, cluster, problems };
      await this.page.load?.(broker);
      this.#outcome = { loadedMs: Date.now() };
    } catch (error) {
      this.#outcome = { ...this.#outcome, error };
    }
    redraw();
  }
}
