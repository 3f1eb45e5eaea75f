// Erases every message that has a text. Messages move meanwhile, so it ends only when passes find none.

/** @import { Place, Step } from "../types.js" */
/** @import { Job } from "../ui/dialog.js" */
/** @typedef {{ text: string, namespace: string }} Request An empty namespace stands for all that the caller may see. */
import { ApiError, errorText, hasStatus } from "../core/api.js";
import { duration, number, plural } from "../core/format.js";
import { KINDS, listPlaces } from "../messages/places.js";
import { walk } from "../messages/steps.js";

/** How long further passes may begin after the end of the first. */
const PATIENCE_MS = 5 * 60_000;
const PAUSE_MS = 1000;
/** In a row. A single pass misses a message that somebody moves to a place that it has visited. */
const CLEAN_PASSES = 2;
const PLACES_NAMED = 5;
const IDS_NAMED = 5;

export class Erasure {
  #request;
  #job;
  #erased = 0;
  #passes = 0;
  /** Until then a dispatcher may hold an erased message in memory. */
  #heldUntilMs = 0;

  /**
   * @param {Request} request
   * @param {Job} job
   */
  constructor(request, job) {
    this.#request = request;
    this.#job = job;
  }

  get progress() {
    return `Erased ${plural(this.#erased, "message")}.`;
  }

  /**
   * Fails unless it has shown that no match is left.
   * @returns {Promise<string[] | undefined>} What it cannot reach, or nothing if it was stopped.
   */
  async run() {
    const { text, namespace } = this.#request;
    const { signal, report } = this.#job;
    report(this.progress);
    const { horizon, unreachable } = await listPlaces({ namespace });
    const step = { selection: { search: text }, horizon };
    let [deadlineMs, cleanPasses] = [Infinity, 0];
    while (!signal.aborted) {
      const isLast = performance.now() > deadlineMs;
      const { doubt, unreadable, ids } = await this.#pass(step).catch((cause) => this.#interrupted(cause));
      if (signal.aborted) break;
      cleanPasses = doubt ? 0 : cleanPasses + 1;
      if (!doubt && cleanPasses < CLEAN_PASSES) continue;
      if (!doubt && unreadable.size) throw new Error(`${this.progress} ${unreadableText([...unreadable], ids)}`);
      if (!doubt) return unreachable;
      if (isLast) {
        throw new Error(
          `${this.progress} Copies may be left after ${duration(PATIENCE_MS)}. ${doubt} Erase again later.`,
        );
      }
      deadlineMs = Math.min(deadlineMs, performance.now() + PATIENCE_MS);
      report(`${this.progress} ${doubt} Another pass follows.`);
      do await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
      while (!signal.aborted && performance.now() < this.#heldUntilMs);
    }
    return undefined;
  }

  /**
   * `doubt` says why copies may be left.
   * @param {Step} step
   */
  async #pass(step) {
    const { signal, report } = this.#job;
    /** @type {Set<Place>} */
    const unreadable = new Set();
    /** @type {string[]} */
    let ids = [];
    const walked = new Set();
    let [doubt, searched] = ["", 0];
    this.#passes += 1;
    // A list leaves out empty places, and a message may move into one of them during the pass.
    while (!signal.aborted) {
      const { places, isSettled } = await listPlaces({ namespace: this.#request.namespace });
      if (!isSettled) doubt = "A redrive, an undo or a rewind is under way.";
      const others = places.filter(({ id }) => !walked.has(id));
      if (!others.length) break;
      for await (const stepped of walk(others, "erase", step, signal)) {
        walked.add(stepped.place.id);
        this.#erased += stepped.done;
        searched += stepped.searched;
        if (stepped.found) doubt ||= "The last pass found matches.";
        if (stepped.unreadable) unreadable.add(stepped.place);
        ids = [...ids, ...(stepped.unreadableIds ?? [])].slice(0, IDS_NAMED);
        if (stepped.waitMs) this.#heldUntilMs = Math.max(this.#heldUntilMs, performance.now() + stepped.waitMs);
        report(`${this.progress} Pass ${this.#passes} has searched ${number(searched)}.`);
      }
    }
    return { doubt, unreadable, ids };
  }

  /**
   * A failover, or a place that is gone, spoils only one pass.
   * @param {unknown} cause
   */
  #interrupted(cause) {
    if (cause instanceof ApiError && !hasStatus(cause, 404, 429, 503)) {
      throw new Error(`${this.progress} Last error: ${errorText(cause)}`, { cause });
    }
    return { doubt: `The last pass failed (${errorText(cause)}).`, unreadable: new Set(), ids: [] };
  }
}

/**
 * @param {Place[]} places
 * @param {string[]} ids
 */
function unreadableText(places, ids) {
  const names = places.slice(0, PLACES_NAMED).map(({ name, kind }) => `${name} (${KINDS[kind].toLowerCase()})`);
  if (places.length > PLACES_NAMED) names.push(plural(places.length - PLACES_NAMED, "other place"));
  return `The text may still be in messages that are corrupt or too large to decode whole, in ${names.join(", ")}. Look at them there, erase them with cmq erase --id ${ids.join(",")}, and then erase the text again.`;
}
