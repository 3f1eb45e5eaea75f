// Works on a selection of any size. The broker does one bounded step for each call, so stopping loses nothing.

/** @import { Place, Step, Stepped } from "../types.js" */
/** @import { Job } from "../ui/dialog.js" */
/** @typedef {"count" | "delete" | "erase" | "move" | "ready"} Operation */
import { change, errorText, hasCode, path } from "../core/api.js";
import { number, plural } from "../core/format.js";

/** For how long a step is repeated while the broker is busy, as it is at a rate quota. */
const BUSY_PATIENCE_MS = 60_000;
const BUSY_PAUSE_MS = 1000;

/**
 * Yields what each step has done, until the last place ends or the signal is aborted.
 * @param {Place[]} places
 * @param {Operation} operation
 * @param {Step} step
 * @param {AbortSignal} signal
 */
export async function* walk(places, operation, step, signal) {
  for (const place of places) {
    /** @type {Step["cursor"]} */
    let cursor;
    do {
      /** @type {Stepped | undefined} */
      const stepped = await takeStep(path`places/${place.id}/${operation}`, { ...step, cursor }, signal);
      if (!stepped) return;
      yield { ...stepped, place };
      cursor = stepped.cursor;
    } while (cursor);
  }
}

/**
 * @template T
 * @param {string} resource
 * @param {object} step
 * @param {AbortSignal} signal
 * @returns {Promise<T | undefined>} Nothing if the signal is aborted.
 */
export async function takeStep(resource, step, signal) {
  const deadlineMs = performance.now() + BUSY_PATIENCE_MS;
  while (!signal.aborted) {
    try {
      return await change("POST", resource, step);
    } catch (cause) {
      if (!hasCode(cause, "busy") || performance.now() > deadlineMs) throw cause;
    }
    await new Promise((resolve) => setTimeout(resolve, BUSY_PAUSE_MS));
  }
  return undefined;
}

/**
 * Walks with progress, and returns what it did.
 * @param {Place[]} places
 * @param {{ operation: Operation, done: string }} action `done` begins the sentence about the result.
 * @param {Step} step
 * @param {Job} job
 */
export async function runSteps(places, action, step, { signal, report }) {
  const total = { found: 0, done: 0, kept: 0, searched: 0, unreadable: 0 };
  const wanted = step.selection?.ids?.length ?? Infinity;
  let obstacle = "";
  const progress = () => `${action.done} ${plural(total.done, "message")}.`;
  report(progress());
  try {
    for await (const stepped of walk(places, action.operation, step, signal)) {
      for (const name of /** @type {(keyof typeof total)[]} */ (Object.keys(total))) total[name] += stepped[name];
      obstacle ||= stepped.obstacle ?? "";
      if (total.found >= wanted) break;
      report(`${progress()} Searched ${number(total.searched)}.`);
    }
  } catch (cause) {
    throw new Error(`${progress()} Last error: ${errorText(cause)}`, { cause });
  }
  const sentences = [
    signal.aborted && "Stopped.",
    progress(),
    total.unreadable && `${number(total.unreadable)} could not be read whole, and may match too.`,
    total.kept && `${number(total.kept)} stayed${obstacle ? `: ${obstacle}` : "."}`,
  ];
  const result = sentences.filter(Boolean).join(" ");
  // An error stays on the screen, and the result of a success does not.
  if (total.kept) throw new Error(result);
  return result;
}
