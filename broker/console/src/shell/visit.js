/** @import { Broker, Cluster, ProblemList, Queue } from "../types.js" */
/** @import { Role } from "../core/person.js" */
import { get, hasCode } from "../core/api.js";
import { chooseNamespace, chosenNamespace, hasRole } from "../core/person.js";
import { Poller } from "../core/poller.js";
import { redraw } from "../core/screen.js";
import { learnHowToSignIn } from "./login.js";

/**
 * @typedef {object} Page
 * @property {string} title
 * @property {Role} [role] What a person needs to open the page.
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
      const [broker, cluster, problems] = await Promise.all([getBroker(), get("cluster"), get("problems")]);
      // What the page has loaded must not outlive the role or the person that could see it.
      if (this.#context && standing(broker) !== standing(this.#context.broker)) return location.reload();
      this.#context = { broker, cluster, problems };
      if (!this.page.role || hasRole(broker, this.page.role)) await this.page.load?.(broker);
      this.#outcome = { loadedMs: Date.now() };
    } catch (error) {
      await learnHowToSignIn(error);
      this.#outcome = { ...this.#outcome, error };
    }
    redraw();
  }
}

/**
 * Leaves a chosen namespace that is no longer among the person's scopes. With a role on the whole broker, the call
 * still succeeds there.
 */
async function getBroker() {
  const chosen = chosenNamespace();
  try {
    /** @type {Broker} */
    const broker = await get("broker");
    if (chosen && !broker.person?.scopes.some(({ namespace }) => namespace === chosen)) chooseNamespace("");
    return broker;
  } catch (error) {
    if (chosen && hasCode(error, "no_role")) chooseNamespace("");
    throw error;
  }
}

/** @param {Broker} broker */
function standing({ person, namespace }) {
  return person ? JSON.stringify([person.name, person.role, namespace]) : "";
}
